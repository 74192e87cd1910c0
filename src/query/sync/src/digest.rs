//! Digests, with which a server finds the rows in which a replica differs.

use std::ops::Range;

use photondb_datum::key::encode_long_primary;
use photondb_datum::{Datum, packed};
use twox_hash::XxHash3_128;

use crate::limits::BUCKETS_MAX;

/// All hashes of keys.
pub(crate) const KEY_HASHES: Range<u64> = 0..1 << 32;
/// The length of a digest, or of a row's hash, as text.
pub(crate) const HASH_DIGITS: usize = 16;

/// The hash that places a primary key in a bucket. Replicas store it, so it must never change.
pub(crate) fn key_hash(key: &Datum) -> u32 {
    XxHash3_128::oneshot(&encode_long_primary(key).unwrap_or_default()) as u32
}

pub(crate) fn row_hash(document: &Datum) -> u64 {
    XxHash3_128::oneshot(&packed::encode(document)) as u64
}

/// The XOR of the hashes of the rows in each bucket. Buckets are equal ranges of the hashes of keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Digests(Vec<u64>);

impl Digests {
    pub(crate) fn new(buckets: usize) -> Self {
        Self(vec![0; buckets.clamp(1, BUCKETS_MAX)])
    }

    /// Adds a row, or removes one that was added.
    pub(crate) fn toggle(&mut self, key_hash: u32, row_hash: u64) {
        let bucket = self.bucket_of(key_hash.into());
        self.0[bucket] ^= row_hash;
    }

    /// The parts of a range whose buckets are not known to be empty. These include buckets that reach beyond the range.
    pub(crate) fn remaining(&self, within: &Range<u64>) -> Vec<Range<u64>> {
        let start_of = |bucket: usize| ((bucket as u64) << 32).div_ceil(self.0.len() as u64);
        let mut ranges: Vec<Range<u64>> = Vec::new();
        for bucket in self.bucket_of(within.start)..=self.bucket_of(within.end - 1) {
            let whole = start_of(bucket)..start_of(bucket + 1);
            let part = whole.start.max(within.start)..whole.end.min(within.end);
            match ranges.last_mut() {
                _ if part == whole && self.0[bucket] == 0 => {}
                Some(last) if last.end == part.start => last.end = part.end,
                _ => ranges.push(part),
            }
        }
        ranges
    }

    fn bucket_of(&self, key_hash: u64) -> usize {
        ((key_hash * self.0.len() as u64) >> 32) as usize
    }

    pub(crate) fn to_text(&self) -> String {
        self.0.iter().map(|digest| format!("{digest:016x}")).collect()
    }

    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (digests, []) = text.as_bytes().as_chunks::<HASH_DIGITS>() else { return None };
        if !(1..=BUCKETS_MAX).contains(&digests.len()) {
            return None;
        }
        let numbers = digests.iter().map(|digits| u64::from_str_radix(str::from_utf8(digits).ok()?, 16).ok());
        numbers.collect::<Option<_>>().map(Self)
    }
}
