//! Transactions: reads and writes on a private fork of the trees, which are committed as one batch.
//!
//! Writes run on the fork as they do on the engine, so hooks, unique indexes and searches need no code of their own. The
//! commit stores only the net change of each document, and only if nothing that was read has changed meanwhile.

mod commit;
mod conflicts;
mod defaults;
mod deferrals;
mod definitions;
mod files;
mod group_rows;
mod identities;
mod load;
mod locks;
mod overwrite;
mod partitioned;
mod reads;
mod rebase;
mod statement;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{LogPosition, TableId, inline_budget};
use photondb_datum::{Datum, Text};
use photondb_storage::{Batch, Durability, Engine, Fork, Snapshot, StorageError};

pub use self::conflicts::{Attempted, Precedence, Turn, repeat_after_conflicts};
use self::defaults::ComputedDefaults;
pub use self::deferrals::Deferrals;
use self::identities::RestartedIdentity;
pub(super) use self::load::LOAD_ROWS_MIN;
pub use self::locks::{CommitLocks, RowLock, RowModes};
pub use self::rebase::RebaseError;
use self::statement::Firing;
pub use self::statement::{NestedStatement, StatementWrites};
use super::LocalShards;
use super::effect::Effect;
use super::latch::Latches;
use super::table::{OpenTable, TableState};
use crate::error::{TRANSACTION_SIZE, TableError};
use crate::limits::TRANSACTION_BYTES_MAX;
use crate::receipts::ReceiptKey;

/// One attempt of a transaction. It is used through [`Shards`](crate::Shards), by one query at a time. Dropping it rolls
/// it back.
pub struct Transaction {
    shards: Arc<LocalShards>,
    progress: Mutex<Progress>,
    /// The tables that this attempt and the earlier ones have used.
    used: Mutex<BTreeMap<TableId, Arc<OpenTable>>>,
    /// The tables that are closed to other writers while this attempt runs.
    closed: Option<Vec<TableId>>,
    /// The frozen table at which its commit has failed, if closed gates kept it from waiting.
    stopped_by: OnceLock<Arc<OpenTable>>,
    /// No other writer can see the values that the fork claims, so it does not need the latches of their tables.
    value_latches: OnceLock<Latches>,
    has_conflict: AtomicBool,
    defers_foreign_keys: AtomicBool,
    /// The triggers of the statement that is writing.
    firing: Mutex<Option<Firing>>,
    pub(super) defaults: ComputedDefaults,
    restarted: Mutex<Vec<RestartedIdentity>>,
    /// The foreign keys whose checks wait. `None` checks all at once.
    deferrals: Mutex<Option<Arc<Deferrals>>>,
    notes_locks: AtomicBool,
    /// The locks that its writes have needed since they were last taken from here.
    locks: Mutex<Vec<RowLock>>,
    commit_locks: OnceLock<Arc<dyn CommitLocks>>,
    partitions: partitioned::Reach,
}

/// What a transaction has done so far.
#[derive(Clone, Default)]
struct Progress {
    fork: Fork,
    /// The rows of partitioned tables that it has fetched, with its changes.
    overlay: Option<Fork>,
    writes: Vec<Write>,
    totals: Totals,
    /// The tables of the writes, also of those that were undone.
    written: BTreeSet<TableId>,
    /// The highest written key of each table whose first write was a load, also if that was undone.
    highest_keys: BTreeMap<TableId, Bytes>,
    /// The owners whose rows were counted for a quota.
    quotas: Quotas,
    /// Whether a check of a foreign key was skipped.
    has_deferred: bool,
    receipt: Option<Box<Receipt>>,
    /// The last row that a statement has taken through its first steps, to insert it later.
    last_proposal: Option<Datum>,
    /// The ids of the files in the rows that it has changed or deleted.
    files_in_hand: BTreeSet<Text>,
    commit_hooks: Vec<CommitHook>,
}

/// The receipt that a commit stores.
#[derive(Clone)]
struct Receipt {
    key: ReceiptKey,
    batch: Batch,
    durability: Durability,
}

/// Runs once when its transaction has committed.
pub type CommitHook = Arc<dyn Fn() + Send + Sync>;

/// Owners of quotas, by table.
type Quotas = BTreeMap<TableId, BTreeSet<Vec<u8>>>;

#[derive(Clone, Copy, Default)]
struct Totals {
    changes: usize,
    /// Size of the batches that the fork has applied.
    batch_bytes: usize,
    /// Memory of the effects.
    effect_bytes: usize,
}

/// Some changes of one table.
#[derive(Clone)]
struct Write {
    table: Arc<OpenTable>,
    state: Arc<TableState>,
    durability: Durability,
    effects: Vec<Effect>,
    /// Whether the transaction has dropped the table. A return to a savepoint can bring it back.
    is_dropped: bool,
    /// Whether a statement within another one has made it, and has enforced its foreign keys.
    is_nested: bool,
    /// Set if it deletes one row, which the next write has inserted under another key.
    moved_to: Option<Datum>,
}

/// A point to which a transaction can return. What was read after it still has to be unchanged at the commit.
#[derive(Clone)]
pub struct Savepoint {
    fork: Fork,
    overlay: Option<Fork>,
    writes: usize,
    commit_hooks: usize,
    totals: Totals,
}

impl Transaction {
    pub(super) fn begin(shards: Arc<LocalShards>) -> Self {
        Self {
            progress: Mutex::new(Progress {
                fork: Fork::new(shards.context.snapshot()),
                ..Progress::default()
            }),
            shards,
            used: Mutex::default(),
            closed: None,
            stopped_by: OnceLock::new(),
            value_latches: OnceLock::new(),
            has_conflict: AtomicBool::new(false),
            defers_foreign_keys: AtomicBool::new(false),
            firing: Mutex::default(),
            defaults: ComputedDefaults::default(),
            restarted: Mutex::default(),
            deferrals: Mutex::default(),
            notes_locks: AtomicBool::new(false),
            locks: Mutex::default(),
            commit_locks: OnceLock::new(),
            partitions: partitioned::Reach::default(),
        }
    }

    /// Begins the next attempt, on the newest state. This one releases its changes.
    fn restart(&self) -> Self {
        *self.progress.lock() = Progress::default();
        self.successor()
    }

    /// Begins the next attempt, on the newest state. Unfinished results can still read this one.
    pub fn successor(&self) -> Self {
        self.next_attempt().pinned_again()
    }

    fn next_attempt(&self) -> Self {
        if let Some(locks) = self.commit_locks.get() {
            locks.begin_attempt();
        }
        Self {
            commit_locks: self.commit_locks.clone(),
            used: Mutex::new(self.used.lock().clone()),
            defaults: self.defaults.take_for_restart(),
            partitions: self.partitions.successor(),
            restarted: Mutex::new(self.restarted.lock().clone()),
            notes_locks: AtomicBool::new(self.notes_locks()),
            ..Self::begin(Arc::clone(&self.shards))
        }
    }

    /// Runs the next attempt while other writers wait at all tables that the earlier ones have used. So it can only
    /// have a conflict if it uses further tables. `attempt` must commit it, or never use it again.
    fn restart_alone<T>(&self, attempt: impl FnOnce(Self) -> T) -> T {
        // A read replica cannot hold back the writers of the root, but a reader of one moment need not.
        if self.shards.following.is_some() && self.partitions.has_torn_reads() {
            let next = self.next_attempt();
            // After an error, its reads are validated again.
            drop(next.pin_partitions());
            return attempt(next);
        }

        let run = |closed| {
            *self.progress.lock() = Progress::default();
            let holding = self.partitions.holding();
            let result = attempt(Self { partitions: holding.clone(), closed, ..self.next_attempt() });
            holding.end_holds();
            result
        };

        // A read replica has no writers of its own.
        if self.shards.following.is_some() {
            run(None)
        } else {
            self.with_closed_gates(|closed| run(Some(closed)))
        }
    }

    /// Does some work while other writers wait at the used tables, whose ids it gets.
    fn with_closed_gates<T>(&self, work: impl FnOnce(Vec<TableId>) -> T) -> T {
        let used = self.used.lock().clone();
        // If this fails for a table that is written, the commit fails too.
        used.values().for_each(|table| drop(self.shards.builder.record_stale(table)));
        match commit::pass_gates(used.values(), |table| table.gate.close_unless_paused()) {
            Ok(_gates) => work(used.keys().copied().collect()),
            // The statement was cancelled. Without closed gates, the work cannot commit to these tables.
            Err(_) => work(Vec::new()),
        }
    }

    /// The current point, to which [`Transaction::roll_back_to`] returns.
    pub fn savepoint(&self) -> Savepoint {
        let progress = self.progress.lock();
        Savepoint {
            fork: progress.fork.clone(),
            overlay: progress.overlay.clone(),
            writes: progress.writes.len(),
            commit_hooks: progress.commit_hooks.len(),
            totals: progress.totals,
        }
    }

    /// Undoes the writes after a savepoint.
    pub fn roll_back_to(&self, savepoint: Savepoint) {
        let mut progress = self.progress.lock();
        progress.writes.truncate(savepoint.writes);
        progress.commit_hooks.truncate(savepoint.commit_hooks);
        progress.fork = savepoint.fork;
        progress.overlay = savepoint.overlay;
        progress.totals = savepoint.totals;
    }

    /// Notes how many computed defaults, such as identities, have been handed out.
    pub fn mark_defaults(&self) {
        self.defaults.mark();
    }

    /// Hands out the defaults after the last mark again. Their writes must have been undone.
    pub fn rewind_defaults(&self) {
        self.defaults.rewind();
    }

    /// Whether this attempt has met a conflict. Then its results are void, even if the error was caught.
    pub fn has_conflict(&self) -> bool {
        self.has_conflict.load(Ordering::Acquire)
    }

    /// The position in the log of the state that it reads.
    pub fn position(&self) -> LogPosition {
        self.base().position()
    }

    /// Separates the later reads from those so far.
    pub fn mark_reads(&self) {
        self.progress.lock().fork.mark_reads();
    }

    /// Whether others have changed nothing of what was read since the last mark.
    pub fn are_reads_current(&self) -> Result<bool, TableError> {
        let mut reads = self.progress.lock().fork.reads_since_mark();
        Ok(reads.validate(self.shards.context.snapshot().as_ref())? && self.partitions.validate(true)?)
    }

    /// Whether this attempt may have changed a table.
    pub fn has_written(&self, table: TableId) -> bool {
        self.progress.lock().written.contains(&table)
    }

    /// Number of changes of documents.
    pub fn changes(&self) -> usize {
        self.progress.lock().totals.changes
    }

    /// Estimated memory in bytes, including the batch that the commit will need.
    pub fn memory_bytes(&self) -> usize {
        let Progress { fork, overlay, totals, .. } = &*self.progress.lock();
        fork.memory_bytes()
            + overlay.as_ref().map_or(0, Fork::memory_bytes)
            + totals.effect_bytes
            + totals.batch_bytes
    }

    pub(super) fn shards(&self) -> &LocalShards {
        &self.shards
    }

    pub(super) fn engine(&self) -> &dyn Engine {
        self.shards.engine()
    }

    /// Number of batches that the fork has applied.
    pub fn write_count(&self) -> usize {
        self.progress.lock().writes.len()
    }

    /// The changes of one of these batches, with the state of their table. Those of nested statements are left out.
    pub(super) fn write_number(&self, number: usize) -> Option<(Arc<TableState>, Vec<Effect>)> {
        let progress = self.progress.lock();
        let write = progress.writes.get(number)?;
        Some((Arc::clone(&write.state), if write.is_nested { Vec::new() } else { write.effects.clone() }))
    }

    /// Whether the batches from number `first` on have changed a table with foreign keys, or one to which they refer.
    pub(super) fn concerns_foreign_keys(&self, first: usize) -> bool {
        let progress = self.progress.lock();
        let mut declared = progress.writes.iter().skip(first).flat_map(|write| &write.state.declarations);
        declared.any(|it| !it.layout.referrers.is_empty() || it.layout.foreign_keys().next().is_some())
    }

    pub(super) fn conflict(&self) -> TableError {
        self.has_conflict.store(true, Ordering::Release);
        TableError::Conflict
    }

    /// The state on which it has begun. What is read from it causes no conflict.
    pub fn base(&self) -> Arc<dyn Snapshot> {
        Arc::clone(self.progress.lock().fork.base())
    }

    /// Sets the receipt that the commit stores, with at least this durability. Reads do not see it before. The commit
    /// fails with [`TableError::AlreadyStored`] if its key has one by then.
    pub fn attach(&self, key: ReceiptKey, record: &Datum, until_ms: u64, durability: Durability) {
        let batch = key.store(record, until_ms);
        self.progress.lock().receipt = Some(Box::new(Receipt { key, batch, durability }));
    }

    /// Adds something to do after the commit. A return to an earlier savepoint removes it.
    pub fn after_commit(&self, hook: CommitHook) {
        self.progress.lock().commit_hooks.push(hook);
    }

    /// Whether this server may commit to all tables. A follower only commits to partitions.
    pub fn is_at_leader(&self) -> bool {
        self.shards.following.is_none()
    }

    /// The trees with the writes so far. What is read from them must be unchanged at the commit.
    pub fn trees(&self) -> Arc<dyn Snapshot> {
        self.progress.lock().fork.snapshot_to_read()
    }

    pub(super) fn value_latches(&self) -> &Latches {
        self.value_latches.get_or_init(|| Latches::new(false))
    }

    /// Notes that the rows of an owner are counted, so that the commit takes the latch of the quota.
    pub(super) fn note_quota(&self, table: TableId, owner: &[u8]) {
        self.progress.lock().quotas.entry(table).or_default().insert(owner.to_vec());
    }

    /// A table that this attempt is about to use.
    pub(super) fn table(&self, id: TableId) -> Result<Arc<OpenTable>, TableError> {
        let table = self.shards.table(id)?;
        self.used.lock().insert(id, Arc::clone(&table));
        // The trees of a table or an index that is being dropped may be missing from the fork.
        match &self.closed {
            _ if !table.gate.is_paused() => {}
            None => {
                inline_budget::before_waiting().map_err(StorageError::from)?;
                table.gate.wait_until_resumed()?;
            }
            // The drop waits for the gate that this attempt has closed.
            Some(closed) if closed.contains(&id) => {}
            Some(_) => return Err(self.conflict()),
        }
        table.check_open()?;
        Ok(table)
    }

    /// Applies the batch of some changes to the fork.
    pub(super) fn add(
        &self,
        table: &Arc<OpenTable>,
        state: &Arc<TableState>,
        durability: Durability,
        batch: Batch,
        effects: Vec<Effect>,
    ) -> Result<(), TableError> {
        let mut progress = self.progress.lock();
        let batch_bytes = progress.totals.batch_bytes + batch.bytes();
        if batch_bytes > TRANSACTION_BYTES_MAX {
            return Err(too_large());
        }
        progress.fork_for(state).apply(batch)?;
        progress.written.insert(table.id);
        progress.note_keys(state, &effects);
        progress.take_files_in_hand(state, &effects);
        let totals = &mut progress.totals;
        totals.batch_bytes = batch_bytes;
        totals.changes += effects.len();
        totals.effect_bytes += effects.iter().map(memory_bytes).sum::<usize>();
        progress.writes.push(Write {
            table: Arc::clone(table),
            state: Arc::clone(state),
            durability,
            effects,
            is_dropped: false,
            is_nested: false,
            moved_to: None,
        });
        Ok(())
    }
}

fn memory_bytes(effect: &Effect) -> usize {
    let documents = effect.old.iter().chain(&effect.new).map(Datum::packed_bytes).sum::<usize>();
    size_of::<Effect>() + effect.key.len() + documents
}

fn too_large() -> TableError {
    TableError::Limit { what: TRANSACTION_SIZE, max: TRANSACTION_BYTES_MAX >> 20 }
}
