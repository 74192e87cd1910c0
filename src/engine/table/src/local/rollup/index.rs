//! The hidden index of a rollup.
//!
//! Its entries contain the numbers of the documents in the order of windows and times, so that a window
//! is summarized without reading documents. All keys begin with a byte for their purpose. Except for
//! [`PROGRESS`], it is followed by the window: the length of its primary key in the rollup as two bytes
//! (big-endian), and the key.
//!
//! | first byte | then | payload |
//! |---|---|---|
//! | [`PROGRESS`] | | how far the target has been filled |
//! | [`DOCUMENT`] | window, time | the numbers of a document |
//! | [`EXPIRED`] | window | the summary of its documents that have expired |
//! | [`CHANGED`] | window, number | the summary of new documents; nothing if others have changed |
//! | [`TOTAL`] | window | its summary in the target, to which new documents are added |

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::{Datum, pseudo};
use photondb_series::{start_of_step, step_of};

use super::summary::encode_values;
use crate::error::TableError;
use crate::function::IndexFunction;
use crate::index_method::{IndexEntry, IndexMethod, IndexReader, IndexValue};
use crate::limits::INDEX_KEY_BYTES_MAX;
use crate::local::expiry::ordered;
use crate::local::keys;
use crate::rollup::RollupRule;

pub(crate) const PROGRESS: u8 = 0;
pub(crate) const DOCUMENT: u8 = 1;
pub(crate) const EXPIRED: u8 = 2;
pub(crate) const CHANGED: u8 = 3;
pub(crate) const TOTAL: u8 = 4;

/// Length of the number in front of a window.
const LENGTH_BYTES: usize = 2;

/// Length of the number that follows a changed window.
const CHANGE_BYTES: usize = 16;
/// Maximum length of a window's key, with which each of its entries can be stored.
const WINDOW_BYTES_MAX: usize = INDEX_KEY_BYTES_MAX - 1 - LENGTH_BYTES - CHANGE_BYTES;

/// The rule of a rollup as an index.
pub(crate) struct RollupIndex {
    pub(crate) rule: RollupRule,
    /// Why the last update of the target has failed.
    pub(crate) problem: Mutex<Option<String>>,
}

impl RollupIndex {
    pub(crate) fn new(rule: RollupRule) -> Self {
        Self { rule, problem: Mutex::default() }
    }
}

impl IndexFunction for RollupIndex {
    /// The time, the primary key of the window, and the values of the fields.
    fn value(&self, document: &Datum) -> Option<Datum> {
        let time = document.get(&self.rule.time)?;
        let seconds = pseudo::epoch_time(time.as_object().filter(|_| time.is_time())?);
        // Adding 0 turns -0 into 0.
        let start = start_of_step(step_of(seconds, self.rule.every), self.rule.every);
        let start = Datum::Number(start + 0.0);
        let mut window =
            self.rule.by.iter().map(|field| document.get(field)).collect::<Option<Vec<Datum>>>()?;
        let window = if window.is_empty() {
            start
        } else {
            window.push(start);
            Datum::array(window)
        };
        let numbers = self.rule.fields.iter().map(|field| document.get(field).unwrap_or(Datum::Null));
        Some(Datum::array([Datum::Number(seconds), window].into_iter().chain(numbers)))
    }

    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        let rule = &self.rule;
        let mut fields = [&rule.time].into_iter().chain(&rule.by).chain(&rule.fields);
        fields.all(|field| old.get(field) == new.get(field))
    }
}

impl IndexMethod for RollupIndex {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) {
        let Datum::Array(parts) = &value else { return };
        let (Some(Datum::Number(seconds)), Some(window)) = (parts.get(0), parts.get(1)) else { return };
        // A window whose key is too long or contains a null could not be stored.
        let Ok(window) = keys::primary(&window) else { return };
        if window.len() > WINDOW_BYTES_MAX {
            return;
        }
        let mut key = key_of(DOCUMENT, &window);
        key.extend_from_slice(&ordered(seconds).to_be_bytes());
        let numbers = encode_values(parts.iter().skip(2).map(|value| value.as_number()));
        out.push(IndexValue::Raw(IndexEntry::new(key, numbers)));
    }

    /// The target has to be filled with the windows of all documents.
    fn build(&self, _index: &IndexReader<'_>) -> Result<Vec<IndexEntry>, TableError> {
        Ok(vec![IndexEntry::new(vec![PROGRESS], Bytes::new())])
    }
}

/// A key that begins with a window.
pub(crate) fn key_of(purpose: u8, window: &[u8]) -> Vec<u8> {
    let mut key = Vec::with_capacity(1 + LENGTH_BYTES + window.len() + CHANGE_BYTES);
    key.push(purpose);
    key.extend_from_slice(&(window.len() as u16).to_be_bytes());
    key.extend_from_slice(window);
    key
}

/// The window in a key, and what follows it.
pub(crate) fn window_of(key: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = key.get(1..)?.split_first_chunk::<LENGTH_BYTES>()?;
    rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))
}

/// The time after the window in the key of a document.
pub(crate) fn time_of(rest: &[u8]) -> Option<f64> {
    let bits = u64::from_be_bytes(*rest.first_chunk::<8>()?);
    Some(f64::from_bits(if bits >> 63 == 0 { !bits } else { bits & !(1 << 63) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_contain_window_and_time() {
        for seconds in [-1e9, -0.5, 0.0, 1.7e9, 1.7e9 + 0.001] {
            let mut key = key_of(DOCUMENT, b"window");
            key.extend_from_slice(&ordered(seconds).to_be_bytes());
            let (window, rest) = window_of(&key).unwrap();
            assert_eq!((window, time_of(rest)), (b"window".as_slice(), Some(seconds)));
        }
        assert_eq!(window_of(&[DOCUMENT, 0, 9, 1]), None);
    }
}
