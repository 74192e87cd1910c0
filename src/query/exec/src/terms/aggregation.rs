//! Aggregations, which reduce many rows to one value.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_datum::{Array, Datum, Text};
use photondb_plan::feed::FeedKind;
use photondb_reql::{TermId, TermType};
use photondb_table::{Budget, Direction};

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::feeds::FeedInput;
use crate::function::{Function, Shortcut, plural};
use crate::memory::{Purpose, Reservation};
use crate::sequence::{
    Batch, FilterDefault, RowRef, RowStream, Sequence, Source, Stage, TableRead, Terminal, TerminalAnswer,
    carried,
};
use crate::terms::{distinct, search, table};
use crate::value::{Kind, Value};

/// Aggregates all rows. Errors about the result refer to the sequence.
fn finish(call: &Invocation<'_>, sequence: Sequence, terminal: Terminal) -> Result<Value> {
    let site = sequence.site;
    Ok(match sequence.run(call.env, terminal)? {
        TerminalAnswer::Single(datum) => Value::datum(datum, site),
        TerminalAnswer::Grouped(groups) => Value::new(Kind::Grouped(groups), site),
    })
}

pub(crate) fn count(call: &Invocation<'_>) -> Result<Value> {
    let value = match distinct::counted(call)? {
        Some(count @ Value { kind: Kind::Datum(Datum::Number(_)), .. }) => return Ok(count),
        Some(rows) => rows,
        None => call.value(0)?,
    };
    if call.count() == 1 {
        let size = match value.as_datum() {
            Some(Datum::Object(object)) => Some(object.len()),
            Some(Datum::Binary(bytes)) => Some(bytes.len()),
            Some(Datum::String(text)) => Some(text.chars().count()),
            _ => None,
        };
        return match size {
            Some(size) => call.answer(Datum::Number(size as f64)),
            None => finish(call, Sequence::from_value(value)?, Terminal::Count),
        };
    }
    let predicate = search::sought(call, 1)?;
    let mut matching =
        Sequence::from_value(value)?.with(Stage::Filter { predicate, default: FilterDefault::Skip });
    matching.site = call.site;
    finish(call, matching, Terminal::Count)
}

pub(crate) fn sum(call: &Invocation<'_>) -> Result<Value> {
    match accumulated(call, "sum")? {
        Accumulated::Rows(sequence, by) => finish(call, sequence, Terminal::sum(by)),
        Accumulated::Index(..) => Err(EvalError::logic("Cannot call sum on an index.")),
    }
}

pub(crate) fn avg(call: &Invocation<'_>) -> Result<Value> {
    match accumulated(call, "avg")? {
        Accumulated::Rows(sequence, by) => finish(call, sequence, Terminal::average(by)),
        Accumulated::Index(..) => Err(EvalError::logic("Cannot call avg on an index.")),
    }
}

pub(crate) fn min(call: &Invocation<'_>) -> Result<Value> {
    extreme(call, "min", false)
}

pub(crate) fn max(call: &Invocation<'_>) -> Result<Value> {
    extreme(call, "max", true)
}

/// The input of `sum`, `avg`, `min` and `max`.
enum Accumulated {
    /// Rows, or the results of a function for them.
    Rows(Sequence, Option<Arc<Function>>),
    /// A whole table in the order of an index. `None` stands for the primary key.
    Index(Box<TableRead>, Option<Text>),
}

fn accumulated(call: &Invocation<'_>, term: &str) -> Result<Accumulated> {
    let value = call.value(0)?;
    let index = call.option("index")?;
    let by = if call.count() > 1 { Some(call.function(1, Shortcut::Field)?) } else { None };
    match (by, index, value) {
        (Some(_), Some(_), _) => {
            Err(EvalError::logic(format!("Cannot provide both a function and an index to {term}.")))
        }
        (None, Some(index), Value { kind: Kind::Table(read), .. }) => {
            Ok(Accumulated::Index(read, Some(index.into_text()?)))
        }
        (None, Some(_), value) => Err(value.type_error("TABLE")),
        // For a whole table without a function, `min` and `max` use the primary key.
        (None, None, Value { kind: Kind::Table(read), .. })
            if matches!(call.call.term, TermType::Min | TermType::Max) =>
        {
            Ok(Accumulated::Index(read, None))
        }
        (by, None, value) => Ok(Accumulated::Rows(Sequence::from_value(value)?, by)),
    }
}

fn extreme(call: &Invocation<'_>, term: &str, maximum: bool) -> Result<Value> {
    let (mut read, index) = match accumulated(call, term)? {
        Accumulated::Index(read, index) => (read, index),
        Accumulated::Rows(sequence, by) => return finish(call, sequence, Terminal::Extreme { maximum, by }),
    };
    if let Some(index) = index {
        table::through_index(call, &mut read, &index)?;
    }
    read.order = Some(if maximum { Direction::Backward } else { Direction::Forward });
    let first = read.clone();
    match Sequence::table(*read, call.site).first(call.env, 0)? {
        Some(datum) => Ok(table::first_row(first, datum, call.site)),
        None => Err(EvalError::logic(format!("`{term}` found no entries in the specified index."))),
    }
}

pub(crate) fn reduce(call: &Invocation<'_>) -> Result<Value> {
    let sequence = call.sequence(0)?;
    let function = call.function(1, Shortcut::None)?;
    finish(call, sequence, Terminal::Reduce(function))
}

pub(crate) fn is_empty(call: &Invocation<'_>) -> Result<Value> {
    let empty = call.sequence(0)?.has_no_rows(call.env)?;
    call.answer(Datum::Bool(empty))
}

pub(crate) fn fold(call: &Invocation<'_>) -> Result<Value> {
    let sequence = call.sequence(0)?;
    let base = call.value(1)?.into_datum()?;
    let function = call.function(2, Shortcut::None)?;
    if function.arity().is_some_and(|arity| arity != 2) {
        return Err(EvalError::logic("The accumulator function passed to `fold` should expect 2 arguments"));
    }
    let emit = call.option("emit")?;
    let last = call.option("final_emit")?;
    let Some(emit) = emit else {
        let accumulated = accumulate(call.env, sequence, base, &function)?;
        return match last {
            Some(last) => {
                call.answer(Function::from_value(last, Shortcut::None)?.datum(call.env, &[accumulated])?)
            }
            None => call.answer_new(accumulated),
        };
    };
    let emit = Function::from_value(emit, Shortcut::None)?;
    let last = last.map(|last| Function::from_value(last, Shortcut::None)).transpose()?;
    let eager = sequence.eager;
    let endless = if sequence.is_infinite() { Some(call.site) } else { sequence.endless() };
    let stream = FoldStream {
        env: Arc::clone(call.env),
        endless,
        inner: sequence.into_stream(call.env),
        accumulator: base,
        function,
        emits_accumulator: emit.reads_first(),
        emit,
        last,
        rows: VecDeque::new(),
        more: true,
        ended: false,
    };
    call.answer_sequence(Sequence::new(Source::Stream(Box::new(stream)), eager, call.site))
}

/// Applies the function of a `fold` to all rows.
fn accumulate(
    env: &Arc<Environment>,
    rows: Sequence,
    mut accumulator: Datum,
    function: &Function,
) -> Result<Datum> {
    let mut memory = Reservation::new(Purpose::Values);
    rows.for_each(env, &mut |row| {
        let accumulated = std::mem::replace(&mut accumulator, Datum::Null);
        accumulator = carried(env, function, accumulated, RowRef::Owned(row))?;
        memory.shrink(usize::MAX);
        memory.grow(&env.memory, accumulator.unguarded_bytes())
    })?;
    Ok(accumulator)
}

/// `fold` with `emit`: returns the rows emitted by each step.
struct FoldStream {
    env: Arc<Environment>,
    endless: Option<TermId>,
    inner: Box<dyn RowStream>,
    accumulator: Datum,
    function: Arc<Function>,
    emit: Arc<Function>,
    /// Whether `emit` uses the previous accumulator, which then must not be changed in place.
    emits_accumulator: bool,
    last: Option<Arc<Function>>,
    rows: VecDeque<Datum>,
    /// Whether `inner` has more rows.
    more: bool,
    ended: bool,
}

impl RowStream for FoldStream {
    fn feed(&self) -> Option<FeedKind> {
        self.inner.feed()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if self.ended {
            return Ok(false);
        }
        if self.rows.is_empty() && self.more {
            let mut rows = Vec::new();
            self.more = self.inner.next_batch(budget, &mut rows)?;
            self.rows = rows.into();
        }
        let mut batch = Batch::begin(budget, out);
        while let Some(row) = self.rows.pop_front() {
            let before = if self.emits_accumulator { self.accumulator.clone() } else { Datum::Null };
            let accumulated = std::mem::replace(&mut self.accumulator, Datum::Null);
            let next = carried(&self.env, &self.function, accumulated, RowRef::Borrowed(&row))?;
            let emitted = self.emit.datum(&self.env, &[before, row, next.clone()])?;
            out.extend(array(emitted)?.iter());
            self.accumulator = next;
            if batch.is_full(out) {
                return Ok(true);
            }
        }
        if !self.more {
            self.ended = true;
            if let Some(last) = &self.last {
                out.extend(array(last.datum(&self.env, std::slice::from_ref(&self.accumulator))?)?.iter());
            }
        }
        Ok(!self.ended)
    }

    fn endless(&self) -> Option<TermId> {
        self.endless
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.inner.take_feeds(inputs);
    }
}

fn array(datum: Datum) -> Result<Array> {
    match datum {
        Datum::Array(items) => Ok(items),
        other => Err(crate::value::wrong_type("ARRAY", &other)),
    }
}

/// Fails with "The function passed to `map` expects 2 arguments, but 1 sequence was found."
pub(crate) fn check_map_arity(function: &Function, sequences: usize) -> Result<()> {
    match function.arity() {
        Some(arity) if arity != sequences => Err(EvalError::logic(format!(
            "The function passed to `map` expects {}, but {} found.",
            plural(arity, "argument"),
            if sequences == 1 { "1 sequence was".to_owned() } else { format!("{sequences} sequences were") }
        ))),
        _ => Ok(()),
    }
}
