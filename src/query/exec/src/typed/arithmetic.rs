//! Arithmetic with long numbers. Sums, differences and products have no errors of binary fractions: 7.28 + 2 is 9.28.

use photondb_datum::Datum;
use photondb_reql::{TermId, TermType as T};
use photondb_table::Decimal;

use super::rewriter::{Rewriter, Typed};
use super::shape::Shape;
use super::values::too_many_digits;
use super::{Conversion, Result};
use crate::error::EvalError;

/// A double with more digits than this is probably the approximation of another number.
const EXACT_MANTISSA_MAX: u128 = 10u128.pow(15);

impl Rewriter<'_> {
    pub(super) fn arithmetic(&mut self, id: TermId, term: T) -> Result<Typed> {
        let operands = self.visit_all(self.source.args(id))?;
        let shapes = operands.iter().map(|operand| &operand.shape);
        let has_arrays = shapes.clone().any(|shape| matches!(shape, Shape::List(_) | Shape::Tuple(_)));
        let long_shape = |operand: &Typed| match &operand.shape {
            long @ Shape::Long(_) => long.clone(),
            _ if self.exact_results.contains(&operand.id) => Shape::Long(None),
            _ => Shape::Plain,
        };
        let long = Shape::tuple(operands.iter().map(long_shape));
        let ids: Vec<_> = operands.iter().map(|operand| operand.id).collect();
        self.has_misread_values |= shapes.clone().any(|it| matches!(it, Shape::Long(_)) && it.has_decimals());
        let shape = match term {
            T::Add | T::Mul if has_arrays => shapes.fold(Shape::Literal, |all, shape| all.or(shape)),
            T::Add | T::Sub if operands.first().is_some_and(|first| first.shape.is_time()) => Shape::TIME,
            // It may have joined strings.
            T::Add if long.is_plain() => Shape::Plain,
            _ => Shape::Literal,
        };
        if long.is_plain() {
            return Ok(Typed { id: self.add_like(id, ids, &[])?, shape });
        }
        let all = self.add(T::MakeArray, ids);
        let numbers = self.convert(all, Conversion::Operands, long.all_places());
        let calculate = |this: &mut Self, numbers| {
            let arguments = this.add(T::Args, [numbers]);
            this.add_like(id, vec![arguments], &[])
        };
        let operator = match term {
            T::Add => "+",
            T::Sub => "-",
            T::Mul => "*",
            _ => return Ok(Typed { id: calculate(self, numbers)?, shape }),
        };
        let function = self.add_function(|this, variable| {
            let [first, second] = [(); 2].map(|()| this.add_variable(variable));
            let parts =
                [calculate(this, first)?, second, this.literal(operator), this.literal(long.all_places())];
            let parts = this.add(T::MakeArray, parts);
            Ok(this.coerce(parts, Conversion::Exact))
        })?;
        let id = self.add(T::Funcall, [function, numbers]);
        self.exact_results.insert(id);
        Ok(Typed { id, shape })
    }
}

/// Corrects a result that was calculated with doubles. A sum or a difference of exact numbers fails if no double holds it.
pub(super) fn exact(
    result: Datum,
    operands: &Datum,
    operator: &Datum,
    places: &Datum,
) -> std::result::Result<Datum, EvalError> {
    let numbers = operands.as_array().filter(|_| result.as_number().is_some());
    let scaled =
        |operand: Datum| Decimal::from_value(operand.as_number().map(|_| operand.view())?)?.to_scaled();
    let Some(numbers) = numbers.and_then(|numbers| numbers.iter().map(scaled).collect::<Option<Vec<_>>>())
    else {
        return Ok(result);
    };
    let is_from_column = |position: usize| {
        places.as_array().and_then(|it| it.iter().nth(position + 1)).is_some_and(|it| !it.is_null())
    };
    let is_exact = |(position, number): (usize, &Scaled)| {
        number.0.unsigned_abs() < EXACT_MANTISSA_MAX || is_from_column(position)
    };
    let operator = operator.as_str().unwrap_or_default();
    let must_be_exact = operator != "*" && numbers.iter().enumerate().all(is_exact);
    let total =
        numbers.iter().map(|it| Some(*it)).reduce(|left, right| apply(operator, left?, right?)).flatten();
    let text = total.map(|(mantissa, exponent)| format!("{mantissa}e{exponent}"));
    let nearest = text.as_ref().and_then(|text| Datum::number(text.parse().ok()?).ok());
    match (nearest, text) {
        (Some(nearest), Some(text))
            if !must_be_exact || Decimal::from_value(nearest.view()) == Decimal::parse(&text) =>
        {
            Ok(nearest)
        }
        _ if must_be_exact => Err(too_many_digits()),
        _ => Ok(result),
    }
}

/// The number `mantissa × 10^exponent`.
pub(super) type Scaled = (i128, i64);

pub(super) fn apply(operator: &str, left: Scaled, right: Scaled) -> Option<Scaled> {
    if operator == "*" {
        return Some((left.0.checked_mul(right.0)?, left.1 + right.1));
    }
    let exponent = left.1.min(right.1);
    let widened = |(mantissa, own): Scaled| {
        mantissa.checked_mul(10i128.checked_pow((own - exponent).try_into().ok()?)?)
    };
    let addend = if operator == "-" { -widened(right)? } else { widened(right)? };
    Some((widened(left)?.checked_add(addend)?, exponent))
}
