//! Exact integers and decimals, computed with doubles.
//!
//! A decimal of up to 15 digits is represented by the nearest double, which keeps order and equality. Results are rounded
//! back to their scale. Values of wider types may be strings; where one really has too many digits, the term fails.

use photondb_sql_plan::Expr;
use photondb_sql_value::{Kind, Result, Type, Value};
use photondb_table::ScalarType;

use super::{Compiler, Failure, Term, non_finite};
use crate::types::{NUMBER_DIGITS_MAX, declared_type};

/// Arithmetic on a wide type is refused if fewer digits than this remain before the point.
const WHOLE_DIGITS_MIN: u32 = 9;

/// The maximum numbers of digits of a value.
#[derive(Clone, Copy)]
pub(super) struct Digits {
    /// Before the point.
    pub whole: u32,
    /// After the point.
    pub scale: u32,
    /// Whether SQL shows every value with this scale.
    pub is_uniform: bool,
}

impl Digits {
    pub const fn integer(whole: u32) -> Self {
        Self { whole, scale: 0, is_uniform: true }
    }

    /// Those of a stored column.
    pub fn from_type(ty: Type) -> Option<Self> {
        match declared_type(ty).ok().filter(|declared| !declared.is_array)?.scalar {
            ScalarType::SmallInt => Some(Self::integer(5)),
            ScalarType::Integer => Some(Self::integer(10)),
            ScalarType::BigInt => Some(Self::integer(19)),
            ScalarType::Numeric { precision, scale } => {
                Some(Self { whole: precision - scale, scale, is_uniform: true })
            }
            // Any numbers that make it too wide for doubles will do.
            ScalarType::UnconstrainedNumeric => Some(Self { whole: 28, scale: 28, is_uniform: false }),
            _ => None,
        }
    }

    /// Those of a choice among some terms.
    pub fn covering(terms: &[Term]) -> Option<Self> {
        terms.iter().filter_map(|term| term.digits).reduce(|left, right| Self {
            whole: left.whole.max(right.whole),
            scale: left.scale.max(right.scale),
            is_uniform: left.is_uniform && right.is_uniform && left.scale == right.scale,
        })
    }

    pub fn is_wide(self) -> bool {
        self.whole + self.scale > NUMBER_DIGITS_MAX
    }
}

impl Term {
    pub(super) fn with_digits(self, digits: Digits) -> Self {
        Self { digits: Some(digits), ..self }
    }

    /// The constant NULL has none.
    fn digits(&self) -> Digits {
        self.digits.unwrap_or(Digits::integer(0))
    }

    /// Whether equal values may have different forms.
    pub fn is_wide(&self) -> bool {
        self.digits().is_wide()
    }
}

/// The term for an integer or a decimal.
pub(super) fn literal(value: &Value) -> Option<Term> {
    let text = match value {
        Value::Int(integer) => integer.to_string(),
        Value::Numeric(decimal) => decimal.to_string(),
        _ => return None,
    };
    let (whole, fraction) = text.split_once('.').unwrap_or((&text, ""));
    let digits = Digits {
        whole: whole.trim_start_matches(['-', '0']).len() as u32,
        scale: fraction.len() as u32,
        is_uniform: true,
    };
    let stored = match value {
        Value::Int(integer) if integer.unsigned_abs() > 1 << f64::MANTISSA_DIGITS => {
            format!("\"{}{:019}\"", if *integer < 0 { "-" } else { "" }, integer.unsigned_abs())
        }
        Value::Numeric(_) if digits.is_wide() => format!("\"{text}\""),
        _ => text,
    };
    Some(Term::required(format!("r.expr({stored})")).with_digits(digits))
}

impl Compiler<'_> {
    /// Compares the variables of two numbers. `None` if they can be compared as they are.
    pub(super) fn compare_numbers(
        &mut self,
        method: &str,
        operands: &[Term; 2],
        names: &[String; 2],
    ) -> Option<String> {
        let [left, right] = operands.each_ref().map(Term::digits);
        if !left.is_wide() && !right.is_wide() {
            return None;
        }
        let [first, second] = names.each_ref().map(|name| format!("{name}.coerceTo(\"number\")"));
        let nearest = format!("{first}.{method}({second})");
        // Rounding keeps the order, so only equal doubles are in doubt.
        if left.whole.min(right.whole) + left.scale.max(right.scale) <= NUMBER_DIGITS_MAX {
            return Some(nearest);
        }
        let is_short = |name| {
            format!(
                "{name}.typeOf().eq(\"NUMBER\").or({name}.match(\"^-?[0.]*([0-9][.]?){{0,{NUMBER_DIGITS_MAX}}}[0.]*$\"))"
            )
        };
        let [one, other] = names;
        let is_certain = format!(
            "r.or({first}.ne({second}), {one}.eq({other}), {}.and({}))",
            is_short(one),
            is_short(other)
        );
        Some(format!("r.branch({is_certain}, {nearest}, {})", self.raise(Failure::Inexact)))
    }

    /// The value as a number of at most 15 digits.
    pub(super) fn narrowed(&mut self, term: Term) -> Result<Term> {
        let digits = term.digits();
        if !digits.is_wide() {
            return Ok(term);
        }
        let whole = NUMBER_DIGITS_MAX.saturating_sub(digits.scale);
        if whole < WHOLE_DIGITS_MIN {
            let error = self.refusal(format!("arithmetic with more than {NUMBER_DIGITS_MAX} digits"));
            return Err(error.with_hint("Declare the columns with fewer digits, such as numeric(12, 2)."));
        }
        let number = self.strict([term], |[value]| format!("{value}.coerceTo(\"number\")"));
        let end = 10i64.pow(whole);
        Ok(self.within(number, 1 - end, end, Failure::Inexact).with_digits(Digits { whole, ..digits }))
    }

    fn within(&mut self, term: Term, start: i64, end: i64, failure: Failure) -> Term {
        let failure = self.raise(failure);
        self.strict([term], |[value]| {
            format!("r.branch({value}.ge({start}).and({value}.lt({end})), {value}, {failure})")
        })
    }

    /// A computed number, which fails where its type would overflow.
    fn fitted(&mut self, term: Term, ty: Type) -> Result<Term> {
        let (bits, whole) = match ty.kind {
            Kind::Int2 => (15, 5),
            Kind::Int4 => (31, 10),
            _ => return self.narrowed(term),
        };
        if term.digits().whole < whole {
            return Ok(term);
        }
        Ok(self
            .within(term, -(1 << bits), 1 << bits, Failure::OutOfRange)
            .with_digits(Digits::integer(whole)))
    }

    fn number(&mut self, expr: &Expr) -> Result<Term> {
        let term = self.term(expr)?;
        self.narrowed(term)
    }

    pub(super) fn arithmetic(&mut self, operator: &str, left: &Expr, right: &Expr, ty: Type) -> Result<Term> {
        if ty.kind == Kind::Float4 || ty.kind == Kind::Numeric && matches!(operator, "/" | "%") {
            return Err(self.refusal(format!("the operator {operator} for {ty}")));
        }
        let operands = [self.number(left)?, self.number(right)?];
        let [first, second] = operands.each_ref().map(Term::digits);
        let (method, whole, scale) = match operator {
            "+" => ("add", first.whole.max(second.whole) + 1, first.scale.max(second.scale)),
            "-" => ("sub", first.whole.max(second.whole) + 1, first.scale.max(second.scale)),
            "*" => ("mul", first.whole + second.whole, first.scale + second.scale),
            "/" => ("div", first.whole, 0),
            _ => ("mod", second.whole, 0),
        };
        let may_divide_by_zero =
            matches!(method, "div" | "mod") && !matches!(self.constant(right)?, Some(Value::Int(1..)));
        let failure = may_divide_by_zero.then(|| self.raise(Failure::DivisionByZero));
        let result = self.strict(operands, |[left, right]| {
            let result = match method {
                "div" if ty.kind.is_integer() => format!("{left}.sub({left}.mod({right})).div({right})"),
                _ if scale > 0 => format!("{left}.{method}({right}).mul(1e{scale}).round().div(1e{scale})"),
                _ => format!("{left}.{method}({right})"),
            };
            let result = if ty.kind == Kind::Float8 {
                non_finite::binary(method, [left, right], &result)
            } else {
                result
            };
            match failure {
                Some(failure) => format!("r.branch({right}.eq(0), {failure}, {result})"),
                None => result,
            }
        });
        if ty.kind == Kind::Float8 {
            self.can_fail = true;
            return Ok(result);
        }
        self.fitted(
            result.with_digits(Digits { whole, scale, is_uniform: first.is_uniform && second.is_uniform }),
            ty,
        )
    }

    /// `-`, `abs`, `floor` or `ceil`.
    pub(super) fn unary_arithmetic(&mut self, name: &str, operand: &Expr) -> Result<Term> {
        let number = self.number(operand)?;
        let keeps_scale = matches!(name, "-" | "abs");
        let digits =
            number.digits.map(|digits| if keeps_scale { digits } else { Digits::integer(digits.whole + 1) });
        let is_float = matches!(operand.ty.kind, Kind::Float4 | Kind::Float8);
        let result = self.strict([number], |[value]| {
            let finite = match name {
                "-" => format!("{value}.mul(-1)"),
                "abs" => format!("r.branch({value}.lt(0), {value}.mul(-1), {value})"),
                _ => format!("{value}.{name}()"),
            };
            if is_float { non_finite::unary(name, value, &finite) } else { finite }
        });
        self.fitted(Term { digits, ..result }, operand.ty)
    }

    pub(super) fn cast_number(&mut self, operand: &Expr, to: Type) -> Result<Option<Term>> {
        let term = self.term(operand)?;
        Ok(Some(match (operand.ty.kind, to.kind) {
            (Kind::Bool, Kind::Int4) => self
                .strict([term], |[value]| format!("r.branch({value}, 1, 0)"))
                .with_digits(Digits::integer(1)),
            (Kind::Int2, Kind::Int4) | (Kind::Int2 | Kind::Int4, Kind::Int8) => term,
            (Kind::Int2 | Kind::Int4 | Kind::Int8, Kind::Numeric) if to.modifier < 0 => term,
            (Kind::Int2 | Kind::Int4 | Kind::Int8 | Kind::Numeric, Kind::Float8) => {
                self.strict([term], |[value]| format!("{value}.coerceTo(\"number\")"))
            }
            (Kind::Int4 | Kind::Int8 | Kind::Numeric, Kind::Int2 | Kind::Int4 | Kind::Int8) => {
                let digits = Digits::integer(term.digits().whole + 1);
                let number = self.narrowed(term)?;
                let rounded = self.strict([number], |[value]| format!("{value}.round()"));
                self.fitted(rounded.with_digits(digits), to)?
            }
            // A real is stored with its shortest digits. Veltkamp's splitting rounds that to 24 bits again.
            (Kind::Float4, Kind::Float8) => self.strict([term], |[value]| {
                let scaled =
                    format!("{value}.mul({})", (1u64 << (f64::MANTISSA_DIGITS - f32::MANTISSA_DIGITS)) + 1);
                format!(
                    "r.branch({value}.typeOf().eq(\"NUMBER\"), {scaled}.sub({scaled}.sub({value})), {value})"
                )
            }),
            _ => return Ok(None),
        }))
    }
}
