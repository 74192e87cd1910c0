//! A `GRANT` gives no more than in PostgreSQL, a `REVOKE` takes no less, and objects have owners.

use std::collections::BTreeMap;

use photondb_sql::PhotonDb;
use postgres::{Client, Config, NoTls};

use super::{answer, reql, run};

const SETUP: &str = "CREATE USER dev PASSWORD 'secret'; CREATE USER pat PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO dev;
    CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders DEFAULT VALUES";

fn connect(database: &PhotonDb, user: &str) -> Client {
    if user == "admin" {
        return database.connect();
    }
    let port = database.server.postgres_port().unwrap();
    Config::new()
        .host("127.0.0.1")
        .port(port)
        .user(user)
        .password("secret")
        .dbname("test")
        .connect(NoTls)
        .unwrap()
}

/// Runs lines of the form `user> statements => answer` on a new server. Without an answer, they must succeed.
#[track_caller]
fn play(script: &str) {
    let database = PhotonDb::start();
    run(&mut database.connect(), SETUP);
    let mut clients = BTreeMap::new();
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (user, rest) = line.split_once("> ").unwrap();
        let (statements, expected) = rest.rsplit_once(" => ").unwrap_or((rest, ""));
        if user == "reql" {
            let result = reql(&database.server, statements);
            assert!(result.contains(expected), "{line}: {result}");
            continue;
        }

        let client = clients.entry(user).or_insert_with(|| connect(&database, user));
        match expected {
            "" => run(client, statements),
            _ => assert_eq!(answer(client, statements), expected, "{line}"),
        }
    }
}

#[test]
fn a_migration_needs_only_create() {
    play(
        "dev> BEGIN; CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE a (id serial PRIMARY KEY, m mood); INSERT INTO a (m) VALUES ('ok'); COMMIT
        dev> CREATE TABLE b (id int PRIMARY KEY, a int REFERENCES a ON DELETE CASCADE, n text); INSERT INTO b VALUES (1, 1, '7')
        dev> CREATE UNIQUE INDEX ON b (n); ALTER TABLE b ALTER n TYPE int USING n::int; ALTER TABLE b RENAME TO c; ALTER TYPE mood ADD VALUE 'bad'
        dev> CREATE SEQUENCE s; SELECT setval('s', 5); CREATE VIEW v AS TABLE c; CREATE TABLE d AS TABLE c; CREATE TEMP TABLE e (n int)
        dev> CREATE MATERIALIZED VIEW live WITH (live = true) AS SELECT id FROM c; CREATE SHARED TABLE rooms (id int PRIMARY KEY)
        dev> INSERT INTO rooms VALUES (1); DELETE FROM rooms; SELECT id FROM rooms WHERE _deleted = true => 1
        dev> CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.n := 8; RETURN NEW; END $$
        dev> CREATE TRIGGER f BEFORE INSERT ON d FOR EACH ROW EXECUTE FUNCTION f(); TRUNCATE d; INSERT INTO d VALUES (2)
        dev> SELECT v.n, d.n, nextval('s'), live.id FROM v, d, live => 7|8|6|1
        admin> SELECT tableowner FROM pg_tables WHERE tablename IN ('c', 'orders') ORDER BY tablename => dev admin
        admin> SELECT pg_get_userbyid(typowner) FROM pg_type WHERE typname = 'mood' => dev
        dev> GRANT SELECT ON c TO pat
        pat> SELECT n FROM c => 7
        pat> GRANT SELECT ON c TO dev => 42501
        dev> REVOKE ALL ON c FROM pat
        pat> TABLE c => 42501
        dev> DROP FUNCTION f CASCADE; DROP TABLE a, c, d, rooms CASCADE; DROP TYPE mood; DROP SEQUENCE s",
    );
}

#[test]
fn create_opens_nothing_of_others() {
    play(
        "admin> CREATE FUNCTION f(int) RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE SEQUENCE s; CREATE TYPE mood AS ENUM ()
        dev> TABLE orders => 42501
        dev> DROP TABLE orders => 42501
        dev> ALTER TABLE orders RENAME TO mine => 42501
        dev> ALTER TABLE orders OWNER TO dev => 42501
        dev> CREATE INDEX ON orders (id) => 42501
        dev> GRANT SELECT ON orders TO dev => 42501
        dev> GRANT SELECT ON ALL TABLES IN SCHEMA public TO dev => 42501
        dev> GRANT CREATE ON SCHEMA public TO pat => 42501
        dev> DROP SEQUENCE s => 42501
        dev> DROP TYPE mood => 42501
        dev> DROP SCHEMA public CASCADE => 42501
        dev> CREATE OR REPLACE FUNCTION f(int) RETURNS int LANGUAGE sql AS 'SELECT 2' => 42501
        dev> CREATE FUNCTION f(text) RETURNS int LANGUAGE sql AS 'SELECT 2'; REVOKE EXECUTE ON FUNCTION f(text) FROM PUBLIC
        dev> REVOKE EXECUTE ON FUNCTION f(int) FROM PUBLIC => 42501
        dev> DROP FUNCTION f(int) => 42501
        dev> DROP FUNCTION f(text)
        admin> GRANT CREATE ON DATABASE test TO pat => 0A000
        admin> GRANT ALL ON DATABASE test TO pat
        pat> DROP TABLE orders => 42501",
    );
}

#[test]
fn a_refresh_lends_no_rights_to_the_owner_of_a_view() {
    play(
        "admin> GRANT SELECT ON orders TO dev
        dev> CREATE MATERIALIZED VIEW copied AS SELECT id FROM orders
        admin> REFRESH MATERIALIZED VIEW copied; REVOKE SELECT ON orders FROM dev
        admin> REFRESH MATERIALIZED VIEW copied => 42501
        dev> CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'; CREATE MATERIALIZED VIEW called AS SELECT f()
        dev> REFRESH MATERIALIZED VIEW called
        admin> REFRESH MATERIALIZED VIEW called => 42501
        dev> CREATE TABLE t (id int PRIMARY KEY); CREATE MATERIALIZED VIEW live WITH (live = true) AS TABLE t
        admin> ALTER TABLE t OWNER TO pat
        dev> TABLE live => 42501
        dev> GRANT SELECT ON live TO dev => 42501",
    );
}

#[test]
fn usage_suspends_all_rights_in_a_schema() {
    play(
        "admin> CREATE SCHEMA hr; CREATE TABLE hr.pay (n int); INSERT INTO hr.pay VALUES (9); GRANT SELECT ON hr.pay TO pat
        admin> CREATE FUNCTION hr.f() RETURNS int LANGUAGE sql AS 'SELECT 1'; GRANT ALL ON SCHEMA hr TO pat
        pat> CREATE TABLE hr.own (n int); SELECT n, hr.f() FROM hr.pay => 9|1
        admin> REVOKE ALL ON SCHEMA hr FROM pat; GRANT SELECT ON hr.pay TO pat
        pat> TABLE hr.pay => 42501
        pat> TABLE hr.own => 42501
        pat> SELECT hr.f() => 42501
        admin> SELECT has_schema_privilege('pat', 'hr', 'usage'), has_table_privilege('pat', 'hr.pay', 'select') => f|f
        admin> GRANT USAGE ON SCHEMA hr TO pat
        pat> TABLE hr.own; TABLE hr.pay => 9
        pat> CREATE TABLE hr.other (n int) => 42501
        pat> CREATE INDEX ON hr.own (n) => 42501
        admin> ALTER USER pat SET ROLE service; REVOKE USAGE ON SCHEMA public FROM pat
        pat> TABLE orders => 42501",
    );
}

#[test]
fn truncate_and_setval_are_privileges_of_their_own() {
    play(
        "admin> CREATE SEQUENCE s; GRANT SELECT, INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO pat
        pat> DELETE FROM orders
        pat> TRUNCATE orders => 42501
        pat> SELECT setval('orders_id_seq', 1) => 42501
        pat> SELECT has_table_privilege('orders', 'delete'), has_table_privilege('orders', 'truncate') => t|f
        pat> SELECT nextval('s') => 42P01
        admin> GRANT TRUNCATE ON orders TO pat; GRANT USAGE ON ALL SEQUENCES IN SCHEMA public TO pat
        pat> TRUNCATE orders; SELECT nextval('s') => 1
        pat> SELECT setval('s', 9) => 42501
        admin> REVOKE ALL ON SEQUENCE orders_id_seq FROM pat => 0A000
        admin> REVOKE TRUNCATE ON orders FROM pat; GRANT UPDATE ON SEQUENCE s TO pat
        pat> TRUNCATE orders => 42501
        pat> SELECT setval('s', 9) => 9
        reql> r.table('orders').grant('dev', {read: true, write: true, delete: true})
        dev> TRUNCATE orders",
    );
}

#[test]
fn an_owner_changes_and_ends_with_its_user() {
    play(
        "dev> CREATE TABLE t (id serial); GRANT ALL ON t TO dev
        dev> ALTER TABLE t OWNER TO pat => 42501
        admin> ALTER TABLE t OWNER TO nobody => 42704
        admin> ALTER TABLE orders OWNER TO nobody; ALTER TABLE t OWNER TO pat; ALTER SEQUENCE t_id_seq OWNER TO pat
        dev> TABLE t => 42501
        pat> ALTER TABLE t ADD n int; INSERT INTO t (n) VALUES (1)
        admin> CREATE SCHEMA app AUTHORIZATION pat; SELECT schema_owner FROM information_schema.schemata WHERE schema_name = 'app' => pat
        pat> CREATE TABLE app.t (n int); GRANT CREATE ON SCHEMA app TO dev; DROP SCHEMA app CASCADE
        admin> CREATE USER old PASSWORD 'secret'; ALTER TABLE t OWNER TO old; DROP USER old PURGE; CREATE USER old PASSWORD 'secret'
        old> TABLE t => 42501",
    );
}

#[test]
fn a_migration_grants_to_accounts_before_the_first_one_exists() {
    play(
        "dev> BEGIN; CREATE TABLE rooms (id int PRIMARY KEY); GRANT SELECT ON rooms TO app; COMMIT
        reql> r.db('rethinkdb').table('users').get('app')('role') => user
        reql> r.db('rethinkdb').table('users').get('app')('password') => true
        reql> r.db('rethinkdb').table('permissions').filter({user: 'app'}).nth(0)('table') => rooms",
    );
}

#[test]
fn a_namesake_inherits_no_function() {
    let setup = "admin> CREATE USER clerk PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO clerk
        admin> CREATE FUNCTION closed() RETURNS int LANGUAGE sql SECURITY DEFINER AS 'SELECT max(id) FROM orders'
        admin> REVOKE EXECUTE ON FUNCTION closed FROM PUBLIC; GRANT EXECUTE ON FUNCTION closed TO clerk
        admin> CREATE FUNCTION lent() RETURNS text LANGUAGE sql SECURITY DEFINER AS 'SELECT current_user::text'
        admin> ALTER FUNCTION lent OWNER TO clerk; SELECT lent() => clerk";
    let checks = r#"admin> CREATE USER clerk PASSWORD 'secret'; GRANT CREATE ON SCHEMA public TO clerk
        clerk> SELECT closed() => 42501
        clerk> DROP FUNCTION lent => 42501
        admin> ALTER FUNCTION lent STABLE
        admin> SELECT lent() => 42501
        admin> SELECT prosecdef FROM pg_proc WHERE proname = 'lent' => f
        admin> ALTER FUNCTION lent OWNER TO pat; SELECT lent() => pat
        admin> REVOKE EXECUTE ON FUNCTION closed FROM nobody => 42704
        reql> r.table('function-lent').config().update(c => ({sql: {functions: c('sql')('functions').map(f => f.merge({grants: {nobody: true}}))}})) => "errors":1"#;
    for drop in
        ["admin> DROP USER clerk PURGE", "reql> r.db('rethinkdb').table('users').get('clerk').delete()"]
    {
        play(&[setup, drop, checks].join("\n"));
    }
}
