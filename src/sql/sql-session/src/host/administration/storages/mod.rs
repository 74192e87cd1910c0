//! Running the statements of the cold tier.

mod definitions;
mod export;

use photondb_base::{Cancel, TableId};
use photondb_catalog::{Permission, Table, is_temporary_database};
use photondb_server::cold::{ColdTier, Moved, TierError};
use photondb_sql_exec::Row;
use photondb_sql_plan::{StorageStatement, TableSelection};
use photondb_sql_schema::{Host, catalog_error, table_error};
use photondb_sql_value::{Error, Kind, Result, SqlState, Value};
use photondb_table::TableType;

use super::inspection::find_stored;
use super::{Administrator, Columns, Report};
use crate::errors::no_namespace;

const MOVED_COLUMNS: Columns = &[
    ("namespace", Kind::Text),
    ("table_name", Kind::Text),
    ("rows", Kind::Int8),
    ("files", Kind::Int8),
    ("bytes", Kind::Int8),
];
const CHECK_COLUMNS: Columns =
    &[("storage_id", Kind::Text), ("server", Kind::Text), ("status", Kind::Text), ("error", Kind::Text)];

pub(super) fn columns(statement: &StorageStatement) -> Columns {
    match statement {
        StorageStatement::Create { .. } | StorageStatement::Alter(..) | StorageStatement::Drop { .. } => &[],
        StorageStatement::Flush(_) | StorageStatement::Compact(_) | StorageStatement::ExportUser { .. } => {
            MOVED_COLUMNS
        }
        StorageStatement::Check(_) => CHECK_COLUMNS,
    }
}

pub(super) fn run(administrator: &Administrator<'_>, statement: &StorageStatement) -> Result<Report> {
    let moves_rows = matches!(statement, StorageStatement::Flush(_) | StorageStatement::Compact(_));
    if !moves_rows && !administrator.names().state.manages_credentials(administrator.definer.principal()) {
        return Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            "permission denied for storages and exports",
        )
        .with_hint("Log in with the password of a user with the role dba or system."));
    }
    match statement {
        StorageStatement::Create { name, if_not_exists, options } => {
            definitions::create(administrator, name, *if_not_exists, options)
                .map(|()| Report::done("CREATE STORAGE"))
        }
        StorageStatement::Alter(name, options) => {
            definitions::alter(administrator, name, options).map(|()| Report::done("ALTER STORAGE"))
        }
        StorageStatement::Drop { name, if_exists } => {
            definitions::remove(administrator, name, *if_exists).map(|()| Report::done("DROP STORAGE"))
        }
        StorageStatement::Flush(tables) => move_rows(administrator, "FLUSH", tables, ColdTier::flush),
        StorageStatement::Compact(tables) => {
            move_rows(administrator, "STORAGE COMPACT", tables, ColdTier::compact)
        }
        StorageStatement::Check(name) => check(administrator, name.as_deref()),
        StorageStatement::ExportUser { user, path } => export::run(administrator, user, path),
    }
}

fn move_rows(
    administrator: &Administrator<'_>,
    tag: &'static str,
    selection: &TableSelection,
    operation: fn(&ColdTier, TableId, &Cancel) -> Result<Moved, TierError>,
) -> Result<Report> {
    let names = administrator.names();
    let tables: Vec<_> = match selection {
        TableSelection::Table(name) => vec![find_stored(administrator, name)?],
        TableSelection::Namespace(name) => {
            let name = name.as_deref().map(|name| names.any_database(name));
            let name = name
                .or_else(|| names.search_path().find(|name| !is_temporary_database(name)))
                .unwrap_or_default();
            let tables =
                names.state.tables_of(names.state.database(name).map_err(|_| no_namespace(name))?.id);
            tables.filter(|table| table.flush_policy().is_some()).collect()
        }
    };
    let is_restricted = administrator.runner.caller.restricted_limits().is_some();
    if is_restricted
        || !tables
            .iter()
            .all(|table| names.may(Permission::Write, table) || names.may(Permission::Config, table))
    {
        return Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied: {tag} needs the right to write all rows of its tables"),
        ));
    }
    for table in &tables {
        if table.flush_policy().is_none() {
            let hint = match table.declarations().table_type {
                Some(TableType::Stream { .. }) => "The rows of a stream table expire, and are never flushed.",
                _ => "Give it a storage with ALTER TABLE … SET (STORAGE_ID = 'local').",
            };
            return Err(Error::new(
                SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
                format!("table \"{}\" has no flush policy", table.name),
            )
            .with_hint(hint));
        }
    }
    let mut rows = Vec::new();
    for table in tables {
        let moved = operation(&administrator.database.cold, table.id, administrator.runner.caller.cancel());
        let moved = moved.map_err(|error| tier_error(error, SqlState::IO_ERROR))?;
        rows.push(moved_row(&names.state.database_name(table), table, &moved));
    }
    Ok(Report { tag, rows })
}

fn moved_row(namespace: &str, table: &Table, moved: &Moved) -> Row {
    let counts = [moved.rows, moved.files, moved.bytes].map(|count| Value::Int(count as i64));
    [text(namespace), text(&table.name)].into_iter().chain(counts).collect()
}

fn check(administrator: &Administrator<'_>, name: Option<&str>) -> Result<Report> {
    let storages = match name {
        Some(name) => vec![definitions::find(administrator, name)?],
        None => administrator.definer.catalog().state().storages().cloned().collect(),
    };
    let mut rows = Vec::new();
    for storage in storages {
        let cancel = administrator.runner.caller.cancel();
        let results = administrator.database.cold.check_storage(
            administrator.definer.principal(),
            &storage.name,
            cancel,
        );
        for health in results.map_err(|error| tier_error(error, SqlState::IO_ERROR))? {
            let error = health.error.as_deref().map_or(Value::Null, text);
            rows.push(vec![text(&storage.name), text(&health.server), text(health.status), error]);
        }
    }
    Ok(Report { tag: "STORAGE CHECK", rows })
}

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

/// `state` is for the errors of storages and their settings.
fn tier_error(error: TierError, state: SqlState) -> Error {
    match error {
        TierError::Denied(message) => Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message),
        TierError::Catalog(error) => catalog_error(error),
        TierError::Table(error) => table_error(error),
        TierError::Cold(error) => Error::new(state, error.0),
    }
}

fn invalid(message: impl ToString) -> Error {
    Error::new(SqlState::INVALID_PARAMETER_VALUE, message.to_string())
}
