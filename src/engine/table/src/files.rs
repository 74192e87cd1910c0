//! Files as the values of columns (`docs/decisions/061-files.md`).
//!
//! A row *names* a file by a copy of five fields of its *record*. Records and the *parts* with the bytes are rows of two
//! ordinary tables. Each column of files has a hidden index, which alone says whether a file is still needed.
//!
//! A record with [`EXPIRES_AT`] may be removed at that time, unless a row names it. The commit that makes a row name a file
//! clears that field. So from the moment it is set, no further row names the file without the remover noticing.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_datum::{Datum, Text};

use crate::error::RowError;
use crate::function::IndexFunction;
use crate::read::DatumRange;

/// The size of the largest file.
pub const FILE_BYTES_MAX: u64 = 1 << 40;
/// The size of all parts of a file but the last.
pub const PART_BYTES: usize = 256 * 1024;

/// The field of a record with the `uid` of its uploader, until a row has claimed it.
pub const UPLOADER: &str = "uploader";
/// The field of a record with the time from which on it may be removed.
pub const EXPIRES_AT: &str = "expires_at";
/// The field of a part with its bytes.
pub const DATA: &str = "data";

/// The fields of the value in a row.
const FIELDS: [&str; 5] = ["id", "name", "sha256", "size", "type"];
/// The stored function of a hidden index is this, followed by the field.
const FUNCTION_PREFIX: &[u8] = b"$files$";
/// Maximum length of both halves of a media type, by RFC 6838.
const TYPE_NAME_BYTES_MAX: usize = 127;

/// The value by which a row names the file of a record. `None` if the file is incomplete, or is being removed.
pub fn value_of(record: &Datum) -> Option<Datum> {
    let fields: Option<Vec<_>> = FIELDS.into_iter().map(|name| Some((name, record.get(name)?))).collect();
    fields.map(Datum::object)
}

/// Whether a value has the form of a file.
pub(crate) fn is_value(value: &Datum) -> bool {
    let has_type = |name: &&str| match value.get(name) {
        Some(Datum::Number(_)) => *name == "size",
        Some(Datum::String(_)) => *name != "size",
        _ => false,
    };
    value.as_object().is_some_and(|fields| fields.len() == FIELDS.len()) && FIELDS.iter().all(has_type)
}

/// The files in a column of a row.
pub fn named_in(row: &Datum, column: &str) -> Vec<Datum> {
    row.get(column).map_or_else(Vec::new, |value| listed_in(&value))
}

/// The files in the value of a column.
pub(crate) fn listed_in(value: &Datum) -> Vec<Datum> {
    match value {
        Datum::Array(files) => files.iter().filter(is_value).collect(),
        file if is_value(file) => vec![file.clone()],
        _ => Vec::new(),
    }
}

/// The id in a value or a record.
pub fn id_of(file: &Datum) -> Text {
    // A copy, which keeps no row in memory.
    file.get("id").as_ref().and_then(Datum::as_str).map(Text::from).unwrap_or_default()
}

/// The size in a value or a record, in bytes.
pub fn size_of(file: &Datum) -> u64 {
    file.get("size").and_then(|size| size.as_number()).unwrap_or_default() as u64
}

/// The primary key of a part. Those of the file itself count from 0, and a thumbnail has its size as a negative number.
pub fn part_key(id: &str, number: i64) -> Datum {
    Datum::array([id.into(), Datum::Number(number as f64)])
}

/// The primary keys of all parts of a file.
pub fn parts_of(id: &str) -> DatumRange {
    let [first, last] = [Datum::MinVal, Datum::MaxVal].map(|number| Datum::array([id.into(), number]));
    DatumRange::new(Bound::Included(first), Bound::Included(last))
}

/// Whether a text is a media type in lower case, without parameters.
pub fn is_media_type(text: &str) -> bool {
    let is_legal = |byte: u8| matches!(byte, b'a'..=b'z' | b'0'..=b'9') || b"!#$&-^_.+".contains(&byte);
    let is_name = |name: &str| (1..=TYPE_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(is_legal);
    text.split_once('/').is_some_and(|(family, subtype)| is_name(family) && is_name(subtype))
}

/// The stored function of the hidden index on a column of files, or on the [`UPLOADER`] of records.
pub fn index_function(field: &str) -> Bytes {
    [FUNCTION_PREFIX, field.as_bytes()].concat().into()
}

/// The field of such a function. `None` for the stored functions of other indexes.
pub(crate) fn indexed_field(stored: &[u8]) -> Option<&str> {
    str::from_utf8(stored.strip_prefix(FUNCTION_PREFIX)?).ok()
}

pub(crate) fn load_index_function(stored: &[u8]) -> Option<Arc<dyn IndexFunction>> {
    Some(Arc::new(FileIds(indexed_field(stored)?.into())))
}

/// Returns the different ids in a field, or the string that it is.
struct FileIds(Text);

impl IndexFunction for FileIds {
    fn value(&self, document: &Datum) -> Result<Option<Datum>, RowError> {
        let Some(value) = document.get(&self.0) else { return Ok(None) };
        if value.as_str().is_some() {
            return Ok(Some(value));
        }

        let mut ids: Vec<_> = listed_in(&value).iter().map(id_of).collect();
        ids.sort_unstable();
        ids.dedup();
        Ok(Some(Datum::array(ids.into_iter().map(Datum::String))))
    }

    fn may_read(&self, field: &str) -> bool {
        self.0 == *field
    }

    fn agree(&self, old: &Datum, new: &Datum) -> bool {
        old.get(&self.0) == new.get(&self.0)
    }
}
