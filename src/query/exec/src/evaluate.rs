//! Evaluating expressions: constants, variables and functions. Terms are in `terms`.

use std::cell::{Cell, RefCell};
use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_base::limits::THREAD_STACK_BYTES;
use photondb_base::platform::IS_WASM;
use photondb_datum::{Datum, DatumError, Text};
use photondb_plan::{Call, Constancy, Expression, Operation, Slot};
use photondb_reql::{TermId, TermType};

use crate::environment::{Environment, Observer};
use crate::error::{EvalError, Result};
use crate::frame::Frame;
use crate::function::{Function, Shortcut};
use crate::kept::{KeptValue, KeptValues};
use crate::memory::{Purpose, Reservation};
use crate::row_expression::reads;
use crate::sequence::Sequence;
use crate::terms;
use crate::value::{Kind, Value};

/// If less than this is left of the stack, evaluation continues on a new one. Enough to compare or
/// write the most deeply nested value, and for the frames of a term.
const STACK_LEFT_BYTES_MIN: usize = 4 * 1024 * 1024;
/// Maximum number of stacks for an evaluation. The most deeply nested query needs a few. In WebAssembly, whose call
/// stack can neither grow nor be measured, each nested term counts as one.
const STACKS_MAX: usize = if IS_WASM { 256 } else { 32 };

thread_local! {
    static STACKS: Cell<usize> = const { Cell::new(0) };
}

/// Evaluates an expression to any kind of value.
pub(crate) fn value(env: &Arc<Environment>, expression: &Expression, frame: Frame<'_>) -> Result<Value> {
    let site = expression.site;
    match &expression.operation {
        Operation::Constant(datum) => Ok(Value::datum(datum.clone(), site)),
        Operation::Placeholder(position) => Ok(Value::datum(env.binding(*position)?, site)),
        Operation::Variable(slot) => Ok(Value::datum(frame.read(*slot, expression.is_last_use), site)),
        Operation::Function(template) => {
            let closure = || Arc::new(Function::closure(template, frame));
            let function = template.place.map_or_else(closure, |place| env.kept.function(place, closure));
            Ok(Value::new(Kind::Function(function), site))
        }
        Operation::StrayLiteral(spliced) => {
            if let Some(call) = spliced {
                let invocation = Invocation { env, frame, call, site, first: None };
                terms::evaluate_rare(&invocation).map_err(|error| error.at(site))?;
            }
            Err(EvalError::from(DatumError::StrayLiteral).at(site))
        }
        Operation::Call(call) => match kept_at(env, call, frame) {
            Some(place) => kept(env, expression, call, frame, place),
            None => term(env, expression, call, frame),
        },
    }
}

/// Where the value of a term is stored for later calls, if it is the same in all of them.
#[inline]
fn kept_at<'a>(env: &'a Environment, call: &Call, frame: Frame<'a>) -> Option<(&'a KeptValues, u8)> {
    match call.constancy {
        Constancy::Varies | Constancy::Constant => None,
        Constancy::Kept(place) => Some((&env.kept, place)),
        Constancy::KeptByClosure(place) => Some((frame.kept()?, place)),
        Constancy::Subquery(place) if env.keeps_subqueries() => Some((frame.kept()?, place)),
        Constancy::Subquery(_) => None,
    }
}

/// Returns the value of a term that is the same in each call. Evaluates it in the first one.
fn kept(
    env: &Arc<Environment>,
    expression: &Expression,
    call: &Call,
    frame: Frame<'_>,
    (values, place): (&KeptValues, u8),
) -> Result<Value> {
    if let Some(kept) = values.get(place) {
        return Ok(Value::datum(kept.datum.clone(), kept.site));
    }
    let value = term(env, expression, call, frame)?;
    if let Kind::Datum(datum) = &value.kind
        && env.memory.may_keep(datum)
    {
        values.set(place, datum, value.site);
    }
    Ok(value)
}

fn term(env: &Arc<Environment>, expression: &Expression, call: &Call, frame: Frame<'_>) -> Result<Value> {
    if env.cancel.is_cancelled() {
        env.check_cancelled()?;
    }
    inline_budget::before_steps(1)?;
    let site = expression.site;
    let invocation = Invocation { env, frame, call, site, first: None };
    with_stack(|| {
        let value = match &env.observer {
            // Terms that are evaluated for each row are part of the task that reads the rows.
            Observer::Profiler(profiler) if frame.is_query() => profiler
                .task(&format!("Evaluating {}.", call.term.info().method), || {
                    evaluate(expression, &invocation)
                }),
            Observer::Explainer(explainer) => explainer.term(expression, &invocation, evaluate),
            _ => evaluate(expression, &invocation),
        };
        value.map_err(|error| error.at(site))
    })
}

/// Runs work that may need much stack. Fails if the number of stacks exceeds the limit.
fn with_stack<T>(work: impl FnOnce() -> Result<T>) -> Result<T> {
    if IS_WASM {
        let _level = Stack::take()?;
        return work();
    }
    if stacker::remaining_stack().is_some_and(|left| left >= STACK_LEFT_BYTES_MIN) {
        return work();
    }
    let _stack = Stack::take()?;
    stacker::grow(THREAD_STACK_BYTES, work)
}

/// One of the stacks that this thread uses.
struct Stack;

impl Stack {
    fn take() -> Result<Self> {
        if STACKS.get() == STACKS_MAX {
            return Err(EvalError::resource("The query is nested too deep to be evaluated."));
        }
        STACKS.set(STACKS.get() + 1);
        Ok(Self)
    }
}

impl Drop for Stack {
    fn drop(&mut self) {
        STACKS.set(STACKS.get().saturating_sub(1));
    }
}

fn evaluate(expression: &Expression, call: &Invocation<'_>) -> Result<Value> {
    if expression.grouped || call.spliced() { terms::evaluate_rare(call) } else { terms::dispatch(call) }
}

/// Whether an expression is as simple as the options that drivers send: a value, or `r.db` with a
/// value.
fn asks_for_no_option(expression: &Expression) -> bool {
    match &expression.operation {
        Operation::Constant(_) | Operation::Placeholder(_) => true,
        Operation::Call(call) => call.term == TermType::Db && call.arguments.iter().all(asks_for_no_option),
        Operation::Variable(_) | Operation::Function(_) | Operation::StrayLiteral(_) => false,
    }
}

/// Evaluates an expression to data.
pub(crate) fn datum(env: &Arc<Environment>, expression: &Expression, frame: Frame<'_>) -> Result<Datum> {
    match &expression.operation {
        Operation::Constant(datum) => Ok(datum.clone()),
        Operation::Placeholder(position) => env.binding(*position),
        Operation::Variable(slot) => Ok(frame.read(*slot, expression.is_last_use)),
        _ => value(env, expression, frame)?.into_datum(),
    }
}

/// A term that is being evaluated. Its arguments are evaluated when needed.
///
/// Errors about the type of an argument have one of two locations, as in RethinkDB's backtraces:
/// those of functions such as `datum` refer to the term itself, and those of `value(i)?.into_…` to
/// the argument.
#[derive(Clone, Copy)]
pub(crate) struct Invocation<'a> {
    pub(crate) env: &'a Arc<Environment>,
    pub(crate) frame: Frame<'a>,
    pub(crate) call: &'a Call,
    pub(crate) site: TermId,
    /// The first argument, if it has already been evaluated.
    pub(crate) first: Option<&'a RefCell<Option<Value>>>,
}

impl<'a> Invocation<'a> {
    /// Number of arguments.
    pub(crate) fn count(&self) -> usize {
        self.call.arguments.len()
    }

    pub(crate) fn expression(&self, position: usize) -> Result<&'a Expression> {
        self.call
            .arguments
            .get(position)
            .ok_or_else(|| EvalError::logic(format!("Expected an argument at position {position}.")))
    }

    pub(crate) fn value(&self, position: usize) -> Result<Value> {
        if position == 0
            && let Some(first) = self.first.and_then(|first| first.borrow_mut().take())
        {
            return Ok(first);
        }
        value(self.env, self.expression(position)?, self.frame)
    }

    pub(crate) fn datum(&self, position: usize) -> Result<Datum> {
        if position == 0 && self.first.is_some() {
            return self.value(0)?.into_datum();
        }
        datum(self.env, self.expression(position)?, self.frame)
    }

    /// Where to store what is derived from an argument, if that has the same value in each call of the function.
    pub(crate) fn kept(&self, position: usize, value: &Datum) -> Option<&'a KeptValue> {
        let argument = self.call.arguments.get(position)?;
        if let Operation::Call(call) = &argument.operation
            && let Some((values, place)) = kept_at(self.env, call, self.frame)
        {
            return values.get(place).filter(|kept| kept.datum.is_clone_of(value));
        }
        self.frame
            .kept()
            .filter(|_| !reads(argument, Slot::Parameter(0)) && self.env.memory.may_keep(value))?
            .repeated(value, argument.site)
    }

    /// Where to store an argument, if it is a subquery that does not use the row, and has no stored value yet.
    pub(crate) fn place_of_subquery(&self, position: usize) -> Option<(&'a KeptValues, u8)> {
        let Operation::Call(call) = &self.call.arguments.get(position)?.operation else { return None };
        let (Constancy::Subquery(_), None) = (call.constancy, self.first) else { return None };
        kept_at(self.env, call, self.frame).filter(|(values, place)| values.get(*place).is_none())
    }

    /// The term that is its first argument, if that has not been evaluated yet.
    pub(crate) fn input(&self) -> Option<(&'a Expression, Self)> {
        let expression = self.call.arguments.first()?;
        match &expression.operation {
            Operation::Call(call) if self.first.is_none() && !call.spliced => {
                Some((expression, Self { call, site: expression.site, ..*self }))
            }
            _ => None,
        }
    }

    /// Evaluates the term, which is that of `expression`, with a value for its first argument.
    pub(crate) fn applied_to(&self, expression: &Expression, first: Value) -> Result<Value> {
        let first = RefCell::new(Some(first));
        let call = Invocation { first: Some(&first), ..*self };
        let value = match self.env.explainer() {
            Some(explainer) => explainer.term(expression, &call, evaluate),
            None => evaluate(expression, &call),
        };
        value.map_err(|error| error.at(self.site))
    }

    /// Whether the arguments include `r.args`.
    pub(crate) fn spliced(&self) -> bool {
        self.call.spliced
    }

    /// All arguments from a position on, as data.
    pub(crate) fn data_from(&self, position: usize) -> Result<Vec<Datum>> {
        let mut held = Reservation::new(Purpose::Values);
        let mut data = Vec::with_capacity(self.count().saturating_sub(position));
        for position in position..self.count() {
            let datum = self.datum(position)?;
            held.grow(&self.env.memory, datum.unguarded_bytes())?;
            data.push(datum);
        }
        Ok(data)
    }

    pub(crate) fn function(&self, position: usize, shortcut: Shortcut) -> Result<Arc<Function>> {
        Function::from_value(self.value(position)?, shortcut)
    }

    pub(crate) fn sequence(&self, position: usize) -> Result<Sequence> {
        Sequence::from_value(self.value(position)?)
    }

    /// An optional argument of the term, or the query's option of the same name.
    pub(crate) fn option(&self, name: &str) -> Result<Option<Value>> {
        match self.call.option(name) {
            Some(expression) => value(self.env, expression, self.frame).map(Some),
            None => self.query_option(name),
        }
    }

    /// An option of the query. It can be any expression. The other options apply to it, but not the
    /// option itself.
    pub(crate) fn query_option(&self, name: &str) -> Result<Option<Value>> {
        let Some(expression) = self.env.options.global(name) else { return Ok(None) };
        if asks_for_no_option(expression) {
            return value(self.env, expression, Frame::EMPTY).map(Some);
        }
        let env = Arc::new(self.env.without_option(name));
        let value = value(&env, expression, Frame::EMPTY);
        self.env.acknowledge_after(env.acknowledgement());
        value.map(Some)
    }

    pub(crate) fn option_datum(&self, name: &str) -> Result<Option<Datum>> {
        self.option(name)?.map(Value::into_datum).transpose()
    }

    pub(crate) fn option_text(&self, name: &str) -> Result<Option<Text>> {
        self.option(name)?.map(Value::into_text).transpose()
    }

    pub(crate) fn option_bool(&self, name: &str) -> Result<Option<bool>> {
        self.option(name)?.map(Value::into_bool).transpose()
    }

    /// Returns data as the result of the term.
    pub(crate) fn answer(&self, datum: Datum) -> Result<Value> {
        Ok(Value::datum(self.env.memory.charge(datum)?, self.site))
    }

    /// Returns new data that shares no memory. This counts strings and packed values, which could
    /// otherwise be parts of values that are counted already.
    pub(crate) fn answer_new(&self, datum: Datum) -> Result<Value> {
        Ok(Value::datum(self.env.memory.charge_new(datum)?, self.site))
    }

    /// Returns a text of which so many bytes are new. Within a call that owns its arguments, it can go on growing in place.
    pub(crate) fn answer_built_text(&self, text: Text, new_bytes: usize) -> Result<Value> {
        let Some(own) = self.frame.accumulator() else { return self.answer_new(Datum::String(text)) };
        own.count_built_text(&self.env.memory, new_bytes)?;
        self.answer(Datum::String(text))
    }

    /// Returns a sequence as the result of the term. It becomes an array if it is based on arrays,
    /// and a stream otherwise.
    pub(crate) fn answer_sequence(&self, sequence: Sequence) -> Result<Value> {
        sequence.into_value(self.env, self.site)
    }
}
