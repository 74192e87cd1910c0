//! The trees of one replica. It applies the entries of the log, and provides their states to readers.

use std::sync::{Arc, Weak};

use parking_lot::{Mutex, RwLock};
use photondb_base::{GroupId, LogPosition, SystemClock, TableId};
use photondb_catalog::ServerId;
use photondb_protocol::placement::Traffic;
use photondb_protocol::records::{DECIDED, PROGRESS, RECORDS, Records, SETTLED, progress};
use photondb_protocol::{Decision, GroupState, History, row_log};
use photondb_replica::{BatchFollower, Replica};
use photondb_storage::{Batch, Engine, StorageError};
use photondb_table::{LocalShards, LocalShardsOptions, Shards, TableLayout, TableLayouts, Tables};

use crate::Result;
use crate::blocking::now;
use crate::environment::Lane;
use crate::host::recent::RecentChanges;
use crate::message::{FollowRequest, Frame};
use crate::peers::Peers;

pub(crate) struct Store {
    pub(super) id: GroupId,
    pub(crate) disk: Arc<dyn Engine>,
    /// Reads the tables in any [`GroupState`].
    pub(super) reader: LocalShards,
    records: Arc<CurrentRecords>,
    /// Locked while an entry is applied.
    applied: Mutex<Applied>,
    peers: Weak<Peers>,
}

#[derive(Default)]
struct CurrentRecords(RwLock<Arc<Records>>);

impl TableLayouts for CurrentRecords {
    fn layout(&self, table: TableId) -> Option<TableLayout> {
        Some(self.0.read().tables.get(&table)?.layout.clone())
    }
}

#[derive(Default)]
struct Applied {
    index: u64,
    decided: u64,
    /// How many decisions it has applied since it was opened.
    joint_commits: u64,
    history: History,
    recent: RecentChanges,
    /// The index of the state that a barrier has frozen.
    frozen_at: Option<u64>,
}

impl Store {
    pub(super) fn open(peers: &Arc<Peers>, id: GroupId, disk: Arc<dyn Engine>) -> Result<Arc<Self>> {
        let evaluator = Arc::clone(peers.root_tables()?.evaluator());
        let reader = LocalShards::new(
            Arc::clone(&disk),
            evaluator,
            Arc::new(SystemClock::default()),
            LocalShardsOptions::default(),
        )
        .following();
        let store = Self {
            id,
            disk,
            reader,
            records: Arc::default(),
            applied: Mutex::default(),
            peers: Arc::downgrade(peers),
        };
        store.reader.open_when_used(Arc::clone(&store.records) as _);
        store.reload(&mut store.applied.lock(), true, true)?;
        Ok(Arc::new(store))
    }

    /// Number of rows that reads have scanned in a table since it was opened. `None` if the group lacks it.
    pub(crate) fn rows_read(&self, table: TableId) -> Option<u64> {
        if !self.records().tables.contains_key(&table) {
            return None;
        }
        Some(self.reader.statistics(table).ok()?.rows_read)
    }

    fn reload(
        &self,
        applied: &mut Applied,
        has_records: bool,
        has_progress: bool,
    ) -> Result<(), StorageError> {
        let trees = self.disk.snapshot();
        applied.index = Replica::index_of(trees.as_ref())?;
        if has_records {
            let records = Arc::new(Records::load(trees.as_ref())?);
            applied.recent.follow(&records, applied.index);
            *self.records.0.write() = records;
            // This only fails for a table that is closed.
            drop(self.reader.refresh(|table| self.records.layout(table)));
        }
        if has_progress {
            applied.decided = progress(trees.as_ref(), DECIDED)?.unwrap_or(0);
        }
        Ok(())
    }

    pub(super) fn records(&self) -> Arc<Records> {
        Arc::clone(&self.records.0.read())
    }

    fn state(&self, applied: &Applied) -> GroupState {
        GroupState {
            trees: self.disk.snapshot(),
            index: applied.index,
            decided: applied.decided,
            records: self.records(),
        }
    }

    pub(super) fn newest(&self) -> GroupState {
        self.state(&self.applied.lock())
    }

    pub(super) fn traffic(&self) -> Traffic {
        let applied = self.applied.lock();
        Traffic { entries: applied.index, joint_commits: applied.joint_commits }
    }

    pub(super) fn earlier(&self, decision: u64) -> Option<GroupState> {
        self.applied.lock().history.through(decision)
    }

    /// The newest state. Feeds get no later change until the next call, or [`Store::thaw`].
    pub(super) fn freeze(&self) -> GroupState {
        let applied = &mut *self.applied.lock();
        applied.frozen_at = Some(applied.index);
        self.answer_feeds(applied);
        self.state(applied)
    }

    pub(super) fn thaw(&self) {
        let applied = &mut *self.applied.lock();
        applied.frozen_at = None;
        self.answer_feeds(applied);
    }

    /// Answers the request of a feed, now or after the next change.
    pub(crate) fn follow(&self, from: ServerId, request: FollowRequest) {
        let mut applied = self.applied.lock();
        applied.recent.ask(from, request);
        self.answer_feeds(&mut applied);
    }

    fn answer_feeds(&self, applied: &mut Applied) {
        if applied.frozen_at.is_some_and(|frozen| frozen < applied.index) {
            return;
        }
        for (server, batch, is_last) in applied.recent.take_answers(applied.index, applied.decided) {
            let Some(peers) = self.peers.upgrade() else { return };
            let frame = if is_last { Frame::LastChanges(batch) } else { Frame::Changes(batch) };
            peers.send(server, Lane::Calls, frame);
        }
    }

    pub(super) fn with_recent<T>(&self, work: impl FnOnce(&mut RecentChanges) -> T) -> T {
        work(&mut self.applied.lock().recent)
    }

    /// Releases old changes and states.
    pub(super) fn trim(&self) {
        let mut applied = self.applied.lock();
        applied.recent.trim();
        applied.history.trim(now());
    }
}

impl BatchFollower for Store {
    fn apply(&self, engine: &dyn Engine, mut batch: Batch) -> Result<LogPosition, StorageError> {
        let applied = &mut *self.applied.lock();
        let has_records = batch.changes(RECORDS);
        let has_progress = batch.changes(PROGRESS);
        let before = has_progress.then(|| self.state(applied));
        let changes = applied.recent.collect(self.id, engine, &batch)?;
        row_log::extend(&mut batch, &self.records(), || engine.snapshot())?;
        let position = engine.append(batch)?;
        self.reload(applied, has_records, has_progress)?;
        if let Some(before) = before {
            if before.decided != applied.decided {
                let settled: Option<Vec<Decision>> = progress(engine.snapshot().as_ref(), SETTLED)?;
                applied.joint_commits += settled.map_or(0, |decisions| decisions.len() as u64);
            }
            applied.history.note_entry(before, applied.decided, now());
        }
        applied.recent.add(changes, applied.index);
        self.answer_feeds(applied);
        Ok(position)
    }
}
