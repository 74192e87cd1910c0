//! Compiling bound expressions to ReQL text, for the functions that tables store.
//!
//! A term returns the stored form of its value, and null for NULL. It never reads a missing field, so SQL's three-valued
//! logic is explicit in it. Text of users only occurs in string literals. What would not be exact is refused.

mod functions;
mod members;
mod non_finite;
mod numbers;
mod patterns;
mod times;
mod view;

use std::collections::HashMap;

use photondb_datum::{Datum, json, pseudo};
use photondb_sql_functions::Volatility;
use photondb_sql_plan::{ColumnId, Comparison, Expr, ExprKind, TableColumn};
use photondb_sql_value::{CastContext, Error, Kind, Result, SqlState, Type, Value, stored};

pub(crate) use self::functions::ASCII_CASE_METHODS;
use self::numbers::Digits;
pub(crate) use self::times::{depends_on_zone, is_cast_of_now};
pub(crate) use self::view::LiveView;
use crate::host::Host;

/// The purpose of a compiler for checks.
pub(crate) const CHECK: &str = "CHECK";
/// Maximum depth of a compiled expression.
const DEPTH_MAX: usize = 24;

/// The errors that compiled functions raise.
#[derive(Clone, Copy)]
pub(crate) enum Failure {
    DivisionByZero,
    OutOfRange,
    Inexact,
}

impl Failure {
    const ALL: [Self; 3] = [Self::DivisionByZero, Self::OutOfRange, Self::Inexact];

    fn description(self) -> (SqlState, &'static str) {
        match self {
            Self::DivisionByZero => (SqlState::DIVISION_BY_ZERO, "division by zero"),
            Self::OutOfRange => (SqlState::NUMERIC_VALUE_OUT_OF_RANGE, "integer out of range"),
            Self::Inexact => {
                (SqlState::FEATURE_NOT_SUPPORTED, "a check cannot compute exactly with this value")
            }
        }
    }

    fn term(self) -> String {
        format!("r.error({})", quoted(self.description().1))
    }

    /// Whether the text of a compiled function can raise one.
    pub fn is_raised_by(function: &str) -> bool {
        Self::ALL.iter().any(|failure| function.contains(&failure.term()))
    }

    /// The error that this argument of `r.error` stands for. Stored checks contain these constants, so they cannot change.
    pub fn from_raised(constant: &str) -> Option<Error> {
        let all = Self::ALL.map(Self::description);
        all.into_iter().find(|(_, text)| *text == constant).map(|(state, text)| Error::new(state, text))
    }
}

/// A compiled expression.
#[derive(Clone)]
pub(crate) struct Term {
    pub text: String,
    pub is_nullable: bool,
    /// The range of an integer or a decimal.
    digits: Option<Digits>,
}

impl Term {
    fn required(text: impl Into<String>) -> Self {
        Self { text: text.into(), is_nullable: false, digits: None }
    }

    /// Reads a column from a variable. It counts as nullable, so that the function outlives `NOT NULL`.
    fn column(variable: &str, column: &TableColumn) -> Self {
        let text = format!("{variable}({}).default(null)", quoted(&column.name));
        Self { text, is_nullable: true, digits: Digits::from_type(column.ty) }
    }
}

/// Compiles the expressions of one function.
pub(crate) struct Compiler<'a> {
    host: &'a dyn Host,
    /// What is compiled, for errors.
    purpose: &'static str,
    columns: HashMap<ColumnId, Term>,
    variables: usize,
    depth: usize,
    /// Whether a term raises an error for some values. Indexes and views would omit such rows.
    pub can_fail: bool,
}

/// A string literal of ReQL.
pub(crate) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Whether all functions of an expression depend only on their arguments.
pub(crate) fn is_immutable(expr: &Expr) -> bool {
    !matches!(&expr.kind, ExprKind::Call(function, _) if function.volatility != Volatility::Immutable)
        && !times::is_cast_of_now(expr)
        && expr.operands().into_iter().all(is_immutable)
}

fn is_independent(expr: &Expr) -> bool {
    !matches!(expr.kind, ExprKind::Column(_) | ExprKind::Parameter(_) | ExprKind::Subquery(..))
        && expr.operands().into_iter().all(is_independent)
}

/// Whether two values of a type are equal exactly if their stored forms are.
pub(crate) fn has_stored_equality(ty: Type) -> bool {
    !matches!(ty.kind, Kind::Interval | Kind::Json | Kind::Record)
}

/// Whether stored values have the order of a type that is no number.
fn has_stored_order(ty: Type) -> bool {
    use Kind::{Bool, Bytea, Date, Float4, Float8, Time, Timestamp, Timestamptz, Uuid};
    !ty.is_array
        && (ty.kind.is_string()
            || matches!(
                ty.kind,
                Bool | Bytea | Float4 | Float8 | Uuid | Time | Date | Timestamp | Timestamptz
            ))
}

impl<'a> Compiler<'a> {
    /// A compiler for expressions that read these columns from the variable `row`.
    pub fn new(host: &'a dyn Host, purpose: &'static str, columns: &[TableColumn]) -> Self {
        let columns =
            (0..).zip(columns).map(|(id, column)| (ColumnId(id), Term::column("row", column))).collect();
        Self { host, purpose, columns, variables: 0, depth: 0, can_fail: false }
    }

    /// The value of an expression that is always the same.
    pub fn constant(&self, expr: &Expr) -> Result<Option<Value>> {
        match &expr.kind {
            ExprKind::Literal(value) => Ok(Some(value.clone())),
            _ if is_independent(expr) && is_immutable(expr) => {
                self.host.row_function(expr, &[])?(&[]).map(Some)
            }
            _ => Ok(None),
        }
    }

    pub fn term(&mut self, expr: &Expr) -> Result<Term> {
        if let Some(value) = self.constant(expr)? {
            return self.literal(&value, expr.ty);
        }
        if self.depth == DEPTH_MAX {
            return Err(self.refusal(format!("an expression with more than {DEPTH_MAX} levels")));
        }
        self.depth += 1;
        let term = self.compound(expr);
        self.depth -= 1;
        term
    }

    pub fn refusal(&self, what: impl std::fmt::Display) -> Error {
        Error::unsupported(format!("{what} in {}", self.purpose))
    }

    fn compound(&mut self, expr: &Expr) -> Result<Term> {
        let equal = |left: &Expr, right: &Expr| {
            Expr::predicate(ExprKind::Compare(
                Comparison::Equal,
                Box::new(left.clone()),
                Box::new(right.clone()),
            ))
        };
        match &expr.kind {
            ExprKind::Column(id) => {
                self.columns.get(id).cloned().ok_or_else(|| self.refusal("an undeclared column"))
            }
            _ if times::is_cast_of_now(expr) => {
                Ok(Term::required(if expr.ty.kind == Kind::Date { "r.now().date()" } else { "r.now()" }))
            }
            ExprKind::Cast(operand, context) => self.cast(operand, expr.ty, *context),
            ExprKind::Call(function, arguments) => self.call(function.name, arguments, expr.ty),
            ExprKind::Compare(comparison, left, right) => self.compare(*comparison, left, right),
            ExprKind::Any(comparison, value, array) => self.any(*comparison, value, array),
            ExprKind::And(operands) | ExprKind::Or(operands) => {
                let terms = self.terms(operands)?;
                Ok(self.connect(terms, matches!(expr.kind, ExprKind::Or(_))))
            }
            ExprKind::Not(operand) => self.unary(operand, |value| format!("{value}.not()")),
            ExprKind::IsNull(operand) => {
                Ok(Term::required(format!("{}.eq(null)", self.unique_term(operand)?.text)))
            }
            ExprKind::Case(branches, otherwise) => self.case(branches, otherwise),
            // The operand is repeated, so it must be small.
            ExprKind::Switch(operand, branches, otherwise) if is_simple(operand) => {
                let branches: Vec<_> =
                    branches.iter().map(|(when, then)| (equal(operand, when), then.clone())).collect();
                self.case(&branches, otherwise)
            }
            ExprKind::NullIf(value, other) if is_simple(value) => {
                self.case(&[(equal(value, other), Expr::literal(Value::Null, expr.ty))], value)
            }
            ExprKind::Coalesce(operands) => {
                let terms = self.terms(operands)?;
                let texts = terms.iter().map(|term| term.text.clone());
                Ok(Term {
                    text: texts.reduce(|first, next| first + ".default(" + &next + ")").unwrap_or_default(),
                    is_nullable: terms.iter().all(|term| term.is_nullable),
                    digits: Digits::covering(&terms),
                })
            }
            ExprKind::Array(elements) if expr.ty.kind != Kind::Numeric => {
                let texts: Vec<String> = self.terms(elements)?.into_iter().map(|term| term.text).collect();
                Ok(Term::required(format!("r.expr([{}])", texts.join(", "))))
            }
            _ => Err(self.refusal("this form of expression")),
        }
    }

    fn terms(&mut self, operands: &[Expr]) -> Result<Vec<Term>> {
        operands.iter().map(|operand| self.term(operand)).collect()
    }

    fn literal(&self, value: &Value, ty: Type) -> Result<Term> {
        if let Some(number) = numbers::literal(value) {
            return Ok(number);
        }
        let datum = stored::to_datum(value, ty)?;
        let text = json::to_string(&datum).map_err(|error| Error::internal(error.to_string()))?;
        let text = match &datum {
            Datum::Object(time) if datum.is_time() && is_whole_milliseconds(pseudo::epoch_time(time)) => {
                format!("r.epochTime({})", pseudo::epoch_time(time))
            }
            _ if text.contains(pseudo::REQL_TYPE) => {
                return Err(self.refusal(format!("this constant of type {ty}")));
            }
            _ => format!("r.expr({text})"),
        };
        Ok(Term { text, is_nullable: value.is_null(), digits: None })
    }

    fn variable(&mut self) -> String {
        self.variables += 1;
        format!("v{}", self.variables)
    }

    fn raise(&mut self, failure: Failure) -> String {
        self.can_fail = true;
        failure.term()
    }

    /// Evaluates the operands once. The result is null if one of them is, and otherwise that of `body` for their variables.
    fn strict<const N: usize>(
        &mut self,
        operands: [Term; N],
        body: impl FnOnce([&str; N]) -> String,
    ) -> Term {
        let names: [String; N] = std::array::from_fn(|_| self.variable());
        let nullable = names.iter().zip(&operands).filter(|(_, operand)| operand.is_nullable);
        let tests: Vec<String> = nullable.map(|(name, _)| format!("{name}.eq(null), null")).collect();
        let body = body(names.each_ref().map(String::as_str));
        let body = if tests.is_empty() { body } else { format!("r.branch({}, {body})", tests.join(", ")) };
        let text = format!(
            "r.do({}, ({}) => {body})",
            operands.map(|operand| operand.text).join(", "),
            names.join(", ")
        );
        Term { text, is_nullable: !tests.is_empty(), digits: None }
    }

    fn unary(&mut self, operand: &Expr, body: impl FnOnce(&str) -> String) -> Result<Term> {
        let operand = self.term(operand)?;
        Ok(self.strict([operand], |[value]| body(value)))
    }

    fn binary(&mut self, left: &Expr, right: &Expr, body: impl FnOnce(&str, &str) -> String) -> Result<Term> {
        let operands = [self.term(left)?, self.term(right)?];
        Ok(self.strict(operands, |[left, right]| body(left, right)))
    }

    /// `OR` if `decisive` is true, otherwise `AND`. Operands after the one that decides are not evaluated.
    fn connect(&mut self, mut terms: Vec<Term>, decisive: bool) -> Term {
        if terms.len() < 2 {
            return terms.pop().unwrap_or_else(|| Term::required(format!("r.expr({})", !decisive)));
        }
        let second_half = terms.split_off(terms.len() / 2);
        let left = self.connect(terms, decisive);
        let right = self.connect(second_half, decisive);
        let [first, second] = [self.variable(), self.variable()];
        let rest =
            format!("{}.do({second} => r.branch({second}.eq({}), {first}, {second}))", right.text, !decisive);
        let text =
            format!("{}.do({first} => r.branch({first}.eq({decisive}), {decisive}, {rest}))", left.text);
        Term { text, is_nullable: left.is_nullable || right.is_nullable, digits: None }
    }

    fn case(&mut self, branches: &[(Expr, Expr)], otherwise: &Expr) -> Result<Term> {
        let mut parts = Vec::new();
        let mut results = vec![self.term(otherwise)?];
        for (condition, result) in branches {
            let result = self.term(result)?;
            parts.extend([self.term(condition)?.text, result.text.clone()]);
            results.push(result);
        }
        Ok(Term {
            text: format!("r.branch({}, {})", parts.join(", "), results[0].text),
            is_nullable: results.iter().any(|result| result.is_nullable),
            digits: Digits::covering(&results),
        })
    }

    fn compare(&mut self, comparison: Comparison, left: &Expr, right: &Expr) -> Result<Term> {
        let ty = left.ty;
        let method = match comparison {
            Comparison::Equal | Comparison::NotDistinct => "eq",
            Comparison::NotEqual | Comparison::Distinct => "ne",
            Comparison::Less => "lt",
            Comparison::LessOrEqual => "le",
            Comparison::Greater => "gt",
            Comparison::GreaterOrEqual => "ge",
        };
        let is_equality = matches!(method, "eq" | "ne");
        let is_number = Digits::from_type(ty).is_some();
        let operands = match times::is_measurable(ty) {
            true => [self.microseconds(left)?, self.microseconds(right)?],
            false
                if is_number
                    || has_stored_order(ty)
                    || is_equality && has_stored_equality(ty) && ty.kind != Kind::Numeric =>
            {
                [self.term(left)?, self.term(right)?]
            }
            false => return Err(self.refusal(format!("this comparison of {ty}"))),
        };
        let names = [self.variable(), self.variable()];
        let [first, second] = &names;
        let plain = format!("{first}.{method}({second})");
        let needs_conversion = is_number && !(is_equality && ty.kind.is_integer());
        let result = needs_conversion.then(|| self.compare_numbers(method, &operands, &names)).flatten();
        let is_strict = !matches!(comparison, Comparison::Distinct | Comparison::NotDistinct);
        let text = format!(
            "r.do({}, {}, ({first}, {second}) => r.branch({first}.eq(null).or({second}.eq(null)), {}, {}))",
            operands[0].text,
            operands[1].text,
            if is_strict { "null" } else { &plain },
            result.as_ref().unwrap_or(&plain)
        );
        Ok(Term { text, is_nullable: is_strict, digits: None })
    }

    fn any(&mut self, comparison: Comparison, value: &Expr, array: &Expr) -> Result<Term> {
        if comparison == Comparison::Equal && (value.ty.kind.is_string() || value.ty.kind.is_integer()) {
            let value = self.term(value)?.text;
            let name = self.variable();
            let found = self.unary(array, |array| {
                format!(
                    "{value}.do({name} => r.branch({array}.isEmpty(), false, {name}.eq(null), null, {array}.contains({name}), \
                     true, {array}.contains(null), null, false))"
                )
            })?;
            return Ok(Term { is_nullable: true, ..found });
        }
        let elements = match (self.constant(array)?, &array.kind) {
            (Some(Value::Array(values)), _) if is_simple(value) => {
                values.iter().map(|element| Expr::literal(element.clone(), array.ty.element())).collect()
            }
            (_, ExprKind::Array(elements)) if is_simple(value) => elements.clone(),
            _ => return Err(self.refusal("this form of ANY or IN")),
        };
        let terms =
            elements.iter().map(|element| self.compare(comparison, value, element)).collect::<Result<_>>()?;
        Ok(self.connect(terms, true))
    }

    fn cast(&mut self, operand: &Expr, to: Type, context: CastContext) -> Result<Term> {
        let from = operand.ty;
        // The column checks the length of a value that is assigned to it.
        let is_unlimited = to.modifier < 0 || context == CastContext::Assignment;
        let keeps_text = matches!(to.kind, Kind::Text | Kind::Varchar)
            && (from.kind.is_string() || matches!(from.kind, Kind::Uuid | Kind::Enum));
        if from.is_array == to.is_array && (keeps_text && is_unlimited || from.without_modifier() == to) {
            return self.term(operand);
        }
        let converted = match (from.is_array || to.is_array, times::is_instant(from) && times::is_instant(to))
        {
            (true, _) => None,
            (_, true) => self.cast_time(operand, to)?,
            _ => self.cast_number(operand, to)?,
        };
        converted.ok_or_else(|| self.refusal(format!("a cast from {from} to {to}")))
    }
}

/// Whether an expression has only columns, constants and immutable calls, whose terms repeat nothing.
fn is_simple(expr: &Expr) -> bool {
    matches!(expr.kind, ExprKind::Column(_) | ExprKind::Literal(_) | ExprKind::Cast(..) | ExprKind::Call(..))
        && is_immutable(expr)
        && expr.operands().into_iter().all(is_simple)
}

fn is_whole_milliseconds(seconds: f64) -> bool {
    pseudo::round_to_milliseconds(seconds) == seconds
}
