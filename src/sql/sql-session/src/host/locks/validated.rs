//! The locks of writers whose commits are validated: other protocols than SQL, and restricted users.
//!
//! Such a writer holds no lock while it runs. It notes those that its functions ask for, and takes them for the moment of
//! its commit. If one is held, the commit has a conflict, and the writer waits before it runs again. It holds no lock
//! during that wait, so it is never part of a deadlock.

use std::any::Any;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::{TableId, progress};
use photondb_datum::Datum;
use photondb_exec::{MemoryUse, StatementCaller, StatementTables};
use photondb_reql::ReqlError;
use photondb_server::database::OpenDatabase;
use photondb_server::handles::HandleTable;
use photondb_sql_plan::{LockStrength, LockWait, TableLockMode};
use photondb_sql_schema::table_error;
use photondb_sql_value::{Error, Result};
use photondb_table::{CommitLocks, Precedence, RowLock, TableError, Transaction};

use super::{CANCEL_POLL, Lock, LockSet, LockTable, Target, intention, modes, row_not_available};
use crate::errors::too_many;

/// Maximum number of the locks of one commit, beyond those for its changes.
const LOCKS_MAX: usize = 1_000_000;
/// The wait occupies a worker, and the writer has no `lock_timeout`.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// What a statement needs to find the [`ValidatedLocks`] of its transaction.
pub(in crate::host) struct ValidatedWriter {
    table: Arc<LockTable>,
    handles: Arc<HandleTable>,
    memory: Arc<MemoryUse>,
}

/// The locks that all attempts of a transaction share.
struct ValidatedLocks {
    held: LockSet,
    handles: Arc<HandleTable>,
    memory: Arc<MemoryUse>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The modes that the current attempt has asked for. All writers take their locks in this order.
    wanted: BTreeMap<Target, u16>,
    /// The first of the targets for which any attempt has waited.
    first_contended: Option<Target>,
    /// Until then, an earlier leader may have granted one of them.
    not_before: Option<Instant>,
    obstacle: Option<Obstacle>,
}

/// What has stopped the last commit.
#[derive(Clone, Copy)]
enum Obstacle {
    Lock(Lock),
    Delay(Instant),
}

impl ValidatedWriter {
    pub(in crate::host) fn new(host: &crate::host::Host, caller: &StatementCaller) -> Self {
        Self {
            table: Arc::clone(&host.locks),
            handles: Arc::clone(&host.handles),
            memory: Arc::clone(caller.memory()),
        }
    }

    fn locks_of(&self, fork: &Transaction) -> Result<Arc<ValidatedLocks>> {
        let locks: Arc<dyn Any + Send + Sync> = fork.commit_locks(|| {
            Arc::new(ValidatedLocks {
                held: self.table.new_set(None, 0, None),
                handles: Arc::clone(&self.handles),
                memory: Arc::clone(&self.memory),
                state: Mutex::default(),
            })
        });
        locks.downcast().map_err(|_| Error::internal("a transaction has the locks of another manager"))
    }

    /// Makes the commit wait for some locks.
    pub(in crate::host) fn want(
        &self,
        fork: &Transaction,
        wanted: impl IntoIterator<Item = Lock>,
    ) -> Result<()> {
        let count_max = LOCKS_MAX + 4 * fork.changes();
        let locks = self.locks_of(fork)?;
        let mut state = locks.state.lock();
        for lock in wanted {
            *state.wanted.entry(lock.target).or_default() |= lock.modes;
        }
        if state.wanted.len() > count_max { Err(too_many("locks", LOCKS_MAX)) } else { Ok(()) }
    }

    /// The same, unless another session has one of them now. Returns whether they were free.
    pub(in crate::host) fn try_want(&self, fork: &Transaction, wanted: &[Lock]) -> Result<bool> {
        let locks = self.locks_of(fork)?;
        if !wanted.iter().all(|lock| locks.held.is_free(*lock)) {
            return Ok(false);
        }
        self.want(fork, wanted.iter().copied()).map(|()| true)
    }

    /// Makes the commit wait for some time from now.
    pub(in crate::host) fn delay(&self, fork: &Transaction, delay: Duration) -> Result<()> {
        self.locks_of(fork)?.state.lock().not_before = Some(Instant::now() + delay);
        Ok(())
    }

    /// Makes the commit wait for the locks that the writes of a function have needed.
    pub(in crate::host) fn want_noted(&self, fork: &Transaction, noted: Vec<RowLock>) -> Result<()> {
        let with_table = |lock: RowLock| [Lock::validated(lock.table, intention(lock.modes)), lock.into()];
        self.want(fork, noted.into_iter().flat_map(with_table))
    }

    /// Makes the commit wait for the lock of `FOR UPDATE`. Returns false if the row has to be skipped.
    pub(in crate::host) fn want_row(
        &self,
        fork: &Transaction,
        table: TableId,
        key: &Datum,
        strength: LockStrength,
        wait: LockWait,
    ) -> Result<bool> {
        let row = fork.row_lock(table, key, modes::row_modes(strength)).map_err(table_error)?.into();
        let intention = Lock::validated(table, TableLockMode::RowShare);
        self.want(fork, [intention])?;
        match wait {
            LockWait::Wait => self.want(fork, [row]).map(|()| true),
            _ if self.try_want(fork, &[row])? => Ok(true),
            LockWait::Skip => Ok(false),
            LockWait::Fail => Err(row_not_available()),
        }
    }
}

/// Takes the lock of an update for the row of a timer. Returns whether it is free now.
pub(crate) fn lock_row_for_timer(
    database: &Arc<OpenDatabase>,
    handle: &StatementTables,
    table: TableId,
    key: &Datum,
) -> std::result::Result<bool, ReqlError> {
    let Some(fork) = handle.fork() else { return Ok(true) };
    let host = crate::host::Host::of(database);
    let writer = ValidatedWriter::new(&host, &host.executor.caller_of(handle)?);

    let want = |wait| writer.want_row(fork, table, key, LockStrength::NoKeyUpdate, wait);
    let is_free = want(LockWait::Skip).and_then(|is_free| want(LockWait::Wait).map(|_| is_free));
    is_free.map_err(|error| ReqlError::op_failed(error.message()))
}

impl ValidatedLocks {
    /// Whether the lock for which it has waited stays with it until the next commit. If writers of the same two rows kept
    /// either, each would fail at the lock that another one has just got, and pass its own on, forever.
    fn may_keep(&self, obstacle: Obstacle) -> bool {
        let Obstacle::Lock(Lock { target, .. }) = obstacle else { return true };
        let first = &mut self.state.lock().first_contended;
        *first = Some(first.map_or(target, |first| first.min(target)));
        *first == Some(target)
    }

    /// Blocks the thread until `is_over` holds.
    fn block_until(&self, mut is_over: impl FnMut() -> bool) -> Result<(), TableError> {
        let began = Instant::now();
        while !is_over() {
            TableError::check_cancelled()?;
            if self.handles.is_abandoned() || began.elapsed() >= WAIT_MAX {
                return Err(TableError::unavailable(
                    "A stored function needs a lock that a session of SQL still holds. Nothing was written.",
                ));
            }
            thread::park_timeout(CANCEL_POLL);
        }
        Ok(())
    }
}

impl CommitLocks for ValidatedLocks {
    fn begin_attempt(&self) {
        self.state.lock().wanted.clear();
    }

    fn try_take(&self) -> bool {
        let state = &mut *self.state.lock();
        let mut wanted = state.wanted.iter().map(|(&target, &modes)| Lock { target, modes });
        state.obstacle = match state.not_before {
            Some(time) if Instant::now() < time => Some(Obstacle::Delay(time)),
            _ => wanted.find(|lock| !self.held.try_take(*lock)).map(Obstacle::Lock),
        };
        if state.obstacle.is_some() {
            self.release();
        }
        state.obstacle.is_none()
    }

    fn wait(&self, precedence: Precedence) -> Result<(), TableError> {
        let Some(obstacle) = self.state.lock().obstacle.take() else { return Ok(()) };
        let _waiting = progress::waiting_for("a lock of SQL");
        let _blocked = self.held.block_worker();

        match obstacle {
            Obstacle::Delay(time) => self.block_until(|| Instant::now() >= time)?,
            Obstacle::Lock(lock) => {
                let mut ticket =
                    self.held.enqueue(lock, Arc::clone(&self.memory)).ok_or(TableError::Conflict)?;
                let waker = Waker::from(Arc::new(Unpark(thread::current())));
                self.block_until(|| {
                    Pin::new(&mut ticket.granted).poll(&mut Context::from_waker(&waker)).is_ready()
                })?;
            }
        }
        if precedence == Precedence::Never || !self.may_keep(obstacle) {
            self.release();
        }
        Ok(())
    }

    fn release(&self) {
        self.held.keep_first(0, None);
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}
