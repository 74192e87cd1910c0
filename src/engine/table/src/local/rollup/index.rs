//! The hidden index of a rollup.
//!
//! Its entries contain the numbers of the documents in the order of windows and times, so that a window
//! is summarized without reading documents. All keys begin with a byte for their purpose. Except for
//! [`PROGRESS`], [`SKIPPED`] and [`FAULTY`], it is followed by the window: the length of its primary key in the rollup as two
//! bytes (big-endian), and the key.
//!
//! | first byte | then | payload |
//! |---|---|---|
//! | [`PROGRESS`] | | how far the target has been filled |
//! | [`DOCUMENT`] | window, time | the numbers of a document |
//! | [`EXPIRED`] | window | the summary of its documents that have expired |
//! | [`EXPIRED`] | window, 255 | what its result counted beyond its documents when the rollup was resumed |
//! | [`CHANGED`] | window, number | the summary of new documents; nothing if others have changed |
//! | [`TOTAL`] | window | its summary in the target, to which new documents are added |
//! | [`SKIPPED`] | | the number of expired documents that had no window |
//! | [`FAULTY`] | | nothing. A complete rollup cannot count the document, or one of its values |
//!
//! If the documents are the results of another rollup, the payload of each is a summary. When one expires, its entry
//! gets the first byte [`EXPIRED`].

use bytes::Bytes;
use photondb_datum::{Array, Datum, Text, pseudo};
use photondb_storage::KeyRange;

use super::summary::{Summary, encode_values};
use crate::error::{RowError, TableError};
use crate::function::IndexFunction;
use crate::index_method::{IndexEntry, IndexMethod, IndexReader, IndexValue};
use crate::limits::INDEX_KEY_BYTES_MAX;
use crate::local::expiry::ordered;
use crate::local::keys;
use crate::rollup::{COUNT_FIELD, RollupRule};
use crate::rollup_setup::RollupSetup;

pub(crate) const PROGRESS: u8 = 0;
pub(crate) const DOCUMENT: u8 = 1;
pub(crate) const EXPIRED: u8 = 2;
pub(crate) const CHANGED: u8 = 3;
pub(crate) const TOTAL: u8 = 4;
pub(crate) const SKIPPED: u8 = 5;
pub(crate) const FAULTY: u8 = 6;

/// Length of the number in front of a window.
const LENGTH_BYTES: usize = 2;

/// Length of the number that follows a changed window.
const CHANGE_BYTES: usize = 16;
/// Maximum length of a window's key, with which each of its entries can be stored.
const WINDOW_BYTES_MAX: usize = INDEX_KEY_BYTES_MAX - 1 - LENGTH_BYTES - CHANGE_BYTES;

/// The rule of a rollup as an index.
pub(crate) struct RollupIndex {
    pub(crate) rule: RollupRule,
    pub(crate) setup: RollupSetup,
}

impl RollupIndex {
    pub(crate) fn new(rule: RollupRule, setup: RollupSetup) -> Self {
        Self { rule, setup }
    }

    /// The payload of a document's entry. `None` if it should be the result of a rollup, but is not.
    fn payload(&self, document: &Datum, seconds: f64) -> Option<Vec<u8>> {
        let values = self.rule.fields.iter().map(|name| self.setup.field(document, name));
        if !self.setup.merges() {
            return Some(encode_values(values.map(|value| value?.as_number())));
        }
        let count =
            document.get(COUNT_FIELD)?.as_number().filter(|count| *count >= 0.0 && count.fract() == 0.0)?;
        // The key has the values of `by`. If the rule has fewer, several results have the same time.
        let groups = document.get("id").and_then(|id| id.as_array().map(|parts| parts.len())).unwrap_or(1);
        let is_ordered = groups <= self.rule.by.len() + 1;
        Some(Summary::from_result(count as u64, seconds, values, is_ordered).encode())
    }

    /// Whether one of the fields to be summarized holds neither a number nor null.
    fn has_other_value(&self, document: &Datum) -> bool {
        let mut values = self.rule.fields.iter().filter_map(|name| self.setup.field(document, name));
        !self.setup.merges() && values.any(|value| !value.is_null() && value.as_number().is_none())
    }

    /// The time, the primary key of the window, the payload, and whether that lacks a value.
    fn window_entry(&self, document: &Datum) -> Option<Datum> {
        let field = |name: &Text| self.setup.field(document, name);
        let time = field(&self.rule.time)?;
        let seconds = pseudo::epoch_time(time.as_object().filter(|_| time.is_time())?);
        let start = Datum::Number(self.setup.start_at(seconds)?);
        let groups = self.rule.by.iter().map(|name| self.setup.group_key(field(name)));
        let mut window = groups.collect::<Option<Vec<Datum>>>()?;
        let window = if window.is_empty() {
            start
        } else {
            window.push(start);
            Datum::array(window)
        };
        let payload = Datum::Binary(self.payload(document, seconds)?.into());
        let lacks_value = Datum::Bool(self.has_other_value(document));
        Some(Datum::array([Datum::Number(seconds), window, payload, lacks_value]))
    }
}

/// The entry for the parts of a [`RollupIndex::window_entry`]. `None` if there is no window that could be stored.
fn document_entry(parts: &Array) -> Option<IndexEntry> {
    let (Datum::Number(seconds), Datum::Binary(payload)) = (parts.get(0)?, parts.get(2)?) else {
        return None;
    };

    // The key of a window may be too long, or contain a null.
    let window = keys::short_primary(&parts.get(1)?).ok().filter(|key| key.len() <= WINDOW_BYTES_MAX)?;
    let mut key = key_of(DOCUMENT, &window);
    key.extend_from_slice(&ordered(seconds).to_be_bytes());
    Some(IndexEntry::new(key, payload))
}

impl IndexFunction for RollupIndex {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        if let Some(entry) = self.window_entry(document) {
            return Ok(Some(entry));
        }

        // A document without a time belongs to no window, so no result lacks it.
        let has_time = self.setup.field(document, &self.rule.time).is_some_and(|time| !time.is_null());
        Ok(has_time.then(|| Datum::array([])))
    }

    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        let agree = |name: &str| self.setup.field(old, name) == self.setup.field(new, name);
        self.rule.names().all(|name| agree(name)) && (!self.setup.merges() || agree(COUNT_FIELD))
    }
}

impl IndexMethod for RollupIndex {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        let Datum::Array(parts) = &value else { return Ok(()) };
        let entry = document_entry(parts);
        let is_faulty = entry.is_none() || parts.get(3) == Some(Datum::Bool(true));
        out.extend(entry.map(IndexValue::Raw));
        if is_faulty && self.setup.is_complete() {
            out.push(IndexValue::Raw(IndexEntry::new(vec![FAULTY], Bytes::new())));
        }
        Ok(())
    }

    fn is_incomplete(&self, index: &IndexReader<'_>) -> Result<bool, TableError> {
        Ok(index.count(&KeyRange::prefix(vec![FAULTY]))? > 0)
    }

    /// The documents without a window, including those that have expired.
    fn skipped(&self, index: &IndexReader<'_>) -> Result<Option<u64>, TableError> {
        let present = index.document_count()?.saturating_sub(index.count(&KeyRange::prefix(vec![DOCUMENT]))?);
        Ok(Some(present + index.get(&[SKIPPED], &[])?.map_or(0, |payload| count_in(&payload))))
    }

    /// The target has to be filled with the windows of all documents.
    fn build(&self, _index: &IndexReader<'_>) -> Result<Vec<IndexEntry>, TableError> {
        Ok(vec![IndexEntry::new(vec![PROGRESS], Bytes::new())])
    }
}

/// The number in the payload of [`SKIPPED`].
pub(crate) fn count_in(payload: &[u8]) -> u64 {
    payload.try_into().map_or(0, u64::from_le_bytes)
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
