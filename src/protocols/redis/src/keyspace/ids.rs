//! The primary keys under which keys are stored.

use bytes::Bytes;
use photondb_datum::key::LONG_KEY_BYTES_MAX;
use photondb_datum::{Datum, DatumRef, Text};
use sha2::{Digest, Sha256};

use super::limits::PLAIN_KEY_BYTES_MAX;

/// The field with the whole key, if the primary key has only its start.
pub(super) const KEY: &str = "key";
/// Length of the hash after a cut key.
const HASH_CHARACTERS: usize = 64;
/// Room for the bytes of a key in an encoded primary key, which has three bytes of its own and doubles zero bytes.
const ENCODED_BYTES_MAX: usize = LONG_KEY_BYTES_MAX - 3 - HASH_CHARACTERS;

/// A string if the bytes are UTF-8, otherwise binary data.
pub(super) fn datum_of(bytes: Bytes) -> Datum {
    Text::from_utf8(bytes.clone()).map_or(Datum::Binary(bytes), Datum::String)
}

/// The bytes of a string or of binary data.
pub(super) fn bytes_of(value: DatumRef<'_>) -> Option<&[u8]> {
    match value {
        DatumRef::String(bytes) | DatumRef::Binary(bytes) => Some(bytes),
        _ => None,
    }
}

/// The length of the start of a key that fits into a primary key.
fn fitting_length(key: &[u8]) -> usize {
    if 2 * key.len() <= ENCODED_BYTES_MAX {
        return key.len();
    }
    let mut encoded = 0;
    let fits = |byte: &&u8| {
        encoded += 1 + usize::from(**byte == 0);
        encoded <= ENCODED_BYTES_MAX
    };
    key.iter().take(PLAIN_KEY_BYTES_MAX).take_while(fits).count()
}

/// Whether the primary key has only the start of this key.
pub(super) fn is_cut(key: &[u8]) -> bool {
    fitting_length(key) < key.len()
}

/// The primary key. That of a cut key is too long to be the primary key of any other.
pub(crate) fn id_of(key: &Bytes) -> Datum {
    // A string in a primary key cannot contain a zero byte.
    let id = if key.contains(&0) { Datum::Binary(key.clone()) } else { datum_of(key.clone()) };
    let length = fitting_length(key);
    if length == key.len() {
        return id;
    }
    let hash = hex::encode(Sha256::digest(key));
    match id.as_str() {
        Some(text) => {
            let end = (0..=length).rfind(|end| text.is_char_boundary(*end)).unwrap_or(0);
            Datum::from([&text[..end], &hash].concat())
        }
        None => Datum::Binary([&key[..length], hash.as_bytes()].concat().into()),
    }
}

/// The key of a document. `None` if no key leads to its primary key, as for a number.
pub(super) fn key_of<'a>(document: DatumRef<'a>, id: DatumRef<'a>) -> Option<&'a [u8]> {
    let bytes = bytes_of(id)?;
    if is_cut(bytes) {
        let key = bytes_of(document.get(KEY)?)?;
        return (id_of(&Bytes::copy_from_slice(key)).view() == id).then_some(key);
    }
    let is_own_type =
        matches!(id, DatumRef::String(_)) || bytes.contains(&0) || str::from_utf8(bytes).is_err();
    is_own_type.then_some(bytes)
}

#[cfg(test)]
mod tests {
    use photondb_datum::key::encode_long_primary;
    use proptest::prelude::proptest;

    use super::*;

    proptest! {
        #[test]
        fn every_key_has_a_primary_key_of_its_own(unit in 0..5usize, count in 0..1100usize, start in 0..4usize) {
            let unit: &[u8] = [&b"a"[..], b"\0", b"\xff", "€".as_bytes(), b"a\0"][unit];
            let key = Bytes::from([b"k".repeat(start), unit.repeat(count)].concat());
            let id = id_of(&key);
            encode_long_primary(&id).unwrap();
            let document = Datum::object([(KEY, datum_of(key.clone()))]);
            assert_eq!(key_of(document.view(), id.view()), Some(&key[..]));
            let id_as_key = Bytes::copy_from_slice(bytes_of(id.view()).unwrap());
            assert_eq!(id_of(&id_as_key) == id, !is_cut(&key));
        }
    }
}
