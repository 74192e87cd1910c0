//! Operations on encoded keys: prefixes, and entries that consist of two keys.

use super::{SECONDARY_KEY_BYTES_MAX, encoded_len};

/// The smallest byte string above everything that begins with `prefix`, if there is one.
pub fn successor(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut out = prefix[..=last].to_vec();
    out[last] += 1;
    Some(out)
}

/// Splits an index entry into the secondary key and the rest, which is usually the primary key. A
/// secondary key without an end within the length limit was truncated to that limit. Returns `None`
/// for malformed entries.
pub fn split_secondary(entry: &[u8]) -> Option<(&[u8], &[u8])> {
    let head = entry.get(..SECONDARY_KEY_BYTES_MAX).unwrap_or(entry);
    match encoded_len(head) {
        Some(len) => entry.split_at_checked(len),
        None if entry.len() >= SECONDARY_KEY_BYTES_MAX => entry.split_at_checked(SECONDARY_KEY_BYTES_MAX),
        None => None,
    }
}

/// The position of the first zero byte. Examines eight bytes at a time.
#[inline]
pub(super) fn zero_position(bytes: &[u8]) -> Option<usize> {
    const ONES: u64 = 0x0101_0101_0101_0101;
    const HIGHS: u64 = 0x8080_8080_8080_8080;
    let mut at = 0;
    while let Some(chunk) = bytes.get(at..).and_then(<[u8]>::first_chunk) {
        let chunk = u64::from_le_bytes(*chunk);
        // The lowest of these bits belongs to the first zero byte.
        let zeros = chunk.wrapping_sub(ONES) & !chunk & HIGHS;
        if zeros != 0 {
            return Some(at + zeros.trailing_zeros() as usize / 8);
        }
        at += 8;
    }
    let rest = bytes.get(at..)?;
    rest.iter().position(|byte| *byte == 0).map(|position| at + position)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_zero_bytes_are_found() {
        for length in 0..40 {
            assert_eq!(zero_position(&vec![1; length]), None);
            assert_eq!(zero_position(&vec![0x80; length]), None);
            for zero in 0..length {
                let mut bytes = vec![1; length];
                bytes[zero..].fill(0);
                assert_eq!(zero_position(&bytes), Some(zero));
                bytes[zero + 1..].fill(0xff);
                assert_eq!(zero_position(&bytes), Some(zero));
            }
        }
    }
}
