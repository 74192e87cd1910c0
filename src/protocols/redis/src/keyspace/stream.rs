//! Streams, which are always spread. The row of an entry is named by its id.

use std::fmt;
use std::ops::RangeInclusive;
use std::str::FromStr;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_server::procedures::Direction;

use super::Keyspace;
use super::entry::{Kind, Slot, VALUE};
use super::ids::{bytes_of, datum_of};
use super::limits::PACKED_ELEMENTS_MAX;
use super::rows::{Names, Row, after, damaged, with_prefix};
use super::spread::Head;
use crate::reply::Reply;

/// The rows of groups come before these.
const ENTRIES: &[u8] = b"x";
const LAST_ID: &str = "last_id";
const LAST_DELETED_ID: &str = "last_deleted_id";
const ADDED: &str = "added";

/// Milliseconds in the upper half, and a sequence number in the lower one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StreamId(u128);

/// A range of ids, which may be empty.
pub(crate) type Ids = RangeInclusive<StreamId>;

impl StreamId {
    pub(crate) const ZERO: Self = Self(0);
    pub(crate) const MAX: Self = Self(u128::MAX);
    pub(crate) const ALL: Ids = Self::ZERO..=Self::MAX;

    pub(crate) fn new(time_ms: u64, sequence: u64) -> Self {
        Self(u128::from(time_ms) << 64 | u128::from(sequence))
    }

    pub(crate) fn time_ms(self) -> u64 {
        (self.0 >> 64) as u64
    }

    pub(crate) fn next(self) -> Option<Self> {
        self.0.checked_add(1).map(Self)
    }

    pub(crate) fn previous(self) -> Option<Self> {
        self.0.checked_sub(1).map(Self)
    }

    /// All greater ids.
    pub(crate) fn later(self) -> Ids {
        self.next().map_or(Self::MAX..=Self::ZERO, |next| next..=Self::MAX)
    }

    pub(crate) fn reply(self) -> Reply {
        Reply::bulk(self.to_string())
    }

    pub(super) fn name(self, prefix: &[u8]) -> Vec<u8> {
        [prefix, &self.0.to_be_bytes()].concat()
    }

    pub(super) fn of_row(row: &Row) -> Result<Self, Reply> {
        Ok(Self(u128::from_be_bytes(row.suffix()?)))
    }
}

impl fmt::Display for StreamId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}-{}", self.time_ms(), self.0 as u64)
    }
}

impl FromStr for StreamId {
    type Err = std::num::ParseIntError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (time_ms, sequence) = text.split_once('-').unwrap_or_default();
        Ok(Self::new(time_ms.parse()?, sequence.parse()?))
    }
}

pub(super) fn names_of(prefix: &[u8], ids: &Ids) -> Names {
    ids.start().name(prefix)..after(&ids.end().name(prefix))
}

/// An entry of a stream.
pub(crate) struct StreamEntry {
    pub(crate) id: StreamId,
    /// Names and values in turn.
    fields: Vec<Bytes>,
}

impl StreamEntry {
    fn of_row(row: Row) -> Result<Self, Reply> {
        let fields = row.field(VALUE)?.as_array().ok_or_else(damaged)?;
        let fields: Option<_> =
            fields.iter().map(|field| bytes_of(field).map(Bytes::copy_from_slice)).collect();
        Ok(Self { id: StreamId::of_row(&row)?, fields: fields.ok_or_else(damaged)? })
    }

    pub(crate) fn reply(self) -> Reply {
        Reply::Array(vec![self.id.reply(), Reply::bulks(self.fields)])
    }
}

/// A stream during one command. After a change of its entries or its fields, it must be saved.
pub(crate) struct Stream {
    slot: Slot,
    pub(super) head: Head,
    pub(crate) last_id: StreamId,
    /// The greatest id that `XDEL` has removed.
    pub(crate) last_deleted_id: StreamId,
    /// The number of entries that it has ever had.
    pub(crate) added: i64,
}

impl Keyspace<'_> {
    pub(crate) fn stream(&mut self, key: &Bytes) -> Result<Option<Stream>, Reply> {
        let slot = self.slot(key)?;
        let Some(head) = slot.head(Kind::Stream)? else { return Ok(None) };
        Ok(Some(Stream {
            head,
            last_id: slot.spread_field(LAST_ID)?,
            last_deleted_id: slot.spread_field(LAST_DELETED_ID)?,
            added: slot.spread_field(ADDED)?,
            slot,
        }))
    }

    pub(crate) fn new_stream(&mut self, key: &Bytes) -> Result<Stream, Reply> {
        Ok(Stream {
            slot: Slot::unread(key)?,
            head: Head::new(self)?,
            last_id: StreamId::ZERO,
            last_deleted_id: StreamId::ZERO,
            added: 0,
        })
    }
}

impl Stream {
    pub(crate) fn len(&self) -> usize {
        self.head.count
    }

    pub(crate) fn get(
        &self,
        keyspace: &mut Keyspace<'_>,
        id: StreamId,
    ) -> Result<Option<StreamEntry>, Reply> {
        self.head.rows.get(keyspace, id.name(ENTRIES))?.map(StreamEntry::of_row).transpose()
    }

    pub(crate) fn range(
        &self,
        keyspace: &mut Keyspace<'_>,
        ids: &Ids,
        direction: Direction,
        count_max: usize,
    ) -> Result<Vec<StreamEntry>, Reply> {
        if *ids.start() > self.last_id {
            return Ok(Vec::new());
        }
        self.head.rows.read_as(keyspace, names_of(ENTRIES, ids), direction, 0..count_max, StreamEntry::of_row)
    }

    /// The first entry in a direction.
    pub(crate) fn edge(
        &self,
        keyspace: &mut Keyspace<'_>,
        direction: Direction,
    ) -> Result<Option<StreamEntry>, Reply> {
        Ok(self.range(keyspace, &StreamId::ALL, direction, 1)?.pop())
    }

    pub(crate) fn count_before(&self, keyspace: &mut Keyspace<'_>, id: StreamId) -> Result<usize, Reply> {
        self.head.rows.count(keyspace, ENTRIES.to_vec()..id.name(ENTRIES))
    }

    /// Adds an entry, whose id must be above the last one.
    pub(crate) fn add(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        id: StreamId,
        fields: &[Bytes],
    ) -> Result<(), Reply> {
        if fields.len() > PACKED_ELEMENTS_MAX {
            return Err(Reply::Limit(format!("an entry may have {} fields", PACKED_ELEMENTS_MAX / 2)));
        }
        self.head.count += 1;
        self.added = self.added.saturating_add(1);
        self.last_id = id;
        let fields = Datum::array(fields.iter().cloned().map(datum_of));
        self.head.rows.put(keyspace, id.name(ENTRIES), [(VALUE, fields)])
    }

    /// Returns whether the entry was there.
    pub(crate) fn delete(&mut self, keyspace: &mut Keyspace<'_>, id: StreamId) -> Result<bool, Reply> {
        let Some(row) = self.head.rows.get(keyspace, id.name(ENTRIES))? else { return Ok(false) };
        self.head.rows.remove(keyspace, row.name)?;
        self.head.subtract(1)?;
        self.last_deleted_id = self.last_deleted_id.max(id);
        Ok(true)
    }

    /// Removes so many of the oldest entries.
    pub(crate) fn trim(&mut self, keyspace: &mut Keyspace<'_>, count: usize) -> Result<(), Reply> {
        let old = self.head.rows;
        let groups = || Vec::new()..ENTRIES.to_vec();
        if self.head.is_rebuilt_without(count) && old.count(keyspace, groups())? < count {
            self.head.rows = keyspace.new_rows()?;
            old.copy_range(keyspace, groups(), 0..usize::MAX, self.head.rows)?;
            old.copy_range(keyspace, with_prefix(ENTRIES), count..usize::MAX, self.head.rows)?;
        } else {
            old.remove_range(keyspace, with_prefix(ENTRIES), 0..count)?;
        }
        self.head.subtract(count)
    }

    /// Writes the key, which wakes its readers.
    pub(crate) fn save(self, keyspace: &mut Keyspace<'_>) -> Result<(), Reply> {
        let fields = [
            (LAST_ID, self.last_id.to_string()),
            (LAST_DELETED_ID, self.last_deleted_id.to_string()),
            (ADDED, self.added.to_string()),
        ];
        keyspace.write(self.head.change(self.slot, Kind::Stream, fields))
    }
}
