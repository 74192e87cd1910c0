//! The head of a spread collection: the document of its key, which names its rows instead of holding a `value`.

use bytes::Bytes;
use photondb_datum::{Datum, DatumRef, Text};
use photondb_server::procedures::Direction;

use super::Keyspace;
use super::entry::{Change, Kind, Slot, VALUE};
use super::limits::{PACKED_ELEMENTS_MAX, PACKED_MEMBER_BYTES, REBUILD_ROWS_MIN, SMALL_PACKED_BYTES_MAX};
use super::rows::{Rows, all_names, damaged};
use crate::reply::Reply;

/// The field with the state of the collection.
pub(super) const SPREAD: &str = "$spread";
const ROWS: &str = "rows";
const COUNT: &str = "count";
const VERSION: &str = "version";

/// What the heads of all types have.
#[derive(Clone, Copy)]
pub(super) struct Head {
    pub(super) rows: Rows,
    pub(super) count: usize,
    /// Makes every write a change of the head, for changefeeds and waiting clients.
    version: u64,
}

impl Head {
    /// `None` unless the document is a head.
    pub(super) fn of(document: DatumRef<'_>) -> Option<Self> {
        let state = document.get(SPREAD)?;
        // A copy through a format with columns, such as Parquet, turns the missing field into null.
        if !matches!(document.get(VALUE), None | Some(DatumRef::Null)) {
            return None;
        }

        let number = |field| {
            let number = state.get(field)?.as_number()?;
            (0.0..=2f64.powi(53)).contains(&number).then_some(number as u64)
        };
        Some(Self { rows: Rows(number(ROWS)?), count: number(COUNT)? as usize, version: number(VERSION)? })
    }

    /// That of a collection without rows.
    pub(super) fn new(keyspace: &mut Keyspace<'_>) -> Result<Self, Reply> {
        Ok(Self { rows: keyspace.new_rows()?, count: 0, version: 0 })
    }

    /// Whether copying the other elements is much less work than removing so many. The sweeper then takes the old rows.
    pub(super) fn is_rebuilt_without(self, removed: usize) -> bool {
        removed >= REBUILD_ROWS_MIN && removed > self.count / 2
    }

    pub(super) fn subtract(&mut self, removed: usize) -> Result<(), Reply> {
        self.count = self.count.checked_sub(removed).ok_or_else(damaged)?;
        Ok(())
    }

    /// The change that stores it, with the further fields of its type. Only a stream exists without elements.
    pub(super) fn change<const N: usize>(
        self,
        slot: Slot,
        kind: Kind,
        more: [(&'static str, String); N],
    ) -> Change {
        if self.count == 0 && kind != Kind::Stream {
            return slot.deletion();
        }
        let common = [(ROWS, self.rows.0), (COUNT, self.count as u64), (VERSION, self.version + 1)];
        let common = common.map(|(field, number)| (Text::from_static(field), Datum::Number(number as f64)));
        let more = more.map(|(field, text)| (Text::from_static(field), Datum::from(text)));
        slot.with_spread_state(kind, Datum::object(common.into_iter().chain(more)))
    }
}

impl Keyspace<'_> {
    /// Whether a collection with elements of this total size may stay in the document of its key.
    pub(super) fn may_pack(&mut self, count: usize, bytes: usize) -> Result<bool, Reply> {
        let count_max = self.shared.limits.read().resp_spread_members;
        let bytes_max = count_max.saturating_mul(PACKED_MEMBER_BYTES).max(SMALL_PACKED_BYTES_MAX);
        let is_small = count <= count_max && bytes <= bytes_max;
        Ok(count <= PACKED_ELEMENTS_MAX && (is_small || self.obstacle_to_rows()?.is_some()))
    }

    /// What the bucket lacks for spread collections.
    pub(super) fn obstacle_to_rows(&mut self) -> Result<Option<&'static str>, Reply> {
        let is_plain = self
            .table()?
            .is_none_or(|table| table.primary_key().as_str() == "id" && table.stores_any_document());
        Ok((!is_plain).then_some("a bucket with the primary key `id` and `long_keys`, and without declared columns or a write hook"))
    }

    /// Gives a key in any bucket the value and the expiry of one in this bucket.
    pub(crate) fn copy(&mut self, source: &Slot, bucket: Text, key: &Bytes) -> Result<(), Reply> {
        let mut change = Slot::unread(key)?.with_copy_of(source);
        if let Some(entry) = &source.entry
            && let Some(head) = entry.head
            && let Some(Datum::Object(state)) = entry.document.get(SPREAD)
            && let Some(fields) = &mut change.fields
        {
            let rows = head.rows.read(self, all_names(), Direction::Forward, 0..usize::MAX)?;
            let mut destination = self.other(bucket.clone());
            let copy = destination.new_rows()?;
            for row in rows {
                copy.put_copy(&mut destination, row)?;
            }
            let mut state = state.into_builder();
            state.insert(Text::from_static(ROWS), copy.number());
            fields.insert(Text::from_static(SPREAD), Datum::Object(state.build()));
        }
        self.other(bucket).write(change)
    }
}
