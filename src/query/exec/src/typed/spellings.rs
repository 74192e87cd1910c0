//! Values that a column accepts in several spellings, such as a date as a string, or a UUID in upper case.

use photondb_datum::Datum;
use photondb_reql::{TermId, TermType as T};
use photondb_table::{ColumnType, Decimal, ScalarType};

use super::Conversion;
use super::rewriter::{Rewriter, Typed};
use super::shape::Shape;
use crate::error::{EvalError, Result};

const INTERVAL: ColumnType = ColumnType { scalar: ScalarType::Interval, is_array: false };

/// Whether a type has them. Long numbers do, too, but have their own conversions.
pub(super) fn has_spellings(column_type: ColumnType) -> bool {
    use ScalarType as S;
    let is_short_number = is_number(column_type.scalar) && !column_type.stores_numbers_as_strings();
    is_short_number
        || is_time(column_type.scalar)
        || matches!(column_type.scalar, S::Char(_) | S::Time | S::Interval | S::Uuid)
}

fn is_number(scalar: ScalarType) -> bool {
    matches!(scalar, ScalarType::Real | ScalarType::Double | ScalarType::Numeric { .. })
}

pub(super) fn is_time(scalar: ScalarType) -> bool {
    matches!(scalar, ScalarType::Date | ScalarType::Timestamp | ScalarType::TimestampTz)
}

/// The stored form of a spelling. Unlike a write, this keeps digits and characters for which the column has no room.
pub(super) fn respell(value: &Datum, column_type: ColumnType) -> Option<Datum> {
    match (column_type.scalar, value.as_str()) {
        (ScalarType::Numeric { .. }, Some(text)) => {
            Decimal::parse(text)?;
            Datum::number(text.parse().ok()?).ok()
        }
        (ScalarType::Char(_), Some(text)) => Some(text.trim_end_matches(' ').into()),
        (ScalarType::Numeric { .. }, None) => None,
        _ => column_type.stored_form(value).ok(),
    }
}

/// The same for an operand of `lt` or `between`. Any other string would lie on one side of all values, so it is refused.
pub(super) fn bound(value: Datum, column_type: ColumnType) -> Result<Datum> {
    if let Some(stored) = respell(&value, column_type) {
        return Ok(stored);
    }
    let Some(text) = value.as_str() else { return Ok(value) };
    if column_type.scalar == ScalarType::Uuid {
        // The beginning of a UUID is a useful bound.
        return Ok(text.to_ascii_lowercase().into());
    }
    let expected = column_type.stored_form(&value).err().unwrap_or_default();
    Err(EvalError::logic(format!(
        "Cannot compare a column of the type {column_type} with this string: expected {expected}."
    )))
}

/// A value that sorts like an interval.
pub(super) fn length(interval: &Datum) -> Datum {
    INTERVAL.magnitude(interval)
}

/// Fails if a comparison has another result in case its value comes from a column of one of some types.
pub(super) fn check(value: &Datum, type_names: &Datum, other: &Datum, is_equality: bool) -> Result<()> {
    let is_in_doubt = |column_type: ColumnType| {
        if respell(value, column_type).is_none_or(|stored| stored != *value) {
            return false;
        }
        if column_type == INTERVAL && !is_equality {
            return true;
        }
        let meant = other.as_str().and_then(|_| respell(other, column_type));
        meant.is_some_and(|meant| {
            if is_equality {
                (*value == meant) != (value == other)
            } else {
                value.cmp(&meant) != value.cmp(other)
            }
        })
    };
    // Any number or text could be from such a column, and comparing it as it is written is far more likely to be meant.
    let is_telling = |it: &ColumnType| !is_number(it.scalar) && !matches!(it.scalar, ScalarType::Char(_));

    let names = type_names.as_array().into_iter().flatten();
    let types = names.filter_map(|name| ColumnType::parse(name.as_str()?).ok());
    match types.filter(is_telling).find(|it| !value.is_null() && is_in_doubt(*it)) {
        Some(column_type) => Err(EvalError::logic(format!(
            "Cannot determine whether a value is from a declared column of the type {column_type}. Name its table and its \
             field with literals, or compare it with a value in the stored form."
        ))),
        None => Ok(()),
    }
}

impl Rewriter<'_> {
    /// Whether an operand may be another spelling of a value of a type.
    pub(super) fn may_be_spelling(&self, value: &Typed, scalar: ScalarType) -> bool {
        match self.term_type(value.id) {
            _ if matches!(value.shape, Shape::Spelled { is_stored: true, .. }) => false,
            T::Now | T::Count | T::ToEpochTime => false,
            // These return no strings, but a date may have a zone, and a `real` too many digits.
            T::Sub | T::Mul | T::Div | T::Time | T::EpochTime | T::Iso8601 | T::Date | T::InTimezone => {
                matches!(scalar, ScalarType::Date | ScalarType::Real)
            }
            _ => true,
        }
    }

    /// An operand of a comparison with a value of a shape. `converted` has the conversions of its long numbers.
    pub(super) fn compared(
        &mut self,
        operand: &Typed,
        converted: TermId,
        shape: &Shape,
        conversion: Conversion,
    ) -> TermId {
        // Comparing two fields is frequent in scans, and a field of numbers rarely spells them as strings.
        let is_field = matches!(self.term_type(operand.id), T::Bracket | T::GetField);
        let is_claim = conversion == Conversion::Stored && !self.may_convert_strings(operand);
        let is_done = is_claim || operand.shape.is_stored() && operand.shape.has_same_form(shape);
        let places = shape.spelled_places(&|scalar| {
            !(is_done || is_field && is_number(scalar)) && self.may_be_spelling(operand, scalar)
        });
        let stored = self.convert_spellings(converted, conversion, places);
        self.by_length(stored, shape)
    }

    /// Converts some places in a value, and notes if a literal does not mean what it says.
    pub(super) fn convert_spellings(
        &mut self,
        value: TermId,
        conversion: Conversion,
        places: Datum,
    ) -> TermId {
        let is_text = self.constant(value).is_some_and(|literal| literal.as_number().is_none());
        let converted = self.convert(value, conversion, places);
        self.has_misread_values |= is_text && converted != value;
        converted
    }

    /// A value whose intervals are replaced by their lengths.
    pub(super) fn by_length(&mut self, value: TermId, shape: &Shape) -> TermId {
        let places = shape.interval_places();
        self.has_misread_values |= !places.is_null();
        self.measures_intervals |= !places.is_null();
        self.convert(value, Conversion::OrderOfParts, places)
    }
}
