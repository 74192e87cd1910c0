//! Converting MongoDB's Extended JSON: the canonical, the relaxed and the legacy mode.

use photondb_datum::pseudo::{TIME_ZONE_UTC, decode_base64, parse_iso8601, time};
use photondb_datum::{Datum, NonFinite, Object};
use uuid::Uuid;

use super::exact::quote_numbers;
use crate::exact::exact_number;
use crate::message::{Advice, Message, Occurrences, excerpt};

/// The subtype of binary data that is a UUID in the standard byte order.
const UUID_SUBTYPE: u8 = 4;

/// Converts documents, and counts the values that have no equal in ReQL.
#[derive(Default)]
pub struct ExtendedJson {
    /// Whether an invalid value is an error, instead of staying an object.
    is_requested: bool,
    line: u64,
    invalid: Occurrences,
    converted: Occurrences,
    long_numbers: Occurrences,
    non_finite: Occurrences,
    unconverted: Occurrences,
}

/// Whether a value that is not converted yet contains a number that is not finite.
pub fn has_non_finite(value: &Datum) -> bool {
    match value {
        Datum::Array(items) => items.iter().any(|item| has_non_finite(&item)),
        Datum::Object(object) => object.iter().any(|(name, inner)| {
            name.starts_with("$number") && inner.as_str().is_some_and(is_non_finite) || has_non_finite(&inner)
        }),
        _ => false,
    }
}

fn is_non_finite(number: &str) -> bool {
    let unsigned = number.trim_start_matches(['-', '+']);
    ["NaN", "Inf", "Infinity"].iter().any(|name| name.eq_ignore_ascii_case(unsigned))
}

impl ExtendedJson {
    /// `is_requested` says whether the user has asked for the conversion.
    pub fn new(is_requested: bool) -> Self {
        Self { is_requested, ..Self::default() }
    }

    /// Whether a value was converted so far.
    pub fn is_used(&self) -> bool {
        !self.converted.is_empty()
    }

    /// Converts the fields of the document on a line. Returns a message for an invalid value.
    pub fn document(&mut self, document: Datum, line: u64) -> Result<Datum, String> {
        self.line = line;
        match document.as_object() {
            Some(object) if !object.is_pseudo() => self.fields(object),
            _ => Ok(document),
        }
    }

    fn fields(&mut self, object: &Object) -> Result<Datum, String> {
        let mut fields = Vec::with_capacity(object.len());
        for (name, value) in object.iter() {
            fields.push((name, self.value(value)?));
        }
        Ok(Datum::object(fields))
    }

    fn value(&mut self, value: Datum) -> Result<Datum, String> {
        match &value {
            Datum::Array(items) => {
                let mut converted = Vec::with_capacity(items.len());
                for item in items.iter() {
                    converted.push(self.value(item)?);
                }
                Ok(Datum::array(converted))
            }
            Datum::Object(object) if !object.is_pseudo() => match self.typed(object)? {
                Some(converted) => Ok(converted),
                None => self.fields(object),
            },
            _ => Ok(value),
        }
    }

    /// The value that an object such as `{"$oid": …}` stands for. `None` if it stays an object.
    fn typed(&mut self, object: &Object) -> Result<Option<Datum>, String> {
        let Some((name, inner)) = object.field_at(0) else { return Ok(None) };
        let converted = match (name.as_str(), object.len()) {
            ("$oid" | "$symbol" | "$code" | "$uuid", 1) => inner.as_text().cloned().map(Datum::String),
            ("$numberInt" | "$numberLong" | "$numberDecimal", 1) => self.number(&inner, exact_number),
            ("$numberDouble", 1) => self.number(&inner, |text| Datum::number(text.parse().ok()?).ok()),
            ("$date", 1) => date(&inner),
            ("$binary", 1) => binary(inner.get("base64"), inner.get("subType")),
            ("$binary", 2) if object.contains_key("$type") => {
                binary(Some(inner.clone()), object.get("$type"))
            }
            ("$undefined", 1) => Some(Datum::Null),
            ("$timestamp" | "$regularExpression" | "$minKey" | "$maxKey" | "$dbPointer", 1)
            | ("$code", 2) => {
                self.unconverted.add(self.line, || name.to_string());
                return Ok(None);
            }
            _ => return Ok(None),
        };
        if converted.is_none() && !self.is_requested {
            self.invalid.add(self.line, || name.to_string());
            return Ok(None);
        }
        self.converted.add(self.line, || name.to_string());
        let invalid = || {
            format!(
                "`{}` is not a valid {name} of MongoDB's Extended JSON",
                excerpt(&inner.print_truncated().replace(['\n', '\t'], ""))
            )
        };
        converted.map(Some).ok_or_else(invalid)
    }

    fn number(&mut self, inner: &Datum, parse: fn(&str) -> Option<Datum>) -> Option<Datum> {
        let Some(text) = inner.as_str() else { return inner.as_number().map(Datum::Number) };
        if is_non_finite(text) {
            self.non_finite.add(self.line, || text.to_owned());
            let infinity = text
                .parse()
                .ok()
                .filter(|number: &f64| number.is_infinite())
                .and_then(NonFinite::from_number);
            return Some(infinity.map_or(Datum::Null, |infinity| Datum::from(infinity.name())));
        }
        parse(text).or_else(|| {
            text.parse::<f64>().ok()?;
            self.long_numbers.add(self.line, || text.to_owned());
            Some(inner.clone())
        })
    }

    /// Puts quotes around the integers that a number cannot hold. The relaxed mode writes them
    /// without `$numberLong`.
    pub fn quote_long_integers(&mut self, text: &[u8], line: u64) -> Vec<u8> {
        quote_long_integers(text, |integer| {
            // MongoDB has no longer integers, so these are doubles.
            let is_quoted = integer.parse::<i64>().is_ok();
            if is_quoted {
                self.long_numbers.add(line, || integer.to_owned());
            }
            is_quoted
        })
    }

    /// Messages about the documents so far.
    pub fn notes(&self) -> impl Iterator<Item = Message> {
        let converted = self.converted.note(
            "values in MongoDB's Extended JSON",
            "these are imported as strings, numbers, times and binary data",
        );
        let notes = [
            converted.map(|note| note.with(Advice::as_written("keep the objects"))),
            self.long_numbers
                .note("numbers with more digits than ReQL holds", "these are imported as strings"),
            self.non_finite.note(
                "numbers that are not finite",
                "NaN is imported as null, and the infinities as strings",
            ),
            self.unconverted.note("values of MongoDB for which ReQL has no type", "these stay objects"),
            self.invalid.note("values that are not valid in MongoDB's Extended JSON", "these stay objects"),
        ];
        notes.into_iter().flatten()
    }
}

/// The note for a text that has a type of MongoDB, such as `$date`, and is imported as it is written.
pub fn unconverted_note(kind: &str) -> Message {
    Message::new(format!("values in MongoDB's Extended JSON, such as {kind}, stay objects"))
        .with(Advice::extended_json())
}

/// Puts quotes around the integers of a JSON text that are beyond 2^53, if `is_quoted` accepts them.
pub fn quote_long_integers(text: &[u8], mut is_quoted: impl FnMut(&str) -> bool) -> Vec<u8> {
    quote_numbers(text, |number| is_long_integer(number) && is_quoted(number))
}

fn is_long_integer(number: &str) -> bool {
    number.len() > f64::DIGITS as usize && !number.contains(['.', 'e', 'E']) && exact_number(number).is_none()
}

fn date(inner: &Datum) -> Option<Datum> {
    let milliseconds = match inner {
        Datum::String(text) => {
            return parse_iso8601(&with_colon_in_offset(text).replacen(' ', "T", 1), Some(TIME_ZONE_UTC))
                .ok();
        }
        Datum::Number(milliseconds) => *milliseconds,
        _ => match inner.get("$numberLong")? {
            Datum::Number(milliseconds) => milliseconds,
            text => text.as_str()?.parse::<i64>().ok()? as f64,
        },
    };
    Some(time(milliseconds / 1000.0, TIME_ZONE_UTC))
}

/// MongoDB's libraries write offsets as `+0100`, which ISO 8601 does not allow after `12:00:00`.
fn with_colon_in_offset(text: &str) -> String {
    match text.as_bytes() {
        [.., b'+' | b'-', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9', b'0'..=b'9'] => {
            let (start, minutes) = text.split_at(text.len() - 2);
            format!("{start}:{minutes}")
        }
        _ => text.to_owned(),
    }
}

fn binary(base64: Option<Datum>, subtype: Option<Datum>) -> Option<Datum> {
    let bytes = decode_base64(base64?.as_str()?).ok()?;
    match u8::from_str_radix(subtype?.as_str()?, 16).ok()? {
        UUID_SUBTYPE => Some(Datum::string(Uuid::from_slice(&bytes).ok()?.to_string())),
        _ => Some(Datum::Binary(bytes.into())),
    }
}
