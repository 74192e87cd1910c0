//! `update`, `replace` and `delete`

use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_plan::Operation;
use photondb_reql::{Ast, TermId};
use photondb_table::{
    Budget, ByteReader, Derivations, Evaluator, ReturnChanges, RowError, Verb, WriteFunction, WriteKind,
    WriteSummary,
};

use super::derivations::derivations_of;
use super::system::SystemRows;
use super::{
    Merging, WITHOUT_ENVIRONMENT, WRITE_ROWS_MAX, WriteOptions, Written, check_hook_permission,
    durability_option, function_error, return_changes, row_error,
};
use crate::encoding::{self, Decoded, Encode, Loaded};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::frame::Frame;
use crate::function::{Function, Shortcut};
use crate::restricted::allowance::{self, RowsMark};
use crate::sequence::Sequence;
use crate::terms::document::check_mergeable;
use crate::terms::table;
use crate::value::{Kind, TableRef, Value};

/// The rows of one operation of a restricted user whose changes stay in memory. They are only counted afterwards.
const KEPT_ROWS_MAX: usize = 16;
/// How often a write selects its rows, if other writers take all of them each time.
const SELECTIONS_MAX: usize = 100;

pub(crate) fn update(call: &Invocation<'_>) -> Result<Value> {
    modify(call, Verb::Update)
}

pub(crate) fn replace(call: &Invocation<'_>) -> Result<Value> {
    modify(call, Verb::Replace)
}

pub(crate) fn delete(call: &Invocation<'_>) -> Result<Value> {
    modify(call, Verb::Delete)
}

fn modify(call: &Invocation<'_>, verb: Verb) -> Result<Value> {
    let is_atomic = verb == Verb::Delete
        || call.expression(1)?.determinism.allows_atomic_write()
        || call.env.transaction().is_some();
    // An atomic function is applied to the row by the write itself, so the row need not be read
    // here.
    let unread = if is_atomic { table::unread_row(call)? } else { None };
    let mut start = None;
    let target = match unread {
        Some(row) => row,
        None => {
            start = Some(SelectionStart::of(call));
            call.value(0)?
        }
    };
    let non_atomic = verb != Verb::Delete && call.option_bool("non_atomic")?.unwrap_or(false);
    let return_changes = return_changes(call)?;
    let durability = durability_option(call)?;
    let ignore_write_hook = call.option_bool("ignore_write_hook")?.unwrap_or(false);
    let options = WriteOptions { durability, return_changes, ignore_write_hook };
    if !is_atomic && !non_atomic {
        return Err(EvalError::logic(
            "Could not prove argument deterministic.  Maybe you want to use the non_atomic flag?",
        ));
    }
    let function: Arc<dyn WriteFunction> = match verb {
        Verb::Delete => Arc::new(Remove),
        _ => {
            let function =
                if verb == Verb::Update { changes(call)? } else { call.function(1, Shortcut::Constant)? };
            let merging = table_of(&target).map_or(Merging::Nested, Merging::of);
            Arc::new(Modify { env: Arc::clone(call.env), function, verb, merging, is_atomic })
        }
    };
    // Only an atomic `update` may skip a missing row without calling the function.
    let verb = if is_atomic { verb } else { Verb::Replace };
    let mut modifier = Modifier { call, options, function, verb, written: Written::new() };
    match start {
        None => modifier.run(target)?,
        Some(start) => modifier.run_selection(target, &start)?,
    }
    if !is_atomic {
        // RethinkDB computes these documents before it writes, and does not return those that failed.
        modifier.written.summary.changes.retain(|change| change.error.is_none());
    }
    modifier.written.answer(call, &modifier.options, None)
}

/// The changes that `update` merges. They are computed once if they are the same for every
/// document. Otherwise, and if computing them fails, they are computed for each document, so that
/// errors are counted for each.
fn changes(call: &Invocation<'_>) -> Result<Arc<Function>> {
    let expression = call.expression(1)?;
    let computed = matches!(expression.operation, Operation::Call(_));
    if !computed || expression.determinism.allows_atomic_write() {
        match call.function(1, Shortcut::Constant) {
            Err(_) if computed => {}
            ready => return ready,
        }
    }
    Ok(Function::computed(expression, call.frame))
}

/// The state before a selection, from which it can be evaluated again. Evaluation may consume variables.
struct SelectionStart {
    captures: Vec<Datum>,
    parameters: Vec<Datum>,
    rows: RowsMark,
}

impl SelectionStart {
    fn of(call: &Invocation<'_>) -> Self {
        let (captures, parameters) = call.frame.to_vecs();
        Self { captures, parameters, rows: RowsMark::now() }
    }
}

struct Modifier<'a> {
    call: &'a Invocation<'a>,
    options: WriteOptions,
    function: Arc<dyn WriteFunction>,
    verb: Verb,
    written: Written,
}

impl Modifier<'_> {
    /// Writes the rows that still belong to a selection. If other writers have taken all of them, it selects again:
    /// a worker that has lost the first job of a queue must not conclude that the queue is empty.
    #[inline(never)]
    fn run_selection(&mut self, mut target: Value, start: &SelectionStart) -> Result<()> {
        let call = self.call;
        let function = Arc::clone(&self.function);
        let mut selections = 1;
        loop {
            let Some(conditions) = table_of(&target).and_then(|table| table.conditions.as_ref()) else {
                self.function = function;
                return self.run(target);
            };
            self.function = conditions.take().guard(call.env, Arc::clone(&function));
            self.run(target)?;

            if !has_lost_all(&self.written.summary)
                || self.written.skipped_by_triggers > 0
                || selections == SELECTIONS_MAX
                || call.first.is_some()
                || has_effects(&call.env.ast, call.expression(0)?.site)
            {
                return Ok(());
            }

            // Nothing was written, so the query answers as if it had begun later.
            selections += 1;
            self.written = Written::new();
            start.rows.rewind();
            target =
                Invocation { frame: Frame::new(&start.captures, &start.parameters), ..*call }.value(0)?;
        }
    }

    fn run(&mut self, target: Value) -> Result<()> {
        let site = target.site;
        match target.kind {
            Kind::Row(row) => {
                check_hook_permission(self.call, &row.table, &self.options)?;
                self.write(&row.table, vec![row.key])
            }
            Kind::SelectionArray(table, rows) => {
                check_hook_permission(self.call, &table, &self.options)?;
                let mut rows = rows.iter().peekable();
                while rows.peek().is_some() {
                    self.write(&table, keys(&table, rows.by_ref().take(WRITE_ROWS_MAX)))?;
                }
                Ok(())
            }
            Kind::Selection(table, sequence) => self.stream(&table, *sequence),
            Kind::Table(read) | Kind::TableSlice(read) => {
                let table = Arc::clone(&read.table);
                self.stream(&table, Sequence::table(*read, site))
            }
            kind => Err(Value::new(kind, site).type_error("SELECTION")),
        }
    }

    fn stream(&mut self, table: &Arc<TableRef>, sequence: Sequence) -> Result<()> {
        check_hook_permission(self.call, table, &self.options)?;
        sequence.refuse_infinite()?;
        let mut stream = sequence.open(self.call.env)?;
        let mut rows = Vec::new();
        let budget = Budget { rows_max: WRITE_ROWS_MAX, ..Budget::default() };
        loop {
            let more = stream.next_batch(&budget, &mut rows)?;
            self.write(table, keys(table, rows.drain(..)))?;
            if !more {
                return Ok(());
            }
        }
    }

    fn write(&mut self, table: &Arc<TableRef>, keys: Vec<Datum>) -> Result<()> {
        if keys.is_empty() {
            return Ok(());
        }
        self.written.has_rows = true;
        let env = self.call.env;
        if table.system {
            let mut rows = SystemRows::open(env, table, self.options.return_changes)?;
            let (function, summary) = (self.function.as_ref(), &mut self.written.summary);
            return keys.iter().try_for_each(|key| rows.replace(key, function, self.verb, summary));
        }
        let kind = |keys| WriteKind::Replace { keys, function: Arc::clone(&self.function), verb: self.verb };
        let keeps_changes =
            || self.options.return_changes != ReturnChanges::No || env.transaction().is_some();
        if keys.len() > KEPT_ROWS_MAX && keeps_changes() && env.query()?.is_restricted() {
            allowance::check_written(keys.len())?;
            return keys
                .chunks(KEPT_ROWS_MAX)
                .try_for_each(|part| self.written.send(env, table, kind(part.to_vec()), &self.options));
        }
        self.written.send(env, table, kind(keys), &self.options)
    }
}

fn table_of(selection: &Value) -> Option<&TableRef> {
    match &selection.kind {
        Kind::Row(row) => Some(&row.table),
        Kind::Selection(table, _) | Kind::SelectionArray(table, _) => Some(table),
        Kind::Table(read) | Kind::TableSlice(read) => Some(&read.table),
        _ => None,
    }
}

fn has_lost_all(summary: &WriteSummary) -> bool {
    let WriteSummary { inserted, replaced, unchanged, deleted, errors, skipped, .. } = *summary;
    skipped > 0 && inserted + replaced + unchanged + deleted + errors == 0
}

/// Whether an expression writes or sends a request, and so must not be evaluated twice.
fn has_effects(ast: &Ast, root: TermId) -> bool {
    let mut waiting = vec![root];
    while let Some(id) = waiting.pop() {
        if ast.term_type(id).info().effect.may_change_something() {
            return true;
        }
        waiting.extend(ast.args(id));
        waiting.extend(ast.optargs(id).iter().map(|(_, option)| option));
    }
    false
}

fn keys(table: &TableRef, rows: impl Iterator<Item = Datum>) -> Vec<Datum> {
    rows.filter_map(|row| row.get(&table.primary_key)).collect()
}

/// `delete`
struct Remove;

impl WriteFunction for Remove {
    fn new_row(&self, _old: &Datum) -> std::result::Result<Datum, RowError> {
        Ok(Datum::Null)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        Some(vec![WITHOUT_ENVIRONMENT])
    }
}

/// Decodes the function of a write without a condition.
pub(super) fn decode_unconditional(
    encoded: Bytes,
    evaluator: &dyn Evaluator,
) -> Decoded<Arc<dyn WriteFunction>> {
    if encoded.as_ref() == [WITHOUT_ENVIRONMENT] {
        return Ok(Arc::new(Remove));
    }
    let Loaded { value: (function, is_update, is_atomic), env, .. } =
        encoding::decode(ByteReader::new(encoded, evaluator), |input, _| {
            Ok((input.function()?, input.flag()?, input.flag()?))
        })?;
    let verb = if is_update { Verb::Update } else { Verb::Replace };
    // Writes to system tables are never encoded.
    Ok(Arc::new(Modify { env, function, verb, merging: Merging::Nested, is_atomic }))
}

/// `update` and `replace`
struct Modify {
    env: Arc<Environment>,
    function: Arc<Function>,
    verb: Verb,
    merging: Merging,
    /// Whether the function is deterministic and reads no other documents. Other functions must not
    /// return null.
    is_atomic: bool,
}

impl WriteFunction for Modify {
    fn new_row(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        let new = match (self.verb, old) {
            (Verb::Update, Datum::Null) => Datum::Null,
            (Verb::Update, old) => self.updated(old)?,
            (_, old) => self.result(old)?,
        };
        if new.is_null() && !self.is_atomic {
            return Err(RowError::new("Expected type OBJECT but found NULL."));
        }
        Ok(new)
    }

    fn derivations(&self) -> Derivations {
        derivations_of(&self.function, 0)
    }

    fn encode(&self) -> Option<Vec<u8>> {
        encoding::encode(&self.env, |out| {
            self.function.encode(out)?;
            out.flag(self.verb == Verb::Update);
            out.flag(self.is_atomic);
            Some(())
        })
    }
}

impl Modify {
    fn result(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        // A constant function does not notice a cancellation.
        self.env
            .check_cancelled()
            .and_then(|()| self.function.datum(&self.env, std::slice::from_ref(old)))
            .map_err(|error| function_error(&self.env, error))
    }

    fn updated(&self, old: &Datum) -> std::result::Result<Datum, RowError> {
        match self.result(old)? {
            Datum::Null => Ok(old.clone()),
            changes => {
                check_mergeable(&changes).map_err(row_error)?;
                self.merging.apply(old, &changes)
            }
        }
    }
}
