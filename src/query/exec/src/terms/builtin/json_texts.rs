//! The texts that SQL keeps beside the values of `json` columns. Dumps read and write them with these functions.

use std::collections::BTreeMap;

use photondb_base::stack::descend;
use photondb_datum::json::{JsonType, ParseLimits, Reader};
use photondb_datum::{Datum, DatumError, packed};

use super::text;
use crate::environment::Environment;
use crate::error::Result;

/// The only field of the objects that stand for JSON's null as a whole value, and for numbers that no double holds.
const STAND_IN_FIELD: &str = "$json";

/// The text of a value, an array with those of its elements, or null if there are none.
pub(super) fn read(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let value = &arguments[0];
    if let Some(text) = kept_text(value) {
        return Ok(text);
    }
    let texts: Vec<_> = value.as_array().into_iter().flatten().map(|element| kept_text(&element)).collect();
    if texts.iter().all(Option::is_none) {
        return Ok(Datum::Null);
    }
    Ok(Datum::array(texts.into_iter().map(|text| text.unwrap_or(Datum::Null))))
}

/// A value with the result of [`read`] as its texts.
pub(super) fn attach(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let (value, texts) = (&arguments[0], &arguments[1]);
    let Some(texts) = texts.as_array() else { return with_text(value.clone(), texts) };
    let Some(elements) = value.as_array().filter(|elements| elements.len() == texts.len()) else {
        return Ok(value.clone());
    };
    let elements = elements.iter().zip(texts.iter()).map(|(element, text)| with_text(element, &text));
    Ok(Datum::array(elements.collect::<Result<Vec<_>>>()?))
}

/// The spellings of a row's decimals that end with zeros, by their columns.
pub(super) fn digits(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let none = || Datum::Object(photondb_datum::ObjectBuilder::new().build());
    Ok(photondb_table::written_digits(arguments[0].view()).unwrap_or_else(none))
}

/// A row with the result of [`digits`] as its spellings.
pub(super) fn attach_digits(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    Ok(photondb_table::keeping_digits(arguments[0].clone(), &arguments[1]))
}

fn kept_text(value: &Datum) -> Option<Datum> {
    str::from_utf8(packed::annotation(value.view())?).ok().map(Datum::string)
}

/// SQL shows the text, while checks and rules see the value. So both must say the same.
fn with_text(value: Datum, source: &Datum) -> Result<Datum> {
    if source.is_null() {
        return Ok(value);
    }
    let source = text(source)?;
    let mut reader =
        Reader::of_text(&source, ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() });

    let is_equal = denotes(&mut reader, Some(&value), 0).unwrap_or(false) && reader.finish().is_ok();

    // An error would cost a restore its rows, if only because the reader cannot compare a number beyond 1e308.
    Ok(if is_equal { packed::annotated(value, source.as_bytes()) } else { value })
}

/// Reads one value, and returns whether it is the expected one.
fn denotes(
    reader: &mut Reader<'_>,
    expected: Option<&Datum>,
    depth: usize,
) -> std::result::Result<bool, DatumError> {
    let Some(expected) = expected else { return reader.skip().map(|()| false) };
    match reader.peek()? {
        JsonType::Null if depth == 0 => {
            reader.null().map(|()| *expected == Datum::object([(STAND_IN_FIELD, Datum::Null)]))
        }
        JsonType::Null => reader.null().map(|()| expected.is_null()),
        JsonType::Bool => Ok(Datum::Bool(reader.bool()?) == *expected),
        JsonType::String => Ok(Some(&*reader.string()?) == expected.as_str()),
        JsonType::Number => {
            let start = reader.position();
            let number = reader.number()?;
            let written = reader.text_between(start, reader.position());
            Ok(expected.as_number() == Some(number) || is_long_number(expected, number, written))
        }
        JsonType::Array => descend(depth, || {
            let mut elements = expected.as_array().into_iter().flatten();
            let mut is_equal = expected.as_array().is_some();
            reader.begin_array()?;
            while reader.next_item()? {
                is_equal &= denotes(reader, elements.next().as_ref(), depth + 1)?;
            }
            Ok(is_equal && elements.next().is_none())
        }),
        // Times and binary data are stored in a normal form.
        JsonType::Object if expected.is_time() || expected.as_binary().is_some() => {
            Ok(reader.value()? == *expected)
        }
        JsonType::Object => descend(depth, || {
            // Of several fields with one name, the last one counts.
            let mut fields = BTreeMap::new();
            reader.begin_object()?;
            while let Some(name) = reader.next_key()? {
                let is_equal = denotes(reader, expected.get(&name).as_ref(), depth + 1)?;
                fields.insert(name, is_equal);
            }
            let has_same_names = expected.as_object().is_some_and(|object| object.len() == fields.len());
            Ok(has_same_names && fields.into_values().all(|is_equal| is_equal))
        }),
    }
}

/// Whether a value stands for a number that was `written` so, and has the nearest double `number`.
fn is_long_number(value: &Datum, number: f64, written: &str) -> bool {
    let significant = |text: &str| {
        let mantissa = text.split(['e', 'E']).next().unwrap_or_default();
        mantissa.chars().filter(char::is_ascii_digit).collect::<String>().trim_matches('0').to_owned()
    };
    let Some(Datum::String(digits)) = value.get(STAND_IN_FIELD) else { return false };
    value.as_object().is_some_and(|object| object.len() == 1)
        && digits.parse::<f64>() == Ok(number)
        && significant(&digits) == significant(written)
}
