//! The format of the entries of words.
//!
//! The key of an entry is the word and a zero. Its payload consists of varints: the
//! number of words in the document, and the distance of each occurrence of the word from the previous
//! one, the first from position 0.

use bytes::{BufMut, BytesMut};
use photondb_base::varint;

/// Ends the word in a key. No word contains it.
pub(crate) const WORD_END: u8 = 0;

/// The key of a word.
pub(crate) fn key_of(word: &str) -> Vec<u8> {
    let mut key = Vec::with_capacity(word.len() + 1);
    key.extend_from_slice(word.as_bytes());
    key.push(WORD_END);
    key
}

fn write_number(number: u32, out: &mut BytesMut) {
    varint::write_with(number.into(), |byte| out.put_u8(byte));
}

/// Returns a number and the bytes after it.
fn read_number(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let (number, length) = varint::read(bytes).ok()?;
    Some((number.try_into().ok()?, bytes.get(length..)?))
}

/// Appends the payload of a word.
pub(crate) fn write(document_length: u32, positions: &mut dyn Iterator<Item = u32>, out: &mut BytesMut) {
    write_number(document_length, out);
    let mut previous = 0;
    for position in positions {
        write_number(position - previous, out);
        previous = position;
    }
}

/// How often a word occurs in a document.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Frequency {
    /// Number of occurrences.
    pub(crate) count: u32,
    /// Number of words in the document.
    pub(crate) document_length: u32,
}

/// Reads a payload without its positions.
pub(crate) fn frequency(payload: &[u8]) -> Frequency {
    let Some((document_length, positions)) = read_number(payload) else { return Frequency::default() };
    let count = positions.iter().filter(|byte| varint::is_last_byte(**byte)).count() as u32;
    Frequency { count, document_length }
}

/// Appends the positions in a payload, in ascending order.
pub(crate) fn positions(payload: &[u8], out: &mut Vec<u32>) {
    let Some((_, mut rest)) = read_number(payload) else { return };
    let mut position = 0u32;
    while let Some((distance, after)) = read_number(rest) {
        position = position.saturating_add(distance);
        out.push(position);
        rest = after;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payloads_round_trip() {
        for expected in [vec![0], vec![1, 2, 130, 20_000, u32::MAX], vec![127], vec![128]] {
            let mut payload = BytesMut::new();
            write(300, &mut expected.iter().copied(), &mut payload);
            let count = expected.len() as u32;
            assert_eq!(frequency(&payload), Frequency { count, document_length: 300 });
            let mut found = Vec::new();
            positions(&payload, &mut found);
            assert_eq!(found, expected);
        }
        assert_eq!(frequency(&[]), Frequency::default());
        // Damaged payloads are no problem for the reader.
        positions(&[0xff; 20], &mut Vec::new());
    }
}
