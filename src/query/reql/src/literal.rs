//! Packing literals from JSON.

use photondb_datum::json::{JsonErrorKind, JsonType, ParseLimits, Reader, plain_prefix};
use photondb_datum::packed::{Duplicates, Writer};
use photondb_datum::pseudo::Literals;
use photondb_datum::{Datum, DatumError};

use crate::ReqlError;

/// Integers with up to this many digits are exact as a double.
const PLAIN_DIGITS_MAX: usize = 15;

/// The limits for literals. The maximum length of arrays is only known after the query's options
/// are decoded: see [`crate::Ast::check_array_sizes`].
pub(crate) fn limits() -> ParseLimits {
    ParseLimits { array_size_max: usize::MAX, ..ParseLimits::default() }
}

/// Packs a JSON text. Pseudo-types are checked and normalised. Literals are terms.
///
/// This needs no recursion, and thus no more stack for deeply nested values than for a number.
/// Callers do not have to consider the content of a query.
pub(crate) fn pack(text: &[u8]) -> Result<Datum, DatumError> {
    if let Some(text) = plain_string(text) {
        return Ok(Datum::string(text));
    }
    if let Some(number) = plain_number(text) {
        return Ok(Datum::Number(number));
    }
    let mut reader = Reader::with_limits(text, limits())?;
    if reader.peek()? == JsonType::Number {
        let number = reader.number()?;
        reader.finish()?;
        return Ok(Datum::Number(number));
    }
    Writer::lent(|writer| pack_with(reader, writer))
}

/// The error for a string that RethinkDB would read, but that is no Unicode. `offset` is that of the parser's error.
pub(crate) fn string_error(text: &[u8], kind: JsonErrorKind, offset: usize) -> Option<ReqlError> {
    const HALF: &str = "A string contains half of a surrogate pair";
    const ADVICE: &str = "which is not valid Unicode. It may have been cut inside an emoji.";

    let message = match kind {
        JsonErrorKind::Surrogate => {
            let digits = std::str::from_utf8(text.get(offset.checked_sub(4)?..offset)?).ok()?;
            // A first half without the second is malformed for RethinkDB, too.
            if !matches!(u16::from_str_radix(digits, 16), Ok(0xDC00..=0xDFFF)) {
                return None;
            }
            format!("{HALF} (`\\u{digits}`), {ADVICE}")
        }
        JsonErrorKind::Encoding => match &text[std::str::from_utf8(text).err()?.valid_up_to()..] {
            [0xED, 0xA0..=0xBF, ..] => format!("{HALF}, {ADVICE}"),
            rest => format!("A string is not valid UTF-8, from the byte 0x{:02X} on.", rest.first()?),
        },
        _ => return None,
    };
    Some(ReqlError::logic(message))
}

fn pack_with(mut reader: Reader<'_>, writer: &mut Writer) -> Result<Datum, DatumError> {
    // Whether each open array or object is an object, outermost first.
    let mut open: Vec<bool> = Vec::new();
    loop {
        match reader.peek()? {
            JsonType::Array => {
                reader.begin_array()?;
                writer.begin_array();
                open.push(false);
            }
            JsonType::Object => {
                reader.begin_object()?;
                writer.begin_object();
                open.push(true);
            }
            JsonType::Null => {
                reader.null()?;
                writer.null();
            }
            JsonType::Bool => writer.bool(reader.bool()?),
            JsonType::Number => writer.number(reader.number()?),
            JsonType::String => writer.string(&reader.string()?),
        }
        let more = advance(&mut reader, writer, &mut open)?;
        writer.check_copied()?;
        if !more {
            reader.finish()?;
            return writer.take_datum();
        }
    }
}

/// The content of a JSON string without escapes or non-ASCII characters. Most names and keys are
/// like this.
fn plain_string(text: &[u8]) -> Option<&str> {
    let [b'"', inner @ .., b'"'] = text else { return None };
    let is_plain = inner.is_ascii() && plain_prefix(inner) == inner.len();
    is_plain.then(|| std::str::from_utf8(inner).ok()).flatten()
}

/// The value of a whole number with few digits and no sign. Most numbers are like this.
fn plain_number(text: &[u8]) -> Option<f64> {
    let is_plain = match text {
        [b'0'..=b'9'] => true,
        [b'1'..=b'9', rest @ ..] => rest.len() < PLAIN_DIGITS_MAX && rest.iter().all(u8::is_ascii_digit),
        _ => false,
    };
    is_plain.then(|| text.iter().fold(0, |number, digit| number * 10 + u64::from(digit - b'0')) as f64)
}

/// Moves to the next value. Ends arrays and objects that have no further ones. Returns `false` at
/// the end.
fn advance(reader: &mut Reader<'_>, writer: &mut Writer, open: &mut Vec<bool>) -> Result<bool, DatumError> {
    while let Some(object) = open.last() {
        if *object {
            if let Some(key) = reader.next_key()? {
                writer.unique_key(&key)?;
                return Ok(true);
            }
            writer.end_object(Duplicates::Reject, Literals::Refused)?;
        } else {
            if reader.next_item()? {
                return Ok(true);
            }
            writer.end_array();
        }
        open.pop();
    }
    Ok(false)
}
