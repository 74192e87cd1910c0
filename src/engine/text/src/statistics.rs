//! The number of documents in an index, and their mean length.
//!
//! Trees can count the entries of a range, but not add up values. So each document has an entry for each
//! digit of its length. To add up all lengths, the number of entries for each digit is multiplied by the
//! value of the digit. Both figures are exact in every snapshot, and no writes compete for a common counter.

use std::ops::Bound;

use bytes::{BufMut, Bytes, BytesMut};
use parking_lot::Mutex;
use photondb_base::{LogPosition, TreeId};
use photondb_table::{IndexReader, KeyRange, TableError};

use crate::layout::STATISTICS_MARK;
use crate::postings::Source;

/// Size of a digit. Smaller digits would need more entries per document, larger ones more counts per search.
const DIGIT_BITS: u32 = 2;
const DIGITS: u8 = 1 << DIGIT_BITS;
/// Number of digits of the greatest length.
const PLACES: u8 = u32::BITS.div_ceil(DIGIT_BITS) as u8;
/// Length of a key in bytes.
pub(crate) const KEY_BYTES: usize = 3;

/// Appends the keys of a document. All have the same length.
pub(crate) fn write_keys(document_length: u32, out: &mut BytesMut) {
    let (mut rest, mut place) = (document_length, 0);
    while place == 0 || rest > 0 {
        let digit = (rest % u32::from(DIGITS)) as u8;
        // Each document has an entry for the first digit, which counts the documents.
        if place == 0 || digit > 0 {
            out.put_slice(&[STATISTICS_MARK, place, digit]);
        }
        rest >>= DIGIT_BITS;
        place += 1;
    }
}

/// Figures about all documents of an index.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Statistics {
    /// Number of documents with words.
    pub(crate) documents: u64,
    /// Number of words in all documents.
    pub(crate) words: u64,
}

impl Statistics {
    fn read(index: &IndexReader<'_>) -> Result<Self, TableError> {
        let mark = STATISTICS_MARK;
        // Each count is the difference of two positions in the tree, which neighbouring digits share.
        let before = |key: &[u8]| {
            index.count(&KeyRange::new(Bound::Unbounded, Bound::Excluded(Bytes::copy_from_slice(key))))
        };
        let (first, end) = (before(&[mark])?, before(&[mark + 1])?);
        let (mut statistics, mut start) = (Self { documents: 0, words: 0 }, before(&[mark, 0, 1])?);
        for place in 0..PLACES {
            for digit in 1..DIGITS {
                let next = if start == end { end } else { before(&[mark, place, digit + 1])? };
                statistics.words += ((next - start) * u64::from(digit)) << (DIGIT_BITS * u32::from(place));
                start = next;
            }
            if place == 0 {
                statistics.documents = start - first;
            }
        }
        Ok(statistics)
    }

    /// The figures about the documents in the scope of a source. Unlike those of all documents, they take a pass over them.
    pub(crate) fn of_scope(source: &Source<'_>) -> Result<Self, TableError> {
        let mut statistics = Self { documents: 0, words: 0 };
        for place in 0..PLACES {
            for digit in 0..DIGITS {
                let count = source.count(vec![STATISTICS_MARK, place, digit])?;
                statistics.words += (count * u64::from(digit)) << (DIGIT_BITS * u32::from(place));
                if place == 0 {
                    statistics.documents += count;
                }
            }
        }
        Ok(statistics)
    }

    /// The mean number of words in a document. It is 1 for a sample without any.
    pub(crate) fn mean_length(&self) -> f64 {
        self.words.max(1) as f64 / self.documents.max(1) as f64
    }
}

/// The statistics of the last search, which are valid until the next write.
#[derive(Default)]
pub(crate) struct StatisticsCache(Mutex<Option<((TreeId, LogPosition), Statistics)>>);

impl StatisticsCache {
    pub(crate) fn get(&self, index: &IndexReader<'_>) -> Result<Statistics, TableError> {
        if let Some((version, statistics)) = *self.0.lock()
            && version == index.version()
        {
            return Ok(statistics);
        }
        let statistics = Statistics::read(index)?;
        *self.0.lock() = Some((index.version(), statistics));
        Ok(statistics)
    }
}
