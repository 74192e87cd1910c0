//! Variable-length integers (unsigned LEB128): seven bits per byte, the lowest first. Logs, backups and indexes store
//! them, so the format cannot change.

use thiserror::Error;

/// Set in every byte of a number except its last.
const CONTINUATION: u8 = 0x80;
/// Number of bytes of the largest number.
const BYTES_MAX: usize = 10;

/// Why bytes do not begin with a number.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum VarintError {
    /// The bytes end before the number does.
    #[error("a number is truncated")]
    Truncated,
    /// The number has more than 64 bits.
    #[error("a number is too large")]
    TooLarge,
}

/// Appends a number in one to ten bytes.
#[inline]
pub fn write(number: u64, out: &mut Vec<u8>) {
    write_with(number, |byte| out.push(byte));
}

/// Passes the bytes of a number to `put`, for buffers other than vectors.
#[inline]
pub fn write_with(mut number: u64, mut put: impl FnMut(u8)) {
    while number >= u64::from(CONTINUATION) {
        put(number as u8 | CONTINUATION);
        number >>= 7;
    }
    put(number as u8);
}

/// Reads the number at the beginning of `bytes`. Returns it with its length in bytes.
#[inline]
pub fn read(bytes: &[u8]) -> Result<(u64, usize), VarintError> {
    // Most numbers are lengths of keys and documents.
    match *bytes {
        [low, ..] if is_last_byte(low) => Ok((low.into(), 1)),
        [low, high, ..] if is_last_byte(high) => {
            Ok((u64::from(low & !CONTINUATION) | u64::from(high) << 7, 2))
        }
        _ => read_long(bytes),
    }
}

#[inline(never)]
fn read_long(bytes: &[u8]) -> Result<(u64, usize), VarintError> {
    let mut number = 0;
    for position in 0..BYTES_MAX {
        let byte = *bytes.get(position).ok_or(VarintError::Truncated)?;
        // The tenth byte has room for one bit.
        if position == BYTES_MAX - 1 && byte > 1 {
            break;
        }
        number |= u64::from(byte & !CONTINUATION) << (7 * position);
        if is_last_byte(byte) {
            return Ok((number, position + 1));
        }
    }
    Err(VarintError::TooLarge)
}

/// Whether a byte ends a number. Counting such bytes counts numbers without decoding them.
#[inline]
pub fn is_last_byte(byte: u8) -> bool {
    byte & CONTINUATION == 0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Random, SeededRandom};

    fn written(number: u64) -> Vec<u8> {
        let mut bytes = Vec::new();
        write(number, &mut bytes);
        bytes
    }

    #[test]
    fn the_format_is_leb128() {
        assert_eq!(written(0), [0]);
        assert_eq!(written(127), [0x7f]);
        assert_eq!(written(128), [0x80, 1]);
        assert_eq!(written(624_485), [0xe5, 0x8e, 0x26]);
        assert_eq!(written(u64::MAX), [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 1]);
    }

    #[test]
    fn numbers_round_trip_and_their_prefixes_are_truncated() {
        let random = SeededRandom::new(1);
        for round in 0..6400 {
            let number = random.next_u64() >> (round % 64);
            let mut bytes = written(number);
            let length = bytes.len();
            for end in 0..length {
                assert_eq!(read(&bytes[..end]), Err(VarintError::Truncated), "{number}");
            }
            bytes.push(0xff);
            assert_eq!(read(&bytes), Ok((number, length)));
        }
    }

    #[test]
    fn numbers_of_more_than_64_bits_are_errors() {
        assert_eq!(read(&[0x80; 20]), Err(VarintError::TooLarge));
        assert_eq!(read(&[&[0xff; 9][..], &[2]].concat()), Err(VarintError::TooLarge));
    }
}
