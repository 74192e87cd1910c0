//! The tables of `pg_catalog` that describe tables, columns, indexes and sequences.

use photondb_sql_plan::{
    Identity, SEQUENCE_COLUMNS, Table, TableColumn, bind_row_expression, parse_expression,
};
use photondb_sql_value::{Kind, Result, Type};

use super::types::{alignment, collation, is_by_value, storage};
use super::{Definition, Rows};
use crate::catalog::Context;
use crate::definitions::{
    IndexPart, column_default, condition, index_definition, index_parts, view_definition,
};
use crate::index_methods::index_method;
use crate::objects::{Part, Relation};
use crate::oids;

pub(super) static TABLES: &[Definition] = &[
    Definition {
        oid: 1259,
        name: "pg_class",
        columns: "oid:oid relname relnamespace:oid reltype:oid reloftype:oid=0 relowner:oid relam:oid \
            relfilenode:oid=0 reltablespace:oid=0 relpages:int4=0 reltuples:float4 \
            relallvisible:int4=0 reltoastrelid:oid=0 relhasindex:bool relisshared:bool=f \
            relpersistence:char relkind:char relnatts:int2 relchecks:int2 relhasrules:bool \
            relhastriggers:bool relhassubclass:bool=f relrowsecurity:bool relforcerowsecurity:bool=f \
            relispopulated:bool relreplident:char relispartition:bool=f relrewrite:oid=0 \
            relfrozenxid:oid=0 relminmxid:oid=0 relacl:_text reloptions:_text relpartbound:text",
        rows: classes,
    },
    Definition {
        oid: 1249,
        name: "pg_attribute",
        columns: "attrelid:oid attname atttypid:oid attstattarget:int4=-1 attlen:int2 attnum:int2 \
            attndims:int4 attcacheoff:int4=-1 atttypmod:int4 attbyval:bool attalign:char \
            attstorage:char attcompression:char= attnotnull:bool atthasdef:bool atthasmissing:bool=f \
            attidentity:char attgenerated:char= attisdropped:bool=f attislocal:bool=t \
            attinhcount:int4=0 attcollation:oid attacl:_text attoptions:_text attfdwoptions:_text \
            attmissingval:_text",
        rows: attributes,
    },
    Definition {
        oid: 2604,
        name: "pg_attrdef",
        columns: "oid:oid adrelid:oid adnum:int2 adbin:text",
        rows: defaults,
    },
    Definition {
        oid: 2610,
        name: "pg_index",
        columns: "indexrelid:oid indrelid:oid indnatts:int2 indnkeyatts:int2 indisunique:bool \
            indnullsnotdistinct:bool indisprimary:bool indisexclusion:bool=f indimmediate:bool=t \
            indisclustered:bool=f indisvalid:bool=t indcheckxmin:bool=f indisready:bool=t \
            indislive:bool=t indisreplident:bool=f indkey:int2vector indcollation:oidvector \
            indclass:oidvector indoption:int2vector indexprs:text indpred:text",
        rows: indexes,
    },
    Definition {
        oid: 2224,
        name: "pg_sequence",
        columns: "seqrelid:oid seqtypid:oid seqstart:int8=1 seqincrement:int8=1 seqmax:int8 seqmin:int8=1 \
            seqcache:int8=1 seqcycle:bool=f",
        rows: sequences,
    },
    Definition {
        oid: 12018,
        name: "pg_stat_user_indexes",
        columns: "relid:oid indexrelid:oid schemaname relname indexrelname idx_scan:int8 idx_tup_read:int8 idx_tup_fetch:int8",
        rows: index_statistics,
    },
    Definition {
        oid: 12010,
        name: "pg_tables",
        columns: "schemaname tablename tableowner tablespace hasindexes:bool hasrules:bool=f \
            hastriggers:bool rowsecurity:bool",
        rows: table_list,
    },
    Definition {
        oid: 12011,
        name: "pg_views",
        columns: "schemaname viewname viewowner definition:text",
        rows: view_list,
    },
    Definition {
        oid: 12012,
        name: "pg_matviews",
        columns: "schemaname matviewname matviewowner tablespace hasindexes:bool ispopulated:bool \
            definition:text",
        rows: materialized_view_list,
    },
    Definition {
        oid: 12013,
        name: "pg_indexes",
        columns: "schemaname tablename indexname tablespace indexdef:text",
        rows: index_list,
    },
    Definition {
        oid: 12014,
        name: "pg_sequences",
        columns: "schemaname sequencename sequenceowner data_type:regtype start_value:int8=1 \
            min_value:int8=1 max_value:int8 increment_by:int8=1 cycle:bool=f cache_size:int8=1 \
            last_value:int8",
        rows: sequence_list,
    },
    Definition {
        oid: 12015,
        name: "pg_stat_user_tables",
        columns: "relid:oid schemaname relname seq_scan:int8 seq_tup_read:int8 idx_scan:int8 \
            idx_tup_fetch:int8 n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8 n_tup_hot_upd:int8 \
            n_live_tup:int8 n_dead_tup:int8 last_vacuum:timestamptz last_autovacuum:timestamptz \
            last_analyze:timestamptz last_autoanalyze:timestamptz",
        rows: statistics,
    },
    Definition {
        oid: 12016,
        name: "pg_statio_all_tables",
        columns: "relid:oid schemaname relname heap_blks_read:int8 heap_blks_hit:int8 idx_blks_read:int8 \
            idx_blks_hit:int8",
        rows: io_statistics,
    },
    Definition {
        oid: 12017,
        name: "pg_statio_user_tables",
        columns: "relid:oid schemaname relname heap_blks_read:int8 heap_blks_hit:int8 idx_blks_read:int8 \
            idx_blks_hit:int8",
        rows: io_statistics,
    },
];

/// Whether a relation has documents.
fn is_stored(relation: &Relation) -> bool {
    matches!(relation.kind(), 'r' | 'm') && !relation.is_system()
}

fn has_indexes(relation: &Relation) -> bool {
    is_stored(relation) && relation.table.indexes.iter().any(|index| !index.is_hidden)
}

fn classes(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    for relation in &objects.relations {
        let table = &relation.table;
        let is_stored = is_stored(relation);
        let (method, columns) = match relation.index() {
            Some(index) => (index_method(index).0, index_parts(table, index).len()),
            None if relation.part != Part::Rows => (0, SEQUENCE_COLUMNS.len()),
            None => (if is_stored { oids::HEAP } else { 0 }, table.columns.len()),
        };
        let estimate = is_stored.then(|| context.source.estimated_rows(table)).flatten();
        add_row! { rows,
            oid: relation.oid, relname: &relation.name, relnamespace: relation.schema_oid,
            reltype: relation.row_type(), relowner: context.owner_oid(context.table_owner(table.id)), relam: method,
            reltuples: f64::from(estimate.map_or(-1.0, |count| count as f32)),
            relhasindex: has_indexes(relation),
            relpersistence: if context.temporary_schema() == Some(relation.schema_oid) { 't' } else { 'p' },
            relkind: relation.kind(), relnatts: columns,
            relchecks: if is_stored { table.checks.len() } else { 0 },
            relhasrules: matches!(relation.kind(), 'v' | 'm') && !relation.is_system(),
            // PostgreSQL enforces foreign keys with triggers, and psql looks for keys only if there are some.
            relhastriggers: objects.has_triggers(relation),
            relrowsecurity: is_stored && context.source.has_row_rules(table),
            relispopulated: !(is_stored && table.is_unpopulated),
            relreplident: if is_stored { 'd' } else { 'n' },
            // Without it, loading a dump would make a snapshot of the view.
            reloptions: (relation.kind() == 'm' && table.is_live).then(|| vec!["live=true"]),
        }
    }
    Ok(())
}

fn attributes(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    for (relation, position, column) in objects.columns("rvm") {
        add_attribute(rows, relation, position, column)?;
    }
    for (relation, _) in objects.sequences() {
        for (position, (name, kind)) in SEQUENCE_COLUMNS.into_iter().enumerate() {
            let column = TableColumn {
                name: name.to_owned(),
                ty: kind.into(),
                is_required: true,
                ..TableColumn::default()
            };
            add_attribute(rows, relation, position, &column)?;
        }
    }
    for (relation, index) in objects.indexes() {
        for (position, part) in index_parts(&relation.table, index).iter().enumerate() {
            add_attribute(rows, relation, position, &index_column(&relation.table, part))?;
        }
    }
    Ok(())
}

fn add_attribute(
    rows: &mut Rows<'_>,
    relation: &Relation,
    position: usize,
    column: &TableColumn,
) -> Result<()> {
    let ty = column.ty;
    let (identity, has_default) = match column.identity {
        Some(Identity::Always) => ("a", false),
        Some(Identity::ByDefault) => ("d", false),
        Some(Identity::Serial) => ("", true),
        None => ("", column.default.is_some() || column.generated.is_some()),
    };
    add_row! { rows,
        attrelid: relation.oid, attname: &column.name, atttypid: ty.oid(), attlen: ty.size(),
        attnum: position + 1, attndims: i32::from(ty.is_array), atttypmod: ty.public_modifier(),
        attbyval: is_by_value(ty), attalign: alignment(ty), attstorage: storage(ty),
        attnotnull: column.is_required, atthasdef: has_default, attidentity: identity,
        attgenerated: if column.generated.is_some() { "s" } else { "" },
        attcollation: collation(ty),
    }
    Ok(())
}

/// The name and the type of a part of an index. A function of ReQL may return any JSON value.
fn index_column(table: &Table, part: &IndexPart) -> TableColumn {
    if let Some(column) = part.column.and_then(|position| table.columns.get(position)) {
        return TableColumn { name: column.name.clone(), ty: column.ty, ..TableColumn::default() };
    }
    let bound =
        parse_expression(&part.text).and_then(|expression| bind_row_expression(&expression, table, None));
    let function = part.text.split_once('(').map(|(name, _)| name).filter(|name| !name.is_empty());
    let ty = bound.map_or(Type::new(Kind::Jsonb), |expression| expression.ty);
    TableColumn { name: function.unwrap_or("expr").to_lowercase(), ty, ..TableColumn::default() }
}

fn defaults(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (relation, position, column) in context.objects()?.columns("r") {
        if let Some(text) = column_default(context, &relation.table, position) {
            let oid = oids::of_default(relation.oid, &column.name);
            add_row! { rows, oid: oid, adrelid: relation.oid, adnum: position + 1, adbin: text }
        }
    }
    Ok(())
}

fn indexes(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (relation, index) in context.objects()?.indexes() {
        let parts = index_parts(&relation.table, index);
        let each = |number: &dyn Fn(&IndexPart) -> u32| parts.iter().map(number).collect::<Vec<_>>();
        let expressions: Vec<&str> =
            parts.iter().filter(|part| part.column.is_none()).map(|part| part.text.as_str()).collect();
        add_row! { rows,
            indexrelid: relation.oid, indrelid: relation.table.oid, indnatts: parts.len(),
            indnkeyatts: parts.len(), indisunique: index.is_unique,
            indnullsnotdistinct: index.are_nulls_equal, indisprimary: index.is_primary,
            indkey: each(&|part| part.column.map_or(0, |position| position as u32 + 1)),
            indcollation: each(&|part| collation(index_column(&relation.table, part).ty)),
            indclass: each(&|part| part.class_oid(index)),
            indoption: each(&|part| u32::from(part.is_descending) | u32::from(part.has_nulls_first) << 1),
            indexprs: (!expressions.is_empty()).then(|| expressions.join(", ")),
            indpred: index.predicate.as_ref().map(|text| condition(context, &relation.table, text, false)),
        }
    }
    Ok(())
}

fn sequences(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (relation, facts) in context.declared_objects()?.sequences() {
        add_row! {
            rows,
            seqrelid: relation.oid, seqtypid: facts.ty.oid(), seqstart: facts.start, seqincrement: facts.increment,
            seqmax: facts.maximum, seqmin: facts.minimum,
        }
    }
    Ok(())
}

fn index_statistics(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for Relation { oid, name, schema, table, .. } in context.objects()?.with_kinds("i") {
        add_row! { rows, relid: table.oid, indexrelid: *oid, schemaname: schema, relname: &table.name, indexrelname: name }
    }
    Ok(())
}

fn table_list(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    let objects = context.objects()?;
    for relation in objects.with_kinds("r") {
        add_row! { rows,
            schemaname: &relation.schema, tablename: &relation.name, tableowner: context.table_owner(relation.table.id),
            hasindexes: has_indexes(relation),
            hastriggers: objects.has_triggers(relation),
            rowsecurity: is_stored(relation) && context.source.has_row_rules(&relation.table),
        }
    }
    Ok(())
}

fn view_list(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for view in context.objects()?.with_kinds("v") {
        add_row! { rows,
            schemaname: &view.schema, viewname: &view.name, viewowner: context.table_owner(view.table.id),
            definition: view_definition(context, view),
        }
    }
    Ok(())
}

fn materialized_view_list(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for view in context.objects()?.with_kinds("m") {
        add_row! { rows,
            schemaname: &view.schema, matviewname: &view.name, matviewowner: context.table_owner(view.table.id),
            hasindexes: has_indexes(view), ispopulated: !view.table.is_unpopulated,
            definition: view_definition(context, view),
        }
    }
    Ok(())
}

fn index_list(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for index in context.objects()?.with_kinds("i") {
        add_row! { rows,
            schemaname: &index.schema, tablename: &index.table.name, indexname: &index.name,
            indexdef: index_definition(context, index, false),
        }
    }
    Ok(())
}

fn sequence_list(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for (relation, facts) in context.declared_objects()?.sequences() {
        add_row! {
            rows,
            schemaname: &relation.schema, sequencename: &relation.name, sequenceowner: context.table_owner(relation.table.id),
            data_type: facts.ty.oid(), start_value: facts.start,
            min_value: facts.minimum, max_value: facts.maximum, increment_by: facts.increment,
            last_value: context.source.last_value(&relation.table, &relation.name),
        }
    }
    Ok(())
}

fn statistics(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for relation in context.objects()?.relations.iter().filter(|relation| is_stored(relation)) {
        add_row! { rows,
            relid: relation.oid, schemaname: &relation.schema, relname: &relation.name,
            n_live_tup: context.source.estimated_rows(&relation.table).map(u64::cast_signed),
        }
    }
    Ok(())
}

fn io_statistics(context: Context<'_>, rows: &mut Rows<'_>) -> Result<()> {
    for relation in context.objects()?.relations.iter().filter(|relation| is_stored(relation)) {
        add_row! { rows, relid: relation.oid, schemaname: &relation.schema, relname: &relation.name }
    }
    Ok(())
}
