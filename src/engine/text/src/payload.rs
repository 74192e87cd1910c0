//! The payloads of the entries of terms.
//!
//! A payload consists of varints: the number of words in the document, and the distance of each occurrence of the
//! term from the previous one. A distance of 0 begins the next field, whose words are numbered from 1
//! again.

use bytes::{BufMut, BytesMut};
use photondb_base::varint;

use crate::limits::FIELDS_MAX;

/// A position has the number of its field above this many bits, and the number of its word in them.
const WORD_BITS: u32 = u32::BITS - FIELDS_MAX.ilog2();

/// The position before the first word of a field.
pub(crate) fn field_start(field: usize) -> u32 {
    (field.min(FIELDS_MAX - 1) as u32) << WORD_BITS
}

fn field_of(position: u32) -> usize {
    (position >> WORD_BITS) as usize
}

fn write_number(number: u32, out: &mut BytesMut) {
    varint::write_with(number.into(), |byte| out.put_u8(byte));
}

/// Returns a number and the bytes after it.
fn read_number(bytes: &[u8]) -> Option<(u32, &[u8])> {
    let (number, length) = varint::read(bytes).ok()?;
    Some((number.try_into().ok()?, bytes.get(length..)?))
}

/// Appends the payload of a term. The positions must ascend.
pub(crate) fn write(document_length: u32, positions: impl Iterator<Item = u32>, out: &mut BytesMut) {
    write_number(document_length, out);
    let mut previous = 0;
    for position in positions {
        while field_of(previous) < field_of(position) {
            out.put_u8(0);
            previous = field_start(field_of(previous) + 1);
        }
        write_number(position - previous, out);
        previous = position;
    }
}

/// How much an occurrence counts in each field.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Weights(pub(crate) [f32; FIELDS_MAX]);

impl Default for Weights {
    fn default() -> Self {
        Self([1.0; FIELDS_MAX])
    }
}

/// How often a word occurs in a document.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct Frequency {
    /// Number of occurrences, each multiplied by the weight of its field.
    pub(crate) count: f32,
    /// Number of words in the document.
    pub(crate) document_length: u32,
}

/// Reads the payloads of an index.
#[derive(Clone, Copy)]
pub(crate) struct Decoder {
    pub(crate) weights: Weights,
}

impl Decoder {
    /// The weight of an occurrence.
    pub(crate) fn weight(&self, position: u32) -> f32 {
        self.weights.0[field_of(position)]
    }

    /// Reads a payload without its positions.
    pub(crate) fn frequency(&self, payload: &[u8]) -> Frequency {
        let Some((document_length, distances)) = read_number(payload) else { return Frequency::default() };
        let (mut count, mut field) = (0.0, 0);
        for byte in distances {
            if *byte == 0 {
                field = (field + 1).min(FIELDS_MAX - 1);
            } else if varint::is_last_byte(*byte) {
                count += self.weights.0[field];
            }
        }
        Frequency { count, document_length }
    }

    /// Calls `visit` for the positions in a payload, in ascending order.
    pub(crate) fn positions(&self, payload: &[u8], visit: &mut dyn FnMut(u32)) {
        let Some((_, mut rest)) = read_number(payload) else { return };
        let mut position = 0u32;
        while let Some((distance, after)) = read_number(rest) {
            if distance == 0 {
                position = field_start(field_of(position) + 1);
            } else {
                position = position.saturating_add(distance);
                visit(position);
            }
            rest = after;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payloads_round_trip() {
        let mut weights = Weights::default();
        weights.0[2] = 10.0;
        let cases = [
            (vec![1, 2, 130, 20_000], 4.0),
            (vec![field_start(2) + 128], 10.0),
            (vec![127, field_start(2) + 1, field_start(2) + 2, u32::MAX], 22.0),
        ];
        for (expected, count) in cases {
            let (decoder, mut payload) = (Decoder { weights }, BytesMut::new());
            write(300, expected.iter().copied(), &mut payload);
            assert_eq!(decoder.frequency(&payload), Frequency { count, document_length: 300 });
            let mut found = Vec::new();
            decoder.positions(&payload, &mut |position| found.push(position));
            assert_eq!(found, expected);
            // Damaged payloads are no problem for the reader.
            assert_eq!(decoder.frequency(&[]), Frequency::default());
            assert!(decoder.frequency(&[0; 40]).count <= 40.0);
            decoder.positions(&[0xff; 20], &mut |_| {});
        }
    }
}
