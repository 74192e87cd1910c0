//! The tables of the `rethinkdb` database, which show and change the state of the server. Each one
//! has its own file.

mod audit_log;
mod cluster_config;
mod cold;
mod connections;
pub(crate) mod current_issues;
mod groups;
mod jobs;
mod leader_rows;
mod logs;
mod permissions;
mod plugins;
mod replication;
mod restore_points;
mod secrets;
mod server_config;
mod server_status;
mod slow_queries;
mod stats;
mod stats_history;
mod sync_clients;
mod users;

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use photondb_base::{Cancel, IdentifierFormat, TableId, inline_budget};
use photondb_catalog::{ADMIN, Applied, Catalog, CatalogError, Principal, Role, State, StateObserver, Table};
use photondb_datum::{Datum, pseudo};
use photondb_exec::plugin::Plugins;
use photondb_exec::{Executor, SystemTables, SystemWrite, Transactions, system_table_id};
use photondb_feed::{RowTable, RowTables, Wake};
use photondb_reql::{Entity, Reason, ReqlError};
use photondb_storage::{DiskSpace, Engine};
use photondb_system::{
    Availability, DbConfig, DebugScratch, LISTED, POLL_PERIOD, PRIMARY_KEY, ShardState, SystemTable,
    TableConfig, TableStatus, UNLISTED, Watchers, database_label, fields, find_row, number, refused,
    table_label,
};
use photondb_table::{Shards, TableError, TableStatistics};
use uuid::Uuid;

use crate::backups::Backups;
use crate::cold::ColdTier;
use crate::disclosure::disclose;
use crate::process::ProcessState;
pub use audit_log::audit_records;
use leader_rows::LeaderRows;
pub use permissions::permissions_of;
pub use restore_points::restore_point_name;

/// Returns the free space of the disk, if it can be determined.
pub type MeasureDisk = Box<dyn Fn() -> Option<DiskSpace> + Send + Sync>;

/// The data of the system tables.
pub struct Sources {
    /// Databases, tables and users.
    pub catalog: Arc<Catalog>,
    /// Documents and their statistics.
    pub shards: Arc<dyn Shards>,
    /// The plugins and their counters.
    pub plugins: Arc<Plugins>,
    /// The cold tier.
    pub cold: Arc<ColdTier>,
    /// The open transactions.
    pub transactions: Arc<Transactions>,
    /// The storage engine.
    pub engine: Arc<dyn Engine>,
    /// Returns the free disk space. `None` for a database in memory.
    pub disk_room: Option<MeasureDisk>,
    /// The server's own backups. `None` for a database in memory.
    pub backups: Option<Arc<Backups>>,
    /// Whether this database follows the leader of a cluster, whose system tables it shows.
    pub is_read_replica: bool,
    /// Runs the queries that a write to a system table entails.
    pub(crate) executor: OnceLock<Weak<Executor>>,
    /// The part that describes databases and tables.
    pub(crate) tables: Arc<photondb_system::Sources>,
    /// Jobs, counters, logs and peers.
    pub process: Arc<ProcessState>,
}

/// The tables of the `rethinkdb` database.
pub struct SystemCatalog {
    tables: Vec<(TableId, Arc<Watched>)>,
    sources: Arc<Sources>,
    watchers: Arc<Watchers>,
}

/// A table, with the changefeeds of all system tables.
struct Watched {
    table: Box<dyn SystemTable>,
    watchers: Arc<Watchers>,
    sources: Arc<Sources>,
    leader: LeaderRows,
}

/// Returns the ids of the tables for which users may have permissions.
pub(crate) fn system_table_ids() -> BTreeMap<TableId, &'static str> {
    LISTED.iter().chain(&UNLISTED).map(|name| (system_table_id(name), *name)).collect()
}

impl SystemCatalog {
    /// Creates all tables.
    pub fn new(sources: Arc<Sources>) -> Self {
        let tables: Vec<Box<dyn SystemTable>> = vec![
            Box::new(DebugScratch::default()),
            Box::new(audit_log::AuditLogTable(Arc::clone(&sources))),
            Box::new(cluster_config::ClusterConfigTable(Arc::clone(&sources))),
            Box::new(cold::ColdStatus(Arc::clone(&sources))),
            Box::new(cold::StoragesTable(Arc::clone(&sources))),
            Box::new(sync_clients::SyncClientsTable(Arc::clone(&sources))),
            Box::new(connections::ConnectionsTable(Arc::clone(&sources))),
            Box::new(current_issues::CurrentIssues(Arc::clone(&sources))),
            Box::new(DbConfig(Arc::clone(&sources.tables))),
            Box::new(crate::timers::DestinationsTable(Arc::clone(&sources))),
            Box::new(jobs::JobsTable(Arc::clone(&sources))),
            Box::new(logs::LogsTable(Arc::clone(&sources))),
            Box::new(permissions::PermissionsTable::new(Arc::clone(&sources), system_table_ids())),
            Box::new(plugins::PluginCode(Arc::clone(&sources))),
            Box::new(plugins::PluginsTable(Arc::clone(&sources))),
            Box::new(groups::GroupsTable(Arc::clone(&sources))),
            Box::new(replication::ReplicationTable(Arc::clone(&sources))),
            Box::new(restore_points::RestorePoints::new(Arc::clone(&sources))),
            Box::new(secrets::Secrets(Arc::clone(&sources))),
            Box::new(server_config::ServerConfig(Arc::clone(&sources))),
            Box::new(server_status::ServerStatus(Arc::clone(&sources))),
            Box::new(slow_queries::SlowQueriesTable(Arc::clone(&sources))),
            Box::new(stats::Stats::new(Arc::clone(&sources))),
            Box::new(stats_history::StatsHistory(Arc::clone(&sources))),
            Box::new(TableConfig(Arc::clone(&sources.tables))),
            Box::new(TableStatus(Arc::clone(&sources.tables))),
            Box::new(users::Users(Arc::clone(&sources))),
        ];
        let watchers = Arc::new(Watchers::default());
        sources.catalog.observe(Arc::clone(&watchers) as Arc<dyn StateObserver>);
        let tables = tables.into_iter().map(|table| {
            let (id, sources) = (system_table_id(table.name()), Arc::clone(&sources));
            let leader = LeaderRows::default();
            (id, Arc::new(Watched { table, watchers: Arc::clone(&watchers), sources, leader }))
        });
        Self { tables: tables.collect(), sources, watchers }
    }

    /// Returns the rows of a table in which this server describes itself.
    pub fn own_rows(&self, table: &str, format: IdentifierFormat) -> Vec<Datum> {
        self.find(table).and_then(|watched| watched.table.own_rows(format).ok()).unwrap_or_default()
    }

    /// Returns the rows of a table for a follower, which removes the fields that its reader may not see.
    pub fn rows_for_follower(&self, table: &str, format: IdentifierFormat) -> Option<Vec<Datum>> {
        self.find(table)?.rows_for_query(format).ok()
    }

    /// Returns the rows of a table as the leader has them now. `None` if none answers. May block.
    pub fn current_rows(&self, table: &str, format: IdentifierFormat) -> Option<Vec<Datum>> {
        let Watched { sources, table: own, .. } = self.find(table)?;
        if sources.is_read_replica {
            sources.process.peers()?.leader_rows(table, format)
        } else {
            own.rows(format).ok()
        }
    }

    /// Makes changefeeds compare the rows, because the metadata has changed.
    pub fn wake_feeds(&self) {
        self.watchers.wake_all();
    }

    fn find(&self, name: &str) -> Option<&Watched> {
        let mut tables = self.tables.iter().map(|(_, watched)| watched.as_ref());
        tables.find(|watched| watched.table.name() == name)
    }
}

impl RowTables for SystemCatalog {
    fn table(&self, id: TableId) -> Option<Arc<dyn RowTable>> {
        let (_, watched) = self.tables.iter().find(|(other, _)| *other == id)?;
        Some(Arc::clone(watched) as Arc<dyn RowTable>)
    }
}

impl Watched {
    /// Whether queries get the rows of another server. If the majority is lost, this one describes what it sees.
    fn asks_leader(&self) -> bool {
        self.sources.is_read_replica && !self.sources.catalog.state().is_majority_lost()
    }

    fn rows_for_query(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        if self.asks_leader() { self.rows_for_feed(format) } else { self.noted(self.table.rows(format)) }
    }

    /// Holds back stored rows until they are durable. Reports must also answer while the disk hangs.
    fn noted<T>(&self, rows: Result<T, ReqlError>) -> Result<T, ReqlError> {
        if !self.table.changes_without_writes() {
            self.sources.catalog.note_described().map_err(|error| ReqlError::op_failed(error.to_string()))?;
        }
        rows
    }

    fn rows_for_feed(&self, format: IdentifierFormat) -> Result<Vec<Datum>, ReqlError> {
        if self.asks_leader() {
            return self.leader.read(&self.sources, self.table.name(), format);
        }
        let rows = self.noted(self.table.rows(format))?;
        if self.sources.is_read_replica {
            self.leader.replace(format, rows.clone());
        }
        Ok(rows)
    }

    fn row(&self, key: &Datum, format: IdentifierFormat) -> Result<Datum, ReqlError> {
        match self.asks_leader() {
            true => Ok(find_row(self.rows_for_feed(format)?, key)),
            false => self.noted(self.table.row(key, format)),
        }
    }
}

fn disclose_all(rows: Vec<Datum>, reader: &str) -> Vec<Datum> {
    rows.into_iter().map(|row| disclose(row, reader)).collect()
}

impl RowTable for Watched {
    fn rows(&self, identifiers: IdentifierFormat, reader: &str) -> Result<Vec<Datum>, ReqlError> {
        secrets::check_reader(&self.sources, self.table.name(), None)?;
        Ok(disclose_all(self.rows_for_feed(identifiers)?, self.sources.reads_as(reader)))
    }

    fn watch(&self, wake: &Wake) {
        self.watchers.add(wake);
    }

    fn poll_every(&self) -> Option<Duration> {
        // The callback may be called before the leader returns the changed rows.
        let misses_writes = self.sources.is_read_replica;
        (misses_writes || self.table.changes_without_writes()).then_some(POLL_PERIOD)
    }
}

impl SystemTables for SystemCatalog {
    fn note_access_write(&self, author: &Principal, table: &str) {
        // The server's own writes are recorded with their meaning.
        if author.client() != Some(crate::auth::INTERNAL_CLIENT) {
            self.sources.process.audit.note(
                author,
                "permissions",
                format!("A query has written to table `{table}`."),
            );
        }
    }

    fn rows(
        &self,
        table: &str,
        format: IdentifierFormat,
        reader: &Principal,
    ) -> Option<Result<Vec<Datum>, ReqlError>> {
        self.find(table).map(|watched| {
            secrets::check_reader(&self.sources, table, Some(reader))?;
            Ok(disclose_all(watched.rows_for_query(format)?, self.sources.reads_as(reader.user())))
        })
    }

    fn row(
        &self,
        table: &str,
        key: &Datum,
        format: IdentifierFormat,
        reader: &Principal,
    ) -> Option<Result<Datum, ReqlError>> {
        self.find(table).map(|watched| {
            secrets::check_reader(&self.sources, table, Some(reader))?;
            Ok(disclose(watched.row(key, format)?, self.sources.reads_as(reader.user())))
        })
    }

    fn write(&self, table: &str, write: SystemWrite<'_>) -> Result<Datum, ReqlError> {
        let Some(Watched { table, .. }) = self.find(table) else {
            return Err(ReqlError::op_failed(format!("Table `rethinkdb.{table}` does not exist."))
                .because(Reason::Missing(Entity::Table)));
        };
        table.write(&write)?;
        self.watchers.wake_all();
        if table.returns_updates_as_written() && !write.old.is_null() && !write.new.is_null() {
            return Ok(write.new.clone());
        }
        Ok(disclose(table.row(write.key, write.identifiers)?, self.sources.reads_as(write.principal.user())))
    }

    fn primary_key(&self, table: &str) -> Option<&'static str> {
        self.find(table).map(|_| PRIMARY_KEY)
    }

    fn names(&self) -> &'static [&'static str] {
        &LISTED
    }

    fn repair_cluster(&self, may_give_up_shards: bool) -> Result<(), ReqlError> {
        let peers = self.sources.process.peers();
        let repaired = peers
            .ok_or_else(|| "it has a single server".to_owned())
            .and_then(|peers| peers.repair(may_give_up_shards));
        repaired.map_err(|reason| ReqlError::op_failed(format!("The cluster was not repaired: {reason}.")))
    }

    fn is_cluster_repaired(&self) -> bool {
        self.sources.process.peers().is_some_and(|peers| peers.is_repaired())
    }

    fn repair_partitions(&self, table: &Table, may_erase: bool, is_dry_run: bool) -> Result<bool, ReqlError> {
        inline_budget::before_waiting().map_err(|error| ReqlError::internal(error.to_string()))?;
        self.sources
            .process
            .peers()
            .map_or(Ok(false), |peers| peers.repair_partitions(table, may_erase, is_dry_run))
            .map_err(ReqlError::op_failed)
    }

    fn has_lost_documents(&self, table: &Table) -> Result<bool, ReqlError> {
        inline_budget::before_waiting().map_err(|error| ReqlError::internal(error.to_string()))?;
        match self.sources.cold.has_lost_files(table, &Cancel::current().unwrap_or_default()) {
            _ if self.has_lost_shard(table) => Ok(true),
            found => found.map_err(not_repaired),
        }
    }

    fn erase_lost_documents(&self, table: &Table, author: &Principal) -> Result<(), ReqlError> {
        let Sources { process, catalog, cold, .. } = self.sources.as_ref();
        if self.has_lost_shard(table) {
            match process.peers() {
                Some(peers) => peers.erase_lost(table, author).map_err(not_repaired)?,
                None => catalog.edit_as(author).erase_absent_documents(table).map_err(not_repaired)?,
            }
        }
        cold.give_up_lost_files(table, author, &Cancel::current().unwrap_or_default())
            .map(drop)
            .map_err(not_repaired)
    }
}

impl SystemCatalog {
    fn has_lost_shard(&self, table: &Table) -> bool {
        Availability::of(&self.sources.tables, &self.sources.catalog.state(), table).has_unavailable_shard()
    }
}

fn not_repaired(reason: impl ToString) -> ReqlError {
    ReqlError::op_failed(format!("The table was not repaired: {}.", reason.to_string().trim_end_matches('.')))
}

impl photondb_system::Cluster for ProcessState {
    fn has_peers(&self) -> bool {
        self.peers().is_some()
    }

    fn shards(&self, state: &State, table: &Table) -> Option<Vec<ShardState>> {
        self.peers().map(|peers| peers.shards(state, table))
    }
}

impl Sources {
    /// A number that grows with each write to a table. Only a leader counts those of each table.
    pub fn change_count(&self, table: TableId) -> u64 {
        if self.catalog.state().is_partitioned(table) {
            return self
                .shards
                .snapshot(table)
                .map_or(0, |snapshot| snapshot.positions().iter().map(|(_, position)| position.0).sum());
        }

        if self.is_read_replica {
            return self.engine.applied().0;
        }
        self.shards.statistics(table).map_or(0, |statistics| statistics.rows_written)
    }

    /// The name under which restricted fields are disclosed to a user. The role `system` sees what `admin` sees.
    fn reads_as<'a>(&self, user: &'a str) -> &'a str {
        if self.catalog.state().role(user) == Some(Role::System) { ADMIN } else { user }
    }

    fn wait_until_durable<T>(&self, applied: Result<Applied<T>, CatalogError>) -> Result<T, ReqlError> {
        self.tables.wait_until_durable(applied)
    }

    /// The rows in which all servers of the cluster describe themselves, beginning with this one.
    fn rows_of_all(
        &self,
        table: &dyn SystemTable,
        format: IdentifierFormat,
    ) -> Result<Vec<Datum>, ReqlError> {
        let mut rows = table.own_rows(format)?;
        rows.extend(self.rows_of_peers(table.name(), format));
        Ok(rows)
    }

    /// The rows in which the other servers of the cluster describe themselves.
    fn rows_of_peers(&self, table: &str, format: IdentifierFormat) -> Vec<Datum> {
        let peers = self.process.peers();
        // A query that may not wait starts again on another thread, and this result is discarded.
        let peers = peers.filter(|_| inline_budget::before_waiting().is_ok());
        peers.map(|peers| peers.rows(table, format)).unwrap_or_default()
    }

    /// Cancels a query of this server.
    pub fn stop_query(&self, id: Uuid) -> bool {
        let (server, number) = id.as_u64_pair();
        server == self.query_prefix() && self.process.jobs.stop(number)
    }

    /// Removes an entry from the slow queries of this server.
    pub fn forget_slow_query(&self, id: Uuid) {
        self.process.jobs.slow.remove(id.as_u64_pair().1);
    }

    /// The figures of a table, with what this process has read from it. Fails if the table was dropped.
    pub fn table_statistics(&self, table: TableId) -> Result<TableStatistics, TableError> {
        let mut statistics = self.shards.statistics(table)?;
        statistics.rows_read = self.process.rows_read(table);
        Ok(statistics)
    }

    /// The first half of the ids of this server's queries.
    fn query_prefix(&self) -> u64 {
        Uuid::from_u128(self.catalog.state().server().id.0).as_u64_pair().0
    }

    /// The size of the page cache in bytes.
    pub(crate) fn cache_bytes(&self) -> u64 {
        match self.process.storage_statistics(self.engine.as_ref()).cache_bytes_max {
            // A database in memory has no cache.
            0 => {
                self.catalog.state().server().cache.bytes.unwrap_or(self.process.facts.automatic_cache_bytes)
            }
            bytes => bytes,
        }
    }

    /// Changes the size of the page cache. `None` selects the size that the server has chosen.
    pub fn resize_cache(&self, bytes: Option<u64>) {
        self.engine.set_cache_bytes_max(bytes.unwrap_or(self.process.facts.automatic_cache_bytes));
    }

    /// The name of this server.
    fn server_name(&self) -> Datum {
        Datum::String(self.catalog.state().server().name.clone())
    }

    /// The name or the id of this server.
    fn server_label(&self, format: IdentifierFormat) -> Datum {
        match format {
            IdentifierFormat::Name => self.server_name(),
            IdentifierFormat::Uuid => self.server_id(),
        }
    }

    /// The id of this server as a string.
    fn server_id(&self) -> Datum {
        Datum::string(self.catalog.state().server().id.to_string())
    }
}

/// Converts a system time to a ReQL time.
fn time(at: std::time::SystemTime) -> Datum {
    let seconds = at.duration_since(std::time::UNIX_EPOCH).map_or(0.0, |since| since.as_secs_f64());
    pseudo::time((seconds * 1000.0).round() / 1000.0, "+00:00")
}

/// Converts bytes to megabytes.
fn megabytes(bytes: u64) -> Datum {
    Datum::Number(bytes as f64 / (1 << 20) as f64)
}
