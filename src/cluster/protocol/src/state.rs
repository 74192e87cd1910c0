//! The states of a group that readers see.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use photondb_replica::Replica;
use photondb_storage::{Fork, Snapshot, StorageError};

use crate::records::{DECIDED, Records, progress};

/// The states before joint commits are kept for so long, and at most so many.
const HISTORY_AGE_MAX: Duration = Duration::from_secs(10);
const HISTORY_MAX: usize = 512;

/// A group after an entry of its log.
#[derive(Clone)]
pub struct GroupState {
    /// All its trees.
    pub trees: Arc<dyn Snapshot>,
    /// The index of the entry, which is the same on all replicas.
    pub index: u64,
    /// The number of the last decision that it has applied.
    pub decided: u64,
    /// Its tables and fences. States between which these have not changed share them.
    pub records: Arc<Records>,
}

impl GroupState {
    /// The state of some trees, whose records have been loaded.
    pub fn of(trees: Arc<dyn Snapshot>, records: Arc<Records>) -> Result<Self, StorageError> {
        let index = Replica::index_of(trees.as_ref())?;
        let decided = progress(trees.as_ref(), DECIDED)?.unwrap_or(0);
        Ok(Self { trees, index, decided, records })
    }
}

/// The last state before each recent entry that has applied decisions.
#[derive(Default)]
pub struct History(VecDeque<(Duration, GroupState)>);

impl History {
    /// Notes that an entry has followed a state, and that `decided` is the last decision after it.
    pub fn note_entry(&mut self, before: GroupState, decided: u64, now: Duration) {
        if before.decided != decided {
            self.0.push_back((now, before));
        }
    }

    /// The newest of these states that has no decision after a number.
    pub fn through(&self, number: u64) -> Option<GroupState> {
        self.0.iter().map(|(_, state)| state).rfind(|state| state.decided <= number).cloned()
    }

    /// Releases the old ones.
    pub fn trim(&mut self, now: Duration) {
        let surplus = self.0.len().saturating_sub(HISTORY_MAX);
        let old = self.0.partition_point(|(at, _)| *at + HISTORY_AGE_MAX < now);
        self.0.drain(..old.max(surplus));
    }
}

/// The state of a group in a view.
pub struct Pin {
    /// Its trees include the decided commits that the group had not applied yet.
    pub state: GroupState,
    /// Records what a transaction reads.
    pub fork: Option<Fork>,
    /// Whether it lacks a prepared commit, which may have been decided before a write that it has.
    pub is_in_doubt: bool,
}

impl Pin {
    /// A state as it is.
    pub fn of(state: GroupState) -> Self {
        Self { state, fork: None, is_in_doubt: false }
    }

    /// The same for a transaction.
    #[must_use]
    pub fn recording_reads(self) -> Self {
        Self { fork: Some(Fork::new(Arc::clone(&self.state.trees))), ..self }
    }

    /// The trees to read.
    pub fn trees(&self) -> Arc<dyn Snapshot> {
        self.fork.as_ref().map_or_else(|| Arc::clone(&self.state.trees), Fork::snapshot)
    }
}
