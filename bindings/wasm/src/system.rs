//! The database `rethinkdb`, without the tables that describe a server.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::{IdentifierFormat, TableId};
use photondb_catalog::{Principal, State, Table};
use photondb_datum::Datum;
use photondb_exec::{SystemTables, SystemWrite, system_table_id};
use photondb_feed::{RowTable, RowTables, Wake};
use photondb_reql::ReqlError;
use photondb_system::{
    Cluster, DbConfig, DebugScratch, LISTED, POLL_PERIOD, PRIMARY_KEY, ShardState, Sources, SystemTable,
    TableConfig, TableStatus, UNLISTED, Watchers,
};

use crate::refusals::unavailable;

pub(crate) struct NoCluster;

impl Cluster for NoCluster {
    fn has_peers(&self) -> bool {
        false
    }

    fn shards(&self, _state: &State, _table: &Table) -> Option<Vec<ShardState>> {
        None
    }
}

pub(crate) struct SystemDatabase(Vec<Arc<Entry>>);

struct Entry {
    name: &'static str,
    /// `None` if only servers have it.
    table: Option<Box<dyn SystemTable>>,
    watchers: Arc<Watchers>,
}

impl SystemDatabase {
    pub(crate) fn new(sources: &Arc<Sources>) -> Self {
        let watchers = Arc::new(Watchers::default());
        sources.catalog.observe(watchers.clone());
        let mut tables: Vec<Box<dyn SystemTable>> = vec![
            Box::new(DebugScratch::default()),
            Box::new(DbConfig(Arc::clone(sources))),
            Box::new(TableConfig(Arc::clone(sources))),
            Box::new(TableStatus(Arc::clone(sources))),
        ];
        let entries = LISTED.into_iter().chain(UNLISTED).map(|name| {
            let table = tables.extract_if(.., |table| table.name() == name).next();
            Arc::new(Entry { name, table, watchers: Arc::clone(&watchers) })
        });
        Self(entries.collect())
    }

    fn find(&self, name: &str) -> Option<&Arc<Entry>> {
        self.0.iter().find(|entry| entry.name == name)
    }
}

fn only_on_servers(name: &str) -> ReqlError {
    unavailable(&format!("The table `rethinkdb.{name}`"), "a server")
}

impl Entry {
    fn table(&self) -> Result<&dyn SystemTable, ReqlError> {
        self.table.as_deref().ok_or_else(|| only_on_servers(self.name))
    }
}

impl SystemTables for SystemDatabase {
    fn rows(
        &self,
        table: &str,
        format: IdentifierFormat,
        _reader: &Principal,
    ) -> Option<Result<Vec<Datum>, ReqlError>> {
        self.find(table).map(|entry| entry.table()?.rows(format))
    }

    fn row(
        &self,
        table: &str,
        key: &Datum,
        format: IdentifierFormat,
        _reader: &Principal,
    ) -> Option<Result<Datum, ReqlError>> {
        self.find(table).map(|entry| entry.table()?.row(key, format))
    }

    fn write(&self, name: &str, write: SystemWrite<'_>) -> Result<Datum, ReqlError> {
        let entry = self.find(name).ok_or_else(|| only_on_servers(name))?;
        let cold = write.new.get("cold").filter(|policy| !policy.is_null());
        if name == "table_config" && cold.is_some() && cold != write.old.get("cold") {
            return Err(unavailable("The cold tier", "files"));
        }
        let table = entry.table()?;
        table.write(&write)?;
        entry.watchers.wake_all();
        if table.returns_updates_as_written() && !write.old.is_null() && !write.new.is_null() {
            return Ok(write.new.clone());
        }
        table.row(write.key, write.identifiers)
    }

    fn primary_key(&self, table: &str) -> Option<&'static str> {
        self.find(table).map(|_| PRIMARY_KEY)
    }

    fn names(&self) -> &'static [&'static str] {
        &LISTED
    }
}

impl RowTables for SystemDatabase {
    fn table(&self, id: TableId) -> Option<Arc<dyn RowTable>> {
        Some(self.0.iter().find(|entry| system_table_id(entry.name) == id)?.clone())
    }
}

impl RowTable for Entry {
    fn rows(&self, format: IdentifierFormat, _reader: &str) -> Result<Vec<Datum>, ReqlError> {
        self.table()?.rows(format)
    }

    fn watch(&self, wake: &Wake) {
        self.watchers.add(wake);
    }

    fn poll_every(&self) -> Option<Duration> {
        self.table.as_ref()?.changes_without_writes().then_some(POLL_PERIOD)
    }
}
