//! The system tables that describe and configure databases and tables, and what all system tables share. The server adds
//! those about itself; the build for WebAssembly has only these.
//!
//! Invariants: a write checks the permissions of its author, and returns when its change is durable.
//!
//! Does not know about: processes, sessions, networks.

mod db_config;
mod debug_scratch;
pub mod fields;
mod shards;
mod table_columns;
mod table_config;
mod table_files;
mod table_graphql;
mod table_identities;
mod table_permissions;
mod table_rules;
mod table_status;
mod table_timers;
mod table_views;
mod watchers;

use std::sync::Arc;
use std::time::Duration;

use photondb_base::IdentifierFormat;
use photondb_catalog::{Applied, Catalog, CatalogError, ErrorClass, ServerId, State, Table};
use photondb_datum::Datum;
use photondb_exec::SystemWrite;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_storage::Engine;
use photondb_table::Shards;

pub use db_config::DbConfig;
pub use debug_scratch::DebugScratch;
pub use shards::connected;
pub use table_config::TableConfig;
pub use table_status::{Availability, TableStatus, skipped_documents};
pub use table_views::ViewStatus;
pub use watchers::Watchers;

/// The data of these tables.
pub struct Sources {
    /// Databases, tables and users.
    pub catalog: Arc<Catalog>,
    /// Documents and their statistics.
    pub shards: Arc<dyn Shards>,
    /// The storage engine.
    pub engine: Arc<dyn Engine>,
    /// The other servers.
    pub cluster: Arc<dyn Cluster>,
}

impl Sources {
    /// Waits until a change of the catalog is durable, and returns its result.
    pub fn wait_until_durable<T>(&self, applied: Result<Applied<T>, CatalogError>) -> Result<T, ReqlError> {
        let Applied { outcome, position } = applied.map_err(|error| refused(&error))?;
        self.engine.wait_durable(position).map_err(|error| ReqlError::op_indeterminate(error.to_string()))?;
        Ok(outcome)
    }
}

/// The other servers of a cluster.
pub trait Cluster: Send + Sync {
    /// Whether this server belongs to a cluster.
    fn has_peers(&self) -> bool;

    /// The state of each shard of a table. `None` without a cluster.
    fn shards(&self, state: &State, table: &Table) -> Option<Vec<ShardState>>;
}

/// Which servers have the documents of a shard.
#[derive(Clone, Debug, Default)]
pub struct ShardState {
    /// The connected servers that lack some of them.
    pub incomplete: Vec<ServerId>,
    /// Whether only servers that cannot be reached have some of them.
    pub is_unavailable: bool,
    /// The leader of its group, if it is a partition.
    pub leader: Option<ServerId>,
}

/// A table of the `rethinkdb` database.
pub trait SystemTable: Send + Sync {
    /// Its name.
    fn name(&self) -> &'static str;

    /// Whether rows can change without a write, so that changefeeds must poll the table.
    fn changes_without_writes(&self) -> bool {
        false
    }

    /// Returns the rows. `format` selects names or ids for servers, databases and tables.
    fn rows(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError>;

    /// Returns the rows in which this server describes itself. Other servers of the cluster ask for them.
    fn own_rows(&self, _format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        Ok(Vec::new())
    }

    /// Whether `return_changes` shows an updated row as it was written, instead of as it is read.
    fn returns_updates_as_written(&self) -> bool {
        false
    }

    /// Returns the row with a primary key; null if there is none.
    fn row(&self, key: &Datum, format: IdentifierFormat) -> Result<Datum, ReqlError> {
        Ok(find_row(self.rows(format)?, key))
    }

    /// Writes a row. The old and the new row may both be null.
    fn write(&self, _write: &SystemWrite<'_>) -> Result<(), ReqlError> {
        Err(ReqlError::op_failed(format!("It's illegal to write to the `rethinkdb.{}` table.", self.name())))
    }
}

/// The primary key of all system tables.
pub const PRIMARY_KEY: &str = "id";

/// The row with a primary key, or null.
pub fn find_row(rows: Vec<Datum>, key: &Datum) -> Datum {
    rows.into_iter().find(|row| row.get(PRIMARY_KEY).as_ref() == Some(key)).unwrap_or(Datum::Null)
}

/// Interval at which changefeeds poll tables whose rows change without a write.
pub const POLL_PERIOD: Duration = Duration::from_secs(1);

/// The tables that `tableList` returns.
pub const LISTED: [&str; 12] = [
    "cluster_config",
    "current_issues",
    "db_config",
    "jobs",
    "logs",
    "permissions",
    "server_config",
    "server_status",
    "stats",
    "table_config",
    "table_status",
    "users",
];

/// Tables that `tableList` does not return: one for debugging, and those that RethinkDB does not
/// have.
pub const UNLISTED: [&str; 15] = [
    "_debug_scratch",
    "audit_log",
    "cold_status",
    "connections",
    "destinations",
    "groups",
    "plugin_code",
    "plugins",
    "replication",
    "restore_points",
    "secrets",
    "slow_queries",
    "stats_history",
    "sync_clients",
    "storages",
];

/// The name or the id of a table's database.
pub fn database_label(state: &State, table: &Table, format: IdentifierFormat) -> Datum {
    match format {
        IdentifierFormat::Name => Datum::String(state.database_name(table)),
        IdentifierFormat::Uuid => Datum::string(table.database.to_string()),
    }
}

/// The name or the id of a table.
pub fn table_label(table: &Table, format: IdentifierFormat) -> Datum {
    match format {
        IdentifierFormat::Name => Datum::String(table.name.clone()),
        IdentifierFormat::Uuid => Datum::string(table.id.to_string()),
    }
}

/// An error of the catalog as that of a query.
pub fn refused(error: &CatalogError) -> ReqlError {
    let kind = match error.class() {
        _ if error.is_outcome_unknown() => ErrorKind::OpIndeterminate,
        ErrorClass::Logic => ErrorKind::QueryLogic,
        ErrorClass::OpFailed => ErrorKind::OpFailed,
        ErrorClass::Permission => ErrorKind::Permission,
        ErrorClass::Internal => ErrorKind::Internal,
    };
    ReqlError::new(kind, error.to_string()).because(error.reason())
}

/// A count as a value.
pub fn number(count: u64) -> Datum {
    Datum::Number(count as f64)
}
