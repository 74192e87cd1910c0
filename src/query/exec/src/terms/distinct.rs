//! `distinct`: removes repeated rows.

use std::ops::Bound;
use std::sync::Arc;

use photondb_datum::{Datum, Text};
use photondb_plan::{Input, Operation};
use photondb_reql::TermId;
use photondb_table::{Budget, DatumRange, Direction};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::Function;
use crate::sequence::{
    Batch, INNER_BUDGET, RowStream, Sequence, Source, Stage, TableRead, TableSource, Terminal, TerminalAnswer,
};
use crate::terms::table;
use crate::value::{Kind, Value};

/// Rows that can be read in the order of the compared values are returned as a stream of any
/// length. Otherwise the result is an array in the order of the values.
pub(crate) fn distinct(call: &Invocation<'_>) -> Result<Value> {
    compared(call, false)
}

/// Evaluates the first argument of `count` if it is `distinct` without an index. Returns the number of rows if
/// they had to be compared, and otherwise the rows.
pub(crate) fn counted(call: &Invocation<'_>) -> Result<Option<Value>> {
    let expression = call.expression(0)?;
    let Operation::Call(inner) = &expression.operation else { return Ok(None) };
    if call.call.input != Input::Distinct || call.first.is_some() || call.env.explainer().is_some() {
        return Ok(None);
    }
    let distinct = Invocation { call: inner, site: expression.site, ..*call };
    let rows = call.env.within_term(distinct.site, || compared(&distinct, true));
    rows.map(Some).map_err(|error| error.at(distinct.site))
}

/// The rows without duplicates. If they have to be compared and `counted` is set, only their number.
fn compared(call: &Invocation<'_>, counted: bool) -> Result<Value> {
    let value = call.value(0)?;
    let index = call.option("index")?;
    let site = value.site;
    let is_table = matches!(value.kind, Kind::Table(_));
    let sequence = match value.kind {
        Kind::Table(read) | Kind::TableSlice(read) => {
            let key = read.table.primary_key.clone();
            let name = index.map(Value::into_text).transpose()?;
            if name.as_ref() == Some(&key) {
                let keys = Stage::Map(Arc::new(Function::field(key, call.site)));
                return call.answer_sequence(Sequence::table(*read, call.site).with(keys));
            }
            if is_table || read.index_name() == name.as_ref().unwrap_or(&key) {
                return in_order(call, read, name.as_ref());
            }
            if name.is_some() {
                return Err(not_indexed());
            }
            Sequence::table(*read, call.site)
        }
        _ if index.is_some() => return Err(not_indexed()),
        kind => Sequence::from_value(Value::new(kind, site))?,
    };
    match sequence.run(call.env, Terminal::Distinct { counted })? {
        TerminalAnswer::Grouped(groups) => Ok(Value::new(Kind::Grouped(groups), call.site)),
        TerminalAnswer::Single(rows) => call.answer(rows),
    }
}

fn not_indexed() -> EvalError {
    EvalError::logic("Can only perform an indexed distinct on a TABLE.")
}

/// The rows of a table, or the values of an index, in their order.
fn in_order(call: &Invocation<'_>, mut read: Box<TableRead>, index: Option<&Text>) -> Result<Value> {
    if let Some(index) = index {
        table::through_index(call, &mut read, index)?;
    }
    read.order = read.order.or(Some(Direction::Forward));
    if index.is_none() {
        // Documents have different primary keys, so all are distinct. The result is no longer a
        // selection.
        let mut rows = Sequence::table(*read, call.site);
        rows.table = None;
        return call.answer_sequence(rows);
    }
    if read.index.as_ref().is_some_and(|index| index.id().is_err()) {
        // As for other reads, this is an error only when rows are read.
        let mut rows = Sequence::table(*read, call.site);
        rows.table = None;
        return call.answer_sequence(rows);
    }
    let values = DistinctValues {
        env: Arc::clone(call.env),
        values: Sequence::index_values(call.env, (*read).clone(), call.site)?.open(call.env)?,
        read: *read,
        site: call.site,
        last: None,
        rows_max: ROWS_MIN,
    };
    call.answer_sequence(Sequence::new(Source::Stream(Box::new(values)), false, call.site))
}

/// Number of index entries that are read first, and after each jump.
const ROWS_MIN: usize = 8;
/// Number of equal index entries, on average, from which jumping over them is faster than reading them.
const REPEATED_MIN: usize = 8;

/// The values of an index without repetitions. Jumps over the entries of frequent values.
struct DistinctValues {
    env: Arc<Environment>,
    /// The values that follow `last` or are equal to it.
    values: Box<dyn RowStream>,
    read: TableRead,
    site: TermId,
    last: Option<Datum>,
    /// Number of entries to read next.
    rows_max: usize,
}

impl DistinctValues {
    /// The part of the index after the last value. `None` if only some of its entries are read.
    fn rest(&self) -> Option<TableRead> {
        let last = self.last.clone()?;
        let mut range = match &self.read.source {
            TableSource::All => DatumRange::all(),
            TableSource::Between(range) => range.clone(),
            _ => return None,
        };
        match self.read.order {
            Some(Direction::Backward) => range.right = Bound::Excluded(last),
            _ => range.left = Bound::Excluded(last),
        }
        Some(TableRead { source: TableSource::Between(range), ..self.read.clone() })
    }
}

impl RowStream for DistinctValues {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        while !batch.is_full(out) {
            self.env.check_cancelled()?;
            let mut values = Vec::new();
            let entries = Budget { rows_max: self.rows_max, ..INNER_BUDGET };
            let more = self.values.next_batch(&entries, &mut values)?;
            let (read, before) = (values.len(), out.len());
            for value in values {
                if self.last.as_ref() != Some(&value) {
                    self.last = Some(value.clone());
                    out.push(value);
                }
            }
            if !more {
                return Ok(false);
            }
            let is_repetitive = read > 0 && (out.len() - before) * REPEATED_MIN <= read;
            match self.rest().filter(|_| is_repetitive) {
                Some(rest) => {
                    self.values = Sequence::index_values(&self.env, rest, self.site)?.open(&self.env)?;
                    self.rows_max = ROWS_MIN;
                }
                None => self.rows_max = (2 * self.rows_max).min(INNER_BUDGET.rows_max),
            }
        }
        Ok(true)
    }
}
