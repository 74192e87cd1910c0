//! `SHOW` and `DESCRIBE`.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::Table as StoredTable;
use photondb_sql_exec::Row;
use photondb_sql_plan::{Inspection, Schema, Table, TableName};
use photondb_sql_value::Kind::{Bool, Int4, Int8, Text, Timestamptz};
use photondb_sql_value::{Error, Result, SqlState};

use super::{Administrator, Columns, Report, backups};
use crate::errors::no_namespace;
use crate::host::names::Names;
use crate::host::system::jobs::{JOBS, LIVE_QUERIES};
use crate::host::system::objects::{self, NAMESPACES, STORAGES, TABLE_SCHEMAS, USERS};
use crate::host::system::{SYSTEM_NAMESPACE, row, timestamp};

const TABLES: Columns = &[("namespace", Text), ("table_name", Text), ("table_type", Text)];
const COLUMNS: Columns = &[
    ("column_name", Text),
    ("data_type", Text),
    ("is_nullable", Bool),
    ("is_primary_key", Bool),
    ("column_default", Text),
    ("column_comment", Text),
    ("ordinal_position", Int4),
];
const STATISTICS: Columns = &[
    ("namespace", Text),
    ("table_name", Text),
    ("hot_rows", Int8),
    ("cold_rows", Int8),
    ("hot_bytes", Int8),
    ("cold_bytes", Int8),
    ("files", Int8),
    ("last_flush", Timestamptz),
];

pub(super) fn columns(statement: &Inspection) -> Columns {
    match statement {
        Inspection::Namespaces => NAMESPACES.columns,
        Inspection::Tables(_) => TABLES,
        Inspection::Storages => STORAGES.columns,
        Inspection::Users => USERS.columns,
        Inspection::Jobs => JOBS.columns,
        Inspection::LiveQueries => LIVE_QUERIES.columns,
        Inspection::Backups(_) => backups::COLUMNS,
        Inspection::Statistics(_) => STATISTICS,
        Inspection::Columns(_) => COLUMNS,
        Inspection::History(_) => TABLE_SCHEMAS.columns,
    }
}

pub(super) fn run(administrator: &Administrator<'_>, statement: &Inspection) -> Result<Report> {
    let names = administrator.names();
    let rows = match statement {
        Inspection::Namespaces => (NAMESPACES.rows)(names)?,
        Inspection::Tables(namespace) => tables(names, namespace.as_deref())?,
        Inspection::Storages => (STORAGES.rows)(names)?,
        Inspection::Users => (USERS.rows)(names)?,
        Inspection::Jobs => (JOBS.rows)(names)?,
        Inspection::LiveQueries => (LIVE_QUERIES.rows)(names)?,
        Inspection::Backups(database) => backups::list(administrator, database.as_deref())?,
        Inspection::Statistics(name) => vec![statistics(administrator, name)?],
        Inspection::Columns(name) => column_rows(&*find(administrator, name)?),
        Inspection::History(name) => objects::version_rows(names, find_stored(administrator, name)?)?,
    };
    Ok(Report { tag: "SHOW", rows })
}

fn tables(names: &Names, namespace: Option<&str>) -> Result<Vec<Row>> {
    let namespace = namespace.map(|name| names.any_database(name));
    let mut rows = Vec::new();
    match namespace {
        Some(SYSTEM_NAMESPACE) => rows.extend(objects::system_table_rows()),
        Some(name) if names.state.database(name).is_err() => return Err(no_namespace(name)),
        _ => {}
    }
    let databases = objects::visible_databases(names);
    for database in databases.filter(|database| namespace.is_none_or(|name| database.name == *name)) {
        for table in objects::visible_tables(names, database) {
            rows.push(row![database.name.as_str(), table.name.as_str(), objects::table_type(names, table)]);
        }
    }
    Ok(rows)
}

fn find(administrator: &Administrator<'_>, name: &TableName) -> Result<Arc<Table>> {
    let table = administrator.definer.table(name.schema.as_deref(), &name.name)?;
    table.ok_or_else(|| Error::new(SqlState::UNDEFINED_TABLE, format!("relation \"{name}\" does not exist")))
}

pub(super) fn find_stored<'a>(
    administrator: &'a Administrator<'_>,
    name: &TableName,
) -> Result<&'a Arc<StoredTable>> {
    let table = administrator.names().state.table_by_id(TableId(find(administrator, name)?.id));
    table.ok_or_else(|| Error::new(SqlState::WRONG_OBJECT_TYPE, format!("\"{name}\" is not a stored table")))
}

fn column_rows(table: &Table) -> Vec<Row> {
    let key = table.indexes.iter().find(|index| index.is_primary);
    let columns = table.columns.iter().enumerate().filter(|(_, column)| !column.is_hidden);
    let rows = columns.map(|(position, column)| {
        row![
            &column.name,
            column.ty.to_string(),
            !column.is_required,
            key.is_some_and(|key| key.columns.contains(&position)),
            column.default.as_deref().or(column.identity.map(|_| "identity")),
            column.comment.as_ref(),
            position + 1,
        ]
    });
    rows.collect()
}

fn statistics(administrator: &Administrator<'_>, name: &TableName) -> Result<Row> {
    let names = administrator.names();
    let table = find_stored(administrator, name)?;
    names.check_readable(table)?;
    if names.caller.restricted_limits().is_some() {
        let message = "permission denied: statistics include the rows of other users";
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    let found = administrator.database.cold.statistics(table.id);
    let found = found.map_err(|error| Error::new(SqlState::SYSTEM_ERROR, error.to_string()))?;
    Ok(row![
        names.state.database_name(table).as_str(),
        table.name.as_str(),
        found.hot_rows,
        found.cold_rows,
        found.hot_bytes,
        found.cold_bytes,
        found.files,
        found.last_flush_ms.map(timestamp),
    ])
}
