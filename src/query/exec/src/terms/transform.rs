//! Terms that transform sequences: `filter`, `limit`, `slice`, `nth`, `union` and others.

use std::cell::RefCell;
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::read::Rewrite;
use photondb_plan::{Expression, Input, Operation};
use photondb_reql::TermType;
use photondb_table::Direction;

use crate::deferred::Deferred;
use crate::error::{EvalError, Result};
use crate::evaluate::{self, Invocation};
use crate::function::{Function, Shortcut, is_true};
use crate::planner::Analysis;
use crate::sequence::{FilterDefault, Interleave, Sequence, Source, Stage, TableSource};
use crate::terms::aggregation::check_map_arity;
use crate::terms::array::Bounds;
use crate::terms::{array, binary, grouping, order, string, table};
use crate::value::{Kind, Value, to_count, wrong_type};

pub(crate) fn map(call: &Invocation<'_>) -> Result<Value> {
    let last = call.count() - 1;
    let mut sequences = (0..last).map(|i| call.sequence(i)).collect::<Result<Vec<_>>>()?;
    let function = call.function(last, Shortcut::None)?;
    check_map_arity(&function, sequences.len())?;
    if sequences.len() == 1
        && let Some(sequence) = sequences.pop()
    {
        return call.answer_sequence(sequence.with(Stage::Map(function)));
    }
    let eager = !sequences.is_empty() && sequences.iter().all(|sequence| sequence.eager);
    call.answer_sequence(Sequence::new(Source::Zip(sequences, function), eager, call.site))
}

pub(crate) fn concat_map(call: &Invocation<'_>) -> Result<Value> {
    let sequence = call.sequence(0)?;
    let function = call.function(1, Shortcut::None)?;
    call.answer_sequence(sequence.with(Stage::ConcatMap(function)))
}

pub(crate) fn filter(call: &Invocation<'_>) -> Result<Value> {
    if let Some(rows) = order::filtered_before_sort(call)? {
        return Ok(rows);
    }
    let rows = call.value(0)?;
    let predicate = Function::predicate(call.env, call.value(1)?, call.site)?;
    let default = filter_default(call);
    call.answer_sequence(Sequence::from_value(rows)?.with(Stage::Filter { predicate, default }))
}

/// The option `default` of `filter`, for rows that lack a field that the predicate reads. An
/// expression is evaluated only for such rows.
fn filter_default(call: &Invocation<'_>) -> FilterDefault {
    let Some(expression) = call.call.option("default") else { return FilterDefault::Skip };
    match &expression.operation {
        Operation::Constant(value) if is_true(value) => FilterDefault::Keep,
        Operation::Constant(_) => FilterDefault::Skip,
        Operation::Call(error) if error.term == TermType::Error && error.arguments.is_empty() => {
            FilterDefault::Fail
        }
        _ => {
            let expression = Arc::new(Deferred::new(expression, call.frame));
            FilterDefault::Value(Arc::new(Function::native(expression, call.site)))
        }
    }
}

pub(crate) fn limit(call: &Invocation<'_>) -> Result<Value> {
    // An invalid limit is reported after sorting, as in RethinkDB.
    let count = limit_argument(call).ok().and_then(|limit| usize::try_from(limit).ok());
    // An explained query may not know its limit yet, which is usually low.
    let count = count.or_else(|| call.env.explainer().map(|_| 1));
    if let Some(count) = count {
        if let Some(first) = order::first_rows(call, count)? {
            if call.call.input == Input::Sorted {
                return Ok(Value { site: call.site, ..first });
            }
            return call.answer_sequence(Sequence::from_value(first)?.window(0, Some(count as u64)));
        }
        if let Some(page) = sorted_page(call, count)? {
            return Ok(page);
        }
    }
    let sequence = call.sequence(0)?;
    let take = limit_argument(call)?;
    call.answer_sequence(sequence.window(0, Some(take)))
}

/// Evaluates `orderBy(…).skip(n).limit(count)` with only the rows up to the end of the page in memory.
/// `None` if the first argument is anything else.
fn sorted_page(call: &Invocation<'_>, count: usize) -> Result<Option<Value>> {
    let Some((_, skip)) = call.input().filter(|(_, input)| input.call.term == TermType::Skip) else {
        return Ok(None);
    };
    if let Some(page) = order::indexed_page(&skip, count) {
        return Ok(Some(Value { site: call.site, ..page }));
    }
    let Some(skipped) = order::literal_count(call.env, skip.expression(1)?) else { return Ok(None) };
    let Some(first) = order::first_rows(&skip, skipped + count)? else { return Ok(None) };
    let first = RefCell::new(Some(first));
    let rows = call.env.within_term(skip.site, || self::skip(&Invocation { first: Some(&first), ..skip }));
    let rows = rows.map_err(|error| error.at(skip.site))?;
    call.answer_sequence(Sequence::from_value(rows)?.window(0, Some(count as u64))).map(Some)
}

/// The argument of `limit`: the number of rows.
fn limit_argument(call: &Invocation<'_>) -> Result<u64> {
    let limit = position(call.value(1)?)?;
    let negative = |_| EvalError::logic(format!("LIMIT takes a non-negative argument (got {limit})"));
    u64::try_from(limit).map_err(negative)
}

/// An argument that is a position or a number of rows: a signed integer of 32 bits.
fn position(value: Value) -> Result<i64> {
    let site = value.site;
    let position = value.into_integer()?;
    if i32::try_from(position).is_err() {
        return Err(EvalError::logic(format!("Integer too large: {position}")).at(site));
    }
    Ok(position)
}

pub(crate) fn skip(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let left = call.value(1)?.into_integer()?;
    slice_value(call, value, Bounds { left, right: -1, left_open: false, right_open: false })
}

pub(crate) fn slice(call: &Invocation<'_>) -> Result<Value> {
    if let Some(page) = slice_length(call).and_then(|length| order::indexed_page(call, length)) {
        return Ok(page);
    }
    let value = order::first_argument(call, || slice_end(call))?;
    let left_open = array::is_open(call, "left_bound", false)?;
    let left = call.value(1)?.into_integer()?;
    // Without an end, the slice includes the last row.
    let mut bounds = Bounds { left, right: -1, left_open, right_open: false };
    if call.count() > 2 {
        bounds.right_open = array::is_open(call, "right_bound", true)?;
        bounds.right = call.value(2)?.into_integer()?;
    }
    slice_value(call, value, bounds)
}

/// The number of rows in a slice of sorted rows with literal positions and the usual bounds.
fn slice_length(call: &Invocation<'_>) -> Option<usize> {
    let ([_, start, end], Input::Sorted) = (call.call.arguments.as_slice(), call.call.input) else {
        return None;
    };
    let has_option = |name| call.call.option(name).or(call.env.options.global(name)).is_some();
    let length = order::literal_number(call.env, end)? - order::literal_number(call.env, start)?;
    let is_usual =
        length > 0.0 && length.fract() == 0.0 && !has_option("left_bound") && !has_option("right_bound");
    is_usual.then_some(length as usize)
}

/// The number of rows up to the end of a slice with literal positions.
pub(super) fn slice_end(call: &Invocation<'_>) -> Option<usize> {
    let [_, start, end] = call.call.arguments.as_slice() else { return None };
    order::literal_count(call.env, start)?;
    order::literal_count(call.env, end)
}

fn slice_value(call: &Invocation<'_>, value: Value, bounds: Bounds) -> Result<Value> {
    let site = value.site;
    let datum = match value.kind {
        Kind::Datum(datum) => datum,
        Kind::Row(row) => row.datum,
        Kind::Database(_) | Kind::Function(_) | Kind::Grouped(_) => {
            return Err(EvalError::logic("Cannot slice non-sequences.").at(site));
        }
        kind => return slice_stream(call, Sequence::from_value(Value::new(kind, site))?, bounds),
    };
    match datum {
        Datum::Binary(bytes) => call.answer(binary::slice_binary(&bytes, bounds)),
        Datum::String(text) => call.answer(string::slice_string(&text, bounds)),
        Datum::Array(items) => call.answer(Datum::Array(array::slice_array(items, bounds))),
        other => {
            let found = other.type_name();
            let message = format!("Expected ARRAY, BINARY, or STRING, but found {found}.");
            Err(EvalError::logic(message).at(site))
        }
    }
}

/// Returns a slice of a stream, or of rows of a table that are in memory.
fn slice_stream(call: &Invocation<'_>, sequence: Sequence, bounds: Bounds) -> Result<Value> {
    let Ok(left) = u64::try_from(bounds.left) else {
        return Err(EvalError::logic("Cannot use a negative left index on a stream."));
    };
    let skip = left + u64::from(bounds.left_open);
    let take = match (bounds.right, bounds.right_open) {
        (..-1, _) => return Err(EvalError::logic("Cannot use a right index < -1 on a stream.")),
        (-1, true) => return Err(EvalError::logic("Cannot slice to an open right index of -1 on a stream.")),
        (-1, false) => None,
        (right, open) => {
            let end = right.unsigned_abs() + u64::from(!open);
            Some(end.saturating_sub(skip))
        }
    };
    call.answer_sequence(sequence.window(skip, take))
}

pub(crate) fn nth(call: &Invocation<'_>) -> Result<Value> {
    let value = order::indexed_argument(call)?;
    nth_of(call, value, call.value(1)?)
}

/// `nth`: the element at a position, for grouped data one of each group.
pub(crate) fn nth_of(call: &Invocation<'_>, value: Value, index: Value) -> Result<Value> {
    let index = position(index);
    let element = |group| element_at(call, group, index.clone())?.into_datum();
    match grouping::each_group(call, value, element)? {
        Ok(groups) => Ok(groups),
        Err(value) => element_at(call, value, index),
    }
}

/// The element at a position. An invalid position is reported only if the value is a sequence.
fn element_at(call: &Invocation<'_>, value: Value, index: Result<i64>) -> Result<Value> {
    let site = value.site;
    let sequence = match value.kind {
        Kind::Datum(Datum::Array(items)) => {
            let index = index?;
            let item = items.get(from_end(index, items.len())?).ok_or_else(|| out_of_bounds(index))?;
            return call.answer(item);
        }
        // A row of a table is an object, so it is never a sequence.
        Kind::Row(row) => return index.and_then(|_| Err(wrong_type("ARRAY", &row.datum))),
        kind => Sequence::from_value(Value::new(kind, site))?,
    };
    let index = index?;
    if index < -1 {
        return Err(EvalError::logic(format!("Cannot use an index < -1 ({index}) on a stream.")));
    }
    sequence.refuse_infinite()?;
    let table = sequence.table.clone();
    let row = match u64::try_from(index) {
        Ok(skip) => sequence.first(call.env, skip)?,
        Err(_) => last(call, sequence)?,
    };
    let row = row.ok_or_else(|| out_of_bounds(index))?;
    match table {
        Some(table) => Ok(table::row(&table, row, call.site)),
        None => call.answer(row),
    }
}

/// Returns the last row. For a table, reads the first row in reverse order.
fn last(call: &Invocation<'_>, mut sequence: Sequence) -> Result<Option<Datum>> {
    let may_stop_early = sequence.stages.is_empty()
        || call.env.allows(Rewrite::Orders)
            && Analysis::of(call.env, &sequence).is_some_and(|it| it.never_fails());
    if let Source::Table(read) = &mut sequence.source
        && may_stop_early
        && !read.table.system
        && matches!(read.source, TableSource::All | TableSource::Between(_) | TableSource::Keys(_))
    {
        read.order = Some(match read.order {
            Some(Direction::Backward) => Direction::Forward,
            _ => Direction::Backward,
        });
        return sequence.first(call.env, 0);
    }
    let mut last = None;
    sequence.for_each(call.env, &mut |row| {
        last = Some(row);
        Ok(())
    })?;
    Ok(last)
}

fn from_end(index: i64, length: usize) -> Result<usize> {
    let position = if index < 0 { index.saturating_add_unsigned(length as u64) } else { index };
    to_count(position).ok_or_else(|| out_of_bounds(index))
}

fn out_of_bounds(index: i64) -> EvalError {
    EvalError::absent(format!("Index out of bounds: {index}"))
}

pub(crate) fn range(call: &Invocation<'_>) -> Result<Value> {
    let (start, end) = match call.count() {
        0 => (0, None),
        1 => (0, Some(call.value(0)?.into_integer()?)),
        _ => (call.value(0)?.into_integer()?, Some(call.value(1)?.into_integer()?)),
    };
    call.answer_sequence(Sequence::new(Source::Range(start, end), false, call.site))
}

pub(crate) fn union(call: &Invocation<'_>) -> Result<Value> {
    let inputs = (0..call.count()).map(|i| call.sequence(i)).collect::<Result<Vec<_>>>()?;
    let interleave = interleave(call)?;
    if let (Interleave::No, true) = (&interleave, inputs.iter().all(|input| input.as_items().is_some())) {
        let mut inputs = inputs.into_iter().filter_map(Sequence::into_items);
        let mut all = inputs.next().unwrap_or_default();
        for more in inputs {
            call.env.check_new_array_size(all.len() + more.len())?;
            all.extend(&more);
        }
        return call.answer(Datum::Array(all));
    }
    let eager = inputs.iter().all(|input| input.eager);
    call.answer_sequence(Sequence::new(Source::Union(inputs, interleave), eager, call.site))
}

/// The option `interleave` of `union`, which decides how rows are merged: a boolean, or a sort key
/// as in `orderBy`, or an array of such keys.
fn interleave(call: &Invocation<'_>) -> Result<Interleave> {
    let Some(expression) = call.call.option("interleave") else { return Ok(Interleave::No) };
    let evaluated = |expression: &Expression| evaluate::value(call.env, expression, call.frame);
    let keys = match &expression.operation {
        Operation::Call(list) if list.term == TermType::MakeArray => {
            // All elements are evaluated before the first one is checked.
            let values = list.arguments.iter().map(evaluated).collect::<Result<Vec<_>>>()?;
            let keys = list.arguments.iter().zip(values).map(|(argument, value)| order::key(argument, value));
            keys.collect::<Result<Vec<_>>>()?
        }
        Operation::Constant(Datum::Array(items)) => {
            let key = |item| order::key(expression, Value::datum(item, expression.site));
            items.iter().map(key).collect::<Result<Vec<_>>>()?
        }
        _ => match evaluated(expression)? {
            Value { kind: Kind::Datum(Datum::Bool(_)), .. } => Vec::new(),
            value => vec![order::key(expression, value)?],
        },
    };
    if keys.is_empty() {
        return Ok(Interleave::No);
    }
    Ok(Interleave::By(Arc::new(order::OrderKeys::new(keys))))
}
