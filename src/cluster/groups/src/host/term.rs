//! The writable tables of a group's leader, for one term. They follow the catalog.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Instant;

use parking_lot::{Condvar, Mutex};
use photondb_base::{IndexId, SystemClock, TableId};
use photondb_catalog::Table;
use photondb_protocol::leader::{Leader, lock_group};
use photondb_protocol::records::{
    self, CATALOG, LOADED, PROGRESS, RECORDS, ROW_LOG_BYTES, TABLE, TableRecord, WATCH, maintenance,
};
use photondb_protocol::{Answer, Declined, Participant, TableVersion, encoded};
use photondb_replica::{Replica, ReplicatedEngine};
use photondb_storage::{Batch, Engine, Purpose};
use photondb_table::{
    IndexObserver, IndexProgress, LocalShards, LocalShardsOptions, Shards, TableLayout, Tables, WritePause,
};
use tokio::sync::Notify;

use crate::Result;
use crate::blocking::{now, run};
use crate::directory::{Directory, GroupConfig};
use crate::host::store::Store;
use crate::peers::Peers;

pub(crate) struct Term {
    pub(super) number: u64,
    pub(super) engine: Arc<dyn Engine>,
    pub(super) writer: LocalShards,
    pub(super) store: Arc<Store>,
    /// Locked before the store, if both are needed.
    pub(super) participant: Mutex<Participant>,
    /// Both are notified when a change of the participant may end a wait.
    pub(super) waiting_threads: Condvar,
    pub(super) waiting_tasks: Notify,
    /// Held while records are changed.
    editing: Mutex<()>,
    /// The version of the catalog that the tables follow.
    followed: AtomicU64,
    begun: Instant,
}

/// Logs which indexes the group has built.
struct ReadyRecorder(Weak<Term>);

impl ReadyRecorder {
    fn record(&self, table: TableId, index: IndexId, is_ready: bool) -> bool {
        self.0.upgrade().is_some_and(|term| {
            let _editing = term.editing.lock();
            term.set_ready(&[table], |_, id, before| if id == index { is_ready } else { before }).is_ok()
        })
    }
}

impl IndexObserver for ReadyRecorder {
    fn index_ready(&self, table: TableId, index: IndexId) {
        self.record(table, index, true);
    }

    fn index_stale(&self, table: TableId, index: IndexId) -> bool {
        self.record(table, index, false)
    }
}

impl Term {
    pub(super) fn begin(replica: &Arc<Replica>, store: &Arc<Store>, number: u64) -> Result<Arc<Self>> {
        let participant = Participant::begin(&store.newest(), now())?;
        let engine: Arc<dyn Engine> = Arc::new(ReplicatedEngine::new(Arc::clone(replica), number));
        let writer = LocalShards::new(
            Arc::clone(&engine),
            Arc::clone(store.reader.evaluator()),
            Arc::new(SystemClock::default()),
            LocalShardsOptions::default(),
        );
        let term = Arc::new(Self {
            number,
            engine,
            writer,
            store: Arc::clone(store),
            participant: Mutex::new(participant),
            waiting_threads: Condvar::new(),
            waiting_tasks: Notify::new(),
            editing: Mutex::default(),
            followed: AtomicU64::new(0),
            begun: Instant::now(),
        });
        term.writer.observe_indexes(Arc::new(ReadyRecorder(Arc::downgrade(&term))));
        let layouts =
            store.records().tables.iter().map(|(id, record)| (*id, Some(record.layout.clone()))).collect();
        term.writer.follow(layouts, WritePause::default()).inspect_err(|_| term.writer.shut_down())?;
        Ok(term)
    }

    /// Whether the group knows a table as the sender of a request does, and has followed its version of the catalog.
    pub(super) fn has_caught_up(&self, table: Option<TableVersion>, catalog: u64) -> bool {
        self.followed.load(Ordering::Acquire) >= catalog
            && table.is_none_or(|table| self.store.records().knows(table))
    }

    /// Follows the catalog until the group is not behind the sender of a request. The caller holds no lock.
    pub(super) fn catch_up(&self, peers: &Peers, table: Option<TableVersion>, catalog: u64) -> Answer<()> {
        let is_current = || self.has_caught_up(table, catalog);
        if is_current() {
            return Ok(());
        }
        let follow = || self.follow(peers, &peers.load_directory()).map_err(|_| Declined::Retry);
        follow()?;
        match is_current() {
            true => Ok(()),
            false if peers.env.catch_up() => follow(),
            false => Err(Declined::Retry),
        }
    }

    /// Logs the layouts of a directory, and serves them.
    pub(super) fn follow(&self, peers: &Peers, directory: &Directory) -> Answer<()> {
        let is_followed = || self.followed.load(Ordering::Acquire) >= directory.version();
        let Some(config) = directory.config(self.store.id).filter(|_| !is_followed()) else {
            return Ok(());
        };
        let records = self.store.records();
        // An earlier leader knew more than this server, unless a repair has set the catalog back.
        if records.catalog > directory.version()
            && !(peers.env.catch_up() && peers.load_directory().version() == directory.version())
        {
            return Ok(());
        }
        let is_logged = |(table, attempt): &(Arc<Table>, u64)| {
            records.tables.get(&table.id).is_some_and(|record| {
                (record.version, record.attempt) == (table.partitioning.version, *attempt)
            })
        };
        let has_changes = records.tables.len() != config.tables.len() || !config.tables.iter().all(is_logged);
        let _alone = has_changes.then(|| run(lock_group(self))).transpose()?;
        let _editing = self.editing.lock();
        if has_changes && !is_followed() {
            self.remove_tables(config, directory.version())?;
            self.change_tables(config, directory.version())?;
        }
        self.followed.fetch_max(directory.version(), Ordering::AcqRel);
        Ok(())
    }

    /// Removes the tables that have left the group, and what earlier attempts of moves have brought.
    fn remove_tables(&self, config: &GroupConfig, catalog: u64) -> Result<()> {
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Freeing);
        let mut removed = Vec::new();
        for (id, record) in &self.store.records().tables {
            if !config
                .tables
                .iter()
                .any(|(table, attempt)| table.id == *id && [0, record.attempt].contains(attempt))
            {
                record.trees().for_each(|tree| batch.drop_tree(tree));
                batch.delete(RECORDS, records::key(TABLE, *id));
                batch.delete(RECORDS, records::key(WATCH, *id));
                batch.delete(PROGRESS, records::key(LOADED, *id));
                removed.push((*id, None));
            }
        }
        self.log_layouts(batch, removed, catalog)
    }

    fn change_tables(&self, config: &GroupConfig, catalog: u64) -> Result<()> {
        let records = self.store.records();
        let mut batch = maintenance();
        let mut changed = Vec::new();
        for (table, attempt) in &config.tables {
            let known = records.tables.get(&table.id);
            let record = TableRecord::of(table, *attempt, known);
            if known != Some(&record) {
                let former = known.into_iter().flat_map(TableRecord::trees);
                former
                    .filter(|tree| record.trees().all(|kept| kept != *tree))
                    .for_each(|tree| batch.drop_tree(tree));
                record.put(&mut batch);

                // Feeds of the former home continue with the first change here.
                let has_arrived = *attempt == 0 && known.is_some_and(|known| known.attempt != 0);
                if has_arrived && table.partitioning.arrival.is_some() {
                    batch.put(RECORDS, records::key(WATCH, table.id), encoded(&table.id));
                }
                changed.push((table.id, Some(record.layout)));
            }
        }
        self.log_layouts(batch, changed, catalog)
    }

    fn log_layouts(
        &self,
        mut batch: Batch,
        layouts: Vec<(TableId, Option<TableLayout>)>,
        catalog: u64,
    ) -> Result<()> {
        if layouts.is_empty() {
            return Ok(());
        }
        let tables: Vec<_> = layouts.iter().map(|(id, _)| *id).collect();
        batch.put(RECORDS, [CATALOG], encoded(&catalog));
        let pause = self.writer.pause_writes(&tables);
        self.engine.commit(batch)?;
        // Otherwise, writes would ignore what is logged. The next term opens the tables again.
        self.writer.follow(layouts, pause).inspect_err(|_| self.update(Participant::end))?;
        self.record_built(&tables)
    }

    /// Logs the indexes that are complete, without waiting for the report of their builds.
    fn record_built(&self, tables: &[TableId]) -> Result<()> {
        self.set_ready(tables, |table, index, before| {
            before || self.writer.index_progress(table, index).is_ok_and(|progress| progress.ready)
        })
    }

    fn set_ready(&self, tables: &[TableId], is_ready: impl Fn(TableId, IndexId, bool) -> bool) -> Result<()> {
        let records = self.store.records();
        let mut batch = maintenance();
        for known in tables.iter().filter_map(|table| records.tables.get(table)) {
            let mut record = known.clone();
            record.set_ready(|index, before| is_ready(known.layout.id, index, before));
            if record != *known {
                record.put(&mut batch);
            }
        }
        Ok(self.engine.commit(batch).map(drop)?)
    }

    pub(super) fn index_progress(
        &self,
        peers: &Peers,
        table: TableVersion,
        index: IndexId,
    ) -> Answer<IndexProgress> {
        self.catch_up(peers, Some(table), 0)?;
        let _editing = self.editing.lock();
        let progress = self.writer.index_progress(table.id, index)?;
        self.record_built(&[table.id])?;
        Ok(progress)
    }

    pub(super) fn watch(&self, peers: &Peers, table: TableVersion) -> Answer<()> {
        self.catch_up(peers, Some(table), 0)?;
        let _editing = self.editing.lock();
        let records = self.store.records();
        records.served(table.id)?;
        if !records.watched.contains(&table.id) {
            let mut batch = maintenance();
            batch.put(RECORDS, records::key(WATCH, table.id), encoded(&table.id));
            self.engine.commit(batch)?;
        }
        self.store.with_recent(|recent| recent.note_use(table.id));
        run(self.confirm())
    }

    pub(super) fn arrival(&self, peers: &Peers, table: TableVersion, attempt: u64) -> Answer<Option<u64>> {
        // The table may have moved on already, so the group need not know it any more.
        self.catch_up(peers, Some(table), 0)?;
        Ok(self.store.with_recent(|recent| recent.arrival(table.id, attempt)))
    }

    pub(super) fn end_idle_watches(&self) -> Answer<()> {
        if self.store.with_recent(|recent| recent.unused(self.begun)).is_empty() {
            return Ok(());
        }

        // A feed may ask until the lock is held.
        let _editing = self.editing.lock();
        let mut batch = maintenance();
        for table in self.store.with_recent(|recent| recent.unused(self.begun)) {
            batch.delete(RECORDS, records::key(WATCH, table));
        }
        self.engine.commit(batch)?;
        Ok(())
    }

    pub(super) fn keep_rows(&self, bytes: u64) -> Answer<()> {
        let _editing = self.editing.lock();
        if self.store.records().row_log_bytes != bytes {
            let mut batch = maintenance();
            batch.put(RECORDS, [ROW_LOG_BYTES], encoded(&bytes));
            self.engine.commit(batch)?;
        }
        run(self.confirm())
    }
}
