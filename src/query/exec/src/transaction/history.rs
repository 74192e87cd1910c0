//! The steps of an open transaction in any language, kept so that they can be replayed on a newer state.
//!
//! A client decides what to send by the answers that it has received. If a replay gives the same answers, the client would
//! have sent the same steps, so the replay can take the place of the original.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::Mutex;
use photondb_reql::ReqlError;
use photondb_table::{Savepoint, Transaction};
use twox_hash::XxHash3_128;

use super::{HeldMemory, TransactionMetrics};

/// The savepoints of a transaction, and its steps with their answers. A language defines what a step is, and runs it.
pub struct History<S> {
    entries: Vec<Entry<S>>,
    /// The savepoints of the current attempt.
    savepoints: Vec<Savepoint>,
    /// How many identities had been restarted at each savepoint. Replays do not repeat those restarts.
    identity_restarts: Vec<usize>,
    marker_count: usize,
    memory: HeldMemory,
    metrics: Arc<TransactionMetrics>,
}

enum Entry<S> {
    Marker(Marker),
    Step(S, SharedDigest),
}

/// A change of the stack of savepoints.
#[derive(Clone, Copy)]
pub enum Marker {
    /// Adds a savepoint.
    Save,
    /// Removes the savepoint at this position, and the later ones.
    Release(usize),
    /// Returns to the savepoint at this position, and removes the later ones.
    RollBackTo(usize),
}

/// A summary of the part of an answer that was sent.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest {
    count: u64,
    rows: u64,
    hash: u128,
    is_complete: bool,
    is_error: bool,
}

/// A digest that grows while its client reads the result.
pub type SharedDigest = Arc<Mutex<Digest>>;

/// Why a replay cannot take the place of the original.
pub enum ReplayError<'a, S, E> {
    /// The attempt has met a conflict. Another one may succeed.
    Void,
    /// This step now has another answer.
    Differs(&'a S),
    /// A step has failed with an error that says nothing about documents, such as a limit or a cancellation.
    Failed(E),
}

impl Digest {
    /// Begins a result. `count` is what the client learns apart from rows, such as the number of changes.
    pub fn new(count: u64) -> Self {
        Self { count, ..Self::default() }
    }

    /// The digest of an error that depends on documents.
    pub fn of_error(description: &str) -> Self {
        let hash = XxHash3_128::oneshot(description.as_bytes());
        Self { hash, is_complete: true, is_error: true, ..Self::default() }
    }

    /// Adds an encoded row.
    pub fn add_row(&mut self, row: &[u8]) {
        let chain = [self.hash, XxHash3_128::oneshot(row)].map(u128::to_le_bytes);
        self.hash = XxHash3_128::oneshot(chain.as_flattened());
        self.rows += 1;
    }

    /// Notes that no row follows.
    pub fn complete(&mut self) {
        self.is_complete = true;
    }

    /// Whether a replay has to read on, to get as far as the client did.
    pub fn is_behind(&self, expected: &Self) -> bool {
        !self.is_complete && (expected.is_complete || self.rows < expected.rows)
    }
}

impl<S> History<S> {
    pub(super) fn new(memory: HeldMemory, metrics: Arc<TransactionMetrics>) -> Self {
        Self {
            entries: Vec::new(),
            savepoints: Vec::new(),
            identity_restarts: Vec::new(),
            marker_count: 0,
            memory,
            metrics,
        }
    }

    /// The number of steps.
    pub fn step_count(&self) -> usize {
        self.entries.len() - self.marker_count
    }

    /// The number of markers.
    pub fn marker_count(&self) -> usize {
        self.marker_count
    }

    /// Whether a result is still being read from the current attempt or an earlier one.
    pub fn has_open_result(&self) -> bool {
        self.entries
            .iter()
            .any(|entry| matches!(entry, Entry::Step(_, answer) if Arc::strong_count(answer) > 1))
    }

    /// Takes the memory for a step that owns so many bytes.
    pub fn reserve(&mut self, bytes: usize) -> Result<(), ReqlError> {
        self.memory.grow(size_of::<Entry<S>>() + size_of::<Digest>() + bytes)
    }

    /// Adds a step that has run, and whose memory is reserved.
    pub fn add_step(&mut self, step: S, answer: SharedDigest) {
        self.entries.push(Entry::Step(step, answer));
    }

    /// Applies a marker to the current attempt, and adds it.
    pub fn add_marker(&mut self, marker: Marker, fork: &Transaction) -> Result<(), ReqlError> {
        self.memory.grow(size_of::<Entry<S>>() + size_of::<Savepoint>())?;
        if matches!(marker, Marker::RollBackTo(position) if position >= self.savepoints.len()) {
            return Err(ReqlError::internal("A savepoint is missing."));
        }
        marker.apply(&mut self.savepoints, fork);
        match marker {
            Marker::Save => self.identity_restarts.push(fork.identity_restarts()),
            Marker::Release(position) => self.identity_restarts.truncate(position),
            Marker::RollBackTo(position) => {
                fork.keep_identity_restarts(self.identity_restarts[position]);
                self.identity_restarts.truncate(position + 1);
            }
        }
        self.entries.push(Entry::Marker(marker));
        self.marker_count += 1;
        Ok(())
    }

    /// Runs all steps in a new attempt. `run` gets the earlier answer, and returns the new one, or `None` if any will do.
    pub fn replay<E>(
        &mut self,
        fork: &Transaction,
        mut run: impl FnMut(&S, &Digest) -> Result<Option<Digest>, E>,
    ) -> Result<(), ReplayError<'_, S, E>> {
        self.savepoints.clear();
        for entry in &self.entries {
            match entry {
                Entry::Marker(marker) => marker.apply(&mut self.savepoints, fork),
                Entry::Step(step, answer) => {
                    let expected = *answer.lock();
                    let found = run(step, &expected);
                    if fork.has_conflict() {
                        return Err(ReplayError::Void);
                    }
                    if found.map_err(ReplayError::Failed)?.is_some_and(|found| found != expected) {
                        self.metrics.conflicts.fetch_add(1, Ordering::Relaxed);
                        return Err(ReplayError::Differs(step));
                    }
                }
            }
        }
        Ok(())
    }
}

impl Marker {
    fn apply(self, savepoints: &mut Vec<Savepoint>, fork: &Transaction) {
        match self {
            Self::Save => savepoints.push(fork.savepoint()),
            Self::Release(position) => savepoints.truncate(position),
            Self::RollBackTo(position) => {
                fork.roll_back_to(savepoints[position].clone());
                savepoints.truncate(position + 1);
            }
        }
    }
}
