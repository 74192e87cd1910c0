//! The engine of a leader: every change is replicated before it takes effect, and reads are only answered while
//! no other server can have accepted writes.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc;

use photondb_base::{inline_budget, progress};
use photondb_storage::{
    BATCH_BYTES_MAX, Batch, Engine, Headroom, Health, LogHistory, LogMark, LogPosition, LogRecords,
    MemoryLoan, ReadSet, ScrubReport, Snapshot, StagedWrite, Statistics, StorageError, WhenReached,
};
use photondb_storage::{ExternalTrees, Poison};
use uuid::Uuid;

use crate::proposals::{Done, Proposal};
use crate::replica::Replica;

/// Room for what replicas add to a batch.
const ADDED_BYTES_MAX: usize = 64 * 1024;

/// What a write waits for until it is applied.
const REPLICATION: &str = "a majority of the replicas to store it";

/// Kept until an admitted batch is applied, or has failed.
pub type Permit = Box<dyn Send>;

/// Holds some batches back before they are proposed.
pub trait Admission: Send + Sync {
    /// Whether a batch needs a permit.
    fn concerns(&self, batch: &Batch) -> bool;

    /// Calls `admitted` when such a batch may be proposed, or drops it if the server stops. Does not block.
    fn admit(&self, admitted: Box<dyn FnOnce(Permit) + Send>);
}

/// The engine of a server that leads a cluster. Writes fail as soon as the server has lost the leadership.
pub struct ReplicatedEngine {
    replica: Arc<Replica>,
    inner: Arc<dyn Engine>,
    term: u64,
    /// Distinguishes the changes of this engine from those of all others.
    run: u64,
    next: AtomicU64,
    admission: Option<Arc<dyn Admission>>,
    external: Option<Arc<dyn ExternalTrees>>,
}

impl ReplicatedEngine {
    /// The engine for one term of leadership. In the term 0, no server leads: that engine only reads, and may
    /// lack the latest changes.
    pub fn new(replica: Arc<Replica>, term: u64) -> Self {
        let inner = Arc::clone(replica.engine());
        let (run, _) = Uuid::new_v4().as_u64_pair();
        Self { replica, inner, term, run, next: AtomicU64::new(0), admission: None, external: None }
    }

    /// Lets `admission` hold batches back.
    #[must_use]
    pub fn with_admission(self, admission: Arc<dyn Admission>) -> Self {
        Self { admission: Some(admission), ..self }
    }

    /// Adds the trees of other engines to backups.
    #[must_use]
    pub fn with_external_trees(self, trees: Arc<dyn ExternalTrees>) -> Self {
        Self { external: Some(trees), ..self }
    }

    fn admission_of(&self, batch: &Batch) -> Option<&dyn Admission> {
        self.admission.as_deref().filter(|admission| admission.concerns(batch))
    }

    fn wait_for_admission(&self, batch: &Batch) -> Result<Option<Permit>, StorageError> {
        let Some(admission) = self.admission_of(batch) else { return Ok(None) };
        let (admitted, permit) = mpsc::sync_channel(1);
        admission.admit(Box::new(move |permit| drop(admitted.send(permit))));
        let _waiting = progress::waiting_for("the end of the other servers' leases of the metadata");
        permit.recv().map(Some).map_err(|_| StorageError::LeadershipLost)
    }

    /// Proposes a batch. `done` receives the result.
    fn propose(&self, batch: Batch, done: Done) {
        let admission = self.admission_of(&batch);
        let data = match self.seal(batch) {
            Ok(data) => data,
            Err(error) => return done(Err(error)),
        };
        let term = self.term;
        let number = self.next_number();
        let Some(admission) = admission else { return self.replica.propose(term, number, data, done) };
        let replica = Arc::clone(&self.replica);
        admission.admit(Box::new(move |permit| {
            let done = move |result| {
                drop(permit);
                done(result);
            };
            replica.propose(term, number, data, Box::new(done));
        }));
    }

    /// A number that identifies a proposal.
    fn next_number(&self) -> [u8; 16] {
        let mut number = [0; 16];
        number[..8].copy_from_slice(&self.run.to_be_bytes());
        number[8..].copy_from_slice(&self.next.fetch_add(1, Ordering::Relaxed).to_be_bytes());
        number
    }

    /// Encodes a batch, unless it has to be refused.
    fn seal(&self, batch: Batch) -> Result<Vec<u8>, StorageError> {
        // The other servers would apply what this one has evaluated.
        self.poison().check()?;
        if let Some(full) = self.replica.full() {
            return Err(full);
        }
        if !self.inner.headroom().allows(batch.purpose()) {
            return Err(Headroom::refusal());
        }
        if batch.bytes() > BATCH_BYTES_MAX - ADDED_BYTES_MAX {
            let (bytes, bytes_max) = (batch.bytes(), BATCH_BYTES_MAX - ADDED_BYTES_MAX);
            return Err(StorageError::BatchTooLarge { bytes, bytes_max });
        }
        batch.seal().map(Vec::from)
    }
}

impl Engine for ReplicatedEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        if batch.is_empty() {
            return Ok(self.inner.applied());
        }
        inline_budget::before_waiting()?;
        let (done, applied) = mpsc::sync_channel(1);
        self.propose(batch, Box::new(move |result| drop(done.send(result))));
        let _waiting = progress::waiting_for(REPLICATION);
        applied.recv().unwrap_or(Err(StorageError::LeadershipLost))
    }

    fn append_if(&self, batch: Batch, mut reads: ReadSet) -> Result<Option<LogPosition>, StorageError> {
        inline_budget::before_waiting()?;
        // Most of the comparison is done here, where other writers need not wait for it.
        if !reads.validate(self.inner.snapshot().as_ref())? {
            return Ok(None);
        }
        let _permit = self.wait_for_admission(&batch)?;
        let proposal = Proposal { term: self.term, number: self.next_number(), batch: self.seal(batch)? };
        let (done, applied) = mpsc::sync_channel(1);
        if !self.replica.propose_if(proposal, Box::new(move |result| drop(done.send(result))), reads)? {
            return Ok(None);
        }
        let _waiting = progress::waiting_for(REPLICATION);
        applied.recv().unwrap_or(Err(StorageError::LeadershipLost)).map(Some)
    }

    fn append_then(&self, batch: Batch, done: WhenReached) {
        self.propose(batch, Box::new(move |result| done(result.map(drop))));
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    // Applied changes are already durable on a majority of the servers.

    fn wait_written(&self, _position: LogPosition) -> Result<(), StorageError> {
        Ok(())
    }

    fn when_written(&self, _position: LogPosition, done: WhenReached) {
        done(Ok(()));
    }

    fn written(&self) -> LogPosition {
        self.inner.applied()
    }

    fn wait_durable(&self, _position: LogPosition) -> Result<(), StorageError> {
        Ok(())
    }

    fn when_durable(&self, _position: LogPosition, done: WhenReached) {
        done(Ok(()));
    }

    fn durable(&self) -> LogPosition {
        self.inner.applied()
    }

    fn applied(&self) -> LogPosition {
        self.inner.applied()
    }

    fn external_trees(&self) -> Option<&dyn ExternalTrees> {
        self.external.as_deref()
    }

    fn is_replicated(&self) -> bool {
        true
    }

    fn is_current(&self) -> bool {
        self.term == 0 || self.replica.has_lease(self.term)
    }

    fn when_current(&self, done: WhenReached) {
        match self.is_current() {
            true => done(Ok(())),
            false => self.replica.when_confirmed(self.term, done),
        }
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        StagedWrite::before_reading();
        self.inner.snapshot()
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.inner.checkpoint()
    }

    fn compact(&self, should_continue: &dyn Fn() -> bool) -> Result<(), StorageError> {
        self.inner.compact(should_continue)
    }

    fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.inner.borrow_memory(bytes)
    }

    fn set_cache_bytes_max(&self, bytes: u64) {
        self.inner.set_cache_bytes_max(bytes);
    }

    fn statistics(&self) -> Statistics {
        self.inner.statistics()
    }

    fn headroom(&self) -> Headroom {
        self.inner.headroom()
    }

    fn poison(&self) -> &Poison {
        self.inner.poison()
    }

    fn health(&self) -> Health {
        let health = self.inner.health();
        let full = self.replica.full().or_else(|| self.inner.headroom().is_full.then(Headroom::refusal));
        Health { refused_write: health.refused_write.clone().or(full), ..health }
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.inner.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.inner.log_since(position)
    }

    fn keep_history(&self) -> Result<(), StorageError> {
        self.replica.stamp_times();
        self.inner.keep_history()
    }

    fn history_bytes(&self) -> u64 {
        self.inner.history_bytes()
    }

    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        // Unlike a change, its record in the log of this server is not durable as soon as it is applied.
        self.inner.wait_durable(position)?;
        self.inner.log_mark(position)
    }

    fn log_after(&self, mark: LogMark) -> Result<LogHistory, StorageError> {
        self.inner.wait_durable(self.inner.applied())?;
        self.inner.log_after(mark)
    }
}
