//! The conversions that adapted queries contain. Each is `coerceTo` with an internal name, so it runs wherever functions do.

use photondb_datum::{Datum, pseudo};
use photondb_pattern::case::{lowercase, uppercase};
use photondb_table::{ColumnType, Decimal, ScalarType};

use super::arithmetic::exact;
use super::{equal_values, spellings, sql_keys, sums};
use crate::error::{EvalError, Result};

/// Up to this magnitude, a `bigint` is stored as a number.
pub(super) const EXACT_INTEGER_MAX: f64 = (1u64 << 53) as f64;
const BIGINT: ColumnType = ColumnType { scalar: ScalarType::BigInt, is_array: false };

/// A conversion. Most take an array of the value and its [places](super::shape::Shape::places).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Conversion {
    /// To a value that sorts like the number. It keeps the order of values that are no strings.
    Order,
    /// From a string to the nearest number.
    Number,
    /// Fails for a number, as a key for an index whose function returns long decimals.
    NoNumber,
    /// [`Self::Order`] for parts of a value.
    OrderOfParts,
    /// To the stored form of the same value, if the column can have it.
    Stored,
    /// The same, but strings stay.
    StoredFromNumbers,
    /// To a bound for stored values. No `bigint` among them is below -2^53.
    Bound,
    /// From the operands of arithmetic to numbers, unless strings are joined.
    Operands,
    /// Fails for a string in the stored form of one of some types of long numbers, unless a further string follows them: the
    /// literal that it should equal. Then come the types for [`spellings::check`], and the literal of an inequality.
    Checked,
    /// From a time, and the text or the seconds from which it was made, to the time with microseconds.
    Microseconds,
    /// From the result of arithmetic, its operands, its operator and their places, to the [exact result](exact).
    Exact,
    /// SQL's `lower`, for the functions that SQL stores.
    Lower,
    /// SQL's `upper`.
    Upper,
    /// Changes nothing, and marks the addends of an [exact sum](sums).
    Addend,
    /// From a sum and its scale to the [number](sums::total).
    Total,
    /// To the key of an index that [wraps](sql_keys) some parts.
    Wrapped,
    /// From such a key.
    Unwrapped,
    /// To a [key](equal_values) that equals those of all equal values.
    Key,
    /// From a value with such keys.
    FromKeys,
}

const NAMES: [(Conversion, &str); 19] = [
    (Conversion::Order, "_ORDER_"),
    (Conversion::Number, "_NUMBER_"),
    (Conversion::NoNumber, "_NO_NUMBER_"),
    (Conversion::OrderOfParts, "_ORDER_OF_PARTS_"),
    (Conversion::Stored, "_STORED_"),
    (Conversion::StoredFromNumbers, "_STORED_FROM_NUMBERS_"),
    (Conversion::Bound, "_BOUND_"),
    (Conversion::Operands, "_OPERANDS_"),
    (Conversion::Checked, "_CHECKED_"),
    (Conversion::Microseconds, "_MICROSECONDS_"),
    (Conversion::Exact, "_EXACT_"),
    (Conversion::Lower, "_LOWER_"),
    (Conversion::Upper, "_UPPER_"),
    (Conversion::Addend, "_ADDEND_"),
    (Conversion::Total, "_TOTAL_"),
    (Conversion::Wrapped, "_WRAPPED_"),
    (Conversion::Unwrapped, "_UNWRAPPED_"),
    (Conversion::Key, "_KEY_"),
    (Conversion::FromKeys, "_FROM_KEYS_"),
];

impl Conversion {
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        NAMES.iter().find(|(_, known)| *known == name).map(|(conversion, _)| *conversion)
    }

    pub(super) fn name(self) -> &'static str {
        NAMES[self as usize].1
    }

    /// Converts the argument of `coerceTo`.
    pub(crate) fn apply(self, argument: Datum) -> Result<Datum> {
        let part = |position| {
            argument.as_array().and_then(|parts| parts.iter().nth(position)).unwrap_or(Datum::Null)
        };
        match self {
            Self::Order => Ok(order(argument)),
            Self::Number => nearest_number(argument),
            Self::NoNumber if argument.as_number().is_some() => Err(EvalError::logic(
                "The index has long numbers as strings. Create one on their `coerceTo(\"number\")`.",
            )),
            Self::NoNumber => Ok(argument),
            Self::Lower => Ok(argument.as_str().map(lowercase).map_or(argument, Datum::from)),
            Self::Upper => Ok(argument.as_str().map(uppercase).map_or(argument, Datum::from)),
            Self::Exact => exact(part(0), &part(1), &part(2), &part(3)),
            Self::Addend => Ok(argument),
            Self::Total => sums::total(&part(0), &part(1)),
            Self::FromKeys => Ok(equal_values::without_keys(argument)),
            Self::Checked => {
                let is_equality = !part(2).is_null();
                spellings::check(&part(0), &part(3), &part(if is_equality { 2 } else { 4 }), is_equality)?;
                if part(2).as_str().is_some() { Ok(part(0)) } else { checked(part(0), &part(1)) }
            }
            _ => self.apply_at(part(0), &part(1)),
        }
    }

    pub(super) fn apply_at(self, value: Datum, places: &Datum) -> Result<Datum> {
        match self {
            Self::Order | Self::OrderOfParts => convert(value, places, &|value, name| {
                Ok(if name == "interval" { spellings::length(&value) } else { order(value) })
            }),
            Self::Number => convert(value, places, &|value, _| nearest_number(value)),
            Self::Stored => convert(value, places, &|value, name| Ok(stored(value, name))),
            Self::StoredFromNumbers => convert(value, places, &|value, name| {
                Ok(if value.as_number().is_some() { stored(value, name) } else { value })
            }),
            Self::Bound => convert(value, places, &|value, name| match ColumnType::parse(name) {
                Ok(spelled) if spellings::has_spellings(spelled) => spellings::bound(value, spelled),
                _ => Ok(bound(value)),
            }),
            Self::Wrapped => convert(value, places, &|value, _| Ok(sql_keys::wrap(value))),
            Self::Unwrapped => convert(value, places, &|value, _| Ok(sql_keys::unwrap(&value))),
            Self::Operands if joins_strings(&value, places) => Ok(value),
            Self::Operands => convert(value, places, &|value, _| operand(value)),
            Self::Key => convert(value, places, &|value, name| {
                let compared = match ColumnType::parse(name) {
                    Ok(it) if it.scalar == ScalarType::Interval => spellings::length(&value),
                    Ok(it) if spellings::has_spellings(it) => stored(value.clone(), name),
                    _ => order(value.clone()),
                };
                Ok(equal_values::key(&value, compared))
            }),
            Self::Exact
            | Self::NoNumber
            | Self::Lower
            | Self::Upper
            | Self::Addend
            | Self::Total
            | Self::FromKeys => Ok(value),
            Self::Checked => checked(value, places),
            Self::Microseconds => Ok(with_microseconds(&value, places).unwrap_or(value)),
        }
    }
}

/// Converts the values at some places, each with the name of its type.
fn convert(value: Datum, places: &Datum, each: &dyn Fn(Datum, &str) -> Result<Datum>) -> Result<Datum> {
    // Clients can name a conversion, too.
    photondb_base::stack::descend(places.depth(), || match (places, &value) {
        (Datum::String(name), _) => each(value, name),
        (Datum::Array(places), Datum::Array(elements)) => {
            let is_list = places.iter().next() == Some(Datum::Bool(true));
            let places_of =
                |position| places.iter().nth(if is_list { 1 } else { position + 1 }).unwrap_or(Datum::Null);
            let elements =
                elements.iter().enumerate().map(|(at, element)| convert(element, &places_of(at), each));
            Ok(Datum::array(elements.collect::<Result<Vec<_>>>()?))
        }
        (Datum::Object(places), Datum::Object(object)) if !object.is_pseudo() => {
            let mut object = object.clone();
            for (name, places) in places.iter() {
                if let Some(field) = object.get(&name) {
                    object = object.with(name, convert(field, &places, each)?);
                }
            }
            Ok(Datum::Object(object))
        }
        _ => Ok(value),
    })
}

/// Binary data sorts after null and before strings, like numbers.
fn order(value: Datum) -> Datum {
    Decimal::from_value(value.view()).map_or(value, |decimal| Datum::Binary(decimal.order_key().into()))
}

fn nearest_number(value: Datum) -> Result<Datum> {
    match value.as_str().and_then(|text| text.parse().ok()) {
        Some(number) => Ok(Datum::number(number)?),
        None => Ok(value),
    }
}

fn stored(value: Datum, type_name: &str) -> Datum {
    let exact = || {
        let column_type = ColumnType::parse(type_name).ok()?;
        if spellings::has_spellings(column_type) {
            return spellings::respell(&value, column_type);
        }
        let decimal = Decimal::from_value(value.view())?;
        if column_type == BIGINT {
            return BIGINT.stored_form(&decimal.to_integer()?.to_string().into()).ok();
        }
        let stored = column_type.stored_form(&value).ok()?;
        (Decimal::from_value(stored.view())? == decimal).then_some(stored)
    };
    exact().unwrap_or(value)
}

fn bound(value: Datum) -> Datum {
    let Some(decimal) = Decimal::from_value(value.view()) else { return value };
    let nearest = value.as_number().or_else(|| value.as_str()?.parse().ok()).unwrap_or_default();
    if decimal.to_integer().is_some_and(|integer| integer >= -(EXACT_INTEGER_MAX as i64)) {
        return stored(value, "bigint");
    }
    if decimal.is_negative() {
        // An integer just below -2^53 would be rounded to that.
        let is_below = decimal.to_integer().is_some() || nearest < -EXACT_INTEGER_MAX;
        return Datum::Number(if is_below { f64::MIN } else { nearest });
    }
    match value.as_str().and_then(|text| text.split_once('.')?.0.parse::<i64>().ok()) {
        _ if nearest < EXACT_INTEGER_MAX => Datum::Number(nearest),
        Some(whole) if !value.as_str().is_some_and(|text| text.contains(['e', 'E'])) => {
            format!("{whole:019}.5").into()
        }
        // It follows all digits.
        _ => ":".into(),
    }
}

/// Whether an operand that is no long number is a string.
fn joins_strings(operands: &Datum, places: &Datum) -> bool {
    let (Some(operands), Some(places)) = (operands.as_array(), places.as_array()) else { return false };
    operands
        .iter()
        .zip(places.iter().skip(1))
        .any(|(operand, place)| place.is_null() && operand.as_str().is_some())
}

pub(super) fn operand(value: Datum) -> Result<Datum> {
    let number = nearest_number(value.clone())?;
    if Decimal::from_value(number.view()) == Decimal::from_value(value.view()) {
        return Ok(number);
    }
    Err(too_many_digits())
}

pub(super) fn too_many_digits() -> EvalError {
    EvalError::logic(
        "A number of a declared column, or its sum, has more digits than ReQL can calculate with. Use SQL for an exact \
         result, or round it with `coerceTo(\"number\")`.",
    )
}

fn checked(value: Datum, type_names: &Datum) -> Result<Datum> {
    let is_stored_form = |name: Datum| {
        let column_type = name.as_str().and_then(|name| ColumnType::parse(name).ok());
        column_type.is_some_and(|it| it.stored_form(&value).is_ok_and(|stored| stored == value))
    };
    if value.as_str().is_some() && type_names.as_array().is_some_and(|names| names.iter().any(is_stored_form))
    {
        return Err(EvalError::logic(
            "Cannot tell whether a string is a long number from a declared column. Name its table and its field with \
             literals, or convert it with `coerceTo(\"number\")` or `coerceTo(\"string\")`.",
        ));
    }
    Ok(value)
}

fn with_microseconds(time: &Datum, source: &Datum) -> Option<Datum> {
    let fraction = match source {
        Datum::Number(seconds) => seconds.rem_euclid(1.0),
        _ => {
            let (_, rest) = source.as_str()?.split_once('.')?;
            format!("0.{}", rest.split(|it: char| !it.is_ascii_digit()).next()?).parse().ok()?
        }
    };
    let time = time.as_object().filter(|_| time.is_time())?;
    let whole = (pseudo::epoch_time(time) - fraction).round();
    let microseconds = pseudo::epoch_microseconds(whole)?.checked_add((fraction * 1e6).round() as i64)?;
    let seconds = pseudo::exact_epoch_seconds(microseconds)
        .unwrap_or_else(|| pseudo::round_to_microseconds(whole + fraction));
    Some(Datum::Object(time.clone().with("epoch_time".into(), Datum::Number(seconds))))
}
