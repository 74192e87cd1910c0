//! Comparing and searching keys.

use std::cmp::Ordering;
use std::ops::Range;

/// Compares a key, given as prefix and suffix, with another key.
pub(crate) fn compare(prefix: &[u8], suffix: &[u8], key: &[u8]) -> Ordering {
    if prefix.is_empty() {
        return order(suffix, key);
    }
    let (head, rest) = key.split_at_checked(prefix.len()).unwrap_or((key, &[]));
    prefix.cmp(head).then_with(|| order(suffix, rest))
}

/// Compares two keys. Most differ in their first eight bytes, which are compared as a number to
/// avoid a function call.
fn order(a: &[u8], b: &[u8]) -> Ordering {
    match (a.first_chunk::<8>(), b.first_chunk::<8>()) {
        (Some(a_head), Some(b_head)) if a_head != b_head => {
            u64::from_be_bytes(*a_head).cmp(&u64::from_be_bytes(*b_head))
        }
        _ => a.cmp(b),
    }
}

/// The index of `key` among `count` ascending keys with a common prefix, or where it would be
/// inserted. `search_suffix` searches for the part of the key after the prefix.
pub(crate) fn search(
    prefix: &[u8],
    count: usize,
    key: &[u8],
    search_suffix: impl FnOnce(&[u8]) -> Result<usize, usize>,
) -> Result<usize, usize> {
    match cut_prefix(prefix, key) {
        Ok(rest) => search_suffix(rest),
        Err(Ordering::Less) => Err(count),
        Err(_) => Err(0),
    }
}

/// The part of a key after a prefix. If the key does not begin with the prefix, returns how the
/// prefix compares with it.
pub(crate) fn cut_prefix<'a>(prefix: &[u8], key: &'a [u8]) -> Result<&'a [u8], Ordering> {
    let (head, rest) = key.split_at_checked(prefix.len()).unwrap_or((key, &[]));
    match prefix.cmp(head) {
        Ordering::Equal => Ok(rest),
        order => Err(order),
    }
}

/// A short prefix as a number. Comparing a key with it needs no other memory access.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ShortPrefix(u64);

impl ShortPrefix {
    /// Uses the first eight bytes of a prefix.
    pub(crate) fn of(prefix: &[u8]) -> Self {
        Self(
            prefix
                .iter()
                .take(8)
                .enumerate()
                .fold(0, |head, (at, byte)| head | u64::from(*byte) << (56 - 8 * at)),
        )
    }

    /// [`cut_prefix`] for a prefix of `length` bytes. `prefix` is only called if the number is not
    /// sufficient for the comparison.
    #[inline]
    pub(crate) fn cut<'a, 'p>(
        self,
        length: usize,
        key: &'a [u8],
        prefix: impl FnOnce() -> &'p [u8],
    ) -> Result<&'a [u8], Ordering> {
        if length == 0 {
            return Ok(key);
        }
        match (key.first_chunk::<8>(), key.get(length..)) {
            (Some(head), Some(rest)) if length <= 8 => {
                let head = u64::from_be_bytes(*head) & (u64::MAX << (64 - 8 * length));
                match self.0.cmp(&head) {
                    Ordering::Equal => Ok(rest),
                    order => Err(order),
                }
            }
            _ => cut_prefix(prefix(), key),
        }
    }
}

/// The index of a key in a range of ascending keys, or where it would be inserted.
pub(crate) fn search_between<'a>(
    range: Range<usize>,
    key: &[u8],
    suffix: impl Fn(usize) -> &'a [u8],
) -> Result<usize, usize> {
    let (mut low, mut high) = (range.start, range.end);
    while low < high {
        let middle = (low + high) / 2;
        match order(suffix(middle), key) {
            Ordering::Less => low = middle + 1,
            Ordering::Greater => high = middle,
            Ordering::Equal => return Ok(middle),
        }
    }
    Err(low)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn short_prefixes_compare_like_complete_ones(
            prefix in prop::collection::vec(prop_oneof![Just(0), Just(7), Just(u8::MAX)], 0..12),
            other in prop::collection::vec(prop_oneof![Just(0), Just(7), Just(u8::MAX)], 0..14),
            begins_with_it: bool,
        ) {
            let key = if begins_with_it { [prefix.clone(), other].concat() } else { other };
            let cut = ShortPrefix::of(&prefix).cut(prefix.len(), &key, || &prefix);
            prop_assert_eq!(cut, cut_prefix(&prefix, &key));
        }
    }
}
