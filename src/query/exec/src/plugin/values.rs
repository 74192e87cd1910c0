//! The encodings of arguments and results, which all runtimes share.

use bytes::Bytes;
use photondb_datum::json::{self, ParseLimits};
use photondb_datum::{Datum, DatumError, ObjectBuilder, Text, limits, pseudo};
use photondb_text::Word;
use photondb_vector::read_vector;

use super::{PluginError, ValueType};
use crate::error::{EvalError, Result};
use crate::value::wrong_type;

/// Checks the type of an argument, and encodes it.
pub(super) fn encode(kind: ValueType, value: &Datum) -> Result<Datum> {
    match (kind, value) {
        (ValueType::Number, Datum::Number(_))
        | (ValueType::String, Datum::String(_))
        | (ValueType::Binary, Datum::Binary(_)) => Ok(value.clone()),
        (ValueType::Json, _) => Ok(Datum::string(json::to_string(value)?)),
        (ValueType::Vector, Datum::Array(_) | Datum::Binary(_)) => {
            let vector = read_vector(value).map_err(|error| EvalError::logic(error.to_string()))?;
            Ok(Datum::Binary(vector.into_iter().flat_map(|number| (number as f32).to_le_bytes()).collect()))
        }
        (ValueType::Vector, _) => Err(wrong_type("ARRAY", value)),
        _ => Err(wrong_type(&kind.name().to_uppercase(), value)),
    }
}

/// Checks and decodes a result. Words remain records.
pub(super) fn decode(kind: ValueType, result: Datum) -> std::result::Result<Datum, PluginError> {
    let bytes =
        || result.as_binary().map(Bytes::as_ref).or(result.as_str().map(str::as_bytes)).unwrap_or_default();
    let decoded = match (kind, &result) {
        (ValueType::Number, Datum::Number(number)) => {
            Datum::number(*number).map_err(|error| error.to_string())
        }
        (ValueType::String, Datum::Binary(bytes)) => {
            Text::from_utf8(bytes.clone()).map(Datum::String).map_err(|_| "it is not UTF-8".to_owned())
        }
        (ValueType::Json, _) => {
            json::parse(bytes(), ParseLimits::default()).map_err(|error| error.to_string())
        }
        (ValueType::Vector, _) => {
            limits::check_array_size(bytes().len() / size_of::<f32>(), ParseLimits::default().array_size_max)
                .map_err(|error| error.to_string())
                .and_then(|()| read_vector(&result).map_err(|error| error.to_string()))
                .map(|vector| Datum::array(vector.into_iter().map(Datum::Number)))
        }
        _ => Ok(result),
    };
    decoded.map_err(invalid)
}

/// Checks the result of a function in Rust, which can build values that ReQL does not have.
pub(super) fn check(result: Datum) -> std::result::Result<Datum, PluginError> {
    result.check_depth().and_then(|()| normalized(result)).map_err(|error| invalid(error.to_string()))
}

fn normalized(value: Datum) -> std::result::Result<Datum, DatumError> {
    match value {
        Datum::Number(number) => Datum::number(number),
        Datum::Array(items) => {
            items.iter().map(normalized).collect::<std::result::Result<Vec<_>, _>>().map(Datum::array)
        }
        Datum::Object(fields) => {
            let mut object = ObjectBuilder::with_capacity(fields.len());
            for (name, value) in fields.iter() {
                object.insert(name, normalized(value)?);
            }
            pseudo::sanitize(object.build())
        }
        other => Ok(other),
    }
}

pub(super) fn invalid(problem: String) -> PluginError {
    PluginError::Failed(format!("its result is invalid: {problem}"))
}

/// Appends the record of a word: its start, its end and the length of its term as little-endian 32-bit numbers, and the term.
pub fn write_word(word: &Word, out: &mut Vec<u8>) {
    for number in [word.place.start, word.place.end, word.term.len()] {
        out.extend(u32::try_from(number).unwrap_or(u32::MAX).to_le_bytes());
    }
    out.extend(word.term.as_bytes());
}

/// Reads the records that an analyzer has returned for a text, and checks their ranges.
pub fn read_words(mut records: &[u8], text: &str) -> std::result::Result<Vec<Word>, PluginError> {
    let mut words = Vec::new();
    while !records.is_empty() {
        let word = read_word(&mut records);
        words.push(word.ok_or_else(|| invalid(format!("word {} is cut off, or is not UTF-8", words.len())))?);
    }
    Word::check_all(&words, text).map_err(invalid)?;
    Ok(words)
}

fn read_word(records: &mut &[u8]) -> Option<Word> {
    let mut number = || Some(u32::from_le_bytes(records.split_off(..4)?.try_into().ok()?) as usize);
    let place = number()?..number()?;
    let length = number()?;
    Some(Word::new(place, str::from_utf8(records.split_off(..length)?).ok()?))
}

/// A word as a query receives it.
pub(super) fn describe(word: Word) -> Datum {
    let offset = |offset: usize| Datum::Number(offset as f64);
    Datum::object([
        ("end", offset(word.place.end)),
        ("start", offset(word.place.start)),
        ("word", Datum::string(word.term)),
    ])
}
