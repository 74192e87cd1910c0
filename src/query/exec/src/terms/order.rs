//! `orderBy`: by an index, by keys, or by an index and then by keys.

mod later_terms;
mod page;

use std::cmp::{Ordering, Reverse};
use std::sync::Arc;

use photondb_datum::pseudo::epoch_time;
use photondb_datum::{Datum, DatumRef, Text};
pub(crate) use photondb_plan::feed_order::Rank;
use photondb_plan::read::Rewrite;
use photondb_plan::{Expression, Input, Operation};
use photondb_reql::TermType;
use photondb_table::Direction;

use crate::encoding::{Decoded, Decoder, Encode, Encoder};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::{Function, Shortcut};
use crate::row_expression::Fallback;
use crate::sequence::{
    Refinement, RowDetacher, RowRef, Sequence, Source, TableRead, Terminal, TerminalAnswer,
};
use crate::sort::{FirstRows, Sorted, sort};
use crate::terms::table;
use crate::value::{Kind, Value};

pub(crate) use later_terms::filtered_before_sort;
pub(crate) use page::indexed_page;

/// Positions from which sorting all rows is cheaper than searching for the first ones.
const COUNT_MAX: f64 = 16_384.0;

/// One sort key.
#[derive(Clone)]
pub(crate) struct OrderKey {
    descending: bool,
    by: Arc<Function>,
}

/// Sort keys, the most significant first.
#[derive(Clone)]
pub(crate) struct OrderKeys {
    keys: Vec<OrderKey>,
}

/// The sort key of an argument: a function or a field name, possibly within `asc` or `desc`.
/// `value` is the value of `expression`.
pub(crate) fn key(expression: &Expression, value: Value) -> Result<OrderKey> {
    let term = term(expression);
    if term == Some(TermType::Args) {
        return Err(args_refused());
    }
    let by = Function::from_value(value, Shortcut::Field)?;
    if !by.determinism().allows_folding() {
        return Err(EvalError::logic("Sorting by a non-deterministic function is not supported."));
    }
    Ok(OrderKey { descending: term == Some(TermType::Desc), by })
}

fn term(expression: &Expression) -> Option<TermType> {
    match &expression.operation {
        Operation::Call(call) => Some(call.term),
        _ => None,
    }
}

fn args_refused() -> EvalError {
    EvalError::logic("r.args is not supported in an order_by or union command yet.")
}

/// The sort keys given by the arguments after the first one.
pub(crate) fn keys(call: &Invocation<'_>) -> Result<OrderKeys> {
    if call.spliced() {
        return Err(args_refused());
    }
    let key = |position| key(call.expression(position)?, call.value(position)?);
    (1..call.count()).map(key).collect::<Result<_>>().map(OrderKeys::new)
}

impl OrderKey {
    pub(crate) fn new(by: Arc<Function>, descending: bool) -> Self {
        Self { descending, by }
    }

    /// The value of the key for a row; `None` if the row has none.
    fn value(&self, env: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>> {
        match self.by.of_row(env, row) {
            Ok(value) => Ok(Some(value)),
            Err(error) if error.is_absent() => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn compare(&self, left: &Option<Datum>, right: &Option<Datum>) -> Ordering {
        let order = left.cmp(right);
        if self.descending { order.reverse() } else { order }
    }
}

impl Encode for OrderKeys {
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.list(&self.keys, |out, key| {
            out.flag(key.descending);
            key.by.encode(out)
        })
    }
}

impl OrderKeys {
    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let key = |input: &mut Decoder<'_>| Ok(OrderKey { descending: input.flag()?, by: input.function()? });
        input.list(key).map(Self::new)
    }

    pub(crate) fn new(keys: Vec<OrderKey>) -> Self {
        Self { keys }
    }

    /// Ascending order of the results of one function.
    pub(crate) fn ascending(by: Arc<Function>) -> Self {
        Self::new(vec![OrderKey { descending: false, by }])
    }

    pub(crate) fn functions(&self) -> impl ExactSizeIterator<Item = &Function> {
        self.keys.iter().map(|key| key.by.as_ref())
    }

    /// The field names, if every key is just a field.
    pub(crate) fn fields(&self) -> Option<Vec<&Text>> {
        self.keys.iter().map(|key| key.by.field_name()).collect()
    }

    /// Compares a stored row with a ranked one. `None` if the keys cannot be computed from the
    /// stored row alone.
    pub(crate) fn compare_stored(
        &self,
        env: &Arc<Environment>,
        row: DatumRef<'_>,
        ranked: &RankedRow,
    ) -> Option<Ordering> {
        let mut order = Ordering::Equal;
        for (key, rank) in self.keys.iter().zip(&ranked.rank) {
            let value = match key.by.answer(env, &[row]) {
                Ok(value) => Some(value),
                Err(Fallback::Absent) => None,
                Err(Fallback::Unsure) => return None,
            };
            if order.is_eq() {
                order = rank.compare_value(value);
            }
        }
        Some(order)
    }

    /// The values of all keys for a row. A row without a value sorts before the rows that have one.
    pub(crate) fn values(&self, env: &Arc<Environment>, row: &Datum) -> Result<Vec<Option<Datum>>> {
        self.keys.iter().map(|key| key.value(env, row)).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.keys.is_empty()
    }

    pub(crate) fn compare_values(&self, left: &[Option<Datum>], right: &[Option<Datum>]) -> Ordering {
        let pairs = self.keys.iter().zip(left.iter().zip(right));
        pairs
            .fold(Ordering::Equal, |order, (key, (left, right))| order.then_with(|| key.compare(left, right)))
    }

    pub(crate) fn compare(&self, env: &Arc<Environment>, left: &Datum, right: &Datum) -> Result<Ordering> {
        Ok(self.compare_values(&self.values(env, left)?, &self.values(env, right)?))
    }
}

impl OrderKeys {
    /// Sorts rows and returns each with the values of its keys.
    pub(crate) fn sorted(
        &self,
        env: &Arc<Environment>,
        rows: Vec<Datum>,
    ) -> Result<Vec<(Vec<Option<Datum>>, Datum)>> {
        // RethinkDB evaluates the second row first, which decides which of several errors is
        // reported.
        let mut second = rows.get(1).map(|row| self.values(env, row)).transpose()?;
        let mut keyed = Vec::with_capacity(rows.len());
        for (position, row) in rows.into_iter().enumerate() {
            let ready = if position == 1 { second.take() } else { None };
            let values = match ready {
                Some(values) => values,
                None => self.values(env, &row)?,
            };
            keyed.push((values, row));
        }
        keyed.sort_by(|(left, _), (right, _)| self.compare_values(left, right));
        Ok(keyed)
    }

    /// Whether each key is descending.
    pub(crate) fn directions(&self) -> Vec<bool> {
        self.keys.iter().map(|key| key.descending).collect()
    }
}

impl Refinement for OrderKeys {
    fn sort(&self, env: &Arc<Environment>, rows: &mut Vec<Datum>) -> Result<()> {
        sort_rows(env, &self.keys, rows)
    }
}

/// Sorts rows by the first key, and rows with equal values by the remaining keys. The remaining
/// keys are evaluated only for those rows, so errors in them do not matter otherwise.
fn sort_rows(env: &Arc<Environment>, keys: &[OrderKey], rows: &mut [Datum]) -> Result<()> {
    let (Some((key, others)), Some(second)) = (keys.split_first(), rows.get(1)) else { return Ok(()) };
    // RethinkDB evaluates the second row first, which decides which of several errors is reported.
    let mut second = Some(key.value(env, second)?);
    let mut keyed = Vec::with_capacity(rows.len());
    for (position, row) in rows.iter_mut().enumerate() {
        let value = match second.take_if(|_| position == 1) {
            Some(value) => value,
            None => key.value(env, row)?,
        };
        keyed.push((value, std::mem::replace(row, Datum::Null)));
    }
    keyed.sort_by(|(left, _), (right, _)| key.compare(left, right));
    let equal: Vec<usize> = match others {
        [] => Vec::new(),
        _ => keyed.chunk_by(|left, right| left.0 == right.0).map(<[_]>::len).collect(),
    };
    for (place, (_, row)) in rows.iter_mut().zip(keyed) {
        *place = row;
    }
    let mut rest = rows;
    for length in equal {
        let (run, after) = rest.split_at_mut(length);
        sort_rows(env, others, run)?;
        rest = after;
    }
    Ok(())
}

pub(crate) fn order_by(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let keys = keys(call)?;
    let sequence = match value.kind {
        Kind::Table(read) | Kind::TableSlice(read) => {
            return match call.option("index")? {
                Some(index) => by_index(call, read, index, keys),
                None => by_keys(call, Sequence::table(*read, call.site), keys),
            };
        }
        kind => Sequence::from_value(Value::new(kind, value.site))?,
    };
    let index = call.option("index")?;
    if is_exhausted(&sequence) && (index.is_some() || !keys.is_empty()) {
        return call.answer_sequence(sequence);
    }
    if index.is_some() {
        return Err(EvalError::logic(
            "Indexed order_by can only be performed on a TABLE or TABLE_SLICE. Make sure order_by comes before any \
             transformations (such as map) or filters.",
        ));
    }
    by_keys(call, sequence, keys)
}

/// Whether a sequence is known to be empty without reading it. RethinkDB does not sort such a
/// sequence, so its type does not change.
fn is_exhausted(sequence: &Sequence) -> bool {
    match &sequence.source {
        Source::Items(items) => items.is_empty(),
        Source::Range(start, end) => end.is_some_and(|end| *start >= end),
        Source::Table(read) => read.source.is_empty(),
        Source::Window { inner, take, .. } => *take == Some(0) || is_exhausted(inner),
        Source::Zip(inputs, _) => inputs.iter().any(is_exhausted),
        _ => false,
    }
}

fn by_keys(call: &Invocation<'_>, sequence: Sequence, keys: OrderKeys) -> Result<Value> {
    if keys.is_empty() {
        return Err(EvalError::logic("Must specify something to order by."));
    }
    let table = sequence.table.clone();
    // Arrays and grouped data are in memory already.
    let sorted = if sequence.eager || sequence.is_grouped() {
        let mut rows = sequence.collect(call.env)?.into_vec();
        keys.sort(call.env, &mut rows)?;
        Sorted::Rows(rows)
    } else {
        if let Some(explainer) = call.env.explainer() {
            explainer.note(call.site, "sorts all rows");
        }
        sort(call.env, sequence, keys)?
    };
    match (sorted, table) {
        (Sorted::Rows(rows), Some(table)) => {
            Ok(Value::new(Kind::SelectionArray(table, call.env.memory.array(rows)?), call.site))
        }
        (Sorted::Rows(rows), None) => call.answer(Datum::Array(rows.into())),
        (Sorted::Stream(stream), table) => {
            let mut sequence = Box::new(Sequence::new(Source::Stream(stream), false, call.site));
            sequence.table = table.clone();
            Ok(match table {
                Some(table) => Value::new(Kind::Selection(table, sequence), call.site),
                None => Value::new(Kind::Sequence(sequence), call.site),
            })
        }
    }
}

/// The first argument of a term that needs at most `count` rows of it.
pub(crate) fn first_argument(call: &Invocation<'_>, count: impl FnOnce() -> Option<usize>) -> Result<Value> {
    if let Some(count) = count()
        && let Some(first) = first_rows(call, count)?
    {
        return Ok(first);
    }
    call.value(0)
}

pub(crate) fn literal_number(env: &Environment, expression: &Expression) -> Option<f64> {
    match &expression.operation {
        Operation::Constant(number) => number.as_number(),
        Operation::Placeholder(placeholder) => env.binding(*placeholder).ok()?.as_number(),
        _ => None,
    }
}

/// The first argument of `nth`, or of a bracket.
pub(crate) fn indexed_argument(call: &Invocation<'_>) -> Result<Value> {
    let position = call.expression(1)?;
    match literal_number(call.env, position) {
        None => call.value(0),
        Some(-1.0) => last_argument(call),
        Some(_) => first_argument(call, || literal_count(call.env, position)),
    }
}

/// The number of rows that a literal position includes.
pub(crate) fn literal_count(env: &Environment, position: &Expression) -> Option<usize> {
    let position = literal_number(env, position)?;
    let is_position = (0.0..COUNT_MAX).contains(&position) && position.fract() == 0.0;
    is_position.then(|| (position as usize).saturating_add(1))
}

/// Evaluates the first argument if it is `orderBy` without an index, with only the first rows in
/// memory. `None` if it is anything else.
pub(crate) fn first_rows(call: &Invocation<'_>, count: usize) -> Result<Option<Value>> {
    let Some((expression, order_by)) = call.input() else { return Ok(None) };
    if count > call.env.options.array_size_max || expression.grouped {
        return Ok(None);
    }
    if call.call.input != Input::Sorted {
        return later_terms::first_rows(expression, order_by, count);
    }
    let first = call.env.within_term(order_by.site, || sorted_start(&order_by, count));
    first.map(Some).map_err(|error| error.at(order_by.site))
}

fn sorted_start(call: &Invocation<'_>, count: usize) -> Result<Value> {
    let value = call.value(0)?;
    let keys = keys(call)?;
    let is_table = matches!(value.kind, Kind::Table(_) | Kind::TableSlice(_));
    let sequence = Sequence::from_value(value)?;
    if !is_table && is_exhausted(&sequence) {
        return call.answer_sequence(sequence);
    }
    first_sorted(call, sequence, keys, count)
}

/// The first argument of a term that needs only its last row.
fn last_argument(call: &Invocation<'_>) -> Result<Value> {
    let is_sorted = call.call.input == Input::Sorted
        && call.env.allows(Rewrite::Orders)
        && !call.env.options.has_array_limit;
    let Some((expression, order_by)) = call.input().filter(|_| is_sorted) else { return call.value(0) };

    let rows = call.env.within_term(order_by.site, || order_by.value(0))?;
    // Of equal rows, the one with the highest primary key is last.
    if let Some(sequence) = later_terms::table_rows(&rows)
        && let (Source::Table(read), Some(table)) = (&sequence.source, &sequence.table)
        && read.index.is_none()
        && read.order.is_none()
        && let Some(keys) = keys(&order_by).ok().filter(|keys| keys.fields().is_some())
    {
        let by_key = OrderKey::new(Arc::new(Function::field(table.primary_key.clone(), order_by.site)), true);
        let reversed = keys.keys.into_iter().map(|key| OrderKey::new(key.by, !key.descending));
        let keys = OrderKeys::new(reversed.chain([by_key]).collect());
        call.env.note_rewrite(|| "finds the last row as the first one of the opposite order".to_owned());
        return first_sorted(&order_by, sequence, keys, 1).map_err(|error| error.at(order_by.site));
    }
    order_by.applied_to(expression, rows)
}

fn first_sorted(
    call: &Invocation<'_>,
    mut sequence: Sequence,
    keys: OrderKeys,
    count: usize,
) -> Result<Value> {
    let table = sequence.table.clone();
    let first = FirstRows::new(keys, count, &mut sequence, call.env.profiler().is_some());
    let rows = match sequence.run(call.env, Terminal::First(Arc::new(first)))? {
        TerminalAnswer::Grouped(groups) => return Ok(Value::new(Kind::Grouped(groups), call.site)),
        TerminalAnswer::Single(rows) => rows,
    };
    Ok(match (rows, table) {
        (Datum::Array(rows), Some(table)) => Value::new(Kind::SelectionArray(table, rows), call.site),
        (rows, _) => call.answer(rows)?,
    })
}

/// A row with the values of its sort keys. Of equal rows, the earlier one is first.
pub(crate) struct RankedRow {
    pub(crate) rank: Vec<Rank>,
    pub(crate) position: u64,
    pub(crate) row: Datum,
    /// The seconds of the first key in its direction, if it is a time. Finding them in each comparison would be most of its cost.
    seconds: Option<f64>,
}

impl RankedRow {
    pub(crate) fn new(rank: Vec<Rank>, position: u64, row: Datum) -> Self {
        let seconds_of = |time: &Datum| match time {
            Datum::Object(object) if time.is_time() => Some(epoch_time(object)),
            _ => None,
        };
        let seconds = match rank.first() {
            Some(Rank::Ascending(Some(value))) => seconds_of(value),
            Some(Rank::Descending(Reverse(Some(value)))) => seconds_of(value).map(|seconds| -seconds),
            _ => None,
        };
        Self { rank, position, row, seconds }
    }

    /// Copies the row and its keys out of larger values that they share memory with.
    pub(crate) fn keep(&mut self, row_detacher: &mut RowDetacher) {
        self.row = row_detacher.keep(RowRef::Owned(std::mem::replace(&mut self.row, Datum::Null)));
        for value in self.rank.iter_mut().filter_map(Rank::value_mut) {
            *value = row_detacher.keep(RowRef::Owned(std::mem::replace(value, Datum::Null)));
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let key = |rank: &Rank| match rank {
            Rank::Ascending(value) | Rank::Descending(Reverse(value)) => {
                size_of::<Rank>() + value.as_ref().map_or(0, Datum::memory_bytes)
            }
        };
        size_of::<Self>() + self.row.unguarded_bytes() + self.rank.iter().map(key).sum::<usize>()
    }
}

impl Ord for RankedRow {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self.seconds, other.seconds) {
            (Some(own), Some(other)) if own < other => Ordering::Less,
            (Some(own), Some(other)) if own > other => Ordering::Greater,
            _ => self.rank.cmp(&other.rank).then(self.position.cmp(&other.position)),
        }
    }
}

impl PartialOrd for RankedRow {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for RankedRow {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for RankedRow {}

fn by_index(call: &Invocation<'_>, mut read: Box<TableRead>, index: Value, keys: OrderKeys) -> Result<Value> {
    let descending = call.call.option("index").and_then(term) == Some(TermType::Desc);
    let direction = if descending { Direction::Backward } else { Direction::Forward };
    let name = index.into_text()?;
    if read.order.is_some() {
        return Err(
            EvalError::logic("Cannot perform multiple indexed ORDER_BYs on the same table.").at(read.site)
        );
    }
    table::through_index(call, &mut read, &name)?;
    read.order = Some(direction);
    if keys.is_empty() {
        return Ok(Value::new(Kind::TableSlice(read), call.site));
    }
    let table = Arc::clone(&read.table);
    refined(call, *read, keys).map(|mut sequence| {
        sequence.table = Some(Arc::clone(&table));
        Value::new(Kind::Selection(table, Box::new(sequence)), call.site)
    })
}

fn refined(call: &Invocation<'_>, read: TableRead, keys: OrderKeys) -> Result<Sequence> {
    // Primary keys are unique, so further keys have no effect.
    if read.index.is_none() {
        return Ok(Sequence::table(read, call.site));
    }
    Ok(Sequence::new(Source::Refined(Box::new(read), Arc::new(keys)), false, call.site))
}
