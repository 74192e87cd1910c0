//! The tables of the namespace `system`. Each has only the rows that its reader may see.

/// A row of values that have an obvious SQL type.
macro_rules! row {
    ($($value:expr),* $(,)?) => { vec![$(photondb_sql_catalog::Cell::value($value)),*] };
}

pub(super) mod jobs;
pub(super) mod locks;
mod nodes;
pub(super) mod objects;

use std::sync::Arc;

use photondb_catalog::{Permission, SYSTEM_DATABASE_ID, Scope};
use photondb_datum::Text;
use photondb_exec::system_table_id;
use photondb_server::database::OpenDatabase;
use photondb_sql_exec::Row;
use photondb_sql_plan::{Table, TableColumn, TableKind};
use photondb_sql_value::{Error, Result, Type, Value};
pub(super) use row;

use super::administration::Columns;
use super::names::Names;
use crate::errors::leader_required;

/// The namespace of these tables. The tables of a database with this name hide them.
pub(crate) const SYSTEM_NAMESPACE: &str = "system";

/// The declaration of a table.
pub(super) struct SystemTable {
    name: &'static str,
    pub(super) columns: Columns,
    pub(super) rows: fn(&Names) -> Result<Vec<Row>>,
}

const TABLES: [SystemTable; 10] = [
    jobs::JOBS,
    jobs::LIVE_QUERIES,
    objects::NAMESPACES,
    nodes::NODES,
    objects::SCHEMAS,
    objects::STORAGE_LOCATIONS,
    objects::STORAGES,
    objects::TABLE_SCHEMAS,
    objects::TABLES,
    objects::USERS,
];

pub(super) fn table(name: &str) -> Option<Arc<Table>> {
    let columns = TABLES.iter().find(|table| table.name == name)?.columns.iter();
    let columns = columns.map(|(name, kind)| TableColumn {
        name: (*name).to_owned(),
        ty: Type::new(*kind),
        ..TableColumn::default()
    });
    Some(Arc::new(Table {
        schema: SYSTEM_NAMESPACE.to_owned(),
        name: name.to_owned(),
        kind: TableKind::System,
        columns: columns.collect(),
        ..Table::default()
    }))
}

pub(super) fn rows(names: &Names, name: &str) -> Result<Vec<Row>> {
    let table = TABLES.iter().find(|table| table.name == name);
    (table.ok_or_else(|| Error::internal("this is no system table"))?.rows)(names)
}

pub(super) fn timestamp(since_1970_ms: u64) -> Value {
    Value::Timestamp((since_1970_ms as i64).saturating_mul(1000))
}

impl Names {
    /// Whether the principal has a permission for a table of the database `rethinkdb`.
    pub(super) fn may_administer(&self, permission: Permission, table: &str) -> bool {
        let scope = Scope::Table(SYSTEM_DATABASE_ID, system_table_id(table));
        self.state.check_access(self.caller.principal(), permission, scope).is_ok()
    }

    /// The name of the principal's user, unless the principal is one of the accounts that share it.
    fn own_user(&self) -> Option<Text> {
        let principal = self.caller.principal();
        principal.uid().filter(|uid| uid == principal.user())
    }

    /// Fails at a follower, so that the session sends the statement to the leader.
    pub(super) fn leading_database(&self) -> Result<Arc<OpenDatabase>> {
        self.descriptions.database()?.for_cluster_reports().ok_or_else(leader_required)
    }
}
