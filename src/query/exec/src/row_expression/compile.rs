//! Compiling the body of a function.

mod arrays;

use std::sync::Arc;

use photondb_base::stack::descend;
use photondb_datum::{Datum, FieldLookup, Text};
use photondb_plan::{Call, Expression, FunctionTemplate, Operation, Slot};
use photondb_reql::TermType as T;

use super::matching::{RowPattern, RowValuePattern, VALUES_MAX};
use super::strings::any_of;
use super::{Arithmetic, Comparison, RowExpression};
use crate::environment::Environment;
use crate::evaluate;
use crate::frame::Frame;
use crate::path::Path;
use crate::pattern::ValuePattern;
use crate::terms::string::Alternatives;
use crate::typed::Conversion;
use crate::value::integer;

/// Maximum nesting of compiled terms.
const DEPTH_MAX: usize = 32;
/// The field of pseudo-types, which need checks.
const PSEUDO_TYPE_FIELD: &str = "$reql_type$";

/// Compiles a closure. Returns `None` if it contains terms that only the evaluator supports.
pub(crate) fn compile(
    env: &Arc<Environment>,
    template: &FunctionTemplate,
    captures: &[Datum],
) -> Option<RowExpression> {
    Compiler::new(env, captures).expression(&template.body, 0)
}

/// Compiles the object that a closure returns, as a pattern for its argument.
pub(crate) fn compile_pattern(
    env: &Arc<Environment>,
    template: &FunctionTemplate,
    captures: &[Datum],
) -> Option<RowPattern> {
    let Operation::Call(call) = &template.body.operation else { return None };
    let mut values = Vec::new();
    let fields = Compiler::new(env, captures).wanted_fields(call, &mut values, 0)?;
    Some(RowPattern { fields, values })
}

/// Compiles the body of one function.
struct Compiler<'a> {
    env: &'a Arc<Environment>,
    /// The values of the captured variables, as far as they are the same for all rows.
    captures: &'a [Datum],
    /// In an inner function, the captured variables that are parameters of the compiled expression, with their positions.
    captured_rows: Option<&'a [Option<usize>]>,
    /// The argument of an inner function that is compiled for one element of a constant array. Otherwise empty.
    arguments: &'a [Datum],
}

impl<'a> Compiler<'a> {
    fn new(env: &'a Arc<Environment>, captures: &'a [Datum]) -> Self {
        Self { env, captures, captured_rows: None, arguments: &[] }
    }

    /// The position of a variable among the parameters of the compiled expression. `None` if it is constant.
    fn parameter(&self, slot: Slot) -> Option<usize> {
        match slot {
            Slot::Parameter(position) => self.arguments.is_empty().then_some(position.into()),
            Slot::Capture(position) => *self.captured_rows?.get(usize::from(position))?,
        }
    }

    /// Whether the value of an expression depends on the rows.
    fn varies(&self, expression: &Expression) -> bool {
        reads_any(expression, &|slot| self.parameter(slot).is_some())
    }

    /// The values of the constant variables.
    fn frame(&self) -> Frame<'a> {
        Frame::new(self.captures, self.arguments)
    }

    fn expression(&self, expression: &Expression, depth: usize) -> Option<RowExpression> {
        if expression.grouped || depth > DEPTH_MAX {
            return None;
        }
        match &expression.operation {
            Operation::Constant(datum) => Some(RowExpression::Constant(datum.clone())),
            Operation::Variable(slot) => Some(match self.parameter(*slot) {
                Some(position) => RowExpression::Parameter(position),
                None => RowExpression::Constant(self.frame().read(*slot, false)),
            }),
            Operation::Placeholder(position) => self.env.binding(*position).ok().map(RowExpression::Constant),
            Operation::Function(_) | Operation::StrayLiteral(_) => None,
            Operation::Call(_) if !self.varies(expression) => self.constant(expression),
            Operation::Call(call) if call.spliced => None,
            Operation::Call(call) => self.call(call, depth + 1),
        }
    }

    /// Evaluates an expression that is the same for each row once. If it fails, the evaluator has
    /// to raise the error when it reaches the expression.
    fn constant(&self, expression: &Expression) -> Option<RowExpression> {
        if !expression.determinism.allows_folding() {
            return None;
        }
        evaluate::datum(self.env, expression, self.frame()).ok().map(RowExpression::Constant)
    }

    fn call(&self, call: &Call, depth: usize) -> Option<RowExpression> {
        if call.term == T::MakeObj {
            return self.fields(call, depth).map(RowExpression::Object);
        }
        if !call.options.is_empty() {
            return None;
        }
        let boxed = |position| self.operand(call.arguments.get(position)?, depth).map(Box::new);
        let all = || self.operands(&call.arguments, depth);
        let compared = || self.unconverted(&call.arguments, depth).or_else(all);
        Some(match call.term {
            T::GetField => RowExpression::Field(boxed(0)?, lookup(call)?),
            T::Bracket => match constant_argument(call, 1)? {
                Datum::String(_) => RowExpression::Field(boxed(0)?, lookup(call)?),
                index => RowExpression::Item(boxed(0)?, integer(index).ok()?),
            },
            T::Nth => RowExpression::Item(boxed(0)?, integer(constant_argument(call, 1)?).ok()?),
            T::Eq => equal(all()?),
            T::Ne => RowExpression::Comparison(Comparison::NotEqual, all()?),
            T::Lt => RowExpression::Comparison(Comparison::Less, compared()?),
            T::Le => RowExpression::Comparison(Comparison::LessOrEqual, compared()?),
            T::Gt => RowExpression::Comparison(Comparison::Greater, compared()?),
            T::Ge => RowExpression::Comparison(Comparison::GreaterOrEqual, compared()?),
            T::Add => RowExpression::Arithmetic(Arithmetic::Add, all()?),
            T::Sub => RowExpression::Arithmetic(Arithmetic::Subtract, all()?),
            T::Mul => RowExpression::Arithmetic(Arithmetic::Multiply, all()?),
            T::Div => RowExpression::Arithmetic(Arithmetic::Divide, all()?),
            T::Mod => RowExpression::Arithmetic(Arithmetic::Modulo, all()?),
            T::Floor => RowExpression::Rounded(f64::floor, boxed(0)?),
            T::Ceil => RowExpression::Rounded(f64::ceil, boxed(0)?),
            T::Round => RowExpression::Rounded(f64::round, boxed(0)?),
            T::ToEpochTime => RowExpression::EpochTime(boxed(0)?),
            T::Year => RowExpression::DatePart(|parts| parts.date.year as f64, boxed(0)?),
            T::Month => RowExpression::DatePart(|parts| parts.date.month.into(), boxed(0)?),
            T::Day => RowExpression::DatePart(|parts| parts.date.day.into(), boxed(0)?),
            T::DayOfWeek => RowExpression::DatePart(|parts| parts.day_of_week().into(), boxed(0)?),
            T::DayOfYear => RowExpression::DatePart(|parts| parts.day_of_year().into(), boxed(0)?),
            T::Date => RowExpression::Date(boxed(0)?),
            T::During => self.during(&call.arguments, depth)?,
            T::CoerceTo if matches!(conversion(call)?, Conversion::Number | Conversion::Addend) => {
                RowExpression::NoString(boxed(0)?)
            }
            T::Not => RowExpression::Not(boxed(0)?),
            T::And => RowExpression::And(all()?),
            T::Or => any_of(all()?),
            T::Default => RowExpression::Default(boxed(0)?, boxed(1)?),
            T::Branch if call.arguments.len() % 2 == 1 => {
                RowExpression::Branch(self.parts(&call.arguments, depth)?)
            }
            T::Match => match *boxed(1)? {
                RowExpression::Constant(Datum::String(pattern)) => {
                    RowExpression::Match(boxed(0)?, Box::new(Alternatives::new(vec![pattern])))
                }
                pattern => RowExpression::MatchComputed(boxed(0)?, Box::new(pattern)),
            },
            T::Upcase => RowExpression::Case(str::make_ascii_uppercase, boxed(0)?),
            T::Downcase => RowExpression::Case(str::make_ascii_lowercase, boxed(0)?),
            T::HasFields => RowExpression::HasFields(boxed(0)?, path(call)?),
            T::Contains => self.contains(&call.arguments, depth)?,
            T::Count | T::IsEmpty => self.size(call, depth)?,
            T::MakeArray if call.arguments.len() <= self.env.options.array_size_max => {
                RowExpression::Array(self.parts(&call.arguments, depth)?)
            }
            T::Pluck => RowExpression::Pluck(boxed(0)?, path(call)?),
            T::Without => RowExpression::Without(boxed(0)?, path(call)?),
            T::Merge if call.arguments.len() == 2 => {
                RowExpression::Merge(boxed(0)?, self.patch(call.arguments.get(1)?, depth)?)
            }
            _ => return None,
        })
    }

    /// The operands of a comparison of long numbers, without their conversions. Only strings need those.
    fn unconverted(&self, operands: &[Expression], depth: usize) -> Option<Vec<RowExpression>> {
        let unconverted = |operand: &Expression| {
            let Operation::Call(call) = &operand.operation else { return None };
            (call.term == T::CoerceTo && conversion(call)? == Conversion::Order).then_some(())?;
            Some(match self.operand(call.arguments.first()?, depth)? {
                RowExpression::Constant(value) if value.as_str().is_none() => RowExpression::Constant(value),
                value => RowExpression::NoString(Box::new(value)),
            })
        };
        operands.iter().map(unconverted).collect()
    }

    /// Compiles `during` with constant times as two comparisons of seconds.
    fn during(&self, arguments: &[Expression], depth: usize) -> Option<RowExpression> {
        let [time, start, end] = arguments else { return None };
        let compared = |relation, bound| {
            let RowExpression::Constant(bound) = self.operand(bound, depth)? else { return None };
            let seconds = RowExpression::Constant(bound.get("epoch_time").filter(|_| bound.is_time())?);
            // Only fields are compiled twice, or nested terms would take exponential time.
            let time = self.operand(time, depth).filter(RowExpression::is_path)?;
            Some(RowExpression::Comparison(relation, vec![RowExpression::EpochTime(Box::new(time)), seconds]))
        };
        Some(RowExpression::And(vec![
            compared(Comparison::GreaterOrEqual, start)?,
            compared(Comparison::Less, end)?,
        ]))
    }

    /// Compiles parts of a value, which may have to be built.
    fn parts(&self, expressions: &[Expression], depth: usize) -> Option<Vec<RowExpression>> {
        expressions.iter().map(|expression| self.expression(expression, depth)).collect()
    }

    fn operands(&self, expressions: &[Expression], depth: usize) -> Option<Vec<RowExpression>> {
        expressions.iter().map(|expression| self.operand(expression, depth)).collect()
    }

    /// Compiles an expression whose value is only read.
    fn operand(&self, expression: &Expression, depth: usize) -> Option<RowExpression> {
        self.expression(expression, depth).filter(|operand| !operand.builds())
    }

    /// Compiles the fields of an object literal, sorted by name.
    fn fields(&self, call: &Call, depth: usize) -> Option<Vec<(Text, RowExpression)>> {
        let mut fields = Vec::with_capacity(call.options.len());
        for (name, value) in &call.options {
            fields.push((name.clone(), self.expression(value, depth)?));
        }
        sorted(fields)
    }

    /// Compiles the fields of an object literal as a pattern, sorted by name.
    fn wanted_fields(
        &self,
        call: &Call,
        values: &mut Vec<RowExpression>,
        depth: usize,
    ) -> Option<Vec<(FieldLookup, RowValuePattern)>> {
        if call.term != T::MakeObj || depth > DEPTH_MAX {
            return None;
        }
        let mut fields = Vec::with_capacity(call.options.len());
        for (name, expression) in &call.options {
            let wanted = match &expression.operation {
                Operation::Call(inner) if inner.term == T::MakeObj && self.varies(expression) => {
                    RowValuePattern::Object(self.wanted_fields(inner, values, depth + 1)?)
                }
                _ => match self.operand(expression, depth + 1)? {
                    RowExpression::Constant(datum) => RowValuePattern::Constant(ValuePattern::new(datum)),
                    value => {
                        values.push(value);
                        RowValuePattern::Value(values.len() - 1)
                    }
                },
            };
            fields.push((name.clone(), wanted));
        }
        let fields = sorted(fields)?;
        let fields = fields.into_iter().map(|(name, wanted)| (FieldLookup::new(name), wanted)).collect();
        (values.len() <= VALUES_MAX).then_some(fields)
    }

    /// Compiles the fields that are merged into an object. None of them may be an object.
    fn patch(&self, expression: &Expression, depth: usize) -> Option<Vec<(Text, RowExpression)>> {
        match &expression.operation {
            Operation::Call(call) if call.term == T::MakeObj => {
                self.fields(call, depth + 1).filter(|fields| fields.iter().all(|(_, value)| !value.builds()))
            }
            _ => match self.expression(expression, depth)? {
                RowExpression::Constant(Datum::Object(object)) if !object.is_pseudo() => sorted(
                    object.iter().map(|(name, value)| (name, RowExpression::Constant(value))).collect(),
                ),
                _ => None,
            },
        }
    }
}

fn equal(mut operands: Vec<RowExpression>) -> RowExpression {
    if let [RowExpression::Case(..), _] | [_, RowExpression::Case(..)] = operands[..] {
        return RowExpression::SameText(Box::new(operands.remove(0)), Box::new(operands.remove(0)));
    }
    RowExpression::Comparison(Comparison::Equal, operands)
}

/// Sorts fields by name. Returns `None` if one of them needs checks.
fn sorted<T>(mut fields: Vec<(Text, T)>) -> Option<Vec<(Text, T)>> {
    fields.sort_by(|(left, _), (right, _)| left.cmp(right));
    let plain = fields.iter().all(|(name, _)| name.as_str() != PSEUDO_TYPE_FIELD);
    let distinct = fields.windows(2).all(|pair| pair[0].0 != pair[1].0);
    (plain && distinct).then_some(fields)
}

fn constant_argument(call: &Call, position: usize) -> Option<&Datum> {
    match &call.arguments.get(position)?.operation {
        Operation::Constant(datum) => Some(datum),
        _ => None,
    }
}

fn conversion(call: &Call) -> Option<Conversion> {
    Conversion::from_name(constant_argument(call, 1)?.as_str()?)
}

fn lookup(call: &Call) -> Option<FieldLookup> {
    match constant_argument(call, 1)? {
        Datum::String(name) => Some(FieldLookup::new(name.clone())),
        _ => None,
    }
}

/// The path in the arguments after the first one.
fn path(call: &Call) -> Option<Path> {
    let arguments: Option<Vec<Datum>> =
        (1..call.arguments.len()).map(|position| constant_argument(call, position).cloned()).collect();
    Path::of_arguments(&arguments?).ok()
}

/// Whether an expression uses a variable.
pub(crate) fn reads(expression: &Expression, variable: Slot) -> bool {
    reads_any(expression, &|slot| slot == variable)
}

pub(crate) fn reads_any(expression: &Expression, wanted: &dyn Fn(Slot) -> bool) -> bool {
    match &expression.operation {
        Operation::Constant(_) | Operation::Placeholder(_) | Operation::StrayLiteral(None) => false,
        Operation::Variable(slot) => wanted(*slot),
        Operation::Function(template) => template.captures.iter().any(|capture| wanted(capture.slot)),
        // A query may be nested more deeply than a thread's stack allows.
        Operation::Call(call) | Operation::StrayLiteral(Some(call)) => descend(usize::MAX, || {
            call.arguments.iter().any(|argument| reads_any(argument, wanted))
                || call.options.iter().any(|(_, option)| reads_any(option, wanted))
        }),
    }
}
