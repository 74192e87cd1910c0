//! `contains` on the rows of a table.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use photondb_datum::Datum;
use photondb_plan::read::Rewrite;
use photondb_table::Types;

use super::analysis::Analysis;
use crate::environment::Environment;
use crate::evaluate::Invocation;
use crate::function::Function;
use crate::sequence::{FilterDefault, Sequence, Source, Stage, TableSource};

/// Attempts to collect a subquery are so many times further apart each time, and read so many times fewer rows than the
/// searches before them.
const BACKOFF: u64 = 2;

/// What the searches of a query in subqueries that do not use the row have cost.
#[derive(Default)]
pub(super) struct Searches {
    cost: AtomicU64,
    /// The cost at the last attempt to collect one.
    cost_at_attempt: AtomicU64,
}

/// The rows for which a function is true, so that an index can find them. `None` if the search has to see each row.
pub(crate) fn search_by_filter(
    env: &Arc<Environment>,
    rows: &Sequence,
    predicate: impl FnOnce() -> Arc<Function>,
) -> Option<Sequence> {
    let Source::Table(read) = &rows.source else { return None };
    if read.index.is_some() || !matches!(read.source, TableSource::All) || !env.allows(Rewrite::Indexes) {
        return None;
    }
    let predicate = predicate();
    if !predicate.determinism().allows_folding() {
        return None;
    }

    let mut rows = rows.try_clone()?;
    rows.rows_needed = Some(1);
    let mut analysis = Analysis::of(env, &rows)?;
    let row = [analysis.row.clone()];
    let condition = analysis.apply(&predicate, &row);

    // Unlike a filter, `contains` fails for a missing field.
    let fails_for_no_row = analysis.never_fails() && analysis.is_within(&condition, Types::VALUES);
    fails_for_no_row.then(|| rows.with(Stage::Filter { predicate, default: FilterDefault::Skip }))
}

/// Counts the cost of a search in the first argument of a term. If that is the same for all rows, and the searches have
/// paid for it, its rows are collected for the next ones.
pub(crate) fn count_search(call: &Invocation<'_>, cost: u64) -> Option<()> {
    let (env, (kept, place)) = (call.env, call.place_of_subquery(0)?);
    let searches = &env.query().ok()?.planner().searches;
    let cost = searches.cost.fetch_add(cost, Ordering::Relaxed) + cost;
    if cost < BACKOFF * searches.cost_at_attempt.load(Ordering::Relaxed) {
        return None;
    }
    searches.cost_at_attempt.store(cost, Ordering::Relaxed);

    // As it is written, the query only fails for the rows that a search gets to.
    let rows_max = (cost / BACKOFF / BACKOFF).max(1);
    let value = call.value(0).ok()?;
    let site = value.site;
    let rows = Sequence::from_value(value).ok()?.window(0, Some(rows_max)).collect(env).ok()?;
    let rows = Datum::Array(Some(rows).filter(|rows| (rows.len() as u64) < rows_max)?);
    env.memory.may_keep(&rows).then(|| kept.set(place, &rows, site))
}
