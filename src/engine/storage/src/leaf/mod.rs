//! A leaf that can be changed: the content of a page, in parts that can grow.
//!
//! Keys and short values are copied, so that a leaf takes about as much memory as its page. Longer
//! values remain slices of the page or have their own memory: see [`kept`].

mod changes;
mod heads;
mod kept;
mod packing;
#[cfg(test)]
mod tests;

use std::cmp::Ordering;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use self::heads::{Heads, KEYS_SHARING_MIN};
use self::kept::{KEPT_BYTES_MIN, Kept, KeptValues};
use crate::node::{LargeValue, Root, Value};
use crate::page::{
    CHILD_BYTES, EMPTY_NODE_BYTES, LEAF_ENTRY_BYTES, PackedValue, Page, SLOT_BIT, shared_prefix,
};
use crate::pointer::Pointer;
use crate::pointer::read::u64_at;
use crate::search::{search, search_between};

/// Set instead of a page offset: the value is in [`Leaf::unpacked`], under the number in the other
/// bits.
const UNPACKED_BIT: u64 = 1 << 63;
/// Likewise: the value is in [`Leaf::kept`], and the cell contains only this number.
const KEPT_BIT: u64 = 1 << 62;
const KEPT_MARK_BYTES: usize = 8;
/// Space for an entry or two in an unpacked leaf, since most are about to get another one.
const SPARE_CELL_BYTES: usize = 256;
const SPARE_PLACES: usize = 4;

/// A leaf in memory.
#[derive(Clone, Debug, Default)]
pub(crate) struct Leaf {
    /// The common prefix of all keys.
    prefix: Box<[u8]>,
    /// The position of each entry in the cells.
    places: Vec<Place>,
    /// For each entry, in key order: the key without the prefix, followed by the value or by a
    /// reference to it.
    cells: Vec<u8>,
    kept: KeptValues,
    /// Length of the page of which some kept values are slices.
    page_bytes: usize,
    /// Values that have no packed form yet. Removed ones leave a gap.
    unpacked: Vec<Option<UnpackedValue>>,
    heads: Heads,
}

/// The position of an entry in the cells. `value` has [`SLOT_BIT`] set if the cell contains a
/// reference to a value that is stored elsewhere.
#[derive(Clone, Copy, Debug)]
struct Place {
    key: u16,
    value: u16,
    /// The head of the key, if heads are computed.
    head: u32,
}

/// A value that gets its packed form when a checkpoint writes the leaf.
#[derive(Clone, Debug)]
pub(crate) enum UnpackedValue {
    /// A value that is too large for a leaf and may not be on disk yet.
    Large(Arc<LargeValue>),
    /// The root of a tree, in the catalog.
    Tree(Root),
}

/// The packed form of such a value.
pub(crate) enum PackedForm {
    /// The value is stored in a slot.
    Slot(Pointer),
    /// The catalog entry of a tree.
    Tree([u8; CHILD_BYTES]),
}

impl Place {
    fn moved(self, by: usize) -> Self {
        // Wrapping addition moves offsets to the front, too, and keeps the flag in the highest bit.
        let [key, value] = [self.key, self.value].map(|offset| offset.wrapping_add(by as u16));
        Self { key, value, ..self }
    }

    fn key_start(self) -> usize {
        usize::from(self.key)
    }

    fn value_start(self) -> usize {
        usize::from(self.value & !SLOT_BIT)
    }

    fn is_slot(self) -> bool {
        self.value & SLOT_BIT != 0
    }
}

impl Leaf {
    /// A leaf of one entry.
    pub(crate) fn of_one(key: &[u8], value: Value) -> Self {
        let mut leaf = Self::default();
        leaf.insert(0, key, value);
        leaf
    }

    /// Unpacks a page.
    pub(crate) fn from_page(page: &Page) -> Self {
        let (cells, prefix) = (page.cells(), page.prefix().into());
        let (mut places, mut kept_count, mut kept_bytes) =
            (Vec::with_capacity(page.count() + SPARE_PLACES), 0, 0);
        for index in 0..page.count() {
            let (key, value, is_slot) = page.cell_place(index);
            let value_place = value as u16 | if is_slot { SLOT_BIT } else { 0 };
            places.push(Place { key: key as u16, value: value_place, head: 0 });
            let bytes = page.cell_end(index) - value;
            if bytes >= KEPT_BYTES_MIN && !is_slot {
                kept_count += 1;
                kept_bytes += bytes;
            }
        }
        if kept_count == 0 {
            let mut copied = Vec::with_capacity(cells.len() + SPARE_CELL_BYTES);
            copied.extend_from_slice(cells);
            return Self { prefix, places, cells: copied, ..Self::default() };
        }
        let cells_bytes = cells.len() - kept_bytes + kept_count * KEPT_MARK_BYTES;
        let mut leaf = Self {
            prefix,
            places,
            cells: Vec::with_capacity(cells_bytes + SPARE_CELL_BYTES),
            kept: KeptValues::with_capacity(kept_count + 1),
            page_bytes: page.length(),
            ..Self::default()
        };
        // The cells before this offset have been copied.
        let mut done = 0;
        for (index, place) in leaf.places.iter_mut().enumerate() {
            let (start, end) = (place.value_start(), page.cell_end(index));
            // Offsets shrink by the values that were moved out of the cells.
            let gone = done - leaf.cells.len();
            *place = place.moved(0usize.wrapping_sub(gone));
            if end - start < KEPT_BYTES_MIN || place.is_slot() {
                continue;
            }
            let PackedValue::Inline(bytes) = page.value(index) else { continue };
            let number = leaf.kept.put(Kept { bytes, is_of_page: true });
            place.value |= SLOT_BIT;
            leaf.cells.extend_from_slice(cells.get(done..start).unwrap_or_default());
            leaf.cells.extend_from_slice(&(KEPT_BIT | number as u64).to_le_bytes());
            done = end;
        }
        leaf.cells.extend_from_slice(cells.get(done..).unwrap_or_default());
        leaf
    }

    pub(crate) fn count(&self) -> usize {
        self.places.len()
    }

    /// Packed length in bytes, without prefix compression.
    pub(crate) fn bytes(&self) -> usize {
        EMPTY_NODE_BYTES + self.count() * (LEAF_ENTRY_BYTES + self.prefix.len()) + self.packed_cells_bytes()
    }

    /// Packed length of the cells, which then contain all kept values.
    fn packed_cells_bytes(&self) -> usize {
        self.cells.len() + self.kept.bytes() - self.kept.count() * KEPT_MARK_BYTES
    }

    /// Memory use in bytes, without large values.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.prefix.len()
            + self.places.capacity() * size_of::<Place>()
            + self.cells.capacity()
            + self.unpacked.capacity() * size_of::<Option<UnpackedValue>>()
            + self.kept.memory_bytes()
            + self.page_bytes
    }

    /// The index of `key`, or where it would be inserted.
    pub(crate) fn search(&self, key: &[u8]) -> Result<usize, usize> {
        let count = self.count();
        search(&self.prefix, count, key, |rest| {
            if let Some(found) = self.search_heads(rest) {
                return found;
            }
            if count < KEYS_SHARING_MIN {
                return search_between(0..count, rest, |index| self.suffix(index));
            }
            // Keys differ where the first and the last one do, mostly within the next eight bytes,
            // which are compared as a number.
            let (first, last) = (self.suffix(0), self.suffix(count - 1));
            let shared = shared_prefix(first, last);
            search(first.get(..shared).unwrap_or_default(), count, rest, |rest| {
                search_between(0..count, rest, |index| self.suffix(index).get(shared..).unwrap_or_default())
            })
        })
    }

    /// Compares key `index` with another key.
    pub(crate) fn compare(&self, index: usize, key: &[u8]) -> Ordering {
        crate::search::compare(&self.prefix, self.suffix(index), key)
    }

    /// The common prefix of all keys.
    pub(crate) fn prefix(&self) -> &[u8] {
        &self.prefix
    }

    /// The entries, one after the other.
    pub(crate) fn cells(&self) -> &[u8] {
        &self.cells
    }

    /// The position of key `index` in the cells, if it is stored there completely.
    pub(crate) fn plain_key_place(&self, index: usize) -> Option<Range<usize>> {
        self.prefix.is_empty().then(|| self.key_start(index)..self.value_start(index))
    }

    /// The position of value `index` in the cells, if it is stored there.
    pub(crate) fn inline_value_place(&self, index: usize) -> Option<Range<usize>> {
        let place = self.places.get(index).filter(|place| !place.is_slot())?;
        Some(place.value_start()..self.key_start(index + 1))
    }

    /// Whether all values are in the leaf or on disk.
    pub(crate) fn has_no_unpacked_values(&self) -> bool {
        self.unpacked.iter().all(Option::is_none)
    }

    pub(crate) fn key(&self, index: usize) -> Bytes {
        let suffix = self.suffix(index);
        if self.prefix.is_empty() {
            return Bytes::copy_from_slice(suffix);
        }
        [&self.prefix, suffix].concat().into()
    }

    /// Value `index`, if it is a kept one.
    pub(crate) fn kept_value(&self, index: usize) -> Option<&Bytes> {
        let number = self.kept_number(index)?;
        self.kept.get(number)
    }

    fn kept_number(&self, index: usize) -> Option<usize> {
        self.is_slot(index).then(|| number_of(self.value_cell(index), KEPT_BIT)).flatten()
    }

    fn unpacked_number(&self, index: usize) -> Option<usize> {
        self.is_slot(index).then(|| number_of(self.value_cell(index), UNPACKED_BIT)).flatten()
    }

    /// Value `index`. Short values are copied, others shared.
    pub(crate) fn value(&self, index: usize) -> Option<Value> {
        let place = *self.places.get(index)?;
        let cell = self.value_cell(index);
        if !place.is_slot() {
            return Some(Value::Inline(Bytes::copy_from_slice(cell)));
        }
        if let Some(kept) = self.kept_value(index) {
            return Some(Value::Inline(kept.clone()));
        }
        Some(match self.unpacked_value(index) {
            Some(UnpackedValue::Large(large)) => Value::Large(large.clone()),
            Some(UnpackedValue::Tree(root)) => Value::Tree(root.clone()),
            None => Value::Slot(Pointer::decode_slice(cell)?),
        })
    }

    /// The values that are not stored in the leaf.
    pub(crate) fn outside(&self) -> impl Iterator<Item = Value> {
        let is_outside = |index: &usize| self.is_slot(*index) && self.kept_number(*index).is_none();
        (0..self.count()).filter(is_outside).filter_map(|index| self.value(index))
    }

    /// The index at which the leaf splits into two halves of about the same size.
    pub(crate) fn middle(&self) -> usize {
        let half = self.bytes() / 2;
        let (entry_bytes, mut kept_bytes) = (LEAF_ENTRY_BYTES + self.prefix.len(), 0);
        let reaches = |index: usize| {
            kept_bytes += self.kept_value(index).map_or(0, |kept| kept.len() - KEPT_MARK_BYTES);
            (index + 1) * entry_bytes + self.key_start(index + 1) + kept_bytes >= half
        };
        (0..self.count()).position(reaches).unwrap_or(0)
    }

    /// Key `index` without the prefix.
    pub(crate) fn suffix(&self, index: usize) -> &[u8] {
        self.cells.get(self.key_start(index)..self.value_start(index)).unwrap_or_default()
    }

    fn value_cell(&self, index: usize) -> &[u8] {
        self.cells.get(self.value_start(index)..self.key_start(index + 1)).unwrap_or_default()
    }

    fn is_slot(&self, index: usize) -> bool {
        self.places.get(index).is_some_and(|place| place.is_slot())
    }

    /// Start offset of entry `index`. For an index after the last entry, the end of all entries.
    fn key_start(&self, index: usize) -> usize {
        self.places.get(index).map_or(self.cells.len(), |place| place.key_start())
    }

    fn value_start(&self, index: usize) -> usize {
        self.places.get(index).map_or(self.cells.len(), |place| place.value_start())
    }

    fn unpacked_value(&self, index: usize) -> Option<&UnpackedValue> {
        self.unpacked.get(self.unpacked_number(index)?)?.as_ref()
    }
}

/// The number in a cell that has `bit` set; `None` for a pointer.
fn number_of(cell: &[u8], bit: u64) -> Option<usize> {
    let offset = u64_at(cell, 0)?;
    (offset & bit != 0).then_some((offset & !bit) as usize)
}
