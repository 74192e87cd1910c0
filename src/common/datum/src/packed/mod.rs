//! Packed values: one byte string per value, read in place.
//!
//! A value begins with a tag byte. All integers are little-endian, and unsigned unless stated
//! otherwise.
//!
//! | tag | value | what follows |
//! |---|---|---|
//! | `01` | minval | |
//! | `02` | null | |
//! | `03` `04` | false, true | |
//! | `05` | number | 8 bytes, IEEE double |
//! | `06` `07` `08` | number that is a small integer | 1, 2 or 4 bytes, signed |
//! | `09` | reserved: 64-bit integer that no double holds | |
//! | `0a` `0b` | string | its length in 1 or 4 bytes, then UTF-8 |
//! | `0c` `0d` | binary | its length in 1 or 4 bytes, then the bytes |
//! | `0e` | maxval | |
//! | `10` `11` `12` | array, words of 1, 2 or 4 bytes | below |
//! | `20` `21` `22` | object, words of 1, 2 or 4 bytes | below |
//! | `24` `25` `26` | object that is a time | below |
//! | `28` `29` `2a` | object that is a geometry | below |
//! | `2c` `2d` `2e` | object that is a literal | below |
//!
//! Arrays and objects begin with the tag, the nesting depth (1 when no child is an array or object;
//! 1 byte where words have 1 byte, else 2), the total length in bytes of the whole value (a word)
//! and the number of children (a word).
//!
//! * In an array, this is followed by one offset (a word) for each item, from the first byte of the
//!   array to the first byte of the item, and then by the items in order.
//! * In an object, this is followed by one such offset for each field, then for each field the end
//!   of its name (a word) counted from the first name, then by the names without gaps in byte
//!   order, and then by the values in the order of the names.
//!
//! The encoding is canonical: the shortest number, length and word that fits, and children in order
//! without gaps. Values with the same bytes are equal. Only zeros and times can be equal with
//! different bytes, because zeros have a sign and times are compared by their instant. The one gap
//! that may occur is an [annotation()] before the first value, which equality ignores, too.
//!
//! Reading malformed bytes is safe. A child outside of its parent, or nested as deeply as its
//! parent, is read as null. Invalid UTF-8 is replaced when a string becomes text. Data from disk is
//! protected by checksums, so no useful result is needed for damaged bytes.

mod annotation;
mod fields;
mod header;
mod insertion;
mod layout;
mod object;
mod rows;
mod time;
mod walk;
mod writer;

use bytes::Bytes;

use crate::array::Array;
use crate::datum::Datum;
use crate::error::DatumError;
use crate::object::Object;
pub use crate::view::DatumRef as PackedRef;

pub use annotation::{annotated, annotation};
pub(crate) use insertion::{with_string, without_scalar};
pub(crate) use layout::{PackedArray, array_bytes, blob_bytes, number_bytes, object_bytes};
pub(crate) use object::{PackedFields, PackedObject, Shape};
pub use rows::RowWriter;
pub(crate) use time::Zone;
pub(crate) use walk::{Visitor, find_in_array, find_in_object, walk_array, walk_object, walk_values};
pub use writer::{Checkpoint, Duplicates, Writer};

/// Packing a smaller tree costs less than allocating the buffers of a new writer.
const SMALL_TREE_BYTES_MAX: usize = 32 << 10;

/// Packs a value. If it is packed already, its bytes are shared instead of copied.
pub fn encode(datum: &Datum) -> Bytes {
    if let Some(bytes) = datum.packed_storage() {
        return bytes.clone();
    }
    if datum.view().is_tree() && datum.memory_bytes() <= SMALL_TREE_BYTES_MAX {
        return Writer::lent(|writer| {
            writer.value(datum.view());
            writer.copy_bytes()
        });
    }
    let mut out = Vec::with_capacity(datum.packed_bytes());
    encode_into(datum, &mut out);
    Bytes::from(out)
}

/// Appends a packed value to a buffer.
pub fn encode_into(datum: &Datum, out: &mut Vec<u8>) {
    let mut writer = Writer::appending_to(std::mem::take(out));
    writer.value(datum.view());
    *out = writer.into_bytes();
}

/// The value of packed bytes, which it shares. Checks only the outermost level. Deeper levels are
/// checked when they are read.
pub fn decode(bytes: Bytes) -> Result<Datum, DatumError> {
    Ok(match view(&bytes)? {
        PackedRef::Array(_) => Datum::Array(Array::from_packed(bytes)),
        PackedRef::Object(_) => Datum::Object(Object::from_packed(bytes)),
        other => other.into_datum_of(&bytes),
    })
}

/// Like [`decode`], for borrowed bytes.
pub fn view(bytes: &[u8]) -> Result<PackedRef<'_>, DatumError> {
    match layout::read(bytes, u16::MAX) {
        Some((value, len)) if len == bytes.len() => Ok(value),
        _ => Err(DatumError::MalformedPacked),
    }
}

/// A field of a packed object. `None` if there is no such field, or the bytes are not an object.
pub fn field<'a>(bytes: &'a [u8], key: &str) -> Option<PackedRef<'a>> {
    PackedObject::read(bytes)?.get(key)
}
