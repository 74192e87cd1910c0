//! Functions as values: closures in the query, and other values that can be used as functions.

mod columns;
mod encoding;

use std::sync::Arc;

use photondb_datum::packed::Writer;
use photondb_datum::{Datum, DatumRef, FieldLookup, Text};
use photondb_plan::{Determinism, Expression, FunctionTemplate, Operation, Slot};
use photondb_reql::{TermId, TermType};

use crate::deferred::Deferred;
use crate::encoding::{Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate;
use crate::frame::{Captures, Frame, OwnVariable};
use crate::kernel::{Kernel, Operand, Truths};
use crate::pattern::{Match, Pattern, PatternSites};
use crate::planner::Formula;
use crate::row_expression::{self, Answer, Compiled, Fallback, RowExpression, RowPattern};
use crate::terms::object;
use crate::value::{Kind, Value, wrong_type};

/// A function that can be called with data.
pub(crate) struct Function {
    body: Body,
    pub(crate) site: TermId,
}

enum Body {
    Closure {
        template: Arc<FunctionTemplate>,
        captures: Captures,
        compiled: Compiled<RowExpression>,
    },
    /// `group("a")`: returns a field of the argument.
    Field(FieldLookup),
    /// `update({..})`: returns the same value for any argument.
    Constant(Datum),
    /// `filter({..})`: whether the argument has these fields with these values.
    Matching(Pattern, PatternSites),
    /// `filter(row => ({..}))`: the same with the object that a function returns for the argument.
    MatchingObject {
        object: Arc<Function>,
        compiled: Compiled<RowPattern>,
        sites: PatternSites,
    },
    /// An invalid field name.
    NoField(Datum),
    /// A term that is applied to each row, such as `pluck` for a sequence.
    Native(Arc<dyn NativeFunction>),
}

/// What a function computes, as the planner sees it.
pub(crate) enum Definition<'a> {
    /// A literal with its captured values.
    Closure(&'a FunctionTemplate, &'a [Datum]),
    Field(&'a Text),
    Constant(&'a Datum),
    Pattern(Datum),
    ComputedPattern(&'a Function),
    Native(&'a dyn NativeFunction),
    Invalid,
}

/// A function that is implemented in Rust.
pub(crate) trait NativeFunction: Send + Sync {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum>;

    /// See [`Function::answer`].
    fn answer<'a>(&'a self, _rows: &[DatumRef<'a>]) -> Answer<'a> {
        Err(Fallback::Unsure)
    }

    /// See [`Function::truths`].
    fn truths<'a>(&'a self, _kernel: &Kernel<'a>, _row: &Operand<'a>) -> Option<Truths> {
        None
    }

    /// Whether the function always returns the same result for the same arguments.
    fn determinism(&self) -> Determinism {
        Determinism::NEVER
    }

    /// Its result for a row, as the planner sees it.
    fn formula(&self, _row: &Formula) -> Formula {
        Formula::Opaque
    }

    /// Encodes the function for another server. `None` if it can only run in this process.
    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.obstacle("function")
    }
}

/// See [`Function::computed`].
pub(crate) struct Computed(pub(crate) Deferred);

impl NativeFunction for Computed {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        Function::from_value(self.0.value(env)?, Shortcut::Constant)?.datum(env, arguments)
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::COMPUTED);
        self.0.write(out)
    }
}

/// Values that can be used instead of a function.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shortcut {
    None,
    /// A string is a field name.
    Field,
    /// Any value is a constant function.
    Constant,
}

impl Function {
    pub(crate) fn closure(template: &Arc<FunctionTemplate>, frame: Frame<'_>) -> Self {
        let captures = match template.captures.as_slice() {
            [] => Arc::default(),
            captures => captures.iter().map(|capture| frame.read(capture.slot, false)).collect(),
        };
        Self::of_template(Arc::clone(template), captures)
    }

    /// A function without outside variables, such as a stored index function.
    pub(crate) fn standalone(template: Arc<FunctionTemplate>) -> Self {
        Self::of_template(template, Arc::default())
    }

    fn of_template(template: Arc<FunctionTemplate>, captures: Arc<[Datum]>) -> Self {
        let (site, captures) = (template.site, Captures::new(captures));
        Self { body: Body::Closure { template, captures, compiled: Compiled::default() }, site }
    }

    pub(crate) fn field(name: Text, site: TermId) -> Self {
        Self { body: Body::Field(FieldLookup::new(name)), site }
    }

    pub(crate) fn constant(value: Datum, site: TermId) -> Self {
        Self { body: Body::Constant(value), site }
    }

    pub(crate) fn native(native: Arc<dyn NativeFunction>, site: TermId) -> Self {
        Self { body: Body::Native(native), site }
    }

    /// A function that evaluates an expression for each call. If the result is a function, it is
    /// called. Otherwise it is the result of the call.
    pub(crate) fn computed(expression: &Expression, frame: Frame<'_>) -> Arc<Self> {
        Arc::new(Self::native(Arc::new(Computed(Deferred::new(expression, frame))), expression.site))
    }

    /// Converts a value to a function. Data can be converted if the term has a shortcut.
    pub(crate) fn from_value(value: Value, shortcut: Shortcut) -> Result<Arc<Self>> {
        let site = value.site;
        let body = match (value.kind, shortcut) {
            (Kind::Function(function), _) => return Ok(function),
            (kind @ (Kind::Datum(_) | Kind::Row(_)), Shortcut::Field) => {
                match Value::new(kind, site).into_datum()? {
                    Datum::String(name) => Body::Field(FieldLookup::new(name)),
                    other => Body::NoField(other),
                }
            }
            (kind @ (Kind::Datum(_) | Kind::Row(_)), Shortcut::Constant) => {
                Body::Constant(Value::new(kind, site).into_datum()?)
            }
            (kind, _) => return Err(Value::new(kind, site).type_error("FUNCTION")),
        };
        Ok(Arc::new(Self { body, site }))
    }

    /// Converts a value to the predicate of `filter`. Objects are patterns, and so are objects that
    /// a function literal returns. `term` is the location of errors for rows that are not objects.
    pub(crate) fn predicate(env: &Arc<Environment>, value: Value, term: TermId) -> Result<Arc<Self>> {
        let function = Self::from_value(value, Shortcut::Constant)?;
        let sites = PatternSites { absent: function.body_site(), no_object: term };
        let body = match &function.body {
            Body::Constant(Datum::Object(object)) => Body::Matching(Pattern::new(object), sites),
            Body::Closure { template, .. } if function.arity().is_none_or(|arity| arity == 1) => {
                let sites = PatternSites { no_object: function.site, ..sites };
                let constant = match &template.body.operation {
                    Operation::Constant(datum) => datum.clone(),
                    Operation::Placeholder(position) => env.binding(*position)?,
                    Operation::Call(call) if call.term == TermType::MakeObj => {
                        let object = Arc::clone(&function);
                        let body = Body::MatchingObject { object, compiled: Compiled::default(), sites };
                        return Ok(Arc::new(Self { body, site: sites.absent }));
                    }
                    _ => return Ok(function),
                };
                let Datum::Object(object) = constant else { return Ok(function) };
                Body::Matching(Pattern::new(&object), sites)
            }
            _ => return Ok(function),
        };
        Ok(Arc::new(Self { body, site: sites.absent }))
    }

    /// The name of the field, if the function only returns a field.
    pub(crate) fn field_name(&self) -> Option<&Text> {
        match &self.body {
            Body::Field(lookup) => Some(lookup.name()),
            _ => None,
        }
    }

    /// Number of parameters. `None` if any number is allowed.
    pub(crate) fn arity(&self) -> Option<usize> {
        match &self.body {
            Body::Closure { template, .. } if !template.parameters.is_empty() => {
                Some(template.parameters.len())
            }
            Body::Field(_) | Body::NoField(_) | Body::Matching(..) | Body::MatchingObject { .. } => Some(1),
            _ => None,
        }
    }

    pub(crate) fn determinism(&self) -> Determinism {
        match &self.body {
            Body::Closure { template, .. } => template.body.determinism,
            Body::Field(_) | Body::NoField(_) | Body::Constant(_) | Body::Matching(..) => Determinism::ALWAYS,
            Body::MatchingObject { object, .. } => object.determinism(),
            Body::Native(native) => native.determinism(),
        }
    }

    /// The source and the captured values, if this is a closure.
    pub(crate) fn as_closure(&self) -> Option<(&Arc<FunctionTemplate>, &[Datum])> {
        match &self.body {
            Body::Closure { template, captures, .. } => Some((template, captures)),
            _ => None,
        }
    }

    /// The object with which a predicate compares rows, if that is the same for all of them.
    pub(crate) fn constant_pattern(&self, env: &Arc<Environment>) -> Option<Datum> {
        match &self.body {
            Body::Matching(pattern, _) => Some(Datum::Object(pattern.to_object())),
            Body::MatchingObject { object, .. } => object.constant_part(env, &object.as_closure()?.0.body),
            _ => None,
        }
    }

    /// The value of an expression in the body of a closure with one parameter, if that is the same in all calls.
    pub(crate) fn constant_part(&self, env: &Arc<Environment>, part: &Expression) -> Option<Datum> {
        if row_expression::reads(part, Slot::Parameter(0)) || !part.determinism.allows_folding() {
            return None;
        }
        evaluate::datum(env, part, Frame::new(self.as_closure()?.1, &[])).ok()
    }

    /// Calls the function. The result may be a stream or the summary of a write.
    pub(crate) fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Value> {
        match &self.body {
            Body::Closure { template, captures, .. } => {
                check_arity(template, arguments.len())?;
                let frame = Frame::of_closure(captures, arguments);
                evaluate::value(env, &template.body, frame)
            }
            _ => self.datum(env, arguments).map(|datum| Value::datum(datum, self.site)),
        }
    }

    /// Calls the function and converts the result to data.
    pub(crate) fn datum(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        match &self.body {
            Body::Closure { template, captures, .. } => {
                check_arity(template, arguments.len())?;
                let frame = Frame::of_closure(captures, arguments);
                evaluate::datum(env, &template.body, frame)
            }
            Body::Field(lookup) => {
                let row = arguments.first().unwrap_or(&Datum::Null);
                object::field(row, lookup.name()).map_err(|error| error.at(self.site))
            }
            Body::NoField(other) => {
                // If the row has no fields at all, report that error first.
                let row = arguments.first().unwrap_or(&Datum::Null);
                match object::field(row, "") {
                    Err(error) if !row.is_plain_object() => Err(error.at(self.site)),
                    _ => Err(wrong_type("STRING", other).at(self.site)),
                }
            }
            Body::Constant(datum) => Ok(datum.clone()),
            Body::Matching(..) | Body::MatchingObject { .. } => {
                self.holds(env, arguments.first().unwrap_or(&Datum::Null)).map(Datum::Bool)
            }
            Body::Native(native) => native.call(env, arguments).map_err(|error| error.at(self.site)),
        }
    }

    /// Calls the function with an accumulator and a row. It may change them in place, because the caller gives them up.
    pub(crate) fn datum_of_own(&self, env: &Arc<Environment>, arguments: [Datum; 2]) -> Result<Datum> {
        let Body::Closure { template, captures, .. } = &self.body else { return self.datum(env, &arguments) };
        check_arity(template, arguments.len())?;
        let [accumulator, row] = arguments;
        let parameters = [OwnVariable::accumulator(accumulator, template), OwnVariable::new(row)];
        evaluate::datum(env, &template.body, Frame::with_own_parameters(captures, &parameters))
    }

    /// Calls the function as a predicate. All values except `false` and `null` are true.
    pub(crate) fn holds(&self, env: &Arc<Environment>, row: &Datum) -> Result<bool> {
        match &self.body {
            Body::Matching(pattern, sites) => pattern.compare(row.view()).into_result(row, *sites),
            Body::MatchingObject { object, sites, .. } => {
                match object.datum(env, std::slice::from_ref(row))? {
                    Datum::Object(object) => {
                        Pattern::new(&object).compare(row.view()).into_result(row, *sites)
                    }
                    other => Ok(is_true(&other)),
                }
            }
            _ => self.datum(env, std::slice::from_ref(row)).map(|datum| is_true(&datum)),
        }
    }

    /// The same, but returns `false` for rows without the required fields.
    pub(crate) fn holds_or_absent(&self, env: &Arc<Environment>, row: &Datum) -> Result<bool> {
        if let Body::Matching(pattern, sites) = &self.body {
            return match pattern.compare(row.view()) {
                Match::Absent(_) => Ok(false),
                Match::NoObject if row.is_null() => Ok(false),
                found => found.into_result(row, *sites),
            };
        }
        match self.holds(env, row) {
            Err(error) if error.is_absent() => Ok(false),
            held => held,
        }
    }

    /// The result for stored rows, if it can be determined without the evaluator. Otherwise use
    /// [`datum`](Self::datum).
    pub(crate) fn answer<'a>(&'a self, env: &Arc<Environment>, rows: &[DatumRef<'a>]) -> Answer<'a> {
        match &self.body {
            Body::Closure { .. } => self.compiled(env, rows.len()).ok_or(Fallback::Unsure)?.answer(rows),
            Body::Field(lookup) => row_expression::field(*rows.first().ok_or(Fallback::Unsure)?, lookup),
            Body::Constant(datum) => Ok(datum.view()),
            Body::Matching(..) | Body::MatchingObject { .. } => {
                self.predicate_result(env, *rows.first().ok_or(Fallback::Unsure)?).map(DatumRef::Bool)
            }
            Body::NoField(_) => Err(Fallback::Unsure),
            Body::Native(native) => native.answer(rows),
        }
    }

    /// The elements of the array that the function returns, if it is an array literal and they can be determined
    /// without the evaluator. Returns their number.
    pub(crate) fn answer_items<'a>(
        &'a self,
        env: &Arc<Environment>,
        rows: &[DatumRef<'a>],
        items: &mut [DatumRef<'a>],
    ) -> std::result::Result<usize, Fallback> {
        self.compiled(env, rows.len()).ok_or(Fallback::Unsure)?.answer_items(rows, items)
    }

    /// Like [`answer`](Self::answer), for results that have to be built.
    pub(crate) fn write<'a>(
        &'a self,
        env: &Arc<Environment>,
        rows: &[DatumRef<'a>],
        out: &mut Writer,
    ) -> std::result::Result<(), Fallback> {
        let compiled = self.compiled(env, rows.len()).filter(|compiled| compiled.builds());
        compiled.ok_or(Fallback::Unsure)?.write(rows, out)
    }

    /// Whether the function is true for a row, if this can be determined without the evaluator.
    #[inline]
    pub(crate) fn predicate_result<'a>(
        &'a self,
        env: &Arc<Environment>,
        row: DatumRef<'a>,
    ) -> std::result::Result<bool, Fallback> {
        match &self.body {
            Body::Closure { .. } => self.compiled(env, 1).ok_or(Fallback::Unsure)?.holds(&[row]),
            _ => self.other_predicate_result(env, row),
        }
    }

    /// The same for functions that are not closures.
    fn other_predicate_result<'a>(
        &'a self,
        env: &Arc<Environment>,
        row: DatumRef<'a>,
    ) -> std::result::Result<bool, Fallback> {
        match &self.body {
            Body::Matching(pattern, _) => match pattern.compare(row) {
                Match::Yes => Ok(true),
                Match::No => Ok(false),
                Match::Absent(_) => Err(Fallback::Absent),
                Match::NoObject => Err(Fallback::Unsure),
            },
            Body::MatchingObject { object, compiled, .. } => {
                compiled.get(|| object.compile_pattern(env)).ok_or(Fallback::Unsure)?.holds(row)
            }
            _ => self.answer(env, &[row]).map(row_expression::truth),
        }
    }

    /// The result for a row, if it is a number that can be determined without the evaluator. For
    /// other results, see [`answer`](Self::answer).
    #[inline]
    pub(crate) fn number(&self, env: &Arc<Environment>, row: DatumRef<'_>) -> Option<f64> {
        match &self.body {
            Body::Closure { .. } => self.compiled(env, 1)?.number(&[row]),
            Body::Field(lookup) => row_expression::number_field(row, lookup),
            _ => None,
        }
    }

    /// The result for one row, without the evaluator if possible.
    pub(crate) fn of_row(&self, env: &Arc<Environment>, row: &Datum) -> Result<Datum> {
        match self.answer(env, &[row.view()]) {
            Ok(value) if !value.is_tree() => Ok(value.to_datum_sharing(row.storage())),
            _ => self.datum(env, std::slice::from_ref(row)),
        }
    }

    pub(crate) fn definition(&self) -> Definition<'_> {
        match &self.body {
            Body::Closure { template, captures, .. } => Definition::Closure(template, captures),
            Body::Field(lookup) => Definition::Field(lookup.name()),
            Body::Constant(value) => Definition::Constant(value),
            Body::Matching(pattern, _) => Definition::Pattern(Datum::Object(pattern.to_object())),
            Body::MatchingObject { object, .. } => Definition::ComputedPattern(object),
            Body::Native(native) => Definition::Native(native.as_ref()),
            Body::NoField(_) => Definition::Invalid,
        }
    }

    /// The field of its argument that the function returns, if it does nothing else.
    pub(crate) fn only_field(&self, env: &Arc<Environment>) -> Option<&FieldLookup> {
        match &self.body {
            Body::Closure { template, captures, compiled } => {
                compiled.now(|| row_expression::compile(env, template, captures))?.only_field()
            }
            Body::Field(lookup) => Some(lookup),
            _ => None,
        }
    }

    fn compiled(&self, env: &Arc<Environment>, arguments: usize) -> Option<&RowExpression> {
        match &self.body {
            Body::Closure { template, captures, compiled }
                if self.arity().is_none_or(|arity| arity == arguments) =>
            {
                compiled.get(|| row_expression::compile(env, template, captures))
            }
            _ => None,
        }
    }

    /// Compiles the object that the function returns, as a pattern for the row.
    fn compile_pattern(&self, env: &Arc<Environment>) -> Option<RowPattern> {
        let (template, captures) = self.as_closure()?;
        row_expression::compile_pattern(env, template, captures)
    }

    /// Whether the function uses its first parameter.
    pub(crate) fn reads_first(&self) -> bool {
        match &self.body {
            Body::Closure { template, .. } => row_expression::reads(&template.body, Slot::Parameter(0)),
            _ => true,
        }
    }

    /// The location of errors about the function as a whole.
    pub(crate) fn body_site(&self) -> TermId {
        match &self.body {
            Body::Closure { template, .. } => template.body.site,
            _ => self.site,
        }
    }
}

/// Fails if a function has another number of parameters. Functions without any accept all arguments.
pub(crate) fn check_arity(template: &FunctionTemplate, found: usize) -> Result<()> {
    let arity = template.parameters.len();
    if arity == found || arity == 0 {
        return Ok(());
    }
    Err(EvalError::logic(format!(
        "Expected function with {} but found function with {}.",
        plural(found, "argument"),
        plural(arity, "argument")
    ))
    .at(template.body.site))
}

/// Whether a value is true in ReQL: all values except `false` and `null` are.
pub(crate) fn is_true(datum: &Datum) -> bool {
    !matches!(datum, Datum::Bool(false) | Datum::Null)
}

/// Formats a count: "1 argument", "2 arguments".
pub(crate) fn plural(count: usize, noun: &str) -> String {
    if count == 1 { format!("1 {noun}") } else { format!("{count} {noun}s") }
}
