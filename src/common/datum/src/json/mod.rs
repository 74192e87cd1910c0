//! Reading and writing JSON.
//!
//! [`Reader`] reads tokens and values from JSON. [`parse`] reads one whole value directly into
//! packed form. [`write()`] encodes a value as compact JSON, and [`Datum::print`] formats it for
//! messages.

mod digits;
mod error;
mod known_names;
mod number;
mod print;
mod reader;
mod time;
mod write;

use crate::datum::Datum;
use crate::error::DatumError;
use crate::packed::Duplicates;
use crate::view::DatumRef;

pub use error::JsonErrorKind;
pub use reader::{JsonType, Position, Reader};

pub use number::{exact_number, write_number};
pub(crate) use print::{compact_lossy, print, print_truncated};
pub use write::plain_prefix;

/// Limits for reading JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ParseLimits {
    /// Maximum nesting of arrays and objects.
    pub depth_max: usize,
    /// Maximum length of an array.
    pub array_size_max: usize,
    /// How repeated names are handled.
    pub duplicates: Duplicates,
}

impl Default for ParseLimits {
    /// The limits of `r.json`.
    fn default() -> Self {
        Self {
            depth_max: photondb_base::limits::NESTING_DEPTH_MAX,
            array_size_max: photondb_base::limits::ARRAY_SIZE_DEFAULT_MAX,
            duplicates: Duplicates::Reject,
        }
    }
}

/// Parses a single value. Pseudo-types are checked and normalised.
pub fn parse(text: &[u8], limits: ParseLimits) -> Result<Datum, DatumError> {
    read_whole(&mut Reader::with_limits(text, limits)?)
}

/// Like [`parse`], for text that [`write()`] has produced: times keep the microseconds that SQL stores.
pub fn parse_exact(text: &[u8], limits: ParseLimits) -> Result<Datum, DatumError> {
    let mut reader = Reader::with_limits(text, limits)?;
    reader.keeps_exact_times = true;
    read_whole(&mut reader)
}

fn read_whole(reader: &mut Reader<'_>) -> Result<Datum, DatumError> {
    let value = reader.value()?;
    reader.finish()?;
    Ok(value)
}

/// Appends a value as compact JSON. Fails for `r.minval` and `r.maxval`, and then leaves the buffer
/// unchanged.
pub fn write(datum: &Datum, out: &mut Vec<u8>) -> Result<(), DatumError> {
    write_ref(datum.view(), out)
}

/// [`write()`] for a borrowed value.
pub fn write_ref(value: DatumRef<'_>, out: &mut Vec<u8>) -> Result<(), DatumError> {
    let start = out.len();
    let written = write::value(value, out);
    if written.is_err() {
        out.truncate(start);
    }
    written
}

/// Appends a string as JSON, including the quotes.
pub fn write_string(text: &str, out: &mut Vec<u8>) {
    write::string(text.as_bytes(), out);
}

/// A string as JSON, including the quotes.
pub(crate) fn quoted(text: &str) -> String {
    let mut out = Vec::with_capacity(text.len() + 2);
    write_string(text, &mut out);
    String::from_utf8(out).unwrap_or_default()
}

/// A value as compact JSON.
pub fn to_string(datum: &Datum) -> Result<String, DatumError> {
    let mut out = Vec::new();
    write(datum, &mut out)?;
    // Strings from packed bytes may not be UTF-8, because they are not checked when read.
    Ok(String::from_utf8(out).unwrap_or_else(|error| String::from_utf8_lossy(error.as_bytes()).into_owned()))
}
