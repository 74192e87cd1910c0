//! An `orderBy` of a table together with the terms after it, as in `orderBy('at').filter(…).pluck('id').limit(5)`.
//!
//! The result of a sort is an array, to which each of these terms is applied at once. So the sort is put off until they are
//! all known. Filters may then run before it, and only the rows that are needed come out of it.

use photondb_datum::{Array, Datum};
use photondb_plan::read::Rewrite;
use photondb_plan::{Expression, Operation};
use photondb_reql::{TermId, TermType as T};

use super::{by_keys, first_sorted, is_exhausted, keys};
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::planner::Analysis;
use crate::sequence::{Sequence, Source, Stage};
use crate::value::{Kind, Value};

/// A sort is put off for at most so many terms.
const TERMS_MAX: usize = 16;
/// A join may drop rows. These are the numbers of rows that are tried for each result.
const JOINED_PER_RESULT: [usize; 3] = [1, 16, 256];

type Term<'a> = (&'a Expression, Invocation<'a>);

/// Evaluates a `filter` that follows a sort. `None` if it follows anything else.
pub(crate) fn filtered_before_sort(call: &Invocation<'_>) -> Result<Option<Value>> {
    let Some(mut terms) = call.input().and_then(terms_from_sort) else { return Ok(None) };
    let filter = Expression::new(Operation::Constant(Datum::Null), call.site);
    terms.push((&filter, *call));
    evaluate(&terms, None).map(Some)
}

/// Evaluates a term that follows a sort, of which only the first rows are needed. It may return more.
pub(super) fn first_rows(
    expression: &Expression,
    call: Invocation<'_>,
    count: usize,
) -> Result<Option<Value>> {
    let terms = terms_from_sort((expression, call)).filter(|terms| terms.len() > 1);
    terms.map(|terms| evaluate(&terms, Some(count))).transpose()
}

/// The `orderBy` below a term, and all terms from there up to this one.
fn terms_from_sort(last: Term<'_>) -> Option<Vec<Term<'_>>> {
    let env = last.1.env;
    // Terms on arrays alone may be stored for all calls of a function.
    if last.0.grouped || last.0.determinism.allows_folding() || env.options.has_array_limit {
        return None;
    }

    let below = || std::iter::successors(Some(last), |(_, call)| call.input()).take(TERMS_MAX);
    let (position, (_, sort)) =
        below().enumerate().find(|(_, (_, call))| !is_stage(call) && !is_join(call))?;
    let has_index = || sort.call.option("index").is_some() || env.options.global("index").is_some();
    if sort.call.term != T::OrderBy || sort.count() < 2 || has_index() {
        return None;
    }

    let mut terms: Vec<_> = below().take(position + 1).collect();
    terms.reverse();
    (env.allows(Rewrite::Filters) || env.allows(Rewrite::Projections)).then_some(terms)
}

/// Whether a term only adds stages to a stream.
fn is_stage(call: &Invocation<'_>) -> bool {
    match (call.call.term, &call.call.arguments[..]) {
        (T::Filter | T::HasFields | T::WithFields | T::Pluck | T::Without | T::Merge | T::GetField, _) => {
            true
        }
        (T::Map, [_, _]) | (T::Zip, _) => true,
        (T::Bracket, [_, name]) => matches!(name.operation, Operation::Constant(Datum::String(_))),
        _ => false,
    }
}

fn is_join(call: &Invocation<'_>) -> bool {
    matches!(call.call.term, T::EqJoin | T::InnerJoin | T::OuterJoin)
}

/// A copy of a stream that starts from a table.
pub(super) fn table_rows(value: &Value) -> Option<Sequence> {
    let sequence = match &value.kind {
        Kind::Table(read) | Kind::TableSlice(read) => Sequence::table(read.as_ref().clone(), value.site),
        Kind::Selection(_, sequence) | Kind::Sequence(sequence) => sequence.try_clone()?,
        _ => return None,
    };
    (!is_exhausted(&sequence) && !sequence.is_grouped()).then_some(sequence)
}

fn evaluate(terms: &[Term<'_>], count: Option<usize>) -> Result<Value> {
    let (_, sort) = &terms[0];
    let env = sort.env;
    let unsorted = env.within_term(sort.site, || sort.value(0))?;
    if terms.iter().any(|(_, call)| is_join(call)) {
        let first = count.and_then(|count| first_joined(terms, &unsorted, count));
        return first.map_or_else(|| apply_all(terms, unsorted), Ok);
    }

    let analyzed = table_rows(&unsorted).and_then(|rows| Some((Analysis::of(env, &rows)?, rows)));
    let Some((mut analysis, mut rows)) = analyzed else { return apply_all(terms, unsorted) };

    let keys = keys(sort).map_err(|error| error.at(sort.site))?;
    let later = LaterStages::of(&terms[1..], &rows);
    let keeps_all = later.error.is_none() && analysis.filter_before_sort(&mut rows, &keys, &later.stages);

    let sorted = env.within_term(sort.site, || match count.filter(|_| keeps_all) {
        Some(count) => {
            env.note_rewrite(|| "applies the limit right after the sort".to_owned());
            first_sorted(sort, rows, keys, count)
        }
        None => by_keys(sort, rows, keys),
    });

    let mut value = sorted.map_err(|error| error.at(sort.site))?;
    for (stage, site) in later.stages.into_iter().zip(later.sites) {
        value =
            Sequence::from_value(value)?.with(stage).into_value(env, site).map_err(|error| error.at(site))?;
    }
    later.error.map_or(Ok(value), Err)
}

fn apply_all(terms: &[Term<'_>], first: Value) -> Result<Value> {
    terms.iter().try_fold(first, |value, (expression, call)| call.applied_to(expression, value))
}

/// Joins more and more of the first sorted rows, until `count` results remain. `None` if all rows have to be joined.
fn first_joined(terms: &[Term<'_>], unsorted: &Value, count: usize) -> Option<Value> {
    let ((_, sort), later) = terms.split_first()?;
    let env = sort.env;
    if !env.allows(Rewrite::Projections) || !env.is_repeatable() {
        return None;
    }

    let stream = Value::new(Kind::Sequence(Box::new(table_rows(unsorted)?)), unsorted.site);
    let joined = apply_all(later, stream).and_then(Sequence::from_value).ok()?;
    Analysis::of(env, &joined).filter(|analysis| analysis.never_fails())?;
    env.note_rewrite(|| "joins only as many of the sorted rows as the limit needs".to_owned());

    for factor in JOINED_PER_RESULT {
        let taken = Some(count * factor).filter(|taken| *taken <= env.options.array_size_max)?;
        let first = first_sorted(sort, table_rows(unsorted)?, keys(sort).ok()?, taken).ok()?;
        let is_everything = length(&first)? < taken || env.explainer().is_some();

        let results = apply_all(later, first).ok()?;
        if is_everything || length(&results)? >= count {
            return Some(results);
        }
    }
    None
}

fn length(array: &Value) -> Option<usize> {
    match &array.kind {
        Kind::Datum(Datum::Array(rows)) | Kind::SelectionArray(_, rows) => Some(rows.len()),
        _ => None,
    }
}

/// The stages that the terms after a sort would add to a stream.
#[derive(Default)]
struct LaterStages {
    stages: Vec<Stage>,
    sites: Vec<TermId>,
    /// The error in the arguments of the next term. Those of the sort and the stages come first.
    error: Option<EvalError>,
}

impl LaterStages {
    fn of(terms: &[Term<'_>], rows: &Sequence) -> Self {
        let mut later = Self::default();
        for (expression, call) in terms {
            let empty = Sequence::new(Source::Items(Array::empty()), false, rows.site);
            let stream = call.applied_to(expression, Value::new(Kind::Sequence(Box::new(empty)), rows.site));
            match stream.and_then(Sequence::from_value) {
                Ok(stream) => later.stages.extend(stream.stages),
                Err(error) => return Self { error: Some(error), ..later },
            }
            later.sites.resize(later.stages.len(), call.site);
        }
        later
    }
}
