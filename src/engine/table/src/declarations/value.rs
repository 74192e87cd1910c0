//! The values of each type, and the one form in which each of them is stored. Equal values thus are equal keys.

use photondb_datum::pseudo::{self, TIME_ZONE_UTC};
use photondb_datum::{Datum, DatumRef, NonFinite, Object, Text};
use photondb_words::search::{Configuration, TsQuery, TsVector};
use uuid::Uuid;

use super::column_type::{ColumnType, ScalarType};
use super::decimal::Decimal;
use super::duration;
use crate::violation::Violation;

/// Up to this magnitude, numbers can represent every integer.
pub(super) const EXACT_INTEGER_MAX: u64 = 1 << 53;
/// Maximum number of digits of a decimal that a number represents faithfully.
const NUMBER_DIGITS_MAX: u32 = 15;
const DAY_SECONDS: f64 = 86_400.0;

impl ColumnType {
    /// Whether some or all of its numbers have too many digits for those of ReQL.
    pub fn stores_numbers_as_strings(self) -> bool {
        match self.scalar {
            ScalarType::Numeric { precision, .. } => precision > NUMBER_DIGITS_MAX,
            other => matches!(other, ScalarType::BigInt | ScalarType::UnconstrainedNumeric),
        }
    }

    /// A value that sorts as the meaning of a stored one does. Long numbers and intervals are strings, which do not.
    pub fn magnitude(self, stored: &Datum) -> Datum {
        let magnitude = match stored {
            Datum::Array(elements) if self.is_array => {
                let element_type = Self { is_array: false, ..self };
                Some(Datum::array(elements.iter().map(|element| element_type.magnitude(&element))))
            }
            Datum::String(text) if self.scalar == ScalarType::Interval => {
                // A double would lose the microseconds of an interval of three centuries.
                let order_key = |length: i128| (length ^ i128::MIN).to_be_bytes().to_vec();
                duration::interval_length_us(text).map(|length| Datum::Binary(order_key(length).into()))
            }
            _ if self.stores_numbers_as_strings() => {
                Decimal::from_value(stored.view()).map(|decimal| Datum::Binary(decimal.order_key().into()))
            }
            _ => None,
        };
        magnitude.unwrap_or_else(|| stored.clone())
    }

    /// A quick test that most values pass if they have their stored form, and no others. Null does not.
    #[inline]
    pub(crate) fn is_plainly_stored(self, value: DatumRef<'_>) -> bool {
        match (self.scalar, value) {
            _ if self.is_array => false,
            (ScalarType::Boolean, DatumRef::Bool(_))
            | (ScalarType::Double, DatumRef::Number(_))
            | (ScalarType::Text | ScalarType::VarChar(None), DatumRef::String(_)) => true,
            (ScalarType::Integer | ScalarType::BigInt, DatumRef::Number(number)) => {
                f64::from(number as i32) == number
            }
            (ScalarType::VarChar(Some(length)), DatumRef::String(text)) => text.len() <= length as usize,
            (ScalarType::Char(length), DatumRef::String(text)) => {
                text.len() <= length as usize && !text.ends_with(b" ")
            }
            _ => false,
        }
    }

    /// The form in which a value of this type is stored. The error says what is expected instead.
    pub fn stored_form(self, value: &Datum) -> Result<Datum, String> {
        let scalar = self.scalar;
        let stored = match value {
            Datum::Array(elements) if self.is_array => {
                let elements = elements.iter().map(|element| scalar.stored_form(&element));
                elements.collect::<Option<Vec<_>>>().map(Datum::array)
            }
            _ if self.is_array => value.is_null().then_some(Datum::Null),
            _ => scalar.stored_form(value),
        };
        let within = if self.is_array { "an array in which each element is " } else { "" };
        stored.ok_or_else(|| format!("{within}{}", scalar.expectation()))
    }

    /// Why a value has no stored form.
    pub(crate) fn violation(self, column: Text, value: &Datum) -> Violation {
        let misfit = if self.is_array {
            value.as_array().and_then(|elements| {
                elements.iter().find(|element| self.scalar.stored_form(element).is_none())
            })
        } else {
            Some(value.clone())
        };
        let is_number = |text: &Text| Decimal::parse(text).is_some();
        match (self.scalar, misfit) {
            (ScalarType::VarChar(_) | ScalarType::Char(_), Some(Datum::String(_))) => {
                Violation::TooLong(column)
            }
            (
                ScalarType::SmallInt
                | ScalarType::Integer
                | ScalarType::BigInt
                | ScalarType::Real
                | ScalarType::Numeric { .. },
                Some(Datum::Number(_)),
            ) => Violation::OutOfRange(column),
            (
                ScalarType::BigInt | ScalarType::Numeric { .. } | ScalarType::UnconstrainedNumeric,
                Some(Datum::String(text)),
            ) if is_number(&text) => Violation::OutOfRange(column),
            _ => Violation::WrongType(column),
        }
    }
}

impl ScalarType {
    fn stored_form(self, value: &Datum) -> Option<Datum> {
        let unchanged = |fits: bool| fits.then(|| value.clone());
        match (self, value) {
            (_, Datum::Null)
            | (Self::Json | Self::Jsonb, _)
            | (Self::Boolean, Datum::Bool(_))
            | (Self::Double, Datum::Number(_))
            | (Self::Text | Self::VarChar(None), Datum::String(_))
            | (Self::Bytea, Datum::Binary(_)) => unchanged(true),
            (Self::SmallInt, Datum::Number(number)) => unchanged(f64::from(*number as i16) == *number),
            (Self::Integer, Datum::Number(number)) => unchanged(f64::from(*number as i32) == *number),
            (Self::BigInt, Datum::Number(number)) => {
                unchanged(number.fract() == 0.0 && number.abs() <= EXACT_INTEGER_MAX as f64)
            }
            (Self::BigInt, Datum::String(text)) => text.parse().ok().map(big_integer),
            (Self::Real | Self::Double, _) if let Some(special) = NonFinite::from_value(value.view()) => {
                Some(special.to_datum())
            }
            (Self::Date | Self::Timestamp | Self::TimestampTz, _)
                if let Some(special) = NonFinite::from_value(value.view()) =>
            {
                (special != NonFinite::NaN).then(|| special.to_datum())
            }
            (Self::Real, Datum::Number(number)) => single_precision(*number),
            (Self::Numeric { precision, scale }, _) => numeric(value, precision, scale),
            (Self::UnconstrainedNumeric, _) => {
                Decimal::from_value(value.view())?.unconstrained().map(Datum::string)
            }
            (Self::VarChar(Some(length)), Datum::String(text)) => unchanged(has_at_most(text, length)),
            (Self::Char(length), Datum::String(text)) => {
                let trimmed = text.slice(0..text.trim_end_matches(' ').len());
                has_at_most(&trimmed, length).then_some(Datum::String(trimmed))
            }
            (Self::Date, _) => date(time(value, Some(TIME_ZONE_UTC))?.as_object()?),
            (Self::Timestamp, _) => in_utc(time(value, Some(TIME_ZONE_UTC))?),
            (Self::TimestampTz, _) => in_utc(time(value, None)?),
            (Self::Time, Datum::String(text)) => duration::time_of_day(text).map(Datum::string),
            (Self::Interval, Datum::String(text)) => duration::interval(text).map(Datum::string),
            (Self::TsVector, Datum::String(text)) => Some(TsVector::parse(text).ok()?.to_string().into()),
            (Self::TsQuery, Datum::String(text)) => Some(TsQuery::parse(text).ok()?.to_string().into()),
            (Self::RegConfig, Datum::String(text)) => Some(Configuration::named(text)?.name().into()),
            (Self::File, _) => unchanged(crate::files::is_value(value)),
            (Self::Uuid, Datum::String(text)) => {
                Uuid::try_parse(text).ok().map(|uuid| uuid.to_string().into())
            }
            _ => None,
        }
    }

    fn expectation(self) -> String {
        let whole = |min: i64, max: i64| format!("a whole number from {min} to {max}");
        match self {
            Self::SmallInt => return whole(i16::MIN.into(), i16::MAX.into()),
            Self::Integer => return whole(i32::MIN.into(), i32::MAX.into()),
            Self::Numeric { precision, scale } => {
                return format!(
                    "a decimal number with at most {} digits before the point",
                    precision - scale
                );
            }
            Self::VarChar(Some(length)) | Self::Char(length) => {
                return format!("a string of at most {length} characters");
            }
            Self::UnconstrainedNumeric => "a decimal number",
            Self::Boolean => "true or false",
            Self::BigInt => "a whole number of 64 bits, as a string of digits if it is beyond ±2^53",
            Self::Real => "a number in the range of 32 bits",
            Self::Double => "a number",
            Self::Text | Self::VarChar(None) => "a string",
            Self::Bytea => "binary data",
            Self::Json | Self::Jsonb => "any value",
            Self::Date => "a time at midnight, or a string such as \"2030-01-31\"",
            Self::Timestamp => "a time, or a string such as \"2030-01-31T12:00:00\" (with microseconds only from 1698 to 2241)",
            Self::TimestampTz => "a time, or a string with a zone such as \"2030-01-31T12:00:00Z\" (with microseconds only from 1698 to 2241)",
            Self::Time => "a string such as \"12:30:00\"",
            Self::Interval => "a duration in ISO 8601, such as \"P1DT12H\"",
            Self::File => "the object that an upload has returned, with id, name, type, size and sha256",
            Self::Uuid => "a UUID as a string",
            Self::TsVector => "the text of a tsvector, such as \"cat:3 fat:2A\"",
            Self::TsQuery => "the text of a tsquery, such as \"cat & !dog\"",
            Self::RegConfig => "the name of a configuration of text search, such as \"english\"",
        }
        .to_owned()
    }
}

/// Strings of one length sort like their numbers, or for negative ones in reverse.
fn big_integer(integer: i64) -> Datum {
    match integer.unsigned_abs() {
        ..=EXACT_INTEGER_MAX => Datum::Number(integer as f64),
        magnitude => format!("{}{magnitude:019}", if integer < 0 { "-" } else { "" }).into(),
    }
}

/// The number with the fewest digits that has the same value in 32 bits, so that 0.1 stays 0.1.
fn single_precision(number: f64) -> Option<Datum> {
    let single = number as f32;
    let is_in_range = single.is_finite() && (single != 0.0 || number == 0.0);
    let shortest = single.to_string().parse::<f64>().ok().filter(|_| is_in_range)?;
    // Rounding twice can lead to a neighbour.
    Some(Datum::Number(if shortest as f32 == single { shortest } else { single.into() }))
}

fn numeric(value: &Datum, precision: u32, scale: u32) -> Option<Datum> {
    let rounded = Decimal::from_value(value.view())?.rounded(precision, scale)?;
    if precision > NUMBER_DIGITS_MAX { Some(rounded.into()) } else { rounded.parse().ok().map(Datum::Number) }
}

fn has_at_most(text: &str, characters: u32) -> bool {
    text.len() <= characters as usize || text.chars().count() <= characters as usize
}

/// A time as it is, or from a string that begins with `YYYY-MM-DD`.
fn time(value: &Datum, default_zone: Option<&str>) -> Option<Datum> {
    match value {
        Datum::String(text) if matches!(text.as_bytes(), [_, _, _, _, b'-', _, _, b'-', _, _, ..]) => {
            parse_time(&text.replacen(' ', "T", 1), default_zone)
        }
        _ => value.is_time().then(|| value.clone()),
    }
}

/// Parses ISO 8601. Unlike `r.ISO8601`, this keeps microseconds, or fails.
fn parse_time(text: &str, default_zone: Option<&str>) -> Option<Datum> {
    let time = pseudo::parse_iso8601(text, default_zone).ok()?;
    let Some((whole, rest)) = text.split_once('.') else { return Some(time) };
    let (fraction, zone) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    let second = pseudo::parse_iso8601(&format!("{whole}{zone}"), default_zone).ok()?;
    let fraction_us = (format!("0.{fraction}").parse::<f64>().ok()? * 1e6).round();
    let whole_us = pseudo::epoch_microseconds(pseudo::epoch_time(second.as_object()?))?;
    let seconds = pseudo::exact_epoch_seconds(whole_us + fraction_us as i64)?;
    Some(Datum::Object(time.as_object()?.clone().with("epoch_time".into(), Datum::Number(seconds))))
}

fn in_utc(time: Datum) -> Option<Datum> {
    let object = time.as_object()?;
    if pseudo::time_zone(object) == *TIME_ZONE_UTC {
        return Some(time);
    }
    Some(Datum::Object(object.clone().with("timezone".into(), TIME_ZONE_UTC.into())))
}

/// Midnight in UTC of the day that begins at this time in its own zone.
fn date(time: &Object) -> Option<Datum> {
    let offset_seconds = pseudo::parse_time_zone(&pseudo::time_zone(time)).ok()?.offset_seconds();
    let local_seconds = pseudo::epoch_time(time) + offset_seconds as f64;
    (local_seconds % DAY_SECONDS == 0.0).then(|| pseudo::time(local_seconds, TIME_ZONE_UTC))
}
