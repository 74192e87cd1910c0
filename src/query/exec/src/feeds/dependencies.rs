//! Following the documents that the `with` functions of rules have read for a changefeed.
//!
//! The functions are evaluated once more, over tables that subscribe to each read before it begins. If the results are
//! still those of the view, they stay so until a subscriber receives a change.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_base::{Cancel, IndexId, LogPositions, TableId, inline_budget};
use photondb_catalog::State;
use photondb_datum::Datum;
use photondb_plan::feed::{FeedScope, Wake};
use photondb_plan::feed_access::{FeedWatcher, Watch};
use photondb_reql::ReqlError;
use photondb_table::{Change, DatumRange, Program, ProgramError, Row};

use super::guard::{Guard, rules_changed};
use super::guarded::FeedTable;
use super::references::FollowedReference;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::rules::RowView;
use crate::tables::{ObservedRead, ReadObserver, TableStore};

/// Maximum number of reads that the rules may need for one feed.
const READS_MAX: usize = 1000;

/// An index value of a document, and the output of a program for it.
type Contribution<'a> = (Option<&'a Datum>, Vec<Datum>);

/// The subscriptions to everything that the rules of a feed have read.
pub(super) struct Dependencies {
    store: TableStore,
    tables: Vec<TableId>,
    references: Vec<FollowedReference>,
    _watches: Vec<Watch>,
}

/// Subscribes to the reads of rules.
struct Subscribing {
    store: TableStore,
    guard: Arc<Guard>,
    steps_max: u64,
    /// `None` after the evaluation.
    progress: Mutex<Option<(Arc<State>, Vec<Watch>)>>,
}

/// Ends a feed when a read would have another result.
struct ReadWatcher {
    guard: Arc<Guard>,
    /// The read includes the changes up to here.
    positions: LogPositions,
    /// What the read does with its documents. Without it, every change counts.
    program: Option<Arc<dyn Program>>,
    /// Writers run the program. If it needs more steps for a change, that change counts.
    steps_max: u64,
    /// The index that it reads, if it has a program.
    index: Option<(IndexId, Vec<DatumRange>)>,
}

impl Dependencies {
    /// Makes changes of what the rules of some tables read end a feed. `None` if they read nothing.
    pub(super) fn watch(env: &Environment, guard: &Arc<Guard>, tables: &[FeedTable]) -> Result<Option<Self>> {
        let mut views: Vec<_> =
            tables.iter().filter_map(|table| table.view.as_ref()).flat_map(with_referenced).collect();
        views.retain(|view| view.has_dependencies());
        if views.is_empty() {
            return Ok(None);
        }
        views.sort_by_key(|view| Arc::as_ptr(view));
        views.dedup_by_key(|view| Arc::as_ptr(view));
        inline_budget::before_waiting()?;
        let query = env.query()?;
        let store = query.services.tables.clone();
        let progress = Mutex::new(Some((query.catalog(), Vec::new())));
        let steps_max = query.restricted_limits().unwrap_or_default().feed_steps_max;
        let subscribing =
            Arc::new(Subscribing { store: store.clone(), guard: Arc::clone(guard), steps_max, progress });
        let observed = env.reading(store.observed(Arc::clone(&subscribing) as Arc<dyn ReadObserver>));
        let checked = observed.and_then(|observed| {
            views.iter().try_for_each(|view| match view.is_current(&observed)? {
                true => Ok(()),
                false => Err(rules_changed().into()),
            })
        });
        // The programs of the watchers refer to `subscribing`, so it must not keep them.
        let watches = subscribing.progress.lock().take().map(|(_, watches)| watches).unwrap_or_default();
        if watches.len() > READS_MAX {
            return Err(too_many_reads());
        }
        checked?;

        let state = query.catalog();
        let mut references = Vec::new();
        for table in tables {
            if let Some((config, view)) = state.table_by_id(table.id).zip(table.view.as_ref()) {
                references.extend(FollowedReference::start_all(query, guard, config, view)?);
            }
        }
        Ok(Some(Self { store, tables: guard.tables_read_by_rules(), references, _watches: watches }))
    }

    /// Whether [`Dependencies::settle`] is needed even if the feed has no rows.
    pub(super) fn is_unsettled(&self) -> bool {
        self.references.iter().any(FollowedReference::has_unverified_keys)
    }

    /// Waits until the subscribers have received all changes of the commits that have reached any feed. Fails if one of
    /// them has revealed rows through a reference.
    pub(super) fn settle(&self) -> std::result::Result<(), ReqlError> {
        self.store.wait_for_delivery(&self.tables).map_err(|_| rules_changed())?;
        self.references
            .iter()
            .try_for_each(|reference| reference.verify(self.store.unchecked()))
            .map_err(|_| rules_changed())
    }
}

/// A view, and those of the tables to which it refers, also through others.
fn with_referenced(view: &Arc<RowView>) -> Vec<&Arc<RowView>> {
    let referenced = view.references().filter_map(|reference| reference.view.as_ref());
    referenced.flat_map(with_referenced).chain([view]).collect()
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
        let (state, watches) = progress.as_mut().ok_or_else(rules_changed)?;
        if watches.len() > READS_MAX {
            return Err(too_many_reads());
        }
        // Writers run the program, so it must not read anything but its rows. Then it has a byte form.
        let program = program.filter(|program| program.encode().is_some());
        let index = match &scope {
            FeedScope::Index { index, ranges } if program.is_some() => Some((*index, ranges.clone())),
            _ => None,
        };
        self.guard.add_read_by_rules(state, table);
        let watcher = ReadWatcher {
            guard: Arc::clone(&self.guard),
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
        let is_ignored = self.guard.verdict().is_err()
            || self.positions.include(change.log, change.position)
            // The query that is writing may be cancelled.
            || Cancel::default().scope(is_unaffected) == Ok(Some(true));
        if is_ignored { None } else { self.closed() }
    }

    fn closed(&self) -> Option<Wake> {
        self.guard.end(rules_changed())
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
