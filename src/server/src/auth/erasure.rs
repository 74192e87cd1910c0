//! Erases users and accounts 30 days after their deletion, with the rows that `owner` rules assign to them.
//!
//! The user or account goes last, so the next round completes one that was interrupted.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::{Arc, Weak};
use std::time::Duration;

use photondb_base::Cancel;
use photondb_catalog::{AUTH_DATABASE, FieldKind, RuleField, State, Table};
use photondb_datum::key::encode_primary_in;
use photondb_datum::pseudo::time;
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_table::{Budget, DatumRange, ReadOp, Source};
use tokio::sync::watch;
use tokio::time::{MissedTickBehavior, interval};

use super::now_ms;
use super::store::{ACCOUNTS, KEYS, run_here};
use crate::context::Context;
use crate::system::Sources;

/// For how long a deleted user or account can be restored, in milliseconds.
const RETENTION_MS: u64 = 30 * 24 * 60 * 60 * 1000;
/// Interval at which the leader looks for those whose time is over.
const PERIOD: Duration = Duration::from_secs(60);
/// Number of accounts that are erased together.
const ACCOUNTS_PER_STEP: u32 = 100;

/// Deletes rows, or merges a patch into them if that is not null. Skips those whose owner has changed since they were read.
const CHANGE_ROWS: &str = "(db, table, path, rows, patch) => rows.forEach(old => r.db(db).table(table).get(old('key')).replace(\
    row => r.branch(path.fold(row, (value, name) => value(name)).default(null).eq(old('owner')), \
    r.branch(patch.eq(null), null, row.merge(patch)), row), {ignoreWriteHook: true}))";

/// Erases what is due, from the start until the server stops.
pub(crate) async fn erase_regularly(context: Arc<Context>, mut stopping: watch::Receiver<bool>) {
    let cancel = Cancel::default();
    let rounds = async {
        let mut ticks = interval(PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let database = context.backend.database().filter(|database| !database.sources.is_read_replica);
            let eraser = database.map(|database| Eraser::new(&database.sources, &cancel));
            let Some(eraser) = eraser.filter(Eraser::may_have_work) else { continue };
            if let Err(error) = context.workers.run(move || eraser.run()).await.flatten() {
                tracing::warn!(detail = error.message, "deleted users or accounts could not be erased yet");
            }
        }
    };
    tokio::select! {
        () = rounds => {}
        () = async { drop(stopping.wait_for(|stop| *stop).await) } => cancel.cancel(),
    }
}

/// Erases these users now, as far as their time is over. Blocks.
pub fn erase_users(sources: &Arc<Sources>, names: &[Text], cancel: &Cancel) -> Result<(), ReqlError> {
    let eraser = Eraser::new(sources, cancel);
    let mut due = eraser.due_users(&sources.catalog.state());
    due.retain(|user| names.contains(user));
    eraser.erase_users(due)?.into_iter().next().map_or(Ok(()), Err)
}

/// Deletes a user's rows in all USER tables, so that a later user of that name does not get them. Blocks.
pub(crate) fn erase_user_table_rows(sources: &Arc<Sources>, name: &Text) -> Result<(), ReqlError> {
    let is_per_user = |table: &Table| table.declarations().is_per_user();
    Eraser::new(sources, &Cancel::default()).erase_owned(&sources.catalog.state(), name, is_per_user)
}

/// One round of erasing. It blocks.
struct Eraser {
    sources: Arc<Sources>,
    cancel: Cancel,
    /// What was deleted before this time is due.
    due_ms: u64,
}

impl Eraser {
    fn new(sources: &Arc<Sources>, cancel: &Cancel) -> Self {
        Self {
            sources: Arc::clone(sources),
            cancel: cancel.clone(),
            due_ms: now_ms().saturating_sub(RETENTION_MS),
        }
    }

    fn may_have_work(&self) -> bool {
        let state = self.sources.catalog.state();
        state.database(AUTH_DATABASE).is_ok() || !self.due_users(&state).is_empty()
    }

    fn due(&self) -> Datum {
        time(self.due_ms as f64 / 1000.0, "+00:00")
    }

    fn due_users(&self, state: &State) -> Vec<Text> {
        let due = state.users().filter(|user| user.deleted_at_ms.is_some_and(|at| at < self.due_ms));
        due.map(|user| user.name.clone()).collect()
    }

    /// Returns an error for each user that stays.
    fn erase_users(&self, names: Vec<Text>) -> Result<Vec<ReqlError>, ReqlError> {
        let mut failures = Vec::new();
        for user in self.erase_data(names, &mut failures)? {
            let drop_user = "(name, due) => r.db('rethinkdb').table('users').get(name)\
                             .replace(user => r.branch(user('deleted_at').lt(due).default(false), null, user))";
            self.query(drop_user, &[user, self.due()])?;
        }
        Ok(failures)
    }

    /// One whose rows cannot be deleted stays, and does not hold up the others.
    fn run(&self) -> Result<(), ReqlError> {
        let state = self.sources.catalog.state();
        let mut failures = self.erase_users(self.due_users(&state))?;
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
            let erased = self.erase_data(ids, &mut failures)?;
            let count = erased.len();
            let delete = "(ids, due) => r.table('accounts').getAll(r.args(ids))\
                          .replace(row => r.branch(row('deleted_at').default(due).lt(due), null, row), {ignoreWriteHook: true})";
            if count > 0 {
                self.query(delete, &[Datum::array(erased), due.clone()])?;
                tracing::info!(count, "deleted accounts were erased");
            }
        }
    }

    /// Deletes the rows that these uids own, and the keys that act for them. Returns the uids for which that is done, and
    /// adds an error for each other one.
    fn erase_data(&self, uids: Vec<Text>, failures: &mut Vec<ReqlError>) -> Result<Vec<Datum>, ReqlError> {
        let state = self.sources.catalog.state();
        let mut erased = Vec::new();
        for uid in uids {
            match self.erase_owned(&state, &uid, |_| true) {
                Ok(()) => erased.push(Datum::String(uid)),
                Err(error) if self.cancel.is_cancelled() => return Err(error),
                Err(error) => failures.push(error),
            }
        }
        if !erased.is_empty() && state.table(AUTH_DATABASE, KEYS).is_ok() {
            let delete = "uids => r.table('keys').filter(key => uids.contains(key('auth')('uid'))).delete()";
            self.query(delete, &[Datum::array(erased.iter().cloned())])?;
        }
        Ok(erased)
    }

    /// Deletes the rows of a uid in some tables. A foreign key may keep some until others are gone, so the tables that
    /// fail are tried again as long as their rows become fewer.
    fn erase_owned(&self, state: &State, uid: &Text, includes: fn(&Table) -> bool) -> Result<(), ReqlError> {
        // A view follows its tables.
        let tables = state.tables().filter(|table| table.view.is_none() && includes(table));
        let mut left: Vec<_> =
            tables.filter_map(|table| Some((table, table.rules.as_ref()?.rules.owner.as_ref()?))).collect();
        let mut found_before = None;
        loop {
            let (mut found, mut failure) = (0, None);
            left.retain(|(table, owner)| {
                let outcome = self.change_rows(state, table, owner, uid, &Datum::Null, &mut found);
                outcome.map_err(|error| failure = Some(error)).is_err()
            });
            let Some(failure) = failure else { return Ok(()) };
            match found_before {
                None => {
                    self.clear_references(state, &left, uid);
                    found_before = Some(usize::MAX);
                }
                Some(before) if found < before => found_before = Some(found),
                Some(_) => return Err(failure),
            }
        }
    }

    /// Sets the optional references between a user's rows in USER tables to null, which breaks up their cycles and chains.
    /// Rows of other tables keep theirs, because they may have to stay for other users.
    fn clear_references(&self, state: &State, tables: &[(&Arc<Table>, &RuleField)], uid: &Text) {
        for (table, owner) in tables.iter().filter(|(table, _)| table.declarations().is_per_user()) {
            let declared = table.declarations();
            let keys = declared.foreign_keys.iter();
            let nulls: BTreeMap<_, _> = keys
                .filter(|key| tables.iter().any(|(other, _)| other.id == key.table))
                .flat_map(|key| &key.columns)
                .filter(|name| !declared.key_columns.contains(name))
                .filter(|name| declared.column(name).is_none_or(|column| column.is_nullable))
                .map(|name| (name.clone(), Datum::Null))
                .collect();
            if !nulls.is_empty()
                && let Err(error) = self.change_rows(state, table, owner, uid, &Datum::object(nulls), &mut 0)
            {
                // A check may refuse the null. The deletion can still succeed, and otherwise reports its own error.
                tracing::debug!(detail = error.message, "references could not be cleared before an erasure");
            }
        }
    }

    /// Runs [`CHANGE_ROWS`] for all rows of a uid, and adds their number to `found`.
    fn change_rows(
        &self,
        state: &State,
        table: &Table,
        owner: &RuleField,
        uid: &Text,
        patch: &Datum,
        found: &mut usize,
    ) -> Result<(), ReqlError> {
        let failed = |error: photondb_table::TableError| ReqlError::op_failed(error.to_string());
        let Some(source) = rows_of(table, owner, uid)? else { return Ok(()) };
        let mut stream = self.sources.shards.read(ReadOp::new(table.id, source)).map_err(failed)?;
        let path = Datum::array(owner.path().cloned().map(Datum::String));
        let (mut has_more, mut outcome) = (true, Ok(()));
        while has_more {
            let mut rows = Vec::new();
            has_more = stream.next_batch(Budget::default(), &mut rows).map_err(failed)?;
            // A row with several owners stays for the others.
            rows.retain(|row| owner.values(row.view()).all(|value| value.as_str() == Some(uid)));
            let describe = |row: &Datum| {
                let value = owner.path().try_fold(row.clone(), |parent, name| parent.get(name))?;
                Some(Datum::object([("key", row.get(&table.primary_key)?), ("owner", value)]))
            };
            if !rows.is_empty() {
                *found += rows.len();
                let [database, name] = [state.database_name(table), table.name.clone()].map(Datum::String);
                // Rows usually refer to earlier ones, so the last go first, and a failure does not skip later batches.
                let rows = Datum::array(rows.iter().rev().filter_map(describe));
                let arguments = [database, name, path.clone(), rows, patch.clone()];
                outcome = outcome.and(self.query(CHANGE_ROWS, &arguments).map(drop));
            }
        }
        outcome
    }

    fn query(&self, function: &str, arguments: &[Datum]) -> Result<Datum, ReqlError> {
        let executor = self.sources.executor.get().and_then(Weak::upgrade);
        let executor = executor.ok_or_else(|| ReqlError::op_failed("The database is closed."))?;
        run_here(&executor, self.sources.engine.as_ref(), function, arguments, &self.cancel)
    }
}

/// The rows that have a uid in the field of their owner. `None` if it is too long for the primary key.
fn rows_of(table: &Table, owner: &RuleField, uid: &Text) -> Result<Option<Source>, ReqlError> {
    let uid = Datum::String(uid.clone());
    Ok(match owner.kind() {
        FieldKind::PrimaryKey => {
            encode_primary_in(&uid, || table.long_keys).is_ok().then(|| Source::PrimaryKeys(vec![uid]))
        }
        FieldKind::KeyPrefix => {
            let (first, last) = (Datum::array([uid.clone()]), Datum::array([uid, Datum::MaxVal]));
            let is_key = encode_primary_in(&first, || table.long_keys).is_ok();
            is_key.then(|| Source::Primary(DatumRange::new(Bound::Included(first), Bound::Included(last))))
        }
        FieldKind::Ordinary => {
            let index =
                table.rules.as_ref().and_then(|rules| rules.index_of(owner)).filter(|index| index.ready);
            let building =
                || ReqlError::op_failed(format!("The rules of table `{}` have no index yet.", table.name));
            Some(Source::Index {
                index: index.ok_or_else(building)?.id,
                ranges: vec![DatumRange::point(uid)],
            })
        }
    })
}
