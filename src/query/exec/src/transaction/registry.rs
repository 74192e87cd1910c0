//! The open transactions of a database, and why the latest ones have ended.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use photondb_base::{Clock, Random, Scheduler, Task};
use photondb_catalog::Principal;
use photondb_datum::Text;
use photondb_reql::{ErrorKind, Reason, ReqlError};
use photondb_table::Acknowledgement;
use uuid::{Uuid, Version};

use super::open::{OpenTransaction, QueryEnd, TransactionStatus};
use super::{Caller, Statement, TransactionLimits, TransactionMetrics, conflict};
use crate::memory::MemoryBudget;
use crate::request::Answer;

/// Maximum number of open transactions of a user.
const OPEN_PER_USER_MAX: usize = 10_000;
/// Number of ended transactions whose reason is kept.
const ENDED_MAX: usize = 4096;
/// Interval at which transactions beyond their limits are rolled back.
const EXPIRY_PAUSE: Duration = Duration::from_millis(500);
/// Maximum number of characters of an unknown id in a message.
const SHOWN_CHARACTERS_MAX: usize = 64;

/// The open transactions of a database. In a cluster, they live as long as the term of their leader.
pub struct Transactions {
    /// The beginning of all ids, which distinguishes them from those of other terms and processes.
    prefix: [u8; 4],
    clock: Arc<dyn Clock>,
    pub(super) limits: Arc<RwLock<TransactionLimits>>,
    pub(crate) metrics: Arc<TransactionMetrics>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    open: HashMap<Uuid, Arc<OpenTransaction>>,
    by_user: HashMap<Text, usize>,
    ended: VecDeque<(Uuid, Text, Ending)>,
    /// Whether a thread rolls back expired transactions.
    is_watched: bool,
    expiry: Option<Task>,
}

/// Why a transaction is not open any more.
#[derive(Clone, Copy)]
enum Ending {
    Committing,
    Committed,
    Indeterminate,
    Conflict,
    Failed,
    FailedWithoutReply,
    RolledBack,
    Terminated,
    Idle(Duration),
    TooLong(Duration),
}

impl Ending {
    fn after(error: &ReqlError) -> Self {
        match error.kind {
            ErrorKind::OpIndeterminate => Self::Indeterminate,
            ErrorKind::OpFailed if error.reason == Reason::Conflict => Self::Conflict,
            _ => Self::Failed,
        }
    }

    fn by_limits(status: &TransactionStatus) -> Option<Self> {
        let TransactionLimits { idle_timeout, duration_max } = status.limits;
        let idle = (status.idle > idle_timeout).then_some(Self::Idle(idle_timeout));
        idle.or((status.duration > duration_max).then_some(Self::TooLong(duration_max)))
    }

    fn error(self, id: Uuid) -> ReqlError {
        let reason = match self {
            Self::Conflict => return conflict("it was rolled back after an earlier conflict."),
            Self::Committing => "it is being committed".into(),
            Self::Committed => "it was committed".into(),
            Self::Indeterminate => "its commit may or may not have taken effect".into(),
            Self::Failed => "it was rolled back after an error".into(),
            Self::FailedWithoutReply => "it was rolled back, because a query with `noreply` failed".into(),
            Self::RolledBack => "it was rolled back".into(),
            Self::Terminated => "it was rolled back through the `rethinkdb.jobs` table".into(),
            Self::Idle(limit) => {
                format!("it was rolled back after {} seconds without a query", limit.as_secs_f64())
            }
            Self::TooLong(limit) => {
                format!(
                    "it was rolled back, because it was open for more than {} seconds",
                    limit.as_secs_f64()
                )
            }
        };
        ReqlError::op_failed(format!("Transaction `{id}` is not open: {reason}."))
            .because(Reason::NoTransaction)
    }
}

impl Transactions {
    /// Creates it without transactions. Limits and metrics are those of the process.
    pub fn new(
        clock: Arc<dyn Clock>,
        limits: Arc<RwLock<TransactionLimits>>,
        metrics: Arc<TransactionMetrics>,
    ) -> Arc<Self> {
        let [a, b, c, d, ..] = Uuid::new_v4().into_bytes();
        Arc::new(Self { prefix: [a, b, c, d], clock, limits, metrics, state: Mutex::default() })
    }

    /// The open transactions, in the order of their ids.
    pub fn list(&self) -> Vec<TransactionStatus> {
        self.end_expired();
        let mut all: Vec<_> = self.state.lock().open.values().map(|open| open.status()).collect();
        all.sort_by_key(|status| status.id);
        all
    }

    /// Rolls a transaction back for an administrator.
    pub fn terminate(&self, id: Uuid) {
        self.abort(id, Ending::Terminated);
    }

    pub(super) fn roll_back(&self, id: Uuid) {
        self.abort(id, Ending::RolledBack);
    }

    /// The id for a new transaction. Its version marks it as one.
    pub(crate) fn new_id(&self, random: &dyn Random) -> Uuid {
        let mut bytes = random.next_u128().to_be_bytes();
        bytes[..self.prefix.len()].copy_from_slice(&self.prefix);
        uuid::Builder::from_custom_bytes(bytes).into_uuid()
    }

    pub(super) fn begin(
        self: &Arc<Self>,
        id: Uuid,
        principal: &Principal,
        limits: TransactionLimits,
        budget: MemoryBudget,
    ) -> Result<Arc<OpenTransaction>, ReqlError> {
        let open = OpenTransaction::new(
            id,
            principal.clone(),
            limits,
            Arc::clone(&self.clock),
            budget,
            Arc::clone(&self.metrics),
        );
        let open = Arc::new(open);
        let mut state = self.state.lock();
        self.watch(&mut state)?;
        let count = state.by_user.entry(principal.user().clone()).or_default();
        if *count >= OPEN_PER_USER_MAX {
            return Err(ReqlError::resource_limit(format!(
                "A user can have at most {OPEN_PER_USER_MAX} open transactions.  Commit them, or roll them back."
            )));
        }
        *count += 1;
        state.open.insert(id, Arc::clone(&open));
        self.metrics.open.fetch_add(1, Ordering::Relaxed);
        Ok(open)
    }

    /// Starts the thread that rolls back expired transactions, unless it is running. It ends when none is left.
    fn watch(self: &Arc<Self>, state: &mut State) -> Result<(), ReqlError> {
        if state.is_watched {
            return Ok(());
        }
        let this = Arc::downgrade(self);
        let step = move || {
            let this = this.upgrade()?;
            this.end_expired();
            let mut state = this.state.lock();
            state.is_watched = !state.open.is_empty();
            state.is_watched.then_some(EXPIRY_PAUSE)
        };
        let task = Scheduler::current()
            .repeat("transactions", EXPIRY_PAUSE, step)
            .map_err(|error| ReqlError::op_failed(format!("Cannot begin a transaction: {error}.")))?;
        state.expiry = Some(task);
        state.is_watched = true;
        Ok(())
    }

    fn end_expired(&self) {
        let all: Vec<_> = self.state.lock().open.values().cloned().collect();
        all.iter().for_each(|open| self.end_if_expired(open));
    }

    fn end_if_expired(&self, open: &OpenTransaction) {
        if let Some(ending) = Ending::by_limits(&open.status()) {
            self.abort(open.id, ending);
        }
    }

    /// Rolls a transaction back, and stops its query.
    fn abort(&self, id: Uuid, ending: Ending) {
        if let Some(open) = self.remove(id, ending) {
            open.interrupt();
        }
    }

    /// `None` if the transaction has ended already.
    fn remove(&self, id: Uuid, ending: Ending) -> Option<Arc<OpenTransaction>> {
        let mut state = self.state.lock();
        let open = self.take(&mut state, id)?;
        if state.ended.len() == ENDED_MAX {
            state.ended.pop_front();
        }
        state.ended.push_back((id, open.principal.user().clone(), ending));
        Some(open)
    }

    /// Removes a transaction that no client will ask about.
    pub(super) fn forget(&self, id: Uuid) {
        self.take(&mut self.state.lock(), id);
    }

    fn take(&self, state: &mut State, id: Uuid) -> Option<Arc<OpenTransaction>> {
        let open = state.open.remove(&id)?;
        let user = open.principal.user();
        if state.by_user.get_mut(user).is_some_and(|count| {
            *count -= 1;
            *count == 0
        }) {
            state.by_user.remove(user);
        }
        self.metrics.open.fetch_sub(1, Ordering::Relaxed);
        Some(open)
    }

    /// An open transaction of any user.
    pub(super) fn get(&self, id: &str) -> Option<Arc<OpenTransaction>> {
        let id = Uuid::try_parse(id).ok()?;
        let open = self.state.lock().open.get(&id).cloned()?;
        self.end_if_expired(&open);
        self.is_open(id).then_some(open)
    }

    fn is_open(&self, id: Uuid) -> bool {
        self.state.lock().open.contains_key(&id)
    }

    /// Fails with the reason if a transaction has ended.
    pub(super) fn check_open(&self, open: &OpenTransaction) -> Result<(), ReqlError> {
        if self.is_open(open.id) { Ok(()) } else { Err(self.not_open(&open.id.to_string(), &open.principal)) }
    }

    /// An open transaction of a user, or the reason why there is none.
    pub(super) fn find(&self, id: &str, principal: &Principal) -> Result<Arc<OpenTransaction>, ReqlError> {
        let own = self.get(id).filter(|open| open.principal.is_same_party(principal));
        own.ok_or_else(|| self.not_open(id, principal))
    }

    fn not_open(&self, text: &str, principal: &Principal) -> ReqlError {
        let id = Uuid::try_parse(text).unwrap_or_default();
        if id.get_version() == Some(Version::Custom) && !id.as_bytes().starts_with(&self.prefix) {
            self.metrics.conflicts.fetch_add(1, Ordering::Relaxed);
            return conflict(
                "the server has restarted, or another one has become the leader.  Nothing was written, unless its \
                 commit had been sent before.",
            );
        }
        let state = self.state.lock();
        match state.ended.iter().rfind(|(ended, user, _)| *ended == id && user == principal.user()) {
            Some((.., ending)) => ending.error(id),
            None => ReqlError::op_failed(format!(
                "Transaction `{}` is not open: the user `{}` has not begun it, or it has ended long ago.",
                text.chars().take(SHOWN_CHARACTERS_MAX).collect::<String>(),
                principal.user()
            ))
            .because(Reason::NoTransaction),
        }
    }

    /// Runs a query in an open transaction.
    pub(super) fn run(
        &self,
        caller: Caller<'_>,
        id: &str,
        statement: Statement,
        noreply: bool,
    ) -> Result<Answer, ReqlError> {
        let open = self.find(id, &statement.principal)?;
        let mut turn = open.take_turn(caller.cancel)?;
        self.check_open(&open)?;
        // Ends the transaction after a panic, too, because its earlier writes are lost then.
        let mut exit = Exit { transactions: self, id: open.id, ending: Some(Ending::Failed) };
        let end = turn.run(caller, statement);
        self.check_open(&open)?;
        exit.ending = match &end {
            QueryEnd::Broken(error) => Some(Ending::after(error)),
            // Its client cannot know that the transaction lacks this query.
            QueryEnd::Answered(Err(_)) if noreply => Some(Ending::FailedWithoutReply),
            QueryEnd::Answered(_) => None,
        };
        match end {
            QueryEnd::Answered(results) => Ok(results?.into_answer(Acknowledgement::default())),
            QueryEnd::Broken(error) => Err(error),
        }
    }

    /// Commits an open transaction. It has ended afterwards, whatever the result.
    pub(super) fn commit(
        &self,
        caller: Caller<'_>,
        id: &str,
        principal: &Principal,
    ) -> Result<Acknowledgement, ReqlError> {
        let open = self.find(id, principal)?;
        let turn = open.take_turn(caller.cancel)?;
        self.remove(open.id, Ending::Committing).ok_or_else(|| self.not_open(id, principal))?;
        let committed = turn.commit(caller);
        if let Some((.., ending)) = self.state.lock().ended.iter_mut().rfind(|(ended, ..)| *ended == open.id)
        {
            *ending = committed.as_ref().map_or_else(Ending::after, |_| Ending::Committed);
        }
        committed
    }
}

/// Ends a transaction when it is dropped, if it has an ending.
struct Exit<'a> {
    transactions: &'a Transactions,
    id: Uuid,
    ending: Option<Ending>,
}

impl Drop for Exit<'_> {
    fn drop(&mut self) {
        if let Some(ending) = self.ending {
            self.transactions.remove(self.id, ending);
        }
    }
}

impl Drop for Transactions {
    fn drop(&mut self) {
        self.metrics.open.fetch_sub(self.state.get_mut().open.len() as u64, Ordering::Relaxed);
    }
}
