//! The trees of one replica. It applies the entries of the log, and provides their states to readers.

use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex, RwLock};
use photondb_base::{LogPosition, SystemClock, TableId};
use photondb_catalog::ServerId;
use photondb_replica::{BatchFollower, Replica};
use photondb_storage::{Batch, Engine, Snapshot, StorageError};
use photondb_table::{LocalShards, LocalShardsOptions, TableError, TableLayout, TableLayouts, Tables};

use crate::Result;
use crate::calls::{Answer, Declined};
use crate::environment::Lane;
use crate::groups::Groups;
use crate::host::recent::RecentChanges;
use crate::host::records::Records;
use crate::message::{FollowRequest, Frame};

use super::records::{DECIDED, PREPARED, PROGRESS, RECORDS, progress};

/// The states before joint commits are kept for so long, and at most so many.
const HISTORY_AGE_MAX: Duration = Duration::from_secs(10);
const HISTORY_MAX: usize = 512;
/// How long a read waits for the decision about a prepared commit, before it is declined.
const DECISION_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Store {
    pub(super) id: u64,
    pub(crate) disk: Arc<dyn Engine>,
    /// Reads the tables in any [`Moment`].
    pub(super) reader: LocalShards,
    records: Arc<CurrentRecords>,
    /// Locked while an entry is applied.
    applied: Mutex<Applied>,
    settled: Condvar,
    groups: Weak<Groups>,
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
    prepared: Option<u128>,
    decided: u64,
    /// The last state before each recent joint commit.
    history: VecDeque<(Instant, Moment)>,
    recent: RecentChanges,
}

/// A state of a group.
#[derive(Clone)]
pub(crate) struct Moment {
    pub(super) trees: Arc<dyn Snapshot>,
    /// The index of its last entry, which is the same on all replicas.
    pub(super) index: u64,
    /// The decision of its last joint commit.
    pub(super) decided: u64,
    pub(super) records: Arc<Records>,
}

impl Store {
    pub(super) fn open(groups: &Arc<Groups>, id: u64, disk: Arc<dyn Engine>) -> Result<Arc<Self>> {
        let evaluator = Arc::clone(groups.root_tables()?.evaluator());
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
            settled: Condvar::new(),
            groups: Arc::downgrade(groups),
        };
        store.reader.open_when_used(Arc::clone(&store.records) as _);
        store.reload(&mut store.applied.lock(), true, true)?;
        Ok(Arc::new(store))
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
            applied.prepared = progress(trees.as_ref(), PREPARED)?;
            applied.decided = progress(trees.as_ref(), DECIDED)?.unwrap_or(0);
            self.settled.notify_all();
        }
        Ok(())
    }

    pub(super) fn records(&self) -> Arc<Records> {
        Arc::clone(&self.records.0.read())
    }

    pub(super) fn prepared(&self) -> Option<u128> {
        self.applied.lock().prepared
    }

    fn moment(&self, applied: &Applied) -> Moment {
        Moment {
            trees: self.disk.snapshot(),
            index: applied.index,
            decided: applied.decided,
            records: self.records(),
        }
    }

    pub(super) fn newest(&self) -> Moment {
        self.moment(&self.applied.lock())
    }

    /// The newest state that has no joint commit after a decision. A prepared one may have been decided, so it is awaited.
    pub(super) fn settled(&self, decided: Option<u64>) -> Answer<Moment> {
        let mut applied = self.applied.lock();
        if let prepared @ Some(_) = applied.prepared {
            self.settled.wait_while_for(
                &mut applied,
                |applied| applied.prepared == prepared,
                DECISION_TIMEOUT,
            );
            if applied.prepared == prepared {
                return Err(Declined::Retry);
            }
        }
        let Some(decided) = decided.filter(|decided| *decided < applied.decided) else {
            return Ok(self.moment(&applied));
        };
        let (_, earlier) = applied
            .history
            .iter()
            .rfind(|(_, moment)| moment.decided <= decided)
            .ok_or(TableError::Conflict)?;
        Ok(earlier.clone())
    }

    /// Answers the request of a feed, now or after the next change.
    pub(crate) fn follow(&self, from: ServerId, request: FollowRequest) {
        let mut applied = self.applied.lock();
        applied.recent.ask(from, request);
        self.answer_feeds(&mut applied);
    }

    fn answer_feeds(&self, applied: &mut Applied) {
        for (server, batch) in applied.recent.take_answers(applied.index, applied.decided) {
            if let Some(groups) = self.groups.upgrade() {
                groups.send(server, Lane::Calls, Frame::Changes(batch));
            }
        }
    }

    pub(super) fn with_recent<T>(&self, work: impl FnOnce(&mut RecentChanges) -> T) -> T {
        work(&mut self.applied.lock().recent)
    }

    /// Releases old changes and states.
    pub(super) fn trim(&self) {
        let mut applied = self.applied.lock();
        applied.recent.trim();
        let surplus = applied.history.len().saturating_sub(HISTORY_MAX);
        let old = applied.history.partition_point(|(at, _)| at.elapsed() > HISTORY_AGE_MAX);
        applied.history.drain(..old.max(surplus));
    }
}

impl BatchFollower for Store {
    fn apply(&self, engine: &dyn Engine, batch: Batch) -> Result<LogPosition, StorageError> {
        let applied = &mut *self.applied.lock();
        let has_records = batch.changes(RECORDS);
        let has_progress = batch.changes(PROGRESS);
        let before = (has_progress && applied.prepared.is_some()).then(|| self.moment(applied));
        let changes = applied.recent.collect(self.id, engine, &batch)?;
        let position = engine.append(batch)?;
        self.reload(applied, has_records, has_progress)?;
        applied.history.extend(
            before.filter(|before| before.decided != applied.decided).map(|before| (Instant::now(), before)),
        );
        applied.recent.add(changes, applied.index);
        self.answer_feeds(applied);
        Ok(position)
    }
}
