//! Sums of declared decimals and of `bigint`. They are exact, or fail if no double holds them.

use photondb_datum::Datum;
use photondb_reql::{TermId, TermType as T};
use photondb_table::{Decimal, ScalarType};

use super::arithmetic::apply;
use super::comparisons::Need;
use super::rewriter::{Rewriter, Typed};
use super::shape::Shape;
use super::values::{EXACT_INTEGER_MAX, operand, too_many_digits};
use super::{Conversion, Result};
use crate::error::EvalError;

/// How the values of a column are added up.
#[derive(Clone, Copy)]
enum Summation {
    /// As whole numbers of the last of so many digits after the point, which doubles add without errors.
    Units(u32),
    /// As strings of digits.
    Digits,
}

impl Summation {
    fn of(shape: &Shape) -> Option<Self> {
        match shape {
            Shape::Spelled { scalar: ScalarType::Numeric { scale, .. }, is_stored: true } => {
                Some(Self::Units(*scale))
            }
            Shape::Long(_) if shape.has_decimals() => Some(Self::Digits),
            Shape::Long(_) => Some(Self::Units(0)),
            _ => None,
        }
    }
}

impl Rewriter<'_> {
    /// Copies `sum`. `None` if it has to stay a plain one.
    pub(super) fn exact_sum(&mut self, id: TermId, input: &Typed, is_grouped: bool) -> Result<Option<Typed>> {
        // Stored functions keep their results, and servers of the last release lack these conversions.
        let is_adaptable =
            self.tables.is_some_and(|tables| tables.shards.is_some() && tables.state.is_upgraded());
        let arguments = &self.source.args(id)[1..];
        if !is_adaptable || self.is_feed || arguments.len() > 1 || !self.source.optargs(id).is_empty() {
            return Ok(None);
        }

        let row = input.shape.element();
        let selector = match arguments {
            [selector] => Some(self.selector(*selector, &row, Need::Addend, &Shape::Plain)?),
            _ => None,
        };
        let addend = selector.as_ref().map_or(&row, |selector| &selector.shape);
        let Some(summation) = Summation::of(addend) else {
            let ids = [input.id].into_iter().chain(selector.map(|selector| selector.id));
            return Ok(Some(Typed { id: self.add(T::Sum, ids), shape: Shape::Literal }));
        };
        let selector = match selector {
            Some(selector) => selector.id,
            None => self.add_function(|this, variable| {
                let value = Typed { id: this.add_variable(variable), shape: row.clone() };
                Ok(this.addend(value))
            })?,
        };

        let (sum, scale) = match summation {
            Summation::Units(scale) => (self.add(T::Sum, [input.id, selector]), scale),
            Summation::Digits => (self.sum_of_digits(input.id, selector, is_grouped), 0),
        };
        let total = self.add_function(|this, variable| {
            let parts = [this.add_variable(variable), this.literal(scale)];
            let parts = this.add(T::MakeArray, parts);
            Ok(this.coerce(parts, Conversion::Total))
        })?;
        Ok(Some(Typed { id: self.add(T::Funcall, [total, sum]), shape: Shape::Literal }))
    }

    pub(super) fn is_summed_exactly(shape: &Shape) -> bool {
        Summation::of(shape).is_some()
    }

    /// What is added up for a value.
    pub(super) fn addend(&mut self, value: Typed) -> TermId {
        match Summation::of(&value.shape) {
            None => value.id,
            Some(Summation::Units(0)) => self.coerce(value.id, Conversion::Addend),
            Some(Summation::Units(scale)) => {
                let factor = self.literal(Datum::Number(10u64.pow(scale) as f64));
                let units = self.add(T::Mul, [value.id, factor]);
                self.add(T::Round, [units])
            }
            Some(Summation::Digits) => {
                let null = self.literal(Datum::Null);
                self.add(T::Default, [value.id, null])
            }
        }
    }

    fn sum_of_digits(&mut self, rows: TermId, selector: TermId, is_grouped: bool) -> TermId {
        let addends = self.add(T::Map, [rows, selector]);
        let plus = self.add_function_of_two(|this, left, right| {
            let both = this.add(T::MakeArray, [left, right]);
            this.coerce(both, Conversion::Plus)
        });
        // Only `reduce` takes groups, and none of these is empty.
        if is_grouped {
            return self.add(T::Reduce, [addends, plus]);
        }
        let zero = self.literal(0);
        self.add(T::Fold, [addends, zero, plus])
    }
}

/// The sum of two decimals as a string. Null counts as zero.
pub(super) fn plus(left: &Datum, right: &Datum) -> crate::error::Result<Datum> {
    let scaled = |value: &Datum| {
        if value.is_null() {
            return Ok((0, 0));
        }
        let decimal = Decimal::from_value(value.view()).ok_or_else(|| {
            EvalError::logic(format!("Expected type NUMBER but found {}.", value.type_name()))
        })?;
        decimal.to_scaled().ok_or_else(too_many_digits)
    };
    let (mantissa, exponent) = apply("+", scaled(left)?, scaled(right)?).ok_or_else(too_many_digits)?;
    Ok(format!("{mantissa}e{exponent}").into())
}

/// The number for a sum of units or of digits.
pub(super) fn total(sum: Datum, scale: &Datum) -> crate::error::Result<Datum> {
    match sum {
        Datum::Null => Ok(Datum::Number(0.0)),
        // From here on, doubles lack the odd numbers.
        Datum::Number(units) if units.abs() >= EXACT_INTEGER_MAX => Err(too_many_digits()),
        Datum::Number(units) => operand(format!("{units}e-{}", scale.as_number().unwrap_or_default()).into()),
        digits => operand(digits),
    }
}
