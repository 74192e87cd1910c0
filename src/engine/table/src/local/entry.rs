//! The format of entries in index trees.
//!
//! | part | bytes | content |
//! |---|---|---|
//! | key | `secondary` | the encoded value, perhaps truncated, or raw key bytes |
//! | | `primary` | the encoded primary key of the document |
//! | | 0 or 4 | big-endian: number of the entry among equal values of the document; omitted for the first |
//! | value | 2 | little-endian: length of `secondary` |
//! | | 2 | little-endian: length of `primary`; 0 when the entry belongs to no document |
//! | | 1 | 1 when `secondary` is truncated, else 0 |
//! | | any | the payload; empty for ordered and geospatial indexes |

use bytes::Bytes;
use photondb_base::{IndexKind, TreeId};
use photondb_datum::{Datum, key};
use photondb_storage::Batch;

use super::keys;
use super::table::OpenIndex;
use crate::error::{RowError, TableError};
use crate::index_method::{IndexEntry, IndexValue};
use crate::limits::{INDEX_ENTRIES_PER_ROW_MAX, INDEX_KEY_BYTES_MAX};

/// Length of the fixed part before an entry's payload.
const HEAD_BYTES: usize = 5;

const NOT_A_KEY: &str =
    "A unique value must be a string, a number, a boolean, a time, binary data, or an array of these.";

/// An entry that will be stored in an index tree.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub(crate) key: Vec<u8>,
    head: [u8; HEAD_BYTES],
    payload: Bytes,
}

impl Entry {
    /// The entry of a document for an index value. `None` if the value cannot be a key.
    pub(crate) fn new(value: IndexValue, primary: &[u8]) -> Option<Self> {
        let ((mut key, truncated), payload) = match value {
            IndexValue::Datum(datum) => {
                (key::encode_secondary_before(&datum, primary.len()).ok()?, Bytes::new())
            }
            IndexValue::Unfit(_) => return None,
            IndexValue::Raw(entry) if entry.key.len() > INDEX_KEY_BYTES_MAX => return None,
            IndexValue::Raw(entry) => {
                let mut key = Vec::with_capacity(entry.key.len() + primary.len());
                key.extend_from_slice(&entry.key);
                ((key, false), entry.payload)
            }
        };
        let [s0, s1] = (key.len() as u16).to_le_bytes();
        let [p0, p1] = (primary.len() as u16).to_le_bytes();
        key.extend_from_slice(primary);
        Some(Self { key, head: [s0, s1, p0, p1, u8::from(truncated)], payload })
    }

    /// An entry that belongs to the index and not to a document. `None` if its key is too long.
    pub(crate) fn of_index(entry: IndexEntry) -> Option<Self> {
        Self::new(IndexValue::Raw(entry), &[])
    }

    /// A copy that belongs to the index, so that it can outlast its document. Its key has another first byte.
    pub(crate) fn detached(&self, first: u8) -> Self {
        let key: Vec<u8> = std::iter::once(first).chain(self.key.iter().skip(1).copied()).collect();
        let [s0, s1] = (key.len() as u16).to_le_bytes();
        Self { key, head: [s0, s1, 0, 0, 0], payload: self.payload.clone() }
    }

    /// The encoded value.
    pub(crate) fn secondary(&self) -> &[u8] {
        let [s0, s1, ..] = self.head;
        &self.key[..usize::from(u16::from_le_bytes([s0, s1]))]
    }

    /// Whether the encoded value was truncated.
    pub(crate) fn is_truncated(&self) -> bool {
        self.head[4] != 0
    }

    /// The two parts of the value that is stored.
    pub(crate) fn value(&self) -> [&[u8]; 2] {
        [&self.head, &self.payload]
    }

    /// Adds the entry to a batch.
    pub(crate) fn put(&self, batch: &mut Batch, tree: TreeId) {
        batch.put_joined(tree, &self.key, &self.head, &self.payload);
    }

    /// The payload of a stored value, if its lengths are those of this entry.
    pub(crate) fn stored_payload<'a>(&self, stored: &'a [u8]) -> Option<&'a [u8]> {
        stored.strip_prefix(self.head.as_slice())
    }

    /// Converts the entry to the form that index methods use.
    pub(crate) fn to_index_entry(&self) -> IndexEntry {
        IndexEntry::new(Bytes::copy_from_slice(self.secondary()), self.payload.clone())
    }
}

/// Appends the entries of a document in an index, in key order without duplicates. Returns why the index cannot keep its
/// promise for the document: a unique value, an expiry or a place among vectors.
pub(crate) fn entries_of(
    index: &OpenIndex,
    primary: &[u8],
    document: &Datum,
    values: &mut Vec<IndexValue>,
    out: &mut Vec<Entry>,
) -> Result<Option<RowError>, RowError> {
    if index.failure().is_some() {
        return Ok(None);
    }
    let Ok(definition) = index.definition() else { return Ok(None) };
    values.clear();
    let Some(value) = definition.function.value(document)? else {
        return Ok(if index.unique { definition.function.type_error(document) } else { None });
    };
    definition.method.entries(value, values)?;

    let mut unfit = None;
    if !matches!(index.kind, IndexKind::Named(_)) && values.len() > INDEX_ENTRIES_PER_ROW_MAX {
        values.truncate(INDEX_ENTRIES_PER_ROW_MAX);
        let message = format!("A document can have at most {INDEX_ENTRIES_PER_ROW_MAX} unique values.");
        unfit = index.unique.then(|| RowError::new(message));
    }
    for value in values.drain(..) {
        match value {
            IndexValue::Unfit(reason) => unfit = Some(reason),
            IndexValue::Datum(datum) if index.unique => {
                match Entry::new(IndexValue::Datum(datum.clone()), primary) {
                    Some(entry) => out.push(entry),
                    None if lacks_value(&datum) => {}
                    None => unfit = Some(RowError::new(NOT_A_KEY)),
                }
            }
            // Other documents whose value cannot be a key are not indexed, as in RethinkDB.
            value => out.extend(Entry::new(value, primary)),
        }
    }
    if out.len() > 1 {
        out.sort_unstable();
        number_equal_entries(out);
    }
    Ok(unfit)
}

/// Whether a value or one of its parts is null. As in SQL, such a key equals no other.
fn lacks_value(key: &Datum) -> bool {
    key.is_null() || key.as_array().is_some_and(|parts| parts.iter().any(|part| part.is_null()))
}

/// The index values of a document whose key bytes are `secondary`.
pub(crate) fn values_with_key(
    index: &OpenIndex,
    secondary: &[u8],
    document: &Datum,
) -> Result<Vec<Datum>, TableError> {
    let mut values = Vec::new();
    if let Ok(definition) = index.definition() {
        definition.values(document, &mut values)?;
    }
    let matching = |value: IndexValue| {
        let IndexValue::Datum(datum) = value else { return None };
        keys::secondary(&datum).is_ok_and(|key| key.bytes == secondary).then_some(datum)
    };
    Ok(values.into_iter().filter_map(matching).collect())
}

/// Appends a number to the keys of equal entries of a document, to make them unique.
fn number_equal_entries(entries: &mut [Entry]) {
    let mut start = 0;
    while start < entries.len() {
        let mut end = start + 1;
        while end < entries.len() && entries[end].key == entries[start].key {
            end += 1;
        }
        for (number, entry) in entries[start..end].iter_mut().enumerate().skip(1) {
            entry.key.extend_from_slice(&(number as u32).to_be_bytes());
        }
        start = end;
    }
}

/// An entry that was read from an index tree.
#[derive(Clone, Debug)]
pub(crate) struct FoundEntry {
    pub(crate) key: Bytes,
    secondary: usize,
    primary: usize,
    pub(crate) truncated: bool,
}

impl FoundEntry {
    /// Parses an entry. Returns `None` if it is malformed.
    pub(crate) fn parse(key: Bytes, value: &[u8]) -> Option<Self> {
        let [s0, s1, p0, p1, truncated] = *value.first_chunk::<HEAD_BYTES>()?;
        let secondary = usize::from(u16::from_le_bytes([s0, s1]));
        let primary = usize::from(u16::from_le_bytes([p0, p1]));
        let fits = secondary + primary <= key.len();
        fits.then_some(Self { key, secondary, primary, truncated: truncated != 0 })
    }

    /// The encoded primary key in a borrowed entry.
    pub(crate) fn primary_in<'a>(key: &'a [u8], value: &[u8]) -> Option<&'a [u8]> {
        let [s0, s1, p0, p1, _] = *value.first_chunk::<HEAD_BYTES>()?;
        key.get(usize::from(u16::from_le_bytes([s0, s1]))..)?.get(..usize::from(u16::from_le_bytes([p0, p1])))
    }

    /// Whether the entry belongs to the index and not to a document.
    pub(crate) fn is_of_index(&self) -> bool {
        self.primary == 0
    }

    /// The encoded value.
    pub(crate) fn secondary(&self) -> Bytes {
        self.key.slice(..self.secondary)
    }

    /// Its number among equal values of the document, from 0.
    pub(crate) fn number(&self) -> usize {
        let number = self.key.get(self.secondary + self.primary..).and_then(|rest| rest.try_into().ok());
        number.map_or(0, |bytes| u32::from_be_bytes(bytes) as usize)
    }

    /// The encoded primary key.
    pub(crate) fn primary(&self) -> Bytes {
        self.key.slice(self.secondary..self.secondary + self.primary)
    }
}

/// The payload in the value of an entry.
pub(crate) fn payload_of(value: &Bytes) -> Bytes {
    value.slice(HEAD_BYTES.min(value.len())..)
}
