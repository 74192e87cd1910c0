//! `group` and `ungroup`, and applying terms to grouped data.

mod partial;

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_reql::Grouping;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::function::{Function, Shortcut};
use crate::sequence::{GroupStage, Groups, RowStream, Sequence, Source, Stage, Terminal, TerminalAnswer};
use crate::terms::{self, table};
use crate::value::{Kind, Value};

use partial::Partial;

pub(crate) fn group(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let mut functions = Vec::with_capacity(call.count());
    for position in 1..call.count() {
        functions.push(call.function(position, Shortcut::Field)?);
    }
    let mut by_index = false;
    let sequence = match call.option_text("index")? {
        None => Sequence::from_value(value)?,
        Some(index) => {
            let Kind::Table(mut read) = value.kind else { return Err(value.type_error("TABLE")) };
            if index == read.table.primary_key {
                functions.push(Arc::new(Function::field(index, call.site)));
            } else {
                table::through_index(call, &mut read, &index)?;
                by_index = true;
            }
            Sequence::table(*read, value.site)
        }
    };
    if functions.is_empty() && !by_index {
        return Err(EvalError::logic("Cannot group by nothing."));
    }
    let multi = call.option_bool("multi")?.unwrap_or(false);
    if sequence.is_grouped() {
        return Err(EvalError::logic(
            "Cannot call `group` on the output of `group` (did you mean to `ungroup`?).",
        )
        .at(sequence.site));
    }
    let stage = Stage::Group(Arc::new(GroupStage { by_index, functions, multi }));
    call.answer_sequence(sequence.with(stage))
}

pub(crate) fn ungroup(call: &Invocation<'_>) -> Result<Value> {
    let value = call.value(0)?;
    let groups = match into_groups(call.env, value)? {
        Ok(groups) => groups,
        Err(value) => return Err(value.type_error("GROUPED_DATA")),
    };
    match groups {
        Groups::Few(groups)
            if groups.len() <= call.env.options.array_size_max || call.env.options.has_array_limit =>
        {
            let rows = groups.into_iter().map(|(group, reduction)| ungrouped(group, reduction));
            let rows = rows.collect();
            call.answer(call.env.array(rows)?)
        }
        groups => {
            let rows = Box::new(Ungrouped { pairs: groups.into_stream() });
            call.answer_sequence(Sequence::new(Source::Stream(rows), false, call.site))
        }
    }
}

/// The row of `ungroup` for a group.
pub(crate) fn ungrouped(group: Datum, reduction: Datum) -> Datum {
    let mut row = ObjectBuilder::with_capacity(2);
    row.insert(Text::from_static("group"), group);
    row.insert(Text::from_static("reduction"), reduction);
    Datum::Object(row.build())
}

/// Groups as rows, if there are too many for an array.
struct Ungrouped {
    pairs: Box<dyn RowStream>,
}

impl RowStream for Ungrouped {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let before = out.len();
        let more = self.pairs.next_batch(budget, out)?;
        for row in out.iter_mut().skip(before) {
            if let Datum::Array(pair) = &row
                && let (Some(group), Some(reduction)) = (pair.get(0), pair.get(1))
            {
                *row = ungrouped(group, reduction);
            }
        }
        Ok(more)
    }
}

/// The groups of grouped data or a grouped stream. Otherwise returns the value itself.
fn into_groups(env: &Arc<Environment>, value: Value) -> Result<std::result::Result<Groups, Value>> {
    match value.kind {
        Kind::Grouped(groups) => Ok(Ok(groups)),
        Kind::Sequence(sequence) if sequence.is_grouped() => match sequence.run(env, Terminal::Collect)? {
            TerminalAnswer::Grouped(groups) => Ok(Ok(groups)),
            TerminalAnswer::Single(datum) => Ok(Err(Value::datum(datum, value.site))),
        },
        kind => Ok(Err(Value::new(kind, value.site))),
    }
}

/// Evaluates a term whose first argument may be grouped.
pub(crate) fn apply(call: &Invocation<'_>, grouping: Grouping) -> Result<Value> {
    let first = match partial::first_argument(call)? {
        Partial::Argument(first) => first,
        Partial::Answer(answer) => return Ok(answer),
    };
    if grouping == Grouping::EachRow && is_grouped_stream(&first) {
        return with_first(call, first);
    }
    match each_group(call, first, |group| with_first(call, group)?.into_datum())? {
        Ok(answer) => Ok(answer),
        Err(first) => with_first(call, first),
    }
}

fn is_grouped_stream(value: &Value) -> bool {
    matches!(&value.kind, Kind::Sequence(sequence) if sequence.is_grouped())
}

fn with_first(call: &Invocation<'_>, first: Value) -> Result<Value> {
    let slot = RefCell::new(Some(first));
    terms::dispatch(&Invocation { first: Some(&slot), ..*call })
}

/// Applies a function to each group of grouped data or a grouped stream. The rows of a group are
/// passed as an array. Other values are returned unchanged. Errors about the type of a group refer
/// to the term instead of its argument.
pub(crate) fn each_group(
    call: &Invocation<'_>,
    value: Value,
    mut apply: impl FnMut(Value) -> Result<Datum>,
) -> Result<std::result::Result<Value, Value>> {
    let groups = match into_groups(call.env, value)? {
        Ok(groups) => groups.collect(call.env)?,
        Err(value) => return Ok(Err(value)),
    };
    let mut answers = BTreeMap::new();
    for (group, value) in groups {
        answers.insert(group, apply(Value::datum(value, call.site))?);
    }
    Ok(Ok(Value::new(Kind::Grouped(Groups::Few(answers)), call.site)))
}
