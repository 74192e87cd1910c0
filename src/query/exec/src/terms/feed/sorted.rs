//! `orderBy` and a limit before `changes`, where the table cannot be read in that order directly.
//!
//! Evaluating `orderBy` would sort the rows. So the terms around it are applied to its unsorted input, and the feed gets
//! the sort keys separately.

use std::cell::RefCell;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::Operation;
use photondb_plan::feed_order::{Rank, SortKeys};
use photondb_reql::{ReqlError, TermType as T};

use super::{StageTransform, check_arguments};
use crate::environment::Environment;
use crate::error::Result;
use crate::evaluate::Invocation;
use crate::sequence::{Sequence, Source, Stage, TableSource};
use crate::terms::dispatch;
use crate::terms::order::{self, OrderKeys};
use crate::value::{Kind, Value};

/// An `orderBy` without an index that has been left out of a sequence.
pub(super) struct Sort {
    keys: OrderKeys,
    /// The stages that lead from a document to the row that is sorted. Filters are left out.
    mappings: Vec<Stage>,
}

/// Evaluates the argument of `changes`.
pub(super) fn argument(changes: &Invocation<'_>) -> Result<(Value, Option<Sort>)> {
    let Some((order_by, later)) = find_order(changes) else { return Ok((changes.value(0)?, None)) };

    let (mut rows, sort) = without_sorting(&order_by).map_err(|error| error.at(order_by.site))?;
    for term in later.iter().rev() {
        rows = apply(term, rows)?;
    }
    Ok((rows, sort))
}

/// The `orderBy` before a limit, and the terms from `changes` back to it.
fn find_order<'a>(changes: &Invocation<'a>) -> Option<(Invocation<'a>, Vec<Invocation<'a>>)> {
    let mut later = Vec::new();
    let mut has_limit = false;
    let mut term = input_of(changes)?;
    loop {
        match term.call.term {
            T::OrderBy => return has_limit.then_some((term, later)),
            T::Limit | T::Slice => has_limit = true,
            T::Skip | T::Filter | T::Pluck | T::Without | T::Merge | T::HasFields | T::WithFields => {}
            T::Map if term.count() == 2 => {}
            _ => return None,
        }
        later.push(term);
        term = input_of(&term)?;
    }
}

fn input_of<'a>(term: &Invocation<'a>) -> Option<Invocation<'a>> {
    let input = term.call.arguments.first()?;
    let Operation::Call(call) = &input.operation else { return None };
    let is_plain = term.first.is_none() && !call.spliced && !input.grouped;
    is_plain.then_some(Invocation { call, site: input.site, ..*term })
}

/// Evaluates a term with another first argument.
fn apply(term: &Invocation<'_>, input: Value) -> Result<Value> {
    let first = RefCell::new(Some(input));
    let evaluate = || dispatch(&Invocation { first: Some(&first), ..*term });
    term.env.within_term(term.site, evaluate).map_err(|error| error.at(term.site))
}

/// The rows of `orderBy`. Unless they are in its order, also how to sort them.
fn without_sorting(order_by: &Invocation<'_>) -> Result<(Value, Option<Sort>)> {
    let input = order_by.value(0)?;
    let (read, stages) = match &input.kind {
        Kind::Table(read) | Kind::TableSlice(read) => (read, &[][..]),
        Kind::Selection(_, rows) | Kind::Sequence(rows) if let Source::Table(read) = &rows.source => {
            (read, &rows.stages[..])
        }
        _ => return Ok((apply(order_by, input)?, None)),
    };
    let mappings: Vec<Stage> =
        stages.iter().filter(|stage| matches!(stage, Stage::Map(_) | Stage::Apply(_))).cloned().collect();
    let has_index = order_by.call.option("index").is_some();
    check_arguments(&order_by.env.ast, order_by.expression(0)?.site)?;

    if !has_index && order_by.count() > 1 && read.order.is_none() {
        return Ok((input, Some(Sort { keys: order::keys(order_by)?, mappings })));
    }

    // Filters give the same rows before and after the order of an index, and only the latter can be read.
    let is_range = matches!(read.source, TableSource::All | TableSource::Between(_));
    if has_index
        && is_range
        && !stages.is_empty()
        && stages.iter().all(|stage| matches!(stage, Stage::Filter { .. }))
    {
        let ordered =
            Sequence::from_value(apply(order_by, Value::new(Kind::TableSlice(read.clone()), input.site))?)?;
        let filtered = stages.iter().cloned().fold(ordered, Sequence::with);
        return Ok((order_by.answer_sequence(filtered)?, None));
    }

    Ok((apply(order_by, input)?, None))
}

impl Sort {
    /// The sort keys for the documents of a feed.
    pub(super) fn into_keys(self, env: &Arc<Environment>) -> Arc<dyn SortKeys> {
        let mappings = StageTransform { env: Arc::clone(env), stages: self.mappings.into(), searched: None };
        Arc::new(DocumentKeys { mappings, directions: self.keys.directions(), keys: self.keys })
    }
}

struct DocumentKeys {
    mappings: StageTransform,
    keys: OrderKeys,
    directions: Vec<bool>,
}

impl SortKeys for DocumentKeys {
    fn rank(&self, document: &Datum) -> std::result::Result<Vec<Rank>, ReqlError> {
        let env = &self.mappings.env;
        let values =
            self.mappings.run(document).and_then(|row| self.keys.values(env, &row.unwrap_or(Datum::Null)));
        Ok(Rank::all(values.map_err(|error| error.into_reql(&env.ast))?, &self.directions))
    }
}
