//! Changing a leaf in place.

use bytes::Bytes;

use super::heads::Heads;
use super::kept::{KEPT_BYTES_MIN, Kept};
use super::{KEPT_BIT, KEPT_MARK_BYTES, Leaf, Place, UNPACKED_BIT, UnpackedValue};
use crate::node::{Root, Value};
use crate::page::{CHILD_BYTES, NODE_BYTES_MAX, SLOT_BIT, copy_to, shared_prefix, worth_prefix};
use crate::pointer::POINTER_BYTES;

impl Leaf {
    /// Inserts an entry at `index`.
    pub(crate) fn insert(&mut self, index: usize, key: &[u8], value: Value) {
        if !key.starts_with(&self.prefix) {
            self.shorten_prefix(shared_prefix(&self.prefix, key));
        }
        let suffix = key.get(self.prefix.len()..).unwrap_or_default();
        let head = self.head_of(suffix);
        let (value, flag) = self.cell_of(value);
        let at = self.key_start(index);
        let length = suffix.len() + value.as_ref().len();
        self.open_gap(at, length);
        copy_to(&mut self.cells, at, suffix);
        copy_to(&mut self.cells, at + suffix.len(), value.as_ref());
        self.move_places(index, length);
        reserve(&mut self.places, 1, usize::MAX);
        self.places.insert(index, Place { key: at as u16, value: (at + suffix.len()) as u16 | flag, head });
        self.note_change();
    }

    /// Adds an entry after all others, if it has a short value and the prefix of the leaf. Returns whether it does.
    #[inline]
    pub(crate) fn push(&mut self, key: &[u8], value: &[u8]) -> bool {
        let suffix = if self.prefix.is_empty() { Some(key) } else { key.strip_prefix(&*self.prefix) };
        let Some(suffix) = suffix else { return false };
        if value.len() >= KEPT_BYTES_MIN {
            return false;
        }

        let head = self.head_of(suffix);
        let at = self.cells.len();
        reserve(&mut self.cells, suffix.len() + value.len(), NODE_BYTES_MAX);
        self.cells.extend_from_slice(suffix);
        self.cells.extend_from_slice(value);
        reserve(&mut self.places, 1, usize::MAX);
        self.places.push(Place { key: at as u16, value: (at + suffix.len()) as u16, head });
        true
    }

    /// Replaces the value of an entry. Returns the former value if it was stored outside the cell.
    pub(crate) fn replace(&mut self, index: usize, value: Value) -> Option<Value> {
        let old = self.take_outside(index);
        let (value, flag) = self.cell_of(value);
        let (length, new_length) = (self.value_cell(index).len(), value.as_ref().len());
        let (start, end) = (self.value_start(index), self.value_start(index) + length);
        if new_length > length {
            self.open_gap(end, new_length - length);
        } else if new_length < length {
            self.cells.drain(start + new_length..end);
        }
        copy_to(&mut self.cells, start, value.as_ref());
        self.move_places(index + 1, new_length.wrapping_sub(length));
        if let Some(place) = self.places.get_mut(index) {
            place.value = place.value & !SLOT_BIT | flag;
        }
        self.note_change();
        old
    }

    /// Removes an entry. Returns its value if it was stored outside the cell.
    pub(crate) fn remove(&mut self, index: usize) -> Option<Value> {
        let old = self.take_outside(index);
        let (start, end) = (self.key_start(index), self.key_start(index + 1));
        self.cells.drain(start..end);
        self.places.remove(index);
        self.move_places(index, start.wrapping_sub(end));
        self.note_change();
        old
    }

    /// The root of the tree that a catalog entry refers to, to change it. `None` if the entry is of
    /// another kind.
    pub(crate) fn root_mut(&mut self, index: usize) -> Option<&mut Root> {
        if !self.places.get(index)?.is_slot() {
            let root = Root::decode(self.value_cell(index))?;
            self.replace(index, Value::Tree(root));
        }
        let number = self.unpacked_number(index)?;
        match self.unpacked.get_mut(number)? {
            Some(UnpackedValue::Tree(root)) => Some(root),
            _ => None,
        }
    }

    /// Removes the entries from `at` on and returns them as a leaf.
    pub(crate) fn split_off(&mut self, at: usize) -> Self {
        let start = self.key_start(at);
        let mut right = Self {
            prefix: self.prefix.clone(),
            cells: self.cells.get(start..).unwrap_or_default().to_vec(),
            heads: Heads::ChangedOnce,
            ..Self::default()
        };
        right.places.extend(self.places.drain(at..).map(|place| place.moved(0usize.wrapping_sub(start))));
        self.cells.truncate(start);
        self.forget_heads();
        for index in 0..right.count() {
            right.take_over(index, self);
        }
        right
    }

    /// Reserves as much space as another leaf uses. Ascending keys then fill this one without moving it.
    pub(crate) fn reserve_like(&mut self, full: &Self) {
        self.cells.reserve_exact(full.cells.len());
        self.places.reserve_exact(full.places.len());
    }

    /// Appends the entries of the leaf to the right.
    pub(crate) fn append(&mut self, mut right: Self) {
        let shared = shared_prefix(&self.prefix, &right.prefix);
        self.shorten_prefix(shared);
        right.shorten_prefix(shared);
        let (count, start) = (self.count(), self.cells.len());
        self.places.extend(right.places.iter().map(|place| place.moved(start)));
        self.cells.extend_from_slice(&right.cells);
        self.page_bytes += right.page_bytes;
        self.forget_heads();
        for index in count..self.count() {
            self.take_over(index, &mut right);
        }
    }

    /// What the cell contains for a value, and the flag of its offset.
    fn cell_of(&mut self, value: Value) -> (Cell, u16) {
        match value {
            Value::Inline(bytes) if bytes.len() >= KEPT_BYTES_MIN => {
                // Copied, so that the larger buffer that contains the value can be freed.
                let bytes = Bytes::copy_from_slice(&bytes);
                let number = self.kept.put(Kept { bytes, is_of_page: false });
                (Cell::Mark((KEPT_BIT | number as u64).to_le_bytes()), SLOT_BIT)
            }
            Value::Inline(bytes) => (Cell::Inline(bytes), 0),
            Value::Slot(pointer) => (Cell::Pointer(pointer.encode()), SLOT_BIT),
            Value::Large(large) => {
                let mark = UNPACKED_BIT | self.add_unpacked(UnpackedValue::Large(large)) as u64;
                (Cell::Pointer(u128::from(mark).to_le_bytes()), SLOT_BIT)
            }
            Value::Tree(root) => {
                let mark = UNPACKED_BIT | self.add_unpacked(UnpackedValue::Tree(root)) as u64;
                let mut cell = [0; CHILD_BYTES];
                copy_to(&mut cell, 0, &mark.to_le_bytes());
                (Cell::Tree(cell), SLOT_BIT)
            }
        }
    }

    fn add_unpacked(&mut self, unpacked: UnpackedValue) -> usize {
        if let Some(number) = self.unpacked.iter().position(Option::is_none)
            && let Some(gap) = self.unpacked.get_mut(number)
        {
            *gap = Some(unpacked);
            return number;
        }
        self.unpacked.push(Some(unpacked));
        self.unpacked.len() - 1
    }

    /// Moves the part of an entry's value that is outside its cell from another leaf to this one.
    fn take_over(&mut self, index: usize, other: &mut Self) {
        let mark = if let Some(number) = self.kept_number(index) {
            let Some(kept) = other.kept.take(number) else { return };
            KEPT_BIT | self.kept.put(kept) as u64
        } else {
            let number = self.unpacked_number(index);
            let Some(unpacked) = number.and_then(|number| other.unpacked.get_mut(number)?.take()) else {
                return;
            };
            UNPACKED_BIT | self.add_unpacked(unpacked) as u64
        };
        let start = self.value_start(index);
        copy_to(&mut self.cells, start, &mark.to_le_bytes());
    }

    /// Removes a value that is stored outside its cell, before the entry is overwritten.
    fn take_outside(&mut self, index: usize) -> Option<Value> {
        if !self.is_slot(index) {
            return None;
        }
        if let Some(number) = self.kept_number(index) {
            self.kept.take(number);
            return None;
        }
        let value = self.value(index);
        if let Some(number) = self.unpacked_number(index)
            && let Some(gap) = self.unpacked.get_mut(number)
        {
            *gap = None;
        }
        value
    }

    fn open_gap(&mut self, at: usize, length: usize) {
        reserve(&mut self.cells, length, NODE_BYTES_MAX);
        let end = self.cells.len();
        self.cells.resize(end + length, 0);
        self.cells.copy_within(at..end, at + length);
    }

    fn move_places(&mut self, from: usize, by: usize) {
        for place in self.places.iter_mut().skip(from) {
            *place = place.moved(by);
        }
    }

    /// Shortens the prefix to `length` bytes, or removes it if so short a prefix is not worthwhile.
    fn shorten_prefix(&mut self, length: usize) {
        let length = worth_prefix(length);
        if length >= self.prefix.len() {
            return;
        }
        let returned = self.prefix.get(length..).unwrap_or_default();
        let mut cells = Vec::with_capacity(self.cells.len() + returned.len() * (self.count() + 1));
        for index in 0..self.count() {
            cells.extend_from_slice(returned);
            cells.extend_from_slice(
                self.cells.get(self.key_start(index)..self.key_start(index + 1)).unwrap_or_default(),
            );
        }
        for (index, place) in self.places.iter_mut().enumerate() {
            let before = returned.len() * index;
            place.key += before as u16;
            place.value += (before + returned.len()) as u16;
        }
        self.cells = cells;
        if let Heads::Taken { .. } = self.heads {
            self.forget_heads();
        }
        self.prefix = self.prefix.get(..length).unwrap_or_default().into();
    }
}

/// What a cell contains for a value.
enum Cell {
    Inline(Bytes),
    Mark([u8; KEPT_MARK_BYTES]),
    Pointer([u8; POINTER_BYTES]),
    Tree([u8; CHILD_BYTES]),
}

impl AsRef<[u8]> for Cell {
    fn as_ref(&self) -> &[u8] {
        match self {
            Self::Inline(bytes) => bytes,
            Self::Mark(bytes) => bytes,
            Self::Pointer(bytes) => bytes,
            Self::Tree(bytes) => bytes,
        }
    }
}

/// Reserves space for `more` elements. Most leaves are nearly full, so this grows less than [`Vec`]
/// does by itself, and beyond `most` elements only if necessary.
fn reserve<T>(vector: &mut Vec<T>, more: usize, most: usize) {
    let needed = vector.len() + more;
    if needed > vector.capacity() {
        let wanted = (needed + needed / 4).min(most).max(needed);
        vector.reserve_exact(wanted - vector.len());
    }
}
