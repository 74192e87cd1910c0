//! Terms that need only a part of each group: its first rows, or its distinct ones.
//!
//! As written, these are applied to an array of all rows of the group. An aggregation keeps only that part instead.

use std::sync::Arc;

use photondb_plan::read::Rewrite;
use photondb_reql::{ErrorKind, TermType as T};

use crate::error::Result;
use crate::evaluate::Invocation;
use crate::sequence::{Sequence, Terminal, TerminalAnswer};
use crate::sort::FirstRows;
use crate::terms::order::{self, OrderKeys};
use crate::terms::transform;
use crate::value::{Kind, Value};

pub(super) enum Partial {
    /// The first argument of the term, with at least the rows that it needs.
    Argument(Value),
    /// The result of the term.
    Answer(Value),
}

pub(super) fn first_argument(call: &Invocation<'_>) -> Result<Partial> {
    let options = &call.env.options;
    if !call.env.allows(Rewrite::Groups) || options.has_array_limit || options.global("index").is_some() {
        return call.value(0).map(Partial::Argument);
    }

    let is_distinct = |call: &Invocation<'_>| call.call.term == T::Distinct && call.call.options.is_empty();
    if is_distinct(call) {
        return distinct(call, call.value(0)?, false);
    }
    if let Some((expression, input)) = call.input()
        && call.call.term == T::Count
        && call.count() == 1
        && is_distinct(&input)
    {
        let rows = call.env.within_term(input.site, || input.value(0))?;
        return match distinct(&input, rows, true)? {
            Partial::Argument(rows) => input.applied_to(expression, rows).map(Partial::Argument),
            Partial::Answer(counts) => Ok(Partial::Answer(Value { site: call.site, ..counts })),
        };
    }

    let count = match call.call.term {
        T::Limit | T::Nth | T::Bracket => order::literal_count(call.env, call.expression(1)?),
        T::Slice => transform::slice_end(call),
        _ => None,
    };
    count.map_or_else(|| call.value(0), |count| first_rows(call, count)).map(Partial::Argument)
}

fn is_streamed(value: &Value) -> bool {
    matches!(&value.kind, Kind::Sequence(sequence) if sequence.is_grouped() && !sequence.eager && !sequence.is_infinite())
}

fn distinct(call: &Invocation<'_>, rows: Value, counted: bool) -> Result<Partial> {
    if !is_streamed(&rows) {
        return Ok(Partial::Argument(rows));
    }
    call.env.note_rewrite(|| "keeps only the distinct values of each group".to_owned());
    aggregate(call, Sequence::from_value(rows)?, Terminal::Distinct { counted }).map(Partial::Answer)
}

/// The first argument of a term, with at least `count` rows of each group.
fn first_rows(call: &Invocation<'_>, count: usize) -> Result<Value> {
    let env = call.env;
    if let Some((expression, input)) = call.input() {
        if input.call.term == T::Skip
            && call.call.term != T::Skip
            && let Some(skipped) = order::literal_count(env, input.expression(1)?)
        {
            return input.applied_to(expression, first_rows(&input, skipped + count)?);
        }
        if input.call.term == T::OrderBy && input.count() > 1 && input.call.options.is_empty() {
            let rows = env.within_term(input.site, || input.value(0))?;
            return match first_sorted(&input, rows, count)? {
                Partial::Answer(sorted) => Ok(sorted),
                Partial::Argument(rows) => input.applied_to(expression, rows),
            };
        }
    }

    let rows = call.value(0)?;
    if !is_streamed(&rows) {
        return Ok(rows);
    }
    keep_first(call, Sequence::from_value(rows)?, OrderKeys::new(Vec::new()), count)
}

fn first_sorted(sort: &Invocation<'_>, rows: Value, count: usize) -> Result<Partial> {
    let has_fixed_keys = sort.call.arguments.iter().skip(1).all(|key| key.determinism.allows_folding());
    let keys = if is_streamed(&rows) && has_fixed_keys { order::keys(sort).ok() } else { None };
    let Some(keys) = keys else { return Ok(Partial::Argument(rows)) };

    // A sort evaluates a key only where that decides the order, so it may not meet the same error.
    let site = rows.site;
    let sequence = Sequence::from_value(rows)?;
    let as_written = |sequence| Ok(Partial::Argument(Value::new(Kind::Sequence(Box::new(sequence)), site)));
    let second_try = sequence.try_repeat().filter(|_| sort.env.is_repeatable());
    // The fields of documents are keys that cannot fail.
    let is_safe = keys.fields().is_some() && sequence.table.is_some();
    if second_try.is_none() && !is_safe {
        return as_written(sequence);
    }
    match (keep_first(sort, sequence, keys, count), second_try) {
        (Err(error), Some(sequence)) if matches!(error.kind(), ErrorKind::QueryLogic | ErrorKind::User) => {
            as_written(sequence)
        }
        (sorted, _) => sorted.map(Partial::Answer),
    }
}

fn keep_first(call: &Invocation<'_>, rows: Sequence, keys: OrderKeys, count: usize) -> Result<Value> {
    call.env.note_rewrite(|| "keeps only the first rows of each group".to_owned());
    aggregate(call, rows, Terminal::First(Arc::new(FirstRows::by(keys, count))))
}

fn aggregate(call: &Invocation<'_>, rows: Sequence, terminal: Terminal) -> Result<Value> {
    Ok(match rows.run(call.env, terminal).map_err(|error| error.at(call.site))? {
        TerminalAnswer::Grouped(groups) => Value::new(Kind::Grouped(groups), call.site),
        TerminalAnswer::Single(value) => Value::datum(value, call.site),
    })
}
