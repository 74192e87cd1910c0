//! Compares a shape with a replica's digests, and sends the buckets that differ.
//!
//! A scan collects the keys whose hashes are in a *window*, which shrinks until they fit into memory. Rows are then sent in
//! the order of those hashes, so that each message completes its ranges.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

use bytes::Bytes;
use photondb_datum::packed;
use photondb_plan::live::LiveRows;
use photondb_plan::shapes::Shapes;
use photondb_reql::ReqlError;
use photondb_table::Budget;

use super::SentShape;
use crate::digest::{Digests, KEY_HASHES, key_hash, row_hash};
use crate::limits::ROWS_MESSAGE_BYTES;
use crate::message::{Rows, SentRow};

/// The memory of a collected key besides its bytes.
const KEY_OVERHEAD_BYTES: usize = 48;
/// The size that a range adds to a message.
const RANGE_BYTES: usize = 24;
/// The rows of one step of a scan.
const STEP: Budget = Budget { rows_max: 2048, bytes_max: 4 << 20 };

pub(super) struct Load {
    /// The number of the shape in its source.
    pub(super) index: usize,
    shape: SentShape,
    /// Those of the replica, from which the rows of earlier windows have been removed.
    digests: Digests,
    window: Range<u64>,
    scan: Option<Box<dyn LiveRows>>,
    /// The hashes of the window's rows, by the hashes of their keys and their packed keys.
    found: BTreeMap<(u64, Box<[u8]>), u64>,
    pub(super) found_bytes: usize,
    bytes_max: usize,
    /// The parts of the scanned window that have not been sent.
    differing: VecDeque<Range<u64>>,
}

impl Load {
    pub(super) fn new(index: usize, shape: SentShape, digests: Digests, bytes_max: usize) -> Self {
        Self {
            index,
            shape,
            digests,
            window: KEY_HASHES,
            scan: None,
            found: BTreeMap::new(),
            found_bytes: 0,
            bytes_max,
            differing: VecDeque::new(),
        }
    }

    pub(super) fn is_done(&self) -> bool {
        self.window.is_empty()
    }

    pub(super) fn step(&mut self, source: &dyn Shapes) -> Result<Option<Rows>, ReqlError> {
        if self.differing.is_empty() {
            self.scan_batch(source)?;
            if self.scan.is_some() {
                return Ok(None);
            }
            for ((key_hash, _), hash) in &self.found {
                self.digests.toggle(*key_hash as u32, *hash);
            }
            self.differing = self.digests.remaining(&self.window).into();
        }
        let rows = self.next_rows(source)?;
        if self.differing.is_empty() {
            self.window = self.window.end..KEY_HASHES.end;
            self.found.clear();
            self.found_bytes = 0;
        }
        Ok((!rows.ranges.is_empty()).then_some(rows))
    }

    fn scan_batch(&mut self, source: &dyn Shapes) -> Result<(), ReqlError> {
        let mut scan = self.scan.take().map_or_else(|| source.scan(self.index), Ok)?;
        let mut documents = Vec::new();
        self.scan = scan.next_batch(&STEP, &mut documents)?.then_some(scan);
        for document in documents {
            let key = self.shape.key_of(&document);
            let place = u64::from(key_hash(&key));
            if self.window.contains(&place) {
                let key = packed::encode(&key);
                if self.found.insert((place, key.as_ref().into()), row_hash(&document)).is_none() {
                    self.found_bytes += key.len() + KEY_OVERHEAD_BYTES;
                }
            }
        }
        while self.found_bytes > self.bytes_max
            && let Some(&(last, _)) =
                self.found.keys().next_back().filter(|(last, _)| *last > self.window.start)
        {
            self.window.end = last;
            while let Some(entry) = self.found.last_entry().filter(|entry| entry.key().0 == last) {
                self.found_bytes -= entry.key().1.len() + KEY_OVERHEAD_BYTES;
                entry.remove();
            }
        }
        Ok(())
    }

    fn next_rows(&mut self, source: &dyn Shapes) -> Result<Rows, ReqlError> {
        let mut rows = Rows { shape: self.shape.position, ..Rows::default() };
        let mut bytes = 0;
        while bytes < ROWS_MESSAGE_BYTES
            && let Some(mut range) = self.differing.pop_front()
        {
            for ((place, key), hash) in
                self.found.range((range.start, Box::default())..(range.end, Box::default()))
            {
                let key_hash = *place as u32;
                if bytes >= ROWS_MESSAGE_BYTES
                    && rows.rows.last().is_some_and(|last| last.key_hash != key_hash)
                {
                    self.differing.push_front(*place..range.end);
                    range.end = *place;
                    break;
                }
                let document = source.get(self.index, &packed::decode(Bytes::copy_from_slice(key))?)?;
                let document =
                    document.ok_or_else(|| ReqlError::op_failed("The table has changed during the load."))?;
                bytes += document.packed_bytes();
                rows.rows.push(SentRow { key_hash, hash: *hash, document });
            }
            bytes += RANGE_BYTES;
            rows.ranges.push(range);
        }
        Ok(rows)
    }
}
