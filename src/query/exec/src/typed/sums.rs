//! Sums and averages of declared decimals and of `bigint`. A sum is exact, or fails if no double holds it.
//!
//! The rewriter marks their addends with [`Conversion::Addend`]. The evaluator then adds those up in a [`DecimalSum`].

use photondb_datum::Datum;
use photondb_plan::Operation;
use photondb_reql::{TermId, TermType as T};
use photondb_table::{Decimal, ScalarType};

use super::arithmetic::{Scaled, apply};
use super::comparisons::Need;
use super::rewriter::{Rewriter, Typed};
use super::shape::Shape;
use super::values::{EXACT_INTEGER_MAX, operand, too_many_digits};
use super::{Conversion, Result};
use crate::error;
use crate::function::{Definition, Function};
use crate::value::wrong_type;

impl Rewriter<'_> {
    /// Copies `sum` or `avg`. `None` if it has to stay a plain one.
    pub(super) fn exact_sum(&mut self, id: TermId, term: T, input: &Typed) -> Result<Option<Typed>> {
        let arguments = &self.source.args(id)[1..];
        if !self.has_current_conversions() || !self.source.optargs(id).is_empty() {
            return Ok(None);
        }

        let row = input.shape.element();
        let selector = match arguments {
            [selector] => self.selector(*selector, &row, Need::Addend, &Shape::Plain)?,
            [] if self.addend_scale(&row).is_some() => {
                let id = self.add_function(|this, variable| {
                    let value = Typed { id: this.add_variable(variable), shape: row.clone() };
                    Ok(this.addend(value))
                })?;
                Typed { id, shape: row }
            }
            _ => return Ok(None),
        };
        let units = self.add(term, [input.id, selector.id]);
        let Some(scale @ 1..) = self.addend_scale(&selector.shape) else {
            return Ok(Some(Typed { id: units, shape: Shape::Literal }));
        };

        let unscale = self.add_function(|this, variable| {
            let units = this.add_variable(variable);
            if term == T::Avg {
                let factor = this.literal(factor(scale));
                return Ok(this.add(T::Div, [units, factor]));
            }
            let parts = [units, this.literal(scale)];
            let parts = this.add(T::MakeArray, parts);
            Ok(this.coerce(parts, Conversion::Total))
        })?;
        Ok(Some(Typed { id: self.add(T::Funcall, [unscale, units]), shape: Shape::Literal }))
    }

    /// By how many digits values are shifted before they are added up exactly. `None` if they are added as doubles.
    pub(super) fn addend_scale(&self, shape: &Shape) -> Option<u32> {
        match shape {
            Shape::Long(_) if !shape.has_decimals() => Some(0),
            // A changefeed keeps a binary sum, and no term may come between that and `changes`.
            _ if self.is_feed => None,
            Shape::Long(_) => Some(0),
            // Cached columns add up whole numbers without reading their digits.
            Shape::Spelled { scalar: ScalarType::Numeric { scale, .. }, is_stored: true } => Some(*scale),
            _ => None,
        }
    }

    /// What is added up for a value.
    pub(super) fn addend(&mut self, value: Typed) -> TermId {
        let units = match self.addend_scale(&value.shape) {
            None => return self.needed(value, Need::Number, &Shape::Plain),
            Some(0) => value.id,
            Some(scale) => {
                let factor = self.literal(factor(scale));
                let shifted = self.add(T::Mul, [value.id, factor]);
                self.add(T::Round, [shifted])
            }
        };
        self.coerce(units, Conversion::Addend)
    }
}

fn factor(scale: u32) -> Datum {
    Datum::Number(10u64.pow(scale) as f64)
}

/// The number for a sum of shifted values.
pub(super) fn total(units: &Datum, scale: &Datum) -> error::Result<Datum> {
    let units = units.as_number().ok_or_else(|| wrong_type("NUMBER", units))?;
    operand(format!("{units}e-{}", scale.as_number().unwrap_or_default()).into())
}

/// Whether the rewriter has marked the results of a function for a [`DecimalSum`].
pub(crate) fn returns_addends(function: &Function) -> bool {
    let Definition::Closure(template, _) = function.definition() else { return false };
    let Operation::Call(call) = &template.body.operation else { return false };
    let name = call.arguments.get(1).map(|name| &name.operation);
    call.term == T::CoerceTo
        && matches!(name, Some(Operation::Constant(name)) if name.as_str() == Some(Conversion::Addend.name()))
}

/// A sum of decimals that does not depend on their order.
pub(crate) struct DecimalSum {
    /// `None` once it has needed more than 38 digits. The exponent is never positive.
    exact: Option<Scaled>,
    /// The same with doubles, from which an average is taken then.
    rounded: f64,
    count: u64,
}

impl DecimalSum {
    pub(crate) fn new() -> Self {
        Self { exact: Some((0, 0)), rounded: 0.0, count: 0 }
    }

    /// Whether doubles add up so many numbers like this one without an error.
    pub(crate) fn is_small_integer(number: f64, count: usize) -> bool {
        number.abs() * count as f64 <= EXACT_INTEGER_MAX && number as i64 as f64 == number
    }

    /// Adds a number, or a string with its digits.
    pub(crate) fn add(&mut self, value: &Datum) -> error::Result<()> {
        if let Datum::Number(number) = value
            && Self::is_small_integer(*number, 1)
        {
            self.add_integers(*number, 1);
            return Ok(());
        }

        let decimal = Decimal::from_value(value.view()).ok_or_else(|| wrong_type("NUMBER", value))?;
        let nearest = value.as_number().or_else(|| value.as_str()?.parse().ok()).unwrap_or_default();
        self.merge(&Self { exact: decimal.to_scaled(), rounded: nearest, count: 1 });
        Ok(())
    }

    /// Adds the sum of some [small integers](Self::is_small_integer).
    pub(crate) fn add_integers(&mut self, sum: f64, count: u64) {
        self.merge(&Self { exact: Some(((sum as i64).into(), 0)), rounded: sum, count });
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.exact = match (self.exact, other.exact) {
            (Some((left, 0)), Some((right, 0))) => left.checked_add(right).map(|sum| (sum, 0)),
            (Some(left), Some(right)) => apply("+", left, right),
            _ => None,
        };
        self.rounded += other.rounded;
        self.count += other.count;
    }

    fn digits(&self) -> Option<String> {
        self.exact.map(|(mantissa, exponent)| format!("{mantissa}e{exponent}"))
    }

    pub(crate) fn sum(&self) -> error::Result<Datum> {
        match self.exact {
            Some((whole, 0)) if whole.unsigned_abs() <= EXACT_INTEGER_MAX as u128 => {
                Ok(Datum::Number(whole as f64))
            }
            _ => operand(self.digits().ok_or_else(too_many_digits)?.into()),
        }
    }

    /// `None` without any addend.
    pub(crate) fn average(&self) -> Option<f64> {
        let sum = self.digits().and_then(|digits| digits.parse().ok()).unwrap_or(self.rounded);
        (self.count > 0).then(|| sum / self.count as f64)
    }

    /// Two doubles that add up to it, exactly if it is a `bigint`.
    pub(crate) fn to_doubles(&self) -> [f64; 2] {
        let Some((whole, 0)) = self.exact else { return [self.rounded, 0.0] };
        let nearest = whole as f64;
        [nearest, (whole - nearest as i128) as f64]
    }

    /// The form in which it leaves a shard.
    pub(crate) fn to_datum(&self) -> Datum {
        let digits = self.digits().map_or(Datum::Null, Datum::from);
        Datum::array([digits, Datum::Number(self.rounded), Datum::Number(self.count as f64)])
    }

    /// The inverse of [`to_datum`](Self::to_datum).
    pub(crate) fn from_datum(datum: &Datum) -> Option<Self> {
        let parts = datum.as_array()?;
        let exact = match parts.get(0)?.as_str() {
            Some(digits) => {
                let (mantissa, exponent) = digits.split_once('e')?;
                Some((mantissa.parse().ok()?, exponent.parse().ok()?))
            }
            None => None,
        };
        Some(Self { exact, rounded: parts.get(1)?.as_number()?, count: parts.get(2)?.as_number()? as u64 })
    }
}
