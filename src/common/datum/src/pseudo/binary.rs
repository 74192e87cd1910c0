//! Binary data as base64.

use base64::Engine as _;
use base64::alphabet;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD, STANDARD};
use bytes::Bytes;

use super::REQL_TYPE;
use crate::datum::Datum;
use crate::error::DatumError;
use crate::object::Object;

/// Why an object is not valid binary data.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BinaryError {
    /// An invalid character.
    #[error("Invalid base64 character found: '{0}'.")]
    Character(char),
    /// A single character at the end.
    #[error("Invalid base64 length: 1 character remaining, cannot decode a full byte.")]
    Length,
    /// Data after the padding.
    #[error("Invalid base64 format, data found after padding character '='.")]
    AfterPadding,
    /// An unknown field.
    #[error("Invalid binary pseudotype: illegal `{0}` key.")]
    IllegalKey(String),
    /// No `data` field.
    #[error("Invalid binary pseudotype: lacking `data` key.")]
    NoData,
    /// A `data` field that is not a string.
    #[error("Expected type STRING but found {0}.")]
    DataNotString(&'static str),
}

/// Characters in a line of output, as in RethinkDB.
const LINE_CHARACTERS: usize = 76;
/// Number of bytes in such a line.
const LINE_BYTES: usize = LINE_CHARACTERS / 4 * 3;

/// Appends bytes as base64, in lines of 76 characters.
pub fn encode_base64(bytes: &[u8], out: &mut Vec<u8>, line_break: &[u8]) {
    for (line, chunk) in bytes.chunks(LINE_BYTES).enumerate() {
        if line > 0 {
            out.extend_from_slice(line_break);
        }
        let start = out.len();
        out.resize(start + chunk.len().div_ceil(3) * 4, 0);
        let written = STANDARD.encode_slice(chunk, &mut out[start..]);
        debug_assert_eq!(written.ok(), Some(out.len() - start));
    }
}

/// Decodes base64, with or without padding and white space.
pub fn decode_base64(text: &str) -> Result<Vec<u8>, BinaryError> {
    if let Ok(bytes) = STANDARD.decode(text) {
        return Ok(bytes);
    }

    // RethinkDB ignores white space, the length of the padding, and the unused bits of the last digit.
    const UNPADDED: GeneralPurpose =
        GeneralPurpose::new(&alphabet::STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));
    let text: String = text.split(['\r', '\n', ' ', '\t']).collect();
    let (digits, padding) = text.split_once('=').unwrap_or((&text, ""));
    let decoded = UNPADDED.decode(digits);

    // It reports the first mistake in the text.
    if decoded.is_err()
        && let Some(character) = digits.chars().find(|digit| !alphabet::STANDARD.as_str().contains(*digit))
    {
        return Err(BinaryError::Character(character));
    }
    if padding.contains(|character| character != '=') {
        return Err(BinaryError::AfterPadding);
    }
    decoded.map_err(|_| BinaryError::Length)
}

/// Converts the object form to binary data.
pub(super) fn from_object(object: &Object) -> Result<Datum, DatumError> {
    let mut data = None;
    for (key, value) in object {
        match key.as_str() {
            REQL_TYPE => {}
            "data" => {
                let text = value.as_str().ok_or(BinaryError::DataNotString(value.type_name()))?;
                data = Some(decode_base64(text)?);
            }
            _ => return Err(BinaryError::IllegalKey(key.as_str().to_owned()).into()),
        }
    }
    Ok(Datum::Binary(Bytes::from(data.ok_or(BinaryError::NoData)?)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn encode(bytes: &[u8]) -> String {
        let mut out = Vec::new();
        encode_base64(bytes, &mut out, b"\r\n");
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn lines_are_broken_as_rethinkdb_does() {
        assert_eq!(encode(b""), "");
        assert_eq!(encode(b"foo"), "Zm9v");
        assert_eq!(encode(&[0; 57]).len(), 76);
        let long = encode(&[0; 58]);
        assert_eq!(&long[76..], "\r\nAA==");
        assert_eq!(decode_base64(&long).unwrap(), [0; 58]);
    }

    #[test]
    fn base64_accepts_spaces_and_explains_errors() {
        assert_eq!(decode_base64("Zm9vYg").unwrap(), b"foob");
        assert_eq!(decode_base64(" Zm 9v\nYg = =").unwrap(), b"foob");
        assert_eq!(decode_base64("Zg=g"), Err(BinaryError::AfterPadding));
        assert_eq!(decode_base64("Zm9vYh===").unwrap(), b"foob");
        assert_eq!(decode_base64("aéc!=x"), Err(BinaryError::Character('é')));
        assert_eq!(decode_base64("Z=g"), Err(BinaryError::AfterPadding));
        assert_eq!(decode_base64("Z"), Err(BinaryError::Length));
        assert_eq!(decode_base64("ab!c"), Err(BinaryError::Character('!')));
    }
}
