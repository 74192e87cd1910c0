//! The locks that the writes of a transaction need, so that no other transaction makes them void.
//!
//! This crate only names them. The lock manager of SQL takes them after each statement, or else for the commit
//! ([`CommitLocks`]).

use std::any::Any;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::ops::BitOr;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::{TableId, TreeId, inline_budget};
use photondb_datum::{Datum, packed};
use photondb_storage::{Durability, StorageError, stub};

use super::{Precedence, Transaction, Write};
use crate::error::TableError;
use crate::local::effect::Effect;
use crate::local::keys;
use crate::local::partitioned::not_leading;
use crate::local::table::{OpenIndex, OpenTable, TableState};

/// A set of the ways in which a row or a unique value is locked. The first four are those of PostgreSQL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowModes(pub u16);

impl RowModes {
    /// The row keeps its keys.
    pub const KEY_SHARE: Self = Self(1);
    /// The row stays as it is.
    pub const SHARE: Self = Self(2);
    /// The row may change, apart from its keys.
    pub const NO_KEY_UPDATE: Self = Self(4);
    /// The row may change or be deleted.
    pub const UPDATE: Self = Self(8);
    /// The row or the value has been written.
    pub const CHANGE: Self = Self(16);
    /// The outcome depends on whether another transaction commits its change. It is only waited for, and never held.
    pub const CLAIM: Self = Self(32);

    /// The modes that another transaction cannot have at the same time.
    #[must_use]
    pub fn excluded(self) -> Self {
        let conflicts = [
            (Self::KEY_SHARE, Self::UPDATE),
            (Self::SHARE, Self::NO_KEY_UPDATE | Self::UPDATE),
            (Self::NO_KEY_UPDATE, Self::SHARE | Self::NO_KEY_UPDATE | Self::UPDATE),
            (Self::UPDATE, Self::KEY_SHARE | Self::SHARE | Self::NO_KEY_UPDATE | Self::UPDATE),
            (Self::CHANGE | Self::CLAIM, Self::CHANGE),
        ];
        conflicts
            .into_iter()
            .filter(|(own, _)| self.0 & own.0 != 0)
            .fold(Self(0), |all, (_, others)| all | others)
    }
}

impl BitOr for RowModes {
    type Output = Self;

    fn bitor(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }
}

/// A lock on a row or on a value of a unique index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RowLock {
    /// The table.
    pub table: TableId,
    /// A hash of the primary key, or of the index and the value.
    pub hash: u64,
    /// The modes.
    pub modes: RowModes,
}

impl RowLock {
    pub(crate) fn of_key(table: TableId, key: &[u8], modes: RowModes) -> Self {
        Self::new(table, None, key, modes)
    }

    fn new(table: TableId, index: Option<TreeId>, bytes: &[u8], modes: RowModes) -> Self {
        let mut hasher = DefaultHasher::new();
        (index, bytes).hash(&mut hasher);
        Self { table, hash: hasher.finish(), modes }
    }
}

/// The locks that the functions of a transaction have asked for, if it holds none while it runs.
///
/// It only holds them during its commit. The commit also validates all reads, so the effect is that of a transaction that
/// has had the locks from its beginning.
pub trait CommitLocks: Any + Send + Sync {
    /// Forgets what the last attempt has asked for.
    fn begin_attempt(&self);

    /// Takes all locks, or none if that needs a wait.
    fn try_take(&self) -> bool;

    /// Waits for the lock that has stopped the last commit, if one has. With precedence, it keeps that for the next attempt.
    fn wait(&self, precedence: Precedence) -> Result<(), TableError>;

    /// Releases what it holds.
    fn release(&self);
}

/// Releases the [`CommitLocks`] of a transaction when it is dropped.
pub(super) struct HeldLocks(Option<Arc<dyn CommitLocks>>);

impl Drop for HeldLocks {
    fn drop(&mut self) {
        if let Some(locks) = &self.0 {
            locks.release();
        }
    }
}

impl Transaction {
    /// The locks for its commit. All attempts share those that the first call has made.
    pub fn commit_locks(&self, new: impl FnOnce() -> Arc<dyn CommitLocks>) -> Arc<dyn CommitLocks> {
        Arc::clone(self.commit_locks.get_or_init(new))
    }

    /// Takes them, or else has a conflict. It cannot wait here, because it may have closed gates that the holder needs.
    pub(super) fn take_commit_locks(&self) -> Result<HeldLocks, TableError> {
        match self.commit_locks.get() {
            Some(_) if !self.is_at_leader() => Err(not_leading()),
            Some(locks) if !locks.try_take() => {
                inline_budget::before_waiting().map_err(StorageError::from)?;
                Err(self.conflict())
            }
            locks => Ok(HeldLocks(locks.cloned())),
        }
    }

    /// Waits before the next attempt, if a lock has stopped the commit of this one.
    pub(super) fn wait_for_commit_locks(&self, precedence: Precedence) -> Result<HeldLocks, TableError> {
        let held = HeldLocks(self.commit_locks.get().cloned());
        if let Some(locks) = &held.0 {
            locks.wait(precedence)?;
        }
        Ok(held)
    }

    /// Does some work in a transaction that otherwise notes no locks, and returns those that its writes need.
    pub fn with_noted_locks<T>(&self, work: impl FnOnce() -> T) -> (T, Vec<RowLock>) {
        let was_noting = self.notes_locks.swap(true, Ordering::Relaxed);
        let result = work();
        self.notes_locks.store(was_noting, Ordering::Relaxed);
        (result, self.take_locks())
    }

    /// Makes its writes note the locks that they need, also in later attempts.
    pub fn begin_noting_locks(&self) {
        self.notes_locks.store(true, Ordering::Relaxed);
    }

    /// The locks that were noted since the last call, in their order. Those of undone writes are among them.
    pub fn take_locks(&self) -> Vec<RowLock> {
        std::mem::take(&mut self.locks.lock())
    }

    /// The lock on the row with a primary key.
    pub fn row_lock(&self, table: TableId, key: &Datum, modes: RowModes) -> Result<RowLock, TableError> {
        Ok(RowLock::of_key(table, &self.table(table)?.key(key)?, modes))
    }

    /// Notes [`RowModes::CLAIM`] on the row with a primary key.
    pub fn claim_row(&self, table: TableId, key: &Datum) -> Result<(), TableError> {
        if self.notes_locks() {
            self.note_lock(self.row_lock(table, key, RowModes::CLAIM)?);
        }
        Ok(())
    }

    /// Makes a rebase fail if another writer has changed the row with a primary key.
    pub fn expect_unchanged(&self, table: TableId, key: &Datum) -> Result<(), TableError> {
        let table = self.table(table)?;
        let key = table.key(key)?;
        let state = table.state();
        self.fetch(&table, &state, [&key].into_iter())?;
        if let Some(stored) = stub::get(self.trees_for(&state).as_ref(), state.layout.tree, &key)? {
            self.expect(&table, key, packed::decode(stored)?);
        }
        Ok(())
    }

    #[inline]
    pub(crate) fn notes_locks(&self) -> bool {
        self.notes_locks.load(Ordering::Relaxed)
    }

    #[inline(never)]
    pub(crate) fn note_lock(&self, lock: RowLock) {
        self.locks.lock().push(lock);
    }

    /// Adds a write that leaves a document as it is.
    #[inline(never)]
    pub(crate) fn expect(&self, table: &Arc<OpenTable>, key: Bytes, document: Datum) {
        let effect = Effect { key, old: Some(document.clone()), new: Some(document), origin: None };
        let mut progress = self.progress.lock();
        progress.totals.effect_bytes += size_of::<Write>() + super::memory_bytes(&effect);
        progress.writes.push(Write {
            table: Arc::clone(table),
            state: table.state(),
            durability: Durability::Soft,
            effects: vec![effect],
            is_dropped: false,
            is_nested: false,
            moved_to: None,
        });
    }

    /// Notes the locks for a change, or for one that was refused because a unique value is taken.
    #[inline(never)]
    pub(crate) fn note_locks_of(
        &self,
        state: &TableState,
        effect: &Effect,
        is_accepted: bool,
    ) -> Result<(), TableError> {
        let table = state.layout.id;
        let mode = if is_accepted { RowModes::CHANGE } else { RowModes::CLAIM };
        let mut values = Vec::new();
        for index in state.indexes.iter().filter(|index| index.unique && index.error().is_none()) {
            let old = unique_values(index, effect.old.as_ref())?;
            let new = unique_values(index, effect.new.as_ref())?;
            let changed = old.iter().chain(&new).filter(|value| old.contains(value) != new.contains(value));
            values.extend(changed.map(|value| RowLock::new(table, Some(index.tree), value, mode)));
        }
        let changes_keys = effect.old.is_some() && (effect.new.is_none() || !values.is_empty());
        let row = if changes_keys && is_accepted { mode | RowModes::UPDATE } else { mode };
        let mut locks = self.locks.lock();
        locks.push(RowLock::of_key(table, &effect.key, row));
        locks.append(&mut values);
        Ok(())
    }
}

/// The values of a document in an index, as bytes that are the same for equal values.
fn unique_values(index: &OpenIndex, document: Option<&Datum>) -> Result<Vec<Bytes>, TableError> {
    let values = document.map_or(Ok(Vec::new()), |document| index.values(document))?;
    let encode = |value: &Datum| match keys::secondary(value) {
        Ok(key) if !key.truncated => key.bytes,
        _ => packed::encode(value),
    };
    Ok(values.iter().map(encode).collect())
}
