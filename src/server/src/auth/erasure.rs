//! Erases users and accounts 30 days after their deletion, with the rows that `owner` rules assign to them.
//!
//! The user or account goes last, so the next round completes one that was interrupted.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use photondb_accounts::Erasure;
use photondb_base::Cancel;
use photondb_catalog::{AUTH_DATABASE, State, Table, User};
use photondb_datum::pseudo::time;
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_table::erase_receipts;
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use super::erased_copies::erase_copies;
use super::now_ms;
use super::owned_rows::{erase_logged, erase_owned};
use super::store::{ACCOUNTS, FACTORS, KEYS, run_here};
use crate::context::Context;
use crate::database::OpenDatabase;
use crate::issues::Issue;
use crate::process::ProcessState;
use crate::system::Sources;

/// For how long a deleted user or account can be restored, in milliseconds.
const RETENTION_MS: u64 = 30 * 24 * 60 * 60 * 1000;
/// Interval at which the leader looks for those whose time is over.
const PERIOD: Duration = Duration::from_secs(60);
/// Number of accounts that are erased together.
const ACCOUNTS_PER_STEP: u32 = 100;

/// Erases what is due, from the start until the server stops.
pub(crate) async fn erase_regularly(context: Arc<Context>, mut stopping: watch::Receiver<bool>) {
    let cancel = Cancel::default();
    let rounds = async {
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let eraser = context.led_database().map(|database| Eraser::new(&database, &cancel));
            let failure = match eraser.filter(Eraser::may_have_work) {
                Some(eraser) => context.workers.run(move || eraser.run()).await.flatten().err(),
                None => None,
            };
            if let Some(error) = &failure {
                tracing::warn!(detail = error.message, "deleted users or accounts could not be erased yet");
            }
            context.process.is_erasure_blocked.store(failure.is_some(), Ordering::Relaxed);
        }
    };
    tokio::select! {
        () = rounds => {}
        () = async { drop(stopping.wait_for(|stop| *stop).await) } => cancel.cancel(),
    }
}

/// The issue of a leader whose last round could not erase an account. It lacks the reason, which may quote rows.
pub(crate) fn erasure_issue(process: &ProcessState) -> Option<Issue> {
    let description = "Deleted users or accounts still have rows, for example because other rows refer to them or a storage is down. \
                       The log has the reason. The server tries again every minute.";
    let issue = || Issue {
        kind: "blocked_erasure",
        is_critical: false,
        description: description.to_owned(),
        info: Vec::new(),
    };
    process.is_erasure_blocked.load(Ordering::Relaxed).then(issue)
}

/// Erases these users now, as far as their time is over. Blocks.
pub fn erase_users(database: &Arc<OpenDatabase>, names: &[Text], cancel: &Cancel) -> Result<(), ReqlError> {
    let eraser = Eraser::new(database, cancel);
    let state = database.catalog.state();
    let due = names
        .iter()
        .filter(|name| state.user(name).is_some_and(|user| eraser.is_due(user)))
        .cloned()
        .collect();
    eraser.erase_users(&state, due)?.into_iter().next().map_or(Ok(()), Err)
}

/// Deletes accounts for good, and erases them. If that fails, they stay deleted and the next rounds go on. Blocks.
pub fn purge_accounts(database: &Arc<OpenDatabase>, uids: &[Text], cancel: &Cancel) -> Result<(), ReqlError> {
    let eraser = Eraser::new(database, cancel);
    let mark = "uid => r.table('accounts').get(uid).replace(row => r.branch(row.eq(null), null, \
                row.pluck('id', 'provider', 'user', 'created_at').merge({epoch: row('epoch').default(0).add(1), deleted_at: r.epochTime(0)})))";
    let end_sessions = "uid => r.table('sessions').getAll(uid, {index: 'account'}).delete()";
    for uid in uids {
        for function in [mark, end_sessions] {
            eraser.query(function, &[Datum::String(uid.clone())])?;
        }
    }
    uids.iter().try_for_each(|uid| erase_account(database, uid, Erasure::Everything, cancel))
}

/// Erases an account now, if its time is over. Blocks.
pub(super) fn erase_account(
    database: &Arc<OpenDatabase>,
    uid: &Text,
    extent: Erasure,
    cancel: &Cancel,
) -> Result<(), ReqlError> {
    let eraser = Eraser::new(database, cancel);
    let is_due = "(uid, due) => r.table('accounts').get(uid)('deleted_at').default(due).lt(due)";
    if eraser.query(is_due, &[Datum::String(uid.clone()), eraser.due()])? != Datum::Bool(true) {
        return Ok(());
    }
    match extent {
        Erasure::Rows => {
            cancel.scope(|| erase_owned(&database.sources, &database.catalog.state(), uid, |_| true))
        }
        Erasure::Everything => {
            let mut failures = Vec::new();
            eraser.erase_due_accounts(vec![uid.clone()], &mut failures)?;
            failures.pop().map_or(Ok(()), Err)
        }
    }
}

/// Deletes a user's rows in all USER tables, so that a later user of that name does not get them. Blocks.
pub(crate) fn erase_user_table_rows(sources: &Arc<Sources>, name: &Text) -> Result<(), ReqlError> {
    let is_per_user = |table: &Table| table.declarations().is_per_user();
    erase_owned(sources, &sources.catalog.state(), name, is_per_user)?;
    erase_logged(sources, &[Datum::String(name.clone())], is_per_user)
}

/// One round of erasing. It blocks.
struct Eraser {
    database: Arc<OpenDatabase>,
    cancel: Cancel,
    /// What was deleted before this time is due.
    due_ms: u64,
}

impl Eraser {
    fn new(database: &Arc<OpenDatabase>, cancel: &Cancel) -> Self {
        Self {
            database: Arc::clone(database),
            cancel: cancel.clone(),
            due_ms: now_ms().saturating_sub(RETENTION_MS),
        }
    }

    fn may_have_work(&self) -> bool {
        let state = self.database.catalog.state();
        state.database(AUTH_DATABASE).is_ok() || !self.due_users(&state).is_empty()
    }

    fn due(&self) -> Datum {
        time(self.due_ms as f64 / 1000.0, "+00:00")
    }

    fn is_due(&self, user: &User) -> bool {
        user.deleted_at_ms.is_some_and(|at| at < self.due_ms)
    }

    fn due_users(&self, state: &State) -> Vec<Text> {
        let due = state.users().filter(|user| self.is_due(user));
        due.map(|user| user.name.clone()).collect()
    }

    /// Returns an error for each user that stays.
    fn erase_users(&self, state: &State, names: Vec<Text>) -> Result<Vec<ReqlError>, ReqlError> {
        let mut failures = Vec::new();
        for user in self.erase_data(state, names, &mut failures)? {
            let drop_user = "(name, due) => r.db('rethinkdb').table('users').get(name)\
                             .replace(user => r.branch(user('deleted_at').lt(due).default(false), null, user))";
            let dropped = self.query(drop_user, &[user.clone(), self.due()]);
            // A concurrent erasure may have finished first.
            let newest = self.database.catalog.state();
            if user.as_str().and_then(|name| newest.user(name)).is_some_and(|user| self.is_due(user)) {
                dropped?;
            }
        }
        Ok(failures)
    }

    /// One whose rows cannot be deleted stays, and does not hold up the others.
    fn run(&self) -> Result<(), ReqlError> {
        let state = self.database.catalog.state();
        let mut failures = self.erase_users(&state, self.due_users(&state))?;
        let accounts = state.table(AUTH_DATABASE, ACCOUNTS).ok();
        if accounts.and_then(|table| table.indexes.get("deleted_at")).is_some_and(|index| index.ready) {
            failures.extend(self.erase_accounts(&self.due())?);
        }
        failures.into_iter().next().map_or(Ok(()), Err)
    }

    /// Returns an error for each account that stays.
    fn erase_accounts(&self, due: &Datum) -> Result<Vec<ReqlError>, ReqlError> {
        let mut failures = Vec::new();
        loop {
            let find = "(due, kept, limit) => r.table('accounts').between(r.epochTime(0), due, {index: 'deleted_at'})\
                        .orderBy({index: 'deleted_at'}).skip(kept).limit(limit)('id').coerceTo('array')";
            let found = self.query(
                find,
                &[due.clone(), Datum::Number(failures.len() as f64), ACCOUNTS_PER_STEP.into()],
            )?;
            let ids: Vec<Text> =
                found.as_array().into_iter().flatten().filter_map(|id| id.as_text().cloned()).collect();
            if ids.is_empty() {
                return Ok(failures);
            }
            self.erase_due_accounts(ids, &mut failures)?;
        }
    }

    /// Adds an error for each account that stays.
    fn erase_due_accounts(&self, uids: Vec<Text>, failures: &mut Vec<ReqlError>) -> Result<(), ReqlError> {
        let erased = self.erase_data(&self.database.catalog.state(), uids, failures)?;
        let count = erased.len();
        let delete = "(ids, due) => r.table('accounts').getAll(r.args(ids))\
                      .replace(row => r.branch(row('deleted_at').default(due).lt(due), null, row), {ignoreWriteHook: true})";
        if count > 0 {
            self.query(delete, &[Datum::array(erased), self.due()])?;
            tracing::info!(count, "deleted accounts were erased");
        }
        Ok(())
    }

    /// Deletes the rows that these uids own with their copies, and the keys that act for them. Returns the uids for which
    /// that is done, and adds an error for each other one.
    fn erase_data(
        &self,
        state: &State,
        uids: Vec<Text>,
        failures: &mut Vec<ReqlError>,
    ) -> Result<Vec<Datum>, ReqlError> {
        let mut erased = Vec::new();
        for uid in uids {
            match self.cancel.scope(|| erase_owned(&self.database.sources, state, &uid, |_| true)) {
                Ok(()) => erased.push(Datum::String(uid)),
                Err(error) if self.cancel.is_cancelled() => return Err(error),
                Err(error) => failures.push(error),
            }
        }
        if erased.is_empty() {
            return Ok(erased);
        }
        self.cancel.scope(|| erase_logged(&self.database.sources, &erased, |_| true))?;
        for uid in erased.iter().filter_map(Datum::as_str) {
            erase_receipts(self.database.engine.as_ref(), uid)
                .map_err(|error| ReqlError::op_failed(error.to_string()))?;
            crate::files::cancel_uploads_of(&self.database, uid)?;
        }
        erase_copies(&self.database, &self.cancel)?;
        if state.table(AUTH_DATABASE, KEYS).is_ok() {
            let delete = "uids => r.table('keys').filter(key => uids.contains(key('auth')('uid'))).delete()";
            self.query(delete, &[Datum::array(erased.iter().cloned())])?;
        }
        if state.table(AUTH_DATABASE, FACTORS).is_ok() {
            let delete = "uids => r.table('factors').getAll(r.args(uids)).delete()";
            self.query(delete, &[Datum::array(erased.iter().cloned())])?;
        }
        Ok(erased)
    }

    fn query(&self, function: &str, arguments: &[Datum]) -> Result<Datum, ReqlError> {
        run_here(&self.database.executor, self.database.engine.as_ref(), function, arguments, &self.cancel)
    }
}
