//! The rows of a write between their evaluation and their commit.

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, packed};
use photondb_storage::stub::{Fetcher, is_stub};
use photondb_storage::{Batch, Engine, Lookup, Snapshot, StorageError};
use rustc_hash::{FxBuildHasher, FxHashMap};

use super::{Task, TaskKind, Writer};
use crate::error::TableError;
use crate::limits::{REPLICA_CHUNK_BYTES_MAX, WRITE_CHUNK_BYTES_MAX};
use crate::local::effect::{Effect, Scratch};
use crate::local::expiry::NEVER_DUE;
use crate::local::rollup::Touched;
use crate::local::table::TableState;
use crate::local::transaction::{LOAD_ROWS_MIN, Transaction};
use crate::local::unique::{Latched, ValueLatches};

/// The new state of some rows, and the batch that will store it.
pub(super) struct Pending<'a> {
    engine: &'a dyn Engine,
    transaction: Option<&'a Transaction>,
    /// Dropped before a commit, which would otherwise have to copy the pages of the snapshot.
    snapshot: Option<Arc<dyn Snapshot>>,
    /// Looks up documents in the snapshot. The keys of a write are often close to each other.
    lookup: Option<Lookup>,
    fetcher: Fetcher,
    pub(super) state: &'a Arc<TableState>,
    pub(super) batch: Batch,
    pub(super) effects: Vec<Effect>,
    /// The size of the effects, if the commit will record them.
    pub(super) recorded_bytes: usize,
    pub(super) scratch: Scratch,
    /// The latches of unique values. `None` without unique indexes.
    pub(super) values: Option<ValueLatches<'a>>,
    /// The earliest expiry time of the changed documents.
    pub(super) due: u64,
    /// The windows of rollups with changed documents.
    pub(super) touched: Touched,
    /// Number of rows that count towards the quota, including those of the batch. `None` until it is needed.
    pub(super) owned_rows: Option<u64>,
    /// Whether there is more than one row.
    several: bool,
    /// Changed rows, which the snapshot does not contain. `None` if all keys are different.
    written: Option<FxHashMap<Bytes, Datum>>,
}

impl<'a> Pending<'a> {
    pub(super) fn new<'w: 'a>(writer: &Writer<'w>, state: &'a Arc<TableState>, tasks: &[Task<'_>]) -> Self {
        let Writer { engine, transaction, table, .. } = *writer;
        let value_latches = || transaction.map_or_else(|| table.value_latches(), Transaction::value_latches);
        let keys = || tasks.iter().filter_map(|task| task.key.as_ref().ok());
        // Ascending keys are all different.
        let repeats = !keys().is_sorted_by(|a, b| a < b);
        Self {
            engine,
            transaction,
            snapshot: None,
            lookup: None,
            fetcher: Fetcher::default(),
            state,
            batch: Batch::with_capacity(expected_bytes(tasks)),
            effects: Vec::with_capacity(tasks.len()),
            recorded_bytes: 0,
            scratch: Scratch::default(),
            values: state.has_unique().then(|| ValueLatches::new(value_latches())),
            due: NEVER_DUE,
            touched: Touched::default(),
            owned_rows: None,
            several: tasks.len() > 1,
            written: repeats.then(|| FxHashMap::with_capacity_and_hasher(tasks.len(), FxBuildHasher)),
        }
    }

    /// Whether each key of its tasks is higher than the one before.
    pub(super) fn has_ascending_keys(&self) -> bool {
        self.written.is_none()
    }

    /// Leaves it to a load to find the keys and unique values that are taken.
    pub(super) fn skip_duplicate_checks(&mut self) {
        self.values = None;
        self.written = None;
    }

    /// The current row. Null if it does not exist. The rows of the tasks that are `left` will be needed, too.
    pub(super) fn current(&mut self, key: &Bytes, left: &[Task<'_>]) -> Result<Datum, TableError> {
        if let Some(row) = self.written.as_ref().and_then(|written| written.get(key)) {
            return Ok(row.clone());
        }
        let tree = self.state.layout.tree;
        let found = match &mut self.lookup {
            Some(lookup) => lookup.get(key)?,
            None if self.several => {
                let lookup = self.snapshot().lookup(tree);
                self.lookup.insert(lookup).get(key)?
            }
            None => self.snapshot().get(tree, key)?,
        };
        match found {
            Some(stored) if is_stub(&stored) => {
                let upcoming = |_| Ok(left.iter().filter_map(|task| task.key.clone().ok()).collect());
                let snapshot = self.snapshot().clone();
                Ok(packed::decode(self.fetcher.resolve(snapshot.as_ref(), tree, key, stored, &upcoming)?)?)
            }
            Some(bytes) => Ok(packed::decode(bytes)?),
            None => Ok(Datum::Null),
        }
    }

    /// Like [`Pending::current`], for any key. An earlier task may have changed its row.
    pub(super) fn newest(&mut self, key: &Bytes) -> Result<Datum, TableError> {
        match self.effects.iter().rfind(|effect| effect.key == *key) {
            Some(effect) => Ok(effect.new.clone().unwrap_or(Datum::Null)),
            None => self.current(key, &[]),
        }
    }

    pub(super) fn forget_snapshot(&mut self) {
        self.lookup = None;
        self.snapshot = None;
    }

    pub(super) fn snapshot(&mut self) -> &Arc<dyn Snapshot> {
        self.snapshot.get_or_insert_with(|| {
            self.transaction
                .map_or_else(|| self.engine.snapshot(), |transaction| transaction.trees_for(self.state))
        })
    }

    pub(super) fn latch_claims(&mut self) -> Latched {
        self.values.as_mut().map_or(Latched::Before, |values| values.take(&self.scratch.claims))
    }

    pub(super) fn wait_for_claims(&mut self) -> Result<(), TableError> {
        if let Some(values) = &mut self.values {
            values.wait(&self.scratch.claims)?;
        }
        Ok(())
    }

    /// Whether the rows so far should be committed before the next one.
    #[inline]
    pub(super) fn is_full(&self) -> bool {
        self.batch.bytes() + self.recorded_bytes >= WRITE_CHUNK_BYTES_MAX
            || self.recorded_bytes >= REPLICA_CHUNK_BYTES_MAX && self.state.layout.is_replica
    }

    /// Adds a prepared effect to the batch.
    pub(super) fn add(&mut self, effect: Effect, is_expired: bool) -> Result<(), StorageError> {
        let due = effect.apply(self.state, &mut self.batch, &self.scratch, &mut self.touched, is_expired);
        self.due = self.due.min(due);
        if let Some(values) = &mut self.values {
            self.engine.poison().enforce(values.check_claimed(&self.scratch.claims))?;
            values.note(&self.scratch.moved);
        }
        if let Some(written) = &mut self.written {
            written.insert(effect.key.clone(), effect.new.clone().unwrap_or(Datum::Null));
        }
        if self.state.is_recorded() && self.transaction.is_none() {
            self.recorded_bytes +=
                effect.old.iter().chain(&effect.new).map(Datum::packed_bytes).sum::<usize>();
        }
        self.effects.push(effect);
        Ok(())
    }
}

/// A guess of the size of the batch for many inserts, which would otherwise be copied each time it doubles.
fn expected_bytes(tasks: &[Task<'_>]) -> usize {
    match tasks {
        [Task { key: Ok(key), kind: TaskKind::Insert(row, _), .. }, ..] if tasks.len() >= LOAD_ROWS_MIN => {
            let row_bytes = key.len() + row.view().packed_length().unwrap_or(0);
            (tasks.len() * (row_bytes + row_bytes / 4)).min(WRITE_CHUNK_BYTES_MAX)
        }
        _ => 0,
    }
}
