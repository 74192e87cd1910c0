//! Encoding values as keys.

use ::bytes::Bytes;
use photondb_base::stack::descend;

use super::bytes::zero_position;
use super::{
    ARRAY, BINARY, BYTES_END, BYTES_ZERO, END, FALSE, KeyError, LONG_KEY_BYTES_MAX, MAXVAL, MINVAL, NUMBER,
    PRIMARY_KEY_BYTES_MAX, SECONDARY_KEY_BYTES_MAX, STRING, TIME, TRUE,
};
use crate::datum::Datum;
use crate::pseudo::{self, PseudoType};
use crate::view::{ArrayView, DatumRef};

/// What a key may contain.
#[derive(Clone, Copy)]
struct Rules {
    null_bytes: bool,
    extrema: bool,
    /// Bytes after this length may be omitted, because the key will be truncated.
    bytes_max: usize,
}

/// The key of a secondary index entry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SecondaryKey {
    /// The key, of at most [`SECONDARY_KEY_BYTES_MAX`] bytes.
    pub bytes: Bytes,
    /// Whether the key was truncated. Different values may then share it, and it does not decide
    /// their order.
    pub truncated: bool,
}

/// What primary keys may contain.
const PRIMARY: Rules = Rules { null_bytes: false, extrema: true, bytes_max: usize::MAX };

/// The primary key of a document, within RethinkDB's limit.
pub fn encode_primary(datum: &Datum) -> Result<Bytes, KeyError> {
    encode_primary_in(datum, || false)
}

/// A primary key that at least a table with `long_keys` can have.
pub fn encode_long_primary(datum: &Datum) -> Result<Bytes, KeyError> {
    encode_primary_in(datum, || true)
}

/// The primary key of a document in a certain table. `has_long_keys` is only called for a key above RethinkDB's limit.
#[inline]
pub fn encode_primary_in(datum: &Datum, has_long_keys: impl FnOnce() -> bool) -> Result<Bytes, KeyError> {
    let value = datum.view();
    // A cheap length check first, so that huge values are refused quickly.
    if !matches!(value, DatumRef::Null) && counted_bytes(value, PRIMARY_KEY_BYTES_MAX + 1).is_none() {
        return long_primary(datum, has_long_keys());
    }
    encode_primary_bound(datum)
}

/// Appends the primary key of a document, if it is valid and within RethinkDB's limit. Otherwise, anything is appended.
#[inline]
pub fn append_primary(value: DatumRef<'_>, out: &mut Vec<u8>) -> Option<()> {
    counted_bytes(value, PRIMARY_KEY_BYTES_MAX + 1)?;
    encode(value, PRIMARY, out).ok()
}

#[cold]
fn long_primary(datum: &Datum, is_allowed: bool) -> Result<Bytes, KeyError> {
    let value = datum.view();
    check_type(value, PRIMARY).map_err(|_| wrong_primary(value))?;
    if !is_allowed {
        return Err(KeyError::PrimaryTooLong { printed: datum.print() });
    }
    let too_long = || KeyError::LongPrimaryTooLong { printed: datum.print_truncated() };
    // No value counts more than four times its encoded length.
    counted_bytes(value, 4 * LONG_KEY_BYTES_MAX).ok_or_else(too_long)?;
    let key = encode_primary_bound(datum)?;
    if key.len() > LONG_KEY_BYTES_MAX { Err(too_long()) } else { Ok(key) }
}

/// A bound for a range of primary keys. Like [`encode_primary`], but without a length limit.
pub fn encode_primary_bound(datum: &Datum) -> Result<Bytes, KeyError> {
    let value = datum.view();
    let mut out = Vec::with_capacity(usual_bytes(value));
    match encode(value, PRIMARY, &mut out) {
        Ok(()) => Ok(Bytes::from(out)),
        Err(refusal) => Err(refusal.into_error(|| wrong_primary(value))),
    }
}

/// The key of a document in a secondary index. Fails for values that cannot be indexed.
pub fn encode_secondary(datum: &Datum) -> Result<SecondaryKey, KeyError> {
    secondary(datum, false)
}

/// A bound for a range of a secondary index, or a key to look up. May contain `r.minval` and
/// `r.maxval`.
pub fn encode_secondary_bound(datum: &Datum) -> Result<SecondaryKey, KeyError> {
    secondary(datum, true)
}

/// Like [`encode_secondary`], in a buffer with space for `more_bytes` after the key. Also returns whether the key was
/// truncated.
pub fn encode_secondary_before(datum: &Datum, more_bytes: usize) -> Result<(Vec<u8>, bool), KeyError> {
    secondary_bytes(datum, false, more_bytes)
}

fn secondary(datum: &Datum, extrema: bool) -> Result<SecondaryKey, KeyError> {
    let (bytes, truncated) = secondary_bytes(datum, extrema, 0)?;
    Ok(SecondaryKey { bytes: Bytes::from(bytes), truncated })
}

#[inline(always)]
fn secondary_bytes(datum: &Datum, extrema: bool, more_bytes: usize) -> Result<(Vec<u8>, bool), KeyError> {
    let value = datum.view();
    let rules = Rules { null_bytes: true, extrema, bytes_max: SECONDARY_KEY_BYTES_MAX };
    let mut out = Vec::with_capacity(usual_bytes(value) + more_bytes);
    encode(value, rules, &mut out).map_err(|refusal| {
        let type_name = datum.type_name();
        refusal.into_error(|| match extrema {
            true => KeyError::SecondaryBoundType { type_name, printed: datum.print() },
            false => KeyError::SecondaryType { type_name, printed: datum.print_truncated() },
        })
    })?;
    let truncated = out.len() > SECONDARY_KEY_BYTES_MAX;
    out.truncate(SECONDARY_KEY_BYTES_MAX);
    Ok((out, truncated))
}

/// The capacity for a key. It is exact for most keys, because a full vector becomes [`Bytes`] without an allocation.
#[inline]
fn usual_bytes(value: DatumRef<'_>) -> usize {
    match value {
        DatumRef::Number(_) | DatumRef::Object(_) => 1 + size_of::<f64>(),
        DatumRef::String(bytes) | DatumRef::Binary(bytes) => 3 + bytes.len().min(SECONDARY_KEY_BYTES_MAX),
        _ => 32,
    }
}

/// Appends a key without a length limit. `r.minval`, `r.maxval` and strings with zero bytes are
/// allowed.
pub fn encode_into(value: DatumRef<'_>, out: &mut Vec<u8>) -> Result<(), KeyError> {
    let rules = Rules { null_bytes: true, extrema: true, bytes_max: usize::MAX };
    encode(value, rules, out).map_err(|refusal| {
        refusal.into_error(|| KeyError::SecondaryType {
            type_name: value.to_datum().type_name(),
            printed: value.to_datum().print_truncated(),
        })
    })
}

/// Why encoding stopped.
enum Refusal {
    /// The type of the outermost value cannot be a key. The caller knows the error text.
    Type,
    Error(KeyError),
}

impl Refusal {
    fn into_error(self, wrong_type: impl FnOnce() -> KeyError) -> KeyError {
        match self {
            Self::Type => wrong_type(),
            Self::Error(error) => error,
        }
    }
}

fn wrong_primary(value: DatumRef<'_>) -> KeyError {
    let datum = value.to_datum();
    KeyError::PrimaryType { type_name: datum.type_name(), printed: datum.print_truncated() }
}

fn encode(value: DatumRef<'_>, rules: Rules, out: &mut Vec<u8>) -> Result<(), Refusal> {
    check_type(value, rules)?;
    match value {
        DatumRef::MinVal => out.push(MINVAL),
        DatumRef::MaxVal => out.push(MAXVAL),
        DatumRef::Bool(value) => out.push(if value { TRUE } else { FALSE }),
        DatumRef::Number(number) => {
            out.push(NUMBER);
            out.extend_from_slice(&number_bytes(number));
        }
        DatumRef::String(bytes) => {
            if !rules.null_bytes
                && let Some(offset) = zero_position(bytes)
            {
                return Err(Refusal::Error(KeyError::NullByte { quoted: quote(bytes), offset }));
            }
            out.push(STRING);
            escape(bytes, rules, out);
        }
        DatumRef::Binary(bytes) => {
            out.push(BINARY);
            escape(bytes, rules, out);
        }
        DatumRef::Object(object) => {
            out.push(TIME);
            out.extend_from_slice(&number_bytes(pseudo::epoch_time_of(object)));
        }
        DatumRef::Array(array) => {
            out.push(ARRAY);
            descend(array.depth(), || match array.0 {
                // Compound keys are usually built by an index function, and so are not packed.
                ArrayView::Tree(items, _) => {
                    items.iter().try_for_each(|item| encode_item(item.view(), rules, out))
                }
                ArrayView::Packed(_) => array.iter().try_for_each(|item| encode_item(item, rules, out)),
            })?;
            out.push(END);
        }
        DatumRef::Null => return Err(Refusal::Type),
    }
    Ok(())
}

#[inline]
fn encode_item(item: DatumRef<'_>, rules: Rules, out: &mut Vec<u8>) -> Result<(), Refusal> {
    // Bytes after the limit are not kept, but their values must be checked.
    out.truncate(rules.bytes_max.saturating_add(1));
    match encode(item, rules, out) {
        Ok(()) => Ok(()),
        Err(refusal) => Err(wrong_item(item, refusal)),
    }
}

#[cold]
fn wrong_item(item: DatumRef<'_>, refusal: Refusal) -> Refusal {
    Refusal::Error(refusal.into_error(|| {
        let datum = item.to_datum();
        KeyError::ArrayItem { type_name: datum.type_name(), printed: datum.print() }
    }))
}

/// Whether the outermost value can be a key.
fn check_type(value: DatumRef<'_>, rules: Rules) -> Result<(), Refusal> {
    match value {
        DatumRef::Null => Err(Refusal::Type),
        DatumRef::MinVal | DatumRef::MaxVal if !rules.extrema => Err(Refusal::Error(KeyError::Extremum)),
        DatumRef::Object(object) => match object.pseudo_type() {
            Some(PseudoType::Time) => Ok(()),
            Some(PseudoType::Geometry) => Err(Refusal::Error(KeyError::Geometry)),
            Some(other) => Err(Refusal::Error(KeyError::PseudoType(other.type_name()))),
            None => Err(Refusal::Type),
        },
        _ => Ok(()),
    }
}

/// Encodes a number so that the byte order is the numeric order.
fn number_bytes(number: f64) -> [u8; 8] {
    // Adding zero turns a negative zero into a positive one.
    let bits = (number + 0.0).to_bits();
    let mask = if bits >> 63 == 1 { u64::MAX } else { 1 << 63 };
    (bits ^ mask).to_be_bytes()
}

fn escape(bytes: &[u8], rules: Rules, out: &mut Vec<u8>) {
    // One byte more than the limit is enough to show that the key is truncated.
    let left = rules.bytes_max.saturating_sub(out.len()).saturating_add(1);
    let bytes = bytes.get(..left).unwrap_or(bytes);
    let mut rest = bytes;
    while let Some(zero) = zero_position(rest) {
        out.extend_from_slice(&rest[..zero]);
        out.extend_from_slice(&[0, BYTES_ZERO]);
        rest = &rest[zero + 1..];
    }
    out.extend_from_slice(rest);
    out.extend_from_slice(&[0, BYTES_END]);
}

/// The length of a primary key as its limit counts it: a byte for the type and for the end of array
/// items, and the bytes themselves. `None` if it is above `max`. Strings up to the limit fit
/// exactly.
fn counted_bytes(value: DatumRef<'_>, max: usize) -> Option<usize> {
    let bytes = match value {
        DatumRef::String(bytes) => 1 + bytes.len(),
        // RethinkDB writes the type name before the bytes and escapes two byte values.
        DatumRef::Binary(bytes) => {
            8 + bytes.len() + bytes.iter().take(max).filter(|byte| **byte <= 1).count()
        }
        DatumRef::Number(_) | DatumRef::Object(_) => 9,
        DatumRef::Array(array) => {
            let mut total = 1;
            for item in array.iter() {
                total += 1 + counted_bytes(item, max.checked_sub(total)?)?;
                if total > max {
                    return None;
                }
            }
            total
        }
        _ => 1,
    };
    (bytes <= max).then_some(bytes)
}

/// The first 20 bytes in quotes. Those that cannot be printed appear as `\xNN`.
fn quote(bytes: &[u8]) -> String {
    let mut quoted = String::from("\"");
    for byte in &bytes[..bytes.len().min(20)] {
        if byte.is_ascii_graphic() || *byte == b' ' {
            if matches!(byte, b'"' | b'\\') {
                quoted.push('\\');
            }
            quoted.push(char::from(*byte));
        } else {
            quoted.push_str(&format!("\\x{byte:02x}"));
        }
    }
    quoted.push('"');
    quoted
}
