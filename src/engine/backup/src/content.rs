//! The content of blocks: a sequence of entries of trees, or of records of the log. A block can end
//! at any position in it.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use photondb_base::TreeId;
use photondb_base::varint::{self, VarintError};
use photondb_storage::{BATCH_BYTES_MAX, KEY_BYTES_MAX, VALUE_BYTES_MAX};

const TREE: u8 = 1;
const ENTRY: u8 = 2;
const TIME: u8 = 3;
const RECORD: u8 = 4;
const ROWS: u8 = 5;

/// An item of the content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Item {
    /// The following entries belong to this tree.
    Tree(TreeId),
    Entry {
        key: Bytes,
        value: Bytes,
    },
    /// The following records were written at this time, in milliseconds since 1970.
    Time(u64),
    Record(Bytes),
    /// A commit in a partition. It has a time of its own, and no position.
    Rows {
        time_ms: u64,
        record: Bytes,
    },
}

pub(crate) fn put_tree(out: &mut BytesMut, tree: TreeId) {
    out.put_u8(TREE);
    put_varint(out, tree.0);
}

pub(crate) fn put_entry(out: &mut BytesMut, key: &[u8], value: &[u8]) {
    out.reserve(24 + key.len() + value.len());
    out.put_u8(ENTRY);
    put_varint(out, key.len() as u64);
    put_varint(out, value.len() as u64);
    out.put_slice(key);
    out.put_slice(value);
}

pub(crate) fn put_time(out: &mut BytesMut, time_ms: u64) {
    out.put_u8(TIME);
    put_varint(out, time_ms);
}

pub(crate) fn put_record(out: &mut BytesMut, record: &[u8]) {
    out.reserve(12 + record.len());
    out.put_u8(RECORD);
    put_varint(out, record.len() as u64);
    out.put_slice(record);
}

pub(crate) fn put_rows(out: &mut BytesMut, time_ms: u64, record: &[u8]) {
    out.reserve(24 + record.len());
    out.put_u8(ROWS);
    put_varint(out, time_ms);
    put_varint(out, record.len() as u64);
    out.put_slice(record);
}

/// Removes and returns the first item. `None` if it is incomplete.
pub(crate) fn take_item(content: &mut BytesMut) -> Result<Option<Item>, &'static str> {
    let mut head = Head { bytes: content, at: 1 };
    let Some(kind) = head.bytes.first().copied() else { return Ok(None) };
    let sizes = match kind {
        TREE | TIME => head.varint()?.map(|number| (number, 0, 0)),
        ENTRY => match (head.varint()?, head.varint()?) {
            (Some(key), Some(value)) => {
                Some((0, length(key, KEY_BYTES_MAX)?, length(value, VALUE_BYTES_MAX)?))
            }
            _ => None,
        },
        RECORD => match head.varint()? {
            Some(record) => Some((0, 0, length(record, BATCH_BYTES_MAX)?)),
            None => None,
        },
        ROWS => match (head.varint()?, head.varint()?) {
            (Some(time_ms), Some(record)) => Some((time_ms, 0, length(record, BATCH_BYTES_MAX)?)),
            _ => None,
        },
        _ => return Err("the content is invalid"),
    };
    let at = head.at;
    let Some((number, key_bytes, value_bytes)) = sizes else { return Ok(None) };
    if content.len() < at + key_bytes + value_bytes {
        return Ok(None);
    }
    content.advance(at);
    let key = content.split_to(key_bytes).freeze();
    let value = content.split_to(value_bytes).freeze();
    Ok(Some(match kind {
        TREE => Item::Tree(TreeId(number)),
        ENTRY => Item::Entry { key, value },
        TIME => Item::Time(number),
        ROWS => Item::Rows { time_ms: number, record: value },
        _ => Item::Record(value),
    }))
}

fn length(number: u64, bytes_max: usize) -> Result<usize, &'static str> {
    match usize::try_from(number) {
        Ok(bytes) if bytes <= bytes_max => Ok(bytes),
        _ => Err("a length is above the maximum"),
    }
}

/// Reads the numbers at the start of an item.
struct Head<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl Head<'_> {
    /// Returns `None` if the number is incomplete.
    fn varint(&mut self) -> Result<Option<u64>, &'static str> {
        match varint::read(self.bytes.get(self.at..).unwrap_or_default()) {
            Ok((number, length)) => {
                self.at += length;
                Ok(Some(number))
            }
            Err(VarintError::Truncated) => Ok(None),
            Err(VarintError::TooLarge) => Err("a number is not terminated"),
        }
    }
}

fn put_varint(out: &mut BytesMut, number: u64) {
    varint::write_with(number, |byte| out.put_u8(byte));
}
