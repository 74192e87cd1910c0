//! Binary data.

use bytes::Bytes;
use photondb_datum::Datum;

use crate::error::Result;
use crate::evaluate::Invocation;
use crate::terms::array::Bounds;
use crate::value::{Value, text};

/// Converts the bytes of a string to binary data.
pub(crate) fn binary(call: &Invocation<'_>) -> Result<Value> {
    match call.datum(0)? {
        Datum::Binary(bytes) => call.answer(Datum::Binary(bytes)),
        other => call.answer(Datum::Binary(text(&other)?.into_bytes())),
    }
}

/// The bytes within the bounds. The result shares the buffer.
pub(crate) fn slice_binary(bytes: &Bytes, bounds: Bounds) -> Datum {
    Datum::Binary(bytes.slice(bounds.resolve(bytes.len())))
}
