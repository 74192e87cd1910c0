//! The locks that a request takes.
//!
//! A statement never waits where it runs. It notes the lock that it lacks, and fails. Its task then waits without a worker,
//! and runs it again. What its failed runs have locked stays with the request, so that each run gets further.

mod modes;
mod table;
mod validated;

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{DatabaseId, TableId};
use photondb_catalog::State;
use photondb_datum::Datum;
use photondb_exec::StatementCaller;
use photondb_server::handles::HandleTable;
use photondb_sql_plan::{LockStrength, LockWait, TableLockMode};
use photondb_sql_schema::table_error;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{RowModes, Transaction};
use tokio::time::{Instant, sleep, timeout};

pub(super) use self::modes::{Lock, Target};
pub(super) use self::table::{Holder, LockSet, LockStatus, LockTable};
pub(super) use self::validated::ValidatedWriter;
pub(crate) use self::validated::lock_row_for_timer;
use super::registration::Registered;
use super::sequences::SharedLog;
use crate::errors::{cancelled, transaction_lost};
use crate::settings::Settings;

/// Interval at which a waiting statement checks whether it was cancelled.
const CANCEL_POLL: Duration = Duration::from_millis(20);

/// What the runs of one request share. Restricted users could hold up everyone, so each is a [`ValidatedWriter`] instead.
pub(super) struct RequestLocks {
    /// The locks that end with the request.
    own: LockSet,
    transaction: Option<Arc<LockSet>>,
    pub(super) registered: Option<Arc<Registered>>,
    obstacle: Mutex<Option<Obstacle>>,
    /// The results of its calls with lasting effects.
    pub(super) log: OnceLock<Option<SharedLog>>,
}

/// Why a run has failed for now.
#[derive(Clone, Copy)]
pub(super) enum Obstacle {
    Lock(Lock),
    /// An earlier leader may have granted advisory locks that last so long.
    Delay(Duration),
    /// A lone write has met the locks of transactions, and needs one itself.
    NoTransaction,
}

impl RequestLocks {
    pub(super) fn new(
        own: LockSet,
        transaction: Option<Arc<LockSet>>,
        registered: Option<Arc<Registered>>,
    ) -> Arc<Self> {
        Arc::new(Self { own, transaction, registered, obstacle: Mutex::default(), log: OnceLock::new() })
    }

    /// The locks of the transaction, or else those of the request.
    pub(super) fn held(&self) -> &LockSet {
        self.transaction.as_deref().unwrap_or(&self.own)
    }

    /// Notes an obstacle, and returns the error that ends this run.
    pub(super) fn stop(&self, obstacle: Obstacle) -> Error {
        *self.obstacle.lock() = Some(obstacle);
        Error::new(SqlState::LOCK_NOT_AVAILABLE, "could not obtain a lock")
    }

    pub(super) fn is_stopped(&self) -> bool {
        self.obstacle.lock().is_some()
    }

    pub(super) fn take_obstacle(&self) -> Option<Obstacle> {
        self.obstacle.lock().take()
    }

    pub(super) fn take(&self, lock: Lock) -> Result<()> {
        if self.held().try_take(lock) { Ok(()) } else { Err(self.stop(Obstacle::Lock(lock))) }
    }

    /// Waits for a `LOCK TABLE` that keeps queries out. Its lock ends with the request.
    pub(super) fn pass_seal(&self, table: TableId) -> Result<()> {
        let lock = Lock::reading(table);
        if self.own.try_take(lock) { Ok(()) } else { Err(self.stop(Obstacle::Lock(lock))) }
    }

    pub(super) fn take_name(&self, database: Option<DatabaseId>, name: &str) -> Result<()> {
        let mut hasher = DefaultHasher::new();
        name.hash(&mut hasher);
        self.take(Lock::new(Target::Name(database, hasher.finish()), false))
    }

    /// Makes the request keep what its transaction has locked after the first `count`, for the next run.
    pub(super) fn undo_run(&self, count: usize) {
        if let Some(transaction) = &self.transaction {
            transaction.keep_first(count, Some(&self.own));
        }
    }

    /// Whether earlier runs have left it all that its transaction has locked after the first `count`.
    pub(super) fn has_kept_all(&self, count: usize) -> bool {
        self.held().is_covered_by(count, &self.own)
    }

    /// Takes the locks that the writes on a fork have needed.
    pub(super) fn take_noted(&self, fork: &Transaction) -> Result<()> {
        // The table that was locked last, how, and whether that includes its rows.
        let mut last = None;
        for lock in fork.take_locks() {
            let mode = intention(lock.modes);
            let has_all_rows = match last {
                Some((table, known, has_all_rows)) if (table, known) == (lock.table, mode) => has_all_rows,
                _ => {
                    self.take(Lock::table(lock.table, mode))?;
                    let has = |mode| self.held().has(Lock::table(lock.table, mode));
                    has(TableLockMode::AccessExclusive) || has(TableLockMode::Exclusive)
                }
            };
            last = Some((lock.table, mode, has_all_rows));
            if !has_all_rows {
                self.take(lock.into())?;
            }
        }
        Ok(())
    }

    /// Locks a row for `FOR UPDATE`. Returns false if it has to be skipped.
    pub(super) fn take_row(
        &self,
        fork: &Transaction,
        table: TableId,
        key: &Datum,
        strength: LockStrength,
        wait: LockWait,
    ) -> Result<bool> {
        self.take(Lock::table(table, TableLockMode::RowShare))?;
        let lock = fork.row_lock(table, key, modes::row_modes(strength)).map_err(table_error)?.into();
        match wait {
            LockWait::Wait => self.take(lock)?,
            _ if self.held().try_take(lock) => {}
            LockWait::Skip => return Ok(false),
            LockWait::Fail => return Err(row_not_available()),
        }
        // Others may still change the rest of a row whose keys are shared.
        if strength != LockStrength::KeyShare {
            fork.expect_unchanged(table, key).map_err(table_error)?;
        }
        Ok(true)
    }

    /// Lets a lone write go on without locks on rows, unless transactions have locked something that it may touch. Then it
    /// needs a transaction, or has to wait if it `commits_in_parts`.
    pub(super) fn enter_directly(&self, state: &State, table: TableId, commits_in_parts: bool) -> Result<()> {
        for lock in linked_tables(state, table).into_iter().map(Lock::direct) {
            if !self.own.try_take(lock) {
                self.own.keep_first(0, None);
                return Err(self.stop(if commits_in_parts {
                    Obstacle::Lock(lock)
                } else {
                    Obstacle::NoTransaction
                }));
            }
        }
        Ok(())
    }

    /// Waits until the next run can pass an obstacle.
    pub(super) async fn wait(
        &self,
        obstacle: Obstacle,
        caller: &StatementCaller,
        settings: &Settings,
        handles: &HandleTable,
    ) -> Result<()> {
        let began = Instant::now();
        let check = || {
            if caller.cancel().is_cancelled() {
                return Err(cancelled());
            }
            if handles.is_abandoned() {
                return Err(transaction_lost());
            }
            if settings.lock_timeout().is_some_and(|limit| began.elapsed() >= limit) {
                return Err(Error::new(
                    SqlState::LOCK_NOT_AVAILABLE,
                    "canceling statement due to lock timeout",
                ));
            }
            Ok(())
        };
        match obstacle {
            Obstacle::Lock(lock) => {
                let mut ticket = self.own.enqueue(lock, Arc::clone(caller.memory())).ok_or_else(deadlock)?;
                while timeout(CANCEL_POLL, &mut ticket.granted).await.is_err() {
                    check()?;
                }
            }
            Obstacle::Delay(delay) => {
                while began.elapsed() < delay {
                    sleep(CANCEL_POLL).await;
                    check()?;
                }
            }
            Obstacle::NoTransaction => {}
        }
        Ok(())
    }
}

/// The lock on a table that goes with one on its row.
fn intention(modes: RowModes) -> TableLockMode {
    let only_reads = modes == RowModes::KEY_SHARE || modes == RowModes::CLAIM;
    if only_reads { TableLockMode::RowShare } else { TableLockMode::RowExclusive }
}

fn row_not_available() -> Error {
    Error::new(SqlState::LOCK_NOT_AVAILABLE, "could not obtain lock on row")
}

fn deadlock() -> Error {
    Error::new(SqlState::DEADLOCK_DETECTED, "deadlock detected")
        .with_detail("This statement would wait for a transaction that waits for this one.")
        .with_hint("Run the transaction again. To avoid this, lock rows in the same order everywhere.")
}

/// A table, those that it refers to, and those that the actions of foreign keys can reach from it.
fn linked_tables(state: &State, table: TableId) -> Vec<TableId> {
    let mut tables = vec![table];
    let mut next = 0;
    while let Some(id) = tables.get(next) {
        next += 1;
        let declared = state.table_by_id(*id).and_then(|table| table.declared.as_ref());
        for referrer in declared.iter().flat_map(|declared| &declared.referrers) {
            if !tables.contains(&referrer.table) {
                tables.push(referrer.table);
            }
        }
    }
    let keys = state.table_by_id(table).into_iter().flat_map(|table| &table.declarations().foreign_keys);
    tables.extend(keys.map(|key| key.table));
    tables
}
