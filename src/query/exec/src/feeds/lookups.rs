//! Following the documents that the `with` functions of rules have read, once for all changefeeds of a user.
//!
//! The functions are evaluated over tables that subscribe to each read before it begins. Their results hold until a
//! subscriber receives a change. That ends the feeds which rely on them.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Cancel, DatabaseId, IndexId, LogPositions, TableId, inline_budget};
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedScope, Wake};
use photondb_plan::feed_access::{FeedWatcher, Watch};
use photondb_table::{Change, DatumRange, Program, ProgramError, Row};

use super::guard::{Guard, GuardList, rules_changed};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::rules::RowView;
use crate::tables::{ObservedRead, ReadObserver, TableStore};

/// Maximum number of reads that the functions of a table's rules may need.
const READS_MAX: usize = 1000;

/// An index value of a document, and the output of a program for it.
type Contribution<'a> = (Option<&'a Datum>, Vec<Datum>);

/// All that the results of `with` depend on, apart from the tables. The rules of several tables may agree in it.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(crate) struct LookupKey {
    pub(crate) database: DatabaseId,
    /// Their names and texts.
    pub(crate) functions: Vec<(Text, Text)>,
    pub(crate) auth: Datum,
}

/// The results of `with` for one user, and the subscriptions to what they have read.
pub(crate) struct FollowedLookups {
    /// `auth` with the results.
    pub(crate) auth: Datum,
    /// The version of the metadata in which the names were resolved.
    catalog_version: u64,
    tables: Vec<TableId>,
    followers: Arc<Followers>,
    _watches: Vec<Watch>,
}

/// The guards of the feeds that rely on some results. `None` when those are outdated.
struct Followers(Mutex<Option<GuardList>>);

/// Subscribes to the reads of rules.
struct Subscribing {
    store: TableStore,
    followers: Arc<Followers>,
    steps_max: u64,
    /// `None` after the evaluation.
    progress: Mutex<Option<Progress>>,
}

#[derive(Default)]
struct Progress {
    tables: Vec<TableId>,
    watches: Vec<Watch>,
}

/// Ends the feeds when a read would have another result.
struct ReadWatcher {
    followers: Arc<Followers>,
    /// The read includes the changes up to here.
    positions: LogPositions,
    /// What the read does with its documents. Without it, every change counts.
    program: Option<Arc<dyn Program>>,
    /// Writers run the program. If it needs more steps for a change, that change counts.
    steps_max: u64,
    /// The index that it reads, if it has a program.
    index: Option<(IndexId, Vec<DatumRange>)>,
}

impl FollowedLookups {
    /// The results that another feed follows, if an evaluation would have the same now.
    pub(crate) fn find(env: &Environment, key: &LookupKey) -> Result<Option<Arc<Self>>> {
        let query = env.query()?;
        let known = env.options.feed_guards.lookups.get(key);
        let Some(known) = known.filter(|known| known.catalog_version == query.catalog().version()) else {
            return Ok(None);
        };

        // A change may be visible before its subscribers have it. The evaluation reports why a table is unavailable.
        let store = &query.services.tables;
        let note_changes =
            || known.tables.iter().try_for_each(|table| store.unchecked().note_changes(*table));
        let is_settled = store.wait_for_delivery(&known.tables).and_then(|()| note_changes()).is_ok();
        Ok((is_settled && !known.followers.is_outdated()).then_some(known))
    }

    /// Makes a guard end its feed when the results in a view change. Fails if they have changed already.
    pub(super) fn follow(env: &Environment, view: &RowView, guard: &Arc<Guard>) -> Result<Arc<Self>> {
        // If a table is replaced from now on, the guard notices that.
        let state = env.query()?.catalog();
        let key = view.lookup_key();
        let followed = match Self::find(env, &key)? {
            Some(known) => known,
            None => Self::start(env, view, key)?,
        };
        if followed.auth != *view.auth() || !followed.followers.add(guard) {
            return Err(rules_changed().into());
        }

        followed.tables.iter().for_each(|table| guard.add_read_by_rules(&state, *table));
        Ok(followed)
    }

    fn start(env: &Environment, view: &RowView, key: LookupKey) -> Result<Arc<Self>> {
        let query = env.query()?;
        let catalog_version = query.catalog().version();
        let store = &query.services.tables;
        let followers = Arc::new(Followers(Mutex::new(Some(GuardList::default()))));
        let subscribing = Arc::new(Subscribing {
            store: store.clone(),
            followers: Arc::clone(&followers),
            steps_max: query.restricted_limits().unwrap_or_default().feed_steps_max,
            progress: Mutex::new(Some(Progress::default())),
        });

        // The programs of the watchers outlast this query, so its end must not cancel them.
        let observed = store.observed(Arc::clone(&subscribing) as Arc<dyn ReadObserver>);
        let auth = env.lasting().reading(observed).and_then(|observing| view.look_up_again(&observing));

        // Those programs refer to `subscribing`, so it must not keep them.
        let Progress { tables, watches } = subscribing.progress.lock().take().unwrap_or_default();
        if watches.len() > READS_MAX {
            return Err(too_many_reads());
        }
        // Beyond its budget, the evaluation may have taken a failed read for a missing value.
        inline_budget::before_steps(1)?;

        // Equal results share their memory with the view.
        let auth = auth?;
        let auth = if auth == *view.auth() { view.auth().clone() } else { auth };
        let followed = Arc::new(Self { auth, catalog_version, tables, followers, _watches: watches });
        env.options.feed_guards.lookups.insert(key, &followed);
        Ok(followed)
    }
}

impl Followers {
    fn is_outdated(&self) -> bool {
        self.0.lock().is_none()
    }

    /// Returns false if the results are outdated.
    fn add(&self, guard: &Arc<Guard>) -> bool {
        self.0.lock().as_mut().map(|guards| guards.add(guard)).is_some()
    }

    /// Marks the feeds as ended. Returns the callback that informs their readers.
    fn end_all(&self) -> Option<Wake> {
        let mut guards = self.0.lock().take()?;
        let wakes: Vec<Wake> = guards.open().iter().filter_map(|guard| guard.end(rules_changed())).collect();
        Some(Arc::new(move || wakes.iter().for_each(|wake| wake())))
    }
}

fn too_many_reads() -> EvalError {
    EvalError::resource(format!(
        "Limit reached: the rules of a changefeed may depend on at most {READS_MAX} reads."
    ))
}

impl ReadObserver for Subscribing {
    fn before_read(&self, read: ObservedRead) -> Result<()> {
        let ObservedRead { table, scope, program, positions } = read;
        let mut progress = self.progress.lock();
        let Progress { tables, watches } = progress.as_mut().ok_or_else(rules_changed)?;
        if watches.len() > READS_MAX {
            return Err(too_many_reads());
        }
        // Writers run the program, so it must not read anything but its rows. Then it has a byte form.
        let program = program.filter(|program| program.encode().is_some());
        let index = match &scope {
            FeedScope::Index { index, ranges } if program.is_some() => Some((*index, ranges.clone())),
            _ => None,
        };
        if !tables.contains(&table) {
            tables.push(table);
        }
        let watcher = ReadWatcher {
            followers: Arc::clone(&self.followers),
            positions,
            program,
            steps_max: self.steps_max,
            index,
        };
        watches.push(self.store.watch(table, &scope, Arc::new(watcher))?);
        Ok(())
    }
}

impl ReadWatcher {
    /// Whether the read certainly has the same result before and after a change.
    fn is_unaffected(&self, change: &Change) -> Option<bool> {
        let program = self.program.as_deref()?;
        let (mut old_values, mut new_values) = (vec![None], vec![None]);
        if let Some((index, ranges)) = &self.index {
            let values = change.index_values(*index)?;
            (old_values, new_values) = (within(&values.old, ranges), within(&values.new, ranges));
        }
        let old = contributions(program, change.old.as_ref(), &old_values).ok()?;
        Some(old == contributions(program, change.new.as_ref(), &new_values).ok()?)
    }
}

impl FeedWatcher for ReadWatcher {
    fn change(&self, change: &Change) -> Option<Wake> {
        let is_unaffected = || inline_budget::run_with_steps(self.steps_max, || self.is_unaffected(change));
        let is_ignored = self.followers.is_outdated()
            || self.positions.include(change.log, change.position)
            // The query that is writing may be cancelled.
            || Cancel::default().scope(is_unaffected) == Ok(Some(true));
        if is_ignored { None } else { self.closed() }
    }

    fn closed(&self) -> Option<Wake> {
        self.followers.end_all()
    }
}

/// The values that are in some ranges.
fn within<'a>(values: &'a [Datum], ranges: &[DatumRange]) -> Vec<Option<&'a Datum>> {
    values.iter().filter(|value| ranges.iter().any(|range| range.contains(value))).map(Some).collect()
}

/// What a document adds to the result of a program, under each index value for which that is anything.
fn contributions<'a>(
    program: &dyn Program,
    document: Option<&Datum>,
    index_values: &[Option<&'a Datum>],
) -> std::result::Result<Vec<Contribution<'a>>, ProgramError> {
    let run = |row: Option<Row<'_>>| {
        let (mut machine, mut out) = (program.start(), Vec::new());
        row.map(|row| machine.row(row, &mut out)).transpose()?;
        machine.finish(&mut out).map(|()| out)
    };
    let Some(document) = document else { return Ok(Vec::new()) };
    let (nothing, storage, mut found) = (run(None)?, Bytes::new(), Vec::new());
    for index_value in index_values.iter().copied() {
        let out = run(Some(Row { document: document.view(), storage: &storage, index_value }))?;
        found.extend((out != nothing).then_some((index_value, out)));
    }
    Ok(found)
}
