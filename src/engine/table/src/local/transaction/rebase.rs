//! Moving the writes of a transaction to the newest state, without running its queries again.
//!
//! That is right at `READ COMMITTED`, where only the written rows have to stay as they were. Unique values and foreign keys
//! are checked again, and those checks are all that the new attempt has read.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use parking_lot::Mutex;
use photondb_base::{TableId, inline_budget};
use photondb_datum::{Datum, packed};
use photondb_storage::{Acknowledgement, Batch, Fork, StorageError, stub};
use rustc_hash::FxHashSet;

use super::commit::{TableChanges, combined};
use super::{Attempted, Precedence, Progress, Transaction, Turn, Write, repeat_after_conflicts};
use crate::declarations::ForeignKey;
use crate::error::TableError;
use crate::local::LocalShards;
use crate::local::declared::check_foreign_keys;
use crate::local::effect::Scratch;
use crate::local::rollup::Touched;
use crate::local::write::Refusal;
use crate::violation::RefusedRow;

/// Why writes do not fit the newest state.
#[derive(Debug)]
pub enum RebaseError {
    /// Another writer has changed one of the rows, a table, or a read that has to be kept.
    Changed,
    /// A row of this table now violates a constraint.
    Refused(TableId, Box<RefusedRow>),
    /// The tables have failed.
    Table(TableError),
}

impl From<TableError> for RebaseError {
    fn from(error: TableError) -> Self {
        Self::Table(error)
    }
}

impl From<StorageError> for RebaseError {
    fn from(error: StorageError) -> Self {
        Self::Table(error.into())
    }
}

impl Transaction {
    /// The next attempt, with the same writes on the newest state of `branch`, or else of its own tables. If it
    /// `keeps_reads`, it is only made if they are unchanged. Unfinished results can still read this attempt.
    pub fn rebase(&self, branch: Option<&Arc<LocalShards>>, keeps_reads: bool) -> Result<Self, RebaseError> {
        let shards = branch.unwrap_or(&self.shards);
        let next = repeat_rebase(Precedence::Never, |_| {
            let mut progress = self.progress.lock().clone();
            let mut next = self.sibling(shards, None);
            let base = shards.context.snapshot();
            // A quota holds only for as long as the counted rows do.
            progress.fork = if keeps_reads || !progress.quotas.is_empty() {
                if !self.partitions.validate(false)? {
                    return Err(RebaseError::Changed);
                }
                // The states that it has pinned lack what its definitions have given to the groups since.
                let may_pin_again = shards.branch.is_some() && !self.has_read_partitions();
                next.partitions =
                    if may_pin_again { self.partitions.successor() } else { self.partitions.clone() };
                let ignored =
                    shards.branch.as_ref().map(|branch| branch.reshaped_trees()).unwrap_or_default();
                progress.fork.with_same_reads(base, &ignored)?.ok_or(RebaseError::Changed)?
            } else {
                Fork::new(base)
            };
            next.with_writes(progress, false)
        })?;
        Ok(Self { defaults: self.defaults.take(), notes_locks: AtomicBool::new(self.notes_locks()), ..next })
    }

    /// Whether the writes from number `first` on would be the same on the newest state, even without the earlier ones.
    pub fn are_writes_current(&self, first: usize) -> Result<bool, TableError> {
        let writes = self.progress.lock().writes.get(first..).unwrap_or_default().to_vec();
        let progress =
            Progress { fork: Fork::new(self.shards.context.snapshot()), writes, ..Progress::default() };
        match self.sibling(&self.shards, None).with_writes(progress, false) {
            Ok(_) => Ok(true),
            Err(
                RebaseError::Changed | RebaseError::Refused(..) | RebaseError::Table(TableError::Conflict),
            ) => Ok(false),
            Err(RebaseError::Table(error)) => Err(error),
        }
    }

    /// Like [`Transaction::commit`], but after a conflict the writes are rebased, and committed there. After an error it
    /// can be rebased.
    pub fn commit_rebasing(&self) -> Result<Acknowledgement, RebaseError> {
        let mut kept = self.progress.lock().clone();
        let has_quotas = !kept.quotas.is_empty();
        if !has_quotas {
            // Its snapshot would make the commit copy the pages that it changes.
            kept.fork = Fork::default();
        }
        let commit_copy = |closed| {
            let progress = Progress { fork: Fork::new(self.shards.context.snapshot()), ..kept.clone() };
            Ok(self.sibling(&self.shards, closed).with_writes(progress, true)?.commit()?)
        };
        let committed = repeat_rebase(Precedence::AfterConflicts, |turn| match turn {
            Turn::First => Ok(self.commit()?),
            _ if has_quotas => Err(RebaseError::Changed),
            Turn::Again => commit_copy(None),
            Turn::Alone => self.with_closed_gates(|closed| commit_copy(Some(closed))),
        });
        committed.inspect_err(|_| *self.progress.lock() = kept)
    }

    /// An attempt without writes, which takes nothing away from this one.
    fn sibling(&self, shards: &Arc<LocalShards>, closed: Option<Vec<TableId>>) -> Self {
        Self {
            used: Mutex::new(self.used.lock().clone()),
            closed,
            restarted: Mutex::new(self.restarted.lock().clone()),
            deferrals: Mutex::new(self.deferrals.lock().clone()),
            ..Self::begin(Arc::clone(shards))
        }
    }

    /// Applies the writes of `progress` to its fork, which has none yet.
    fn with_writes(self, mut progress: Progress, checks_deferred: bool) -> Result<Self, RebaseError> {
        let mut writes = std::mem::take(&mut progress.writes);
        *self.progress.lock() = Progress { overlay: None, ..progress };
        let redeclared = self.follow_tables(&mut writes)?;
        self.fetch_written(&writes)?;
        self.check_rows(&mut writes)?;
        let mut tables: Vec<_> = combined(writes.clone()).ok_or(TableError::Conflict)?.collect();
        self.progress.lock().writes = writes;
        for changes in &mut tables {
            changes.effects.retain(|effect| effect.is_change());
            self.apply(changes)?;
        }
        let is_checked = |key: &ForeignKey| checks_deferred || !self.is_deferred(key);
        for changes in &tables {
            let table = changes.table.id;
            let checked = self.check_constraints(changes, redeclared.contains(&table)).and_then(|()| {
                check_foreign_keys(&self, &changes.state, &changes.effects, &is_checked, false)
            });
            if let Err(refusal) = checked {
                return Err(RebaseError::Refused(table, Box::new(refusal.of_row()?)));
            }
        }
        if self.has_conflict() { Err(TableError::Conflict.into()) } else { Ok(self) }
    }

    /// Gives the writes the newest states of their tables. Returns the tables whose declarations others have changed.
    fn follow_tables(&self, writes: &mut [Write]) -> Result<BTreeSet<TableId>, RebaseError> {
        let mut redeclared = BTreeSet::new();
        for write in writes {
            let id = write.table.id;
            write.is_dropped = self.has_dropped(id);
            if write.is_dropped {
                continue;
            }
            let table = self.table(id).map_err(|error| match error {
                TableError::NoTable(_) => RebaseError::Changed,
                other => other.into(),
            })?;
            let state = table.state();
            let is_own = self
                .shards
                .branch
                .as_ref()
                .is_some_and(|branch| branch.is_private(id) || branch.has_reshaped(id));
            if !is_own && write.table.origin.is_some() {
                // The transaction has returned to a savepoint before its own change of the table.
                redeclared.insert(id);
            } else if !is_own && !Arc::ptr_eq(&state, &write.state) {
                let [old, new] = [&write.state, &state].map(|state| &state.layout);
                let revisions =
                    [old, new].map(|layout| layout.declarations.as_ref().map_or(0, |it| it.revision));
                let triggers = [old, new].map(|layout| {
                    layout.declarations.as_ref().and_then(|it| it.current.sql_note("triggers"))
                });
                if revisions[0] != revisions[1]
                    || old.write_hook != new.write_hook
                    || triggers[0] != triggers[1]
                {
                    return Err(RebaseError::Changed);
                }
                redeclared.extend((old.declarations != new.declarations).then_some(id));
            }
            write.table = table;
            write.state = state;
        }
        Ok(redeclared)
    }

    /// Fails unless each document is stored as its first write has found it.
    fn check_rows(&self, writes: &mut [Write]) -> Result<(), RebaseError> {
        let mut seen = FxHashSet::default();
        for write in writes.iter_mut().filter(|write| !write.is_dropped) {
            TableError::check_cancelled()?;
            let trees = self.trees_for(&write.state);
            let is_reshaped =
                self.shards.branch.as_ref().is_some_and(|branch| branch.has_reshaped(write.table.id));
            for effect in
                write.effects.iter_mut().filter(|effect| seen.insert((write.table.id, effect.key.clone())))
            {
                let stored = stub::get(trees.as_ref(), write.state.layout.tree, &effect.key)?;
                inline_budget::before_row(stored.as_ref().map_or(0, |bytes| bytes.len()))
                    .map_err(StorageError::from)?;
                let stored: Option<Datum> =
                    stored.map(packed::decode).transpose().map_err(TableError::from)?;
                if is_reshaped {
                    // The table is frozen, so the difference is the transaction's own.
                    effect.old = stored;
                } else if stored != effect.old {
                    return Err(RebaseError::Changed);
                }
            }
        }
        Ok(())
    }

    fn apply(&self, changes: &TableChanges) -> Result<(), TableError> {
        let mut batch = Batch::new();
        let mut scratch = Scratch::default();
        let mut touched = Touched::default();
        for effect in &changes.effects {
            effect.prepare(&changes.state, &mut scratch).map_err(TableError::IndexQuery)?;
            effect.apply(&changes.state, &mut batch, &scratch, &mut touched, false);
        }
        if !batch.is_empty() {
            self.progress.lock().fork_for(&changes.state).apply(batch)?;
        }
        Ok(())
    }

    /// Checks the unique values of applied changes, and their columns and checks if the table `is_redeclared`.
    fn check_constraints(
        &self,
        TableChanges { table, state, effects }: &TableChanges,
        is_redeclared: bool,
    ) -> Result<(), Refusal> {
        let declared = state.declarations.iter().filter(|_| is_redeclared);
        for validator in declared.flat_map(|declared| &declared.validators) {
            let now_seconds = self.shards.context.clock.now_seconds();
            let mut rows = effects.iter().filter_map(|effect| effect.new.as_ref()?.as_object());
            rows.try_for_each(|row| validator.verify(row, now_seconds))?;
        }
        self.fetch_rivals(table, state, effects)?;
        let trees = self.trees_for(state);
        let mut scratch = Scratch::default();
        for effect in effects.iter().filter(|_| state.has_unique()) {
            effect.prepare(state, &mut scratch).map_err(TableError::IndexQuery)?;
            if let Some((index, duplicate)) = effect.duplicate(state, &scratch, &trees)? {
                return Err(duplicate.refusal(index).into());
            }
        }
        Ok(())
    }
}

/// Repeats a rebase after conflicts. If they do not end, the writes do not fit.
fn repeat_rebase<T>(
    precedence: Precedence,
    mut attempt: impl FnMut(Turn) -> Result<T, RebaseError>,
) -> Result<T, RebaseError> {
    let repeated = repeat_after_conflicts(precedence, |turn| match attempt(turn) {
        Err(RebaseError::Table(TableError::Conflict)) => Attempted::Conflict,
        result => Attempted::Done(result),
    });
    match repeated {
        Err(TableError::Conflict) => Err(RebaseError::Changed),
        result => result?,
    }
}
