\pset format unaligned
\pset null -
\set ON_ERROR_STOP off
\set own 'in (''public'', ''billing'')'
select current_user, session_user, current_database(), current_schema, current_schemas(true), version() like 'PostgreSQL 15.%';
select set_config('app.tenant', '7', false);
select current_setting('app.tenant'), current_setting('app.none', true), setting from pg_settings where name = 'server_encoding';
select table_catalog, table_schema, table_name, table_type from information_schema.tables where table_schema :own order by 2, 3;
select * from information_schema.columns where table_schema :own and table_name <> 'adults' order by 2, 3, 5;
select * from information_schema.table_constraints where table_schema :own and constraint_name not like '%null' order by 3;
select * from information_schema.key_column_usage where table_schema :own order by 3, 8;
select * from information_schema.constraint_column_usage where table_schema :own order by 7, 4;
select * from information_schema.referential_constraints order by 3;
select check_clause from information_schema.check_constraints where constraint_schema :own order by 1;
select * from information_schema.sequences;
select * from pg_tables where schemaname :own order by 2;
select * from pg_indexes where schemaname :own order by 3;
select conname, contype, conrelid::regclass, conindid::regclass, confrelid::regclass, conkey, confkey, confdeltype,
    pg_get_constraintdef(oid) from pg_constraint where connamespace::regnamespace::text :own order by 1;
select a.attname, format_type(a.atttypid, a.atttypmod), i.indkey, i.indkey[0] from pg_index i
    join pg_attribute a on a.attrelid = i.indrelid and a.attnum = any (i.indkey)
    where i.indrelid = 'billing.lines'::regclass and i.indisprimary order by a.attnum;
select oid, typname, typlen, typbyval, typtype, typcategory, typelem, typarray, typinput, typsend, typalign, typstorage, typcollation
    from pg_type where typname ~ '^_?(bool|int[248]|float[48]|numeric|text|varchar|date|timestamptz|interval|uuid|jsonb)$' order by 1;
select to_regclass('Orders'), to_regclass('"Orders"'), to_regclass('lines'), to_regclass('nowhere.lines'), to_regclass('select'),
    'pg_class'::regclass::oid, 'varchar(3)[]'::regtype, to_regtype('nothing'), format_type(1042, -1), format_type(null, 1);
select pg_get_serial_sequence('orders', 'id'), pg_get_serial_sequence('orders', 'day'), obj_description('customers'::regclass),
    col_description('customers'::regclass, 2), pg_get_indexdef(1), pg_table_is_visible(1);
select has_table_privilege('orders', 'select, insert'), has_table_privilege('admin', 'orders'::regclass, 'delete'),
    has_column_privilege('orders', 'day', 'update'), has_schema_privilege('billing', 'create'), pg_has_role('admin', 'usage');
select 'nothing'::regclass;
\echo :SQLSTATE
select 'a b'::regclass;
\echo :SQLSTATE
select has_table_privilege('orders', 'fly');
\echo :SQLSTATE
select current_setting('nothing');
\echo :SQLSTATE
