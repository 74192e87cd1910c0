//! Which key owns the rows of a spread collection, and the removal of rows that have none.
//!
//! Deleting a key touches only its head. The row `["$owner", collection]` names the key, and `["$sweep", time, collection]`
//! says when to look whether its head is gone: at once after a deletion, and otherwise at its expiry.
//!
//! A missing head alone proves nothing, because a restore writes rows before their heads. So the rows of a head that another
//! protocol has deleted stay for [`ORPHAN_GRACE_MS`].

use std::ops::Bound;

use photondb_datum::{Datum, ObjectBuilder, Text};
use photondb_server::procedures::{DatumRange, Direction, Flow};

use super::Keyspace;
use super::entry::expiry_of;
use super::limits::{FLUSH_STEP_BYTES_MAX, PACKED_BYTES_MAX, SWEEP_STEP_ROWS_MAX};
use super::rows::{Rows, all_names};
use super::spread::Head;
use crate::reply::Reply;

const OWNER_ROWS: &str = "$owner";
const SWEEP_ROWS: &str = "$sweep";
/// The field with the primary key of the head.
const OWNER: &str = "owner";
/// The field with the time since which the head has been missing.
const ORPHANED_AT_MS: &str = "orphaned_at_ms";
const ORPHAN_GRACE_MS: f64 = 24.0 * 60.0 * 60.0 * 1000.0;
/// The bounds of the time between two looks at an expired head that its table has not deleted.
const RETRY_MS_MIN: i64 = 500;
const RETRY_MS_MAX: i64 = 60 * 60 * 1000;
/// Maximum number of collections that one step looks at.
const STEP_COLLECTIONS_MAX: usize = 200;
/// A double holds the number of a collection.
const NUMBER_BITS: u32 = 53;

/// The rows that a document owns, and until when.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Ownership {
    rows: Rows,
    expires_at_ms: Option<i64>,
}

impl Ownership {
    pub(super) fn of(document: &Datum) -> Option<Self> {
        Head::of(document.view()).map(|head| Self { rows: head.rows, expires_at_ms: expiry_of(document) })
    }
}

fn owner_id(rows: Rows) -> Datum {
    Datum::array([OWNER_ROWS.into(), rows.number()])
}

fn sweep_id(time_ms: i64, rows: Rows) -> Datum {
    Datum::array([SWEEP_ROWS.into(), Datum::Number(time_ms.max(0) as f64), rows.number()])
}

impl Keyspace<'_> {
    /// A number that no collection of the bucket has. It is random, so that copies of other buckets can be added.
    pub(super) fn new_rows(&mut self) -> Result<Rows, Reply> {
        if let Some(needed) = self.obstacle_to_rows()? {
            let size = PACKED_BYTES_MAX >> 20;
            return Err(Reply::Limit(format!("streams, and collections above {size} MiB, need {needed}")));
        }
        let table = self.created_table()?;
        loop {
            let rows = Rows(self.documents.random().next_u64() >> (64 - NUMBER_BITS));
            if self.documents.get_for_write(&table, &owner_id(rows))?.is_none() {
                return Ok(rows);
            }
        }
    }

    /// Records that the document with a primary key is replaced.
    pub(super) fn transfer(
        &mut self,
        id: &Datum,
        old: Option<Ownership>,
        new: Option<Ownership>,
    ) -> Result<(), Reply> {
        if old == new {
            return Ok(());
        }
        let keeps_rows = old.map(|old| old.rows) == new.map(|new| new.rows);
        if let Some(Ownership { rows, expires_at_ms }) = old {
            if let Some(time_ms) = expires_at_ms {
                self.delete_row(&sweep_id(time_ms, rows))?;
            }
            if !keeps_rows {
                self.schedule_sweep(0, rows)?;
            }
        }
        if let Some(Ownership { rows, expires_at_ms }) = new {
            if !keeps_rows {
                // `RENAME` has just deleted the former owner.
                self.delete_row(&sweep_id(0, rows))?;
                self.put_owner(rows, id.clone(), None)?;
            }
            if let Some(time_ms) = expires_at_ms {
                self.schedule_sweep(time_ms, rows)?;
            }
        }
        Ok(())
    }

    pub(crate) fn has_spread_collections(&mut self) -> Result<bool, Reply> {
        Ok(!self.owners_from(0, 1)?.is_empty())
    }

    pub(crate) fn needs_sweep(&mut self) -> Result<bool, Reply> {
        Ok(!self.due_sweeps(1)?.is_empty())
    }

    /// Deletes a bounded number of rows whose keys were deleted or have expired.
    pub(crate) fn sweep(&mut self) -> Result<(), Reply> {
        let mut rows_left = SWEEP_STEP_ROWS_MAX;
        let mut bytes_left = FLUSH_STEP_BYTES_MAX;
        for (sweep, rows) in self.due_sweeps(STEP_COLLECTIONS_MAX)? {
            let owner = self.document(&owner_id(rows))?.and_then(|owner| owner.get(OWNER));
            // Without its owner row, a collection is already swept, or not yet restored.
            let Some(owner) = owner else {
                self.delete_row(&sweep)?;
                continue;
            };
            if let Some(Ownership { expires_at_ms, .. }) = self.ownership(&owner, rows)? {
                self.delete_row(&sweep)?;
                if let Some(time_ms) = expires_at_ms {
                    let delay_ms = self.now_ms().saturating_sub(time_ms).clamp(RETRY_MS_MIN, RETRY_MS_MAX);
                    self.schedule_sweep(time_ms.max(self.now_ms() + delay_ms), rows)?;
                }
                continue;
            }
            let mut names = Vec::new();
            rows.scan(self, all_names(), Direction::Forward, 0..rows_left, |row| {
                bytes_left = bytes_left.saturating_sub(row.document.packed_bytes());
                names.push(row.name);
                Ok(if bytes_left == 0 { Flow::Stop } else { Flow::Continue })
            })?;
            rows_left -= names.len();
            for name in names {
                rows.remove(self, name)?;
            }
            if rows_left == 0 || bytes_left == 0 {
                break;
            }
            self.delete_row(&owner_id(rows))?;
            self.delete_row(&sweep)?;
        }
        Ok(())
    }

    /// Looks for the heads of some collections, from a number on. Returns the number at which to continue.
    pub(crate) fn find_orphans(&mut self, first: u64) -> Result<Option<u64>, Reply> {
        let now_ms = self.now_ms() as f64;
        let mut next = None;
        for (id, rows) in self.owners_from(first, STEP_COLLECTIONS_MAX)? {
            next = rows.0.checked_add(1);
            let Some(row) = self.document(&id)? else { continue };
            let Some(owner) = row.get(OWNER) else { continue };
            let orphaned_at_ms = row.get(ORPHANED_AT_MS).and_then(|time| time.as_number());
            match (self.ownership(&owner, rows)?, orphaned_at_ms) {
                (Some(_), Some(_)) => self.put_owner(rows, owner, None)?,
                (None, None) => self.put_owner(rows, owner, Some(now_ms))?,
                (None, Some(time_ms)) if now_ms - time_ms > ORPHAN_GRACE_MS => {
                    self.schedule_sweep(0, rows)?
                }
                _ => {}
            }
        }
        Ok(next)
    }

    /// `None` unless the document with a primary key owns these rows. It may have expired, since expiry can be paused.
    fn ownership(&mut self, id: &Datum, rows: Rows) -> Result<Option<Ownership>, Reply> {
        Ok(self.document(id)?.as_ref().and_then(Ownership::of).filter(|owned| owned.rows == rows))
    }

    fn put_owner(&mut self, rows: Rows, owner: Datum, orphaned_at_ms: Option<f64>) -> Result<(), Reply> {
        let mut fields = ObjectBuilder::default();
        fields.insert(Text::from_static(OWNER), owner);
        if let Some(time_ms) = orphaned_at_ms {
            fields.insert(Text::from_static(ORPHANED_AT_MS), Datum::Number(time_ms));
        }
        self.put_row(owner_id(rows), fields)
    }

    fn schedule_sweep(&mut self, time_ms: i64, rows: Rows) -> Result<(), Reply> {
        self.put_row(sweep_id(time_ms, rows), ObjectBuilder::default())
    }

    fn owners_from(&mut self, first: u64, count_max: usize) -> Result<Vec<(Datum, Rows)>, Reply> {
        self.ids_between(owner_id(Rows(first)), owner_id(Rows(1 << NUMBER_BITS)), count_max)
    }

    fn due_sweeps(&mut self, count_max: usize) -> Result<Vec<(Datum, Rows)>, Reply> {
        self.ids_between(sweep_id(0, Rows(0)), sweep_id(self.now_ms(), Rows(0)), count_max)
    }

    /// Primary keys, each with the collection at its end.
    fn ids_between(
        &mut self,
        start: Datum,
        end: Datum,
        count_max: usize,
    ) -> Result<Vec<(Datum, Rows)>, Reply> {
        let Some(table) = self.table()?.cloned() else { return Ok(Vec::new()) };
        let range = DatumRange::new(Bound::Included(start), Bound::Excluded(end));
        let mut ids = Vec::new();
        self.documents.scan_ranks(&table, range, Direction::Forward, 0..count_max, |document| {
            if let Some(id) = document.get(table.primary_key())
                && let Some(number) = id.as_array().and_then(|parts| parts.to_vec().last()?.as_number())
            {
                ids.push((id, Rows(number as u64)));
            }
            Flow::Continue
        })?;
        Ok(ids)
    }
}
