//! Writes: evaluate each row once, and commit in batches.
//!
//! Every writer's rows take the same steps: defaults, triggers before the row, write hook, generated columns, types and
//! checks, write rule, files, unique keys, and then, for the whole statement, foreign keys and the triggers after the rows.

mod acceptance;
mod conditions;
mod declared;
mod files;
mod finished;
mod foreign_keys;
mod kept;
mod moved;
mod new_row;
mod origin;
mod outcome;
mod partitioned;
mod pending;
mod proposal;
mod reshaping;
mod rules;
#[cfg(test)]
mod tests;
mod triggered;
mod typed;

use std::ops::Bound::Included;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_base::progress::{Entered, Subject, WorkKind};
use photondb_datum::Datum;
use photondb_storage::{Acknowledgement, Durability, Engine, KeyRange, Purpose, StorageError};

pub(super) use self::declared::DefaultSource;
use self::finished::keyed_tasks;
pub(super) use self::foreign_keys::write_for_foreign_key;
pub(super) use self::kept::Keeper;
use self::new_row::NewRow;
pub(super) use self::new_row::Refusal;
use self::pending::Pending;
pub(super) use self::proposal::propose;
pub(super) use self::reshaping::{reshape_documents, reshape_on_fork};
use self::triggered::Stage;
use super::cold::note_writes;
use super::expiry::NEVER_DUE;
use super::in_flight::StageLocks;
use super::invariants::check_write;
use super::row;
use super::table::{OpenTable, TableState};
use super::transaction::{LOAD_ROWS_MIN, RowLock, RowModes, Transaction};
use super::unique::ValueLatches;
use super::{BulkLoad, LocalShards};
use crate::error::TableError;
use crate::function::WriteFunction;
use crate::limits::{LOAD_CHUNK_ROWS_MAX, WRITE_CHUNK_ROWS_MAX};
use crate::shards::Tables;
use crate::triggers::Triggers;
use crate::violation::RefusedRow;
use crate::write::{ChangePair, Conflict, ReturnChanges, Verb, WriteKind, WriteOp, WriteSummary};

/// Number of rows from which the operations of a batch are sorted.
pub(super) const SORTED_ROWS_MIN: usize = 16;

/// Executes a write. `shards` are needed for foreign keys, and their streams give up their snapshots if it deletes on a
/// full disk. An error comes with the log positions of the rows that were committed before it.
pub(crate) fn write(
    engine: &dyn Engine,
    shards: Option<&LocalShards>,
    table: &Arc<OpenTable>,
    op: &WriteOp,
) -> Result<WriteSummary, (TableError, Acknowledgement)> {
    run(Writer { shards, ..Writer::new(engine, table, op) })
}

/// Executes a write on the fork of a transaction.
pub(super) fn write_on_fork(
    engine: &dyn Engine,
    transaction: &Transaction,
    table: &Arc<OpenTable>,
    op: &WriteOp,
) -> Result<WriteSummary, TableError> {
    let are_foreign_keys_enforced = transaction.defers_foreign_keys();
    run(Writer {
        transaction: Some(transaction),
        are_foreign_keys_enforced,
        ..Writer::new(engine, table, op)
    })
    .map_err(|(error, _)| error)
}

/// Executes a deletion of expired documents, which remain in rollups.
pub(crate) fn expire(
    engine: &dyn Engine,
    table: &Arc<OpenTable>,
    op: &WriteOp,
) -> Result<WriteSummary, TableError> {
    run(Writer { expires: true, ..Writer::new(engine, table, op) }).map_err(|(error, _)| error)
}

fn run(mut writer: Writer<'_>) -> Result<WriteSummary, (TableError, Acknowledgement)> {
    let op = writer.op;
    let written = match &op.kind {
        WriteKind::Insert { documents, conflict } => writer.insert(documents, conflict),
        WriteKind::Replace { keys, function, verb } => writer.replace(keys, function, *verb),
    };
    written.map_err(|error| (error, writer.summary.acknowledgement))?;
    Ok(writer.summary)
}

/// A row of a write.
#[derive(Clone)]
struct Task<'a> {
    /// The encoded primary key, or the error if there is none.
    key: Result<Bytes, RefusedRow>,
    /// The primary key.
    key_datum: Datum,
    kind: TaskKind<'a>,
}

#[derive(Clone)]
enum TaskKind<'a> {
    Insert(&'a Datum, &'a Conflict),
    Replace(&'a Arc<dyn WriteFunction>, Verb),
}

impl<'a> Task<'a> {
    /// The insert of a document. `key` is the result of [`insert_key`].
    fn insert(document: &'a Datum, conflict: &'a Conflict, key: Result<(Datum, Bytes), RefusedRow>) -> Self {
        let kind = TaskKind::Insert(document, conflict);
        match key {
            Ok((key_datum, key)) => Self { key: Ok(key), key_datum, kind },
            Err(error) => Self { key: Err(error), key_datum: Datum::Null, kind },
        }
    }
}

/// What has become of some rows.
enum Outcome {
    Written,
    /// Nothing was written, because they concern foreign keys or must be kept.
    NeedTransaction,
    /// Nothing was written, because the table is being copied.
    Frozen,
    /// Nothing was written, because the rows belong to other Raft groups.
    Partitioned,
}

struct Writer<'a> {
    engine: &'a dyn Engine,
    /// The transaction whose fork is read and written instead of the engine.
    transaction: Option<&'a Transaction>,
    shards: Option<&'a LocalShards>,
    table: &'a Arc<OpenTable>,
    op: &'a WriteOp,
    /// Whether documents are deleted because they have expired.
    expires: bool,
    /// Set if the columns of a frozen table are changed. Then the documents are stored as the function returns them.
    reshapes: Option<Purpose>,
    /// Whether the caller enforces foreign keys after the write.
    are_foreign_keys_enforced: bool,
    /// The locks of the row, if its change will be staged instead of appended.
    staged: Option<StageLocks<'a>>,
    /// What the other servers have answered, if the table is an ephemeral stream.
    has_remote_subscribers: Option<bool>,
    stage: Stage,
    /// The stored row, if this write is a part of its move to another primary key.
    moved: Option<&'a Datum>,
    /// Set while it writes a row that needs the triggers or the constraints of its statement.
    triggers: Option<Arc<dyn Triggers>>,
    /// The state of the table in which the rows of the current chunk are [finished].
    finished_in: Option<Arc<TableState>>,
    summary: WriteSummary,
}

impl<'a> Writer<'a> {
    fn new(engine: &'a dyn Engine, table: &'a Arc<OpenTable>, op: &'a WriteOp) -> Self {
        let summary = WriteSummary::default();
        Self {
            engine,
            transaction: None,
            shards: None,
            table,
            op,
            expires: false,
            reshapes: None,
            are_foreign_keys_enforced: false,
            staged: None,
            has_remote_subscribers: None,
            stage: Stage::Whole,
            moved: None,
            triggers: None,
            finished_in: None,
            summary,
        }
    }

    fn insert(&mut self, documents: &'a [Datum], conflict: &'a Conflict) -> Result<(), TableError> {
        let state = self.table.state();
        if let Some(declared) = &state.declarations {
            return self.insert_declared(&state, declared, documents, conflict);
        }
        let task = |document| Task::insert(document, conflict, insert_key(document, &state));
        let tasks = keyed_tasks(&state, documents, conflict);
        self.insert_tasks(&tasks.unwrap_or_else(|| documents.iter().map(task).collect()))
    }

    fn insert_tasks(&mut self, tasks: &[Task<'_>]) -> Result<(), TableError> {
        // As in RethinkDB, all keys are checked before anything is written, and their errors are
        // reported first.
        if let Some(error) = tasks.iter().find_map(|task| task.key.as_ref().err()) {
            self.summary.note_refusal(error);
        }
        if tasks.iter().all(|task| task.key.is_err()) {
            return self.nothing_valid(tasks);
        }

        let rows_max = if self.load().is_some() { LOAD_CHUNK_ROWS_MAX } else { WRITE_CHUNK_ROWS_MAX };
        for chunk in tasks.chunks(rows_max) {
            self.finished_in = self.state_if_finished(chunk);
            let written = self.chunk(chunk);
            self.finished_in = None;
            written?;
        }
        Ok(())
    }

    /// The load that gets the batches of this write.
    #[inline]
    fn load(&self) -> Option<&'a BulkLoad> {
        let load = self.op.load.as_deref()?;
        (self.transaction.is_none() && load.table() == self.table.id).then_some(load)
    }

    /// Counts the documents of an insert if none has a valid key. RethinkDB returns a change only
    /// for the first one.
    fn nothing_valid(&mut self, tasks: &[Task<'_>]) -> Result<(), TableError> {
        self.summary.errors = tasks.len() as u64;
        match self.summary.first_error.clone() {
            Some(error) if self.op.return_changes != ReturnChanges::No => {
                self.report_change(ChangePair { old: Datum::Null, new: Datum::Null, error: Some(error) })
            }
            _ => Ok(()),
        }
    }

    fn replace(
        &mut self,
        keys: &'a [Datum],
        function: &'a Arc<dyn WriteFunction>,
        verb: Verb,
    ) -> Result<(), TableError> {
        for chunk in keys.chunks(WRITE_CHUNK_ROWS_MAX) {
            let tasks: Vec<Task<'_>> = chunk
                .iter()
                .map(|key| {
                    let kind = TaskKind::Replace(function, verb);
                    Ok(Task { key: Ok(self.table.key(key)?), key_datum: key.clone(), kind })
                })
                .collect::<Result<_, TableError>>()?;
            self.chunk(&tasks)?;
        }
        Ok(())
    }

    /// Writes rows that fit into one batch, unless they are large.
    fn chunk(&mut self, tasks: &[Task<'_>]) -> Result<(), TableError> {
        if tasks.is_empty() {
            return Ok(());
        }
        loop {
            match self.latched_rows(tasks)? {
                Outcome::Written => return Ok(()),
                Outcome::NeedTransaction => return self.chunk_with_foreign_keys(tasks),
                Outcome::Frozen => {
                    let _work = self.track();
                    self.table.wait_until_thawed()?;
                }
                Outcome::Partitioned => return self.chunk_in_partitions(tasks),
            }
        }
    }

    /// Lists this write as running work. Only those that have to wait pay for that.
    fn track(&self) -> Option<Entered> {
        Some(self.shards?.tracker().begin(WorkKind::Commit, Subject::Table(self.table.id)).enter())
    }

    /// Writes some rows while holding their latches.
    fn latched_rows(&mut self, tasks: &[Task<'_>]) -> Result<Outcome, TableError> {
        if self.transaction.is_some() {
            // A fork has no other writers. Its commit takes the locks.
            return self.rows(tasks);
        }
        let keys = || tasks.iter().filter_map(|task| task.key.as_ref().ok());
        let quota = self.quota();
        if self.engine.is_replicated() {
            if self.table.is_partitioned() && !self.expires {
                return Ok(Outcome::Partitioned);
            }

            // The latch of a quota has to be held until the change is applied.
            if let ([Task { key: Ok(key), .. }], None) = (tasks, quota)
                && self.load().is_none()
                && let Some(locks) = StageLocks::try_take(self.table, key)
            {
                self.staged = Some(locks);
                let written = self.rows(tasks);
                self.staged = None;
                return written;
            }
            // Writers keep their locks until other servers have stored the change. A thread that sends and receives
            // these changes must not wait for the locks.
            inline_budget::before_waiting().map_err(StorageError::from)?;
        }
        let table = self.table;
        let entered = table.gate.try_enter();
        let _work = if entered.is_none() || self.engine.is_replicated() { self.track() } else { None };
        let _shared = match entered {
            Some(shared) => shared,
            None => {
                // A transaction can keep the gate closed for long.
                inline_budget::before_waiting().map_err(StorageError::from)?;
                table.gate.enter_unless_cancelled()?
            }
        };
        let _owner =
            quota.map(|quota| table.quota_latches().lock([quota.owner()].into_iter())).transpose()?;
        let _latches = table.latches.lock(keys())?;
        self.rows(tasks)
    }

    /// Writes some rows whose latches are held.
    fn rows(&mut self, tasks: &[Task<'_>]) -> Result<Outcome, TableError> {
        if self.table.is_frozen() && self.transaction.is_none() && self.reshapes.is_none() {
            return Ok(Outcome::Frozen);
        }
        self.table.check_open()?;
        let state = self.table.state();
        state.check_writable()?;
        if state.layout.partitions.is_some() && self.transaction.is_none() && !self.expires {
            return Ok(Outcome::Partitioned);
        }
        if !self.op.skip.hook()
            && let Some(error) = &state.hook_error
        {
            return Err(TableError::WriteHookBroken(error.clone()));
        }
        // Decided here, because the state only stays the same behind the gate.
        if let Some(declared) = &state.declarations {
            if self.op.revision.is_some_and(|planned| planned != declared.layout.revision) {
                return Err(TableError::NoTable(self.table.id));
            }
            if (declared.has_triggers || declared.has_sql_constraints)
                && let Some(triggers) = self.triggers_to_fire(&state)?
            {
                return self.rows_with_triggers(triggers, tasks);
            }
            if !self.are_foreign_keys_enforced
                && (declared.concerns_foreign_keys(&self.op.kind) || self.keeps_deleted_rows(&state))
            {
                return Ok(Outcome::NeedTransaction);
            }
        }
        if let Some(transaction) = self.transaction {
            transaction.fetch(self.table, &state, tasks.iter().filter_map(|task| task.key.as_ref().ok()))?;
            if tasks.len() > 1 && state.layout.partitions.is_some() {
                self.fetch_rivals_ahead(transaction, &state, tasks)?;
            }
        }
        let mut pending = Pending::new(self, &state, tasks);
        let is_unchecked = self.load().is_some_and(BulkLoad::checks_at_end);
        if is_unchecked {
            pending.skip_duplicate_checks();
        }
        let are_new = is_unchecked || tasks.len() >= LOAD_ROWS_MIN && self.are_new(&mut pending, tasks)?;
        let are_finished = self.finished_in.as_ref().is_some_and(|checked| Arc::ptr_eq(checked, &state));
        let operations_max = if tasks.len() > 1 { self.engine.headroom().operations_max } else { usize::MAX };
        for (position, task) in tasks.iter().enumerate() {
            let key = match &task.key {
                Ok(key) => key,
                Err(error) => {
                    self.invalid(error.clone())?;
                    continue;
                }
            };
            let old = if are_new { Datum::Null } else { pending.current(key, &tasks[position..])? };
            if let Some(transaction) = self.locking_transaction().filter(|_| !old.is_null()) {
                let is_insert = matches!(task.kind, TaskKind::Insert(_, Conflict::Error));
                let modes = if is_insert { RowModes::CLAIM } else { RowModes::NO_KEY_UPDATE };
                transaction.note_lock(RowLock::of_key(self.table.id, key, modes));
            }
            if task.is_conditional() && self.leave_alone(&mut pending, task, key, &old)? {
                continue;
            }
            match (self.op.rules.as_deref(), &task.kind) {
                (Some(rules), _) => {
                    self.row_under_rules(rules, &mut pending, (task, key), old, tasks.len())?
                }
                (None, TaskKind::Insert(row, _)) if are_finished && old.is_null() => {
                    self.accepted_as_it_is(&mut pending, key, row)?
                }
                (None, _) => match self.new_row(&state, task, &old) {
                    Ok(NewRow::InPlace(new)) => self.accepted(&mut pending, key, old, new)?,
                    Ok(NewRow::Moved(new)) => self.move_row(&mut pending, (task, key), old, new)?,
                    Err(refusal) => self.not_written(task, &old, refusal)?,
                },
            }
            if state.layout.is_replica {
                task.note_origin(key, &mut pending.effects);
            }
            if pending.is_full() || pending.batch.len() >= operations_max {
                self.commit(&mut pending)?;
            }
        }
        self.commit(&mut pending).map(|()| Outcome::Written)
    }

    /// Whether the keys ascend and are all free, so that none has to be looked up.
    fn are_new(&self, pending: &mut Pending<'_>, tasks: &[Task<'_>]) -> Result<bool, TableError> {
        let mut keys = tasks.iter().filter_map(|task| task.key.as_ref().ok());
        if let Some(transaction) = self.transaction {
            return transaction.is_load(pending.state, &keys.collect::<Vec<_>>());
        }

        let (Some(first), Some(last)) = (keys.next(), keys.next_back()) else { return Ok(false) };
        let range = KeyRange::new(Included(first.clone()), Included(last.clone()));
        let tree = pending.state.layout.tree;
        Ok(pending.has_ascending_keys() && pending.snapshot().count(tree, &range)? == 0)
    }

    /// The transaction, if it notes the locks that its writes need.
    #[inline]
    fn locking_transaction(&self) -> Option<&'a Transaction> {
        self.transaction.filter(|transaction| transaction.notes_locks())
    }

    fn commit(&mut self, pending: &mut Pending<'_>) -> Result<(), TableError> {
        let effects = std::mem::take(&mut pending.effects);
        if effects.is_empty() {
            return Ok(());
        }
        let durability = self.op.durability.unwrap_or(pending.state.layout.durability);
        if let Some(transaction) = self.transaction {
            pending.forget_snapshot();
            pending.values.iter_mut().for_each(ValueLatches::committed);
            self.note_effects_for_triggers(pending.state, &effects);
            return transaction.add(
                self.table,
                pending.state,
                durability,
                std::mem::take(&mut pending.batch),
                effects,
            );
        }
        pending.state.check_room(self.engine, &pending.batch)?;
        let changes_windows = !pending.touched.is_empty();
        if changes_windows {
            let number = self.table.window_changes.fetch_add(1, Ordering::Relaxed);
            let snapshot = pending.snapshot().clone();
            pending.touched.put(&mut pending.batch, &snapshot, (self.engine.applied(), number))?;
        }
        let mut batch = std::mem::take(&mut pending.batch);
        if pending.state.is_recorded() {
            pending.recorded_bytes = 0;
            self.table.recorder.record(&[(pending.state, &effects)], &mut batch)?;
        }
        if self.table.is_tiered.load(Ordering::Relaxed) {
            note_writes(self.engine, pending.state, &effects, &mut batch)?;
        }
        if durability == Durability::Hard && self.load().is_none() {
            batch.expect_sync();
        }
        if let Some(purpose) = self.reshapes {
            batch.set_purpose(purpose);
        } else if effects.iter().all(|effect| effect.new.is_none()) {
            batch.set_purpose(Purpose::Freeing);
            // Snapshots keep the replaced pages from being reused, above all that of the stream that feeds a deletion.
            if let Some(shards) = self.shards.filter(|_| self.engine.headroom().is_full) {
                shards.context.sweeper.release_all();
            }
        }
        let load = self.load();
        if effects.len() >= SORTED_ROWS_MIN && !pending.state.indexes.is_empty() && load.is_none() {
            batch.sort();
        }
        self.engine.poison().enforce(check_write(self.table, pending.state, effects.len(), &batch))?;

        pending.forget_snapshot();
        let due = std::mem::replace(&mut pending.due, NEVER_DUE);
        let committed = Committed { rows: effects.len() as u64, due, changes_windows };
        let position = if let Some(locks) = self.staged.take() {
            locks.stage(batch, move |table| committed.note(table));
            // Its position is not known yet. The caller that appends the batch waits for it.
            self.engine.applied()
        } else {
            let position = match load {
                Some(load) => load.append(self.engine, pending.state, batch)?,
                None => self.table.listeners.append(self.engine, pending.state, batch, effects)?,
            };
            if let Some(values) = &mut pending.values {
                values.committed();
            }
            committed.note(self.table);
            position
        };
        self.summary.acknowledgement =
            self.summary.acknowledgement.and(Acknowledgement::of(position, durability));
        Ok(())
    }
}

/// What a table has to know about a batch after its commit.
pub(super) struct Committed {
    pub(super) rows: u64,
    /// The earliest expiry time of the changed documents.
    pub(super) due: u64,
    pub(super) changes_windows: bool,
}

impl Committed {
    pub(super) fn note(self, table: &OpenTable) {
        if self.due != NEVER_DUE {
            // Must follow the commit: see `Expirer::sweep_table`.
            table.due.fetch_min(self.due, Ordering::AcqRel);
        }
        if self.changes_windows {
            // Must follow the commit: see `Materializer::update_rollups`.
            table.has_changed_windows.store(true, Ordering::Release);
        }
        table.rows_written.fetch_add(self.rows, Ordering::Relaxed);
    }
}

/// The key of a document that will be inserted.
fn insert_key(document: &Datum, state: &TableState) -> Result<(Datum, Bytes), RefusedRow> {
    let key_datum = row::find_primary_key(document, &state.key_field)?;
    let key = state.key(&key_datum)?;
    Ok((key_datum, key))
}

fn present(row: Datum) -> Option<Datum> {
    (!row.is_null()).then_some(row)
}
