//! Lists of values.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use crate::datum::Datum;
use crate::footprint::Footprint;
use crate::items::Items;
use crate::set_index::{ENTRY_BYTES, SetIndex};
use crate::view::{ArrayRef, ArrayView, DatumRef};

/// If a deeper item is replaced, the depth of its array is computed again. Otherwise the upper bound could grow forever.
const STALE_DEPTH_MAX: usize = 16;

/// An immutable list of values. It is either a slice of a packed document or a shared tree, without
/// a difference for users. Cheap to clone.
#[derive(Clone)]
pub struct Array(Repr);

#[derive(Clone)]
enum Repr {
    /// The bytes of a packed array, with a checked header.
    Packed(Bytes),
    Tree(Arc<ArrayTree>),
}

/// Items with their own memory.
pub(crate) struct ArrayTree {
    items: Items,
    depth: u32,
    /// Whether the items are known to contain no literal.
    has_no_literal: bool,
    footprint: Footprint,
    /// Finds items by their hashes. Only present while the array is used as a set.
    set: Option<Box<SetIndex>>,
}

impl ArrayTree {
    fn new(items: Vec<Datum>) -> Self {
        let mut footprint = Footprint::of(size_of::<Self>());
        let mut depth = 0;
        for item in &items {
            depth = depth.max(item.depth());
            footprint.add(size_of::<Datum>(), item);
        }
        let depth = u32::try_from(depth + 1).unwrap_or(u32::MAX);
        Self { items: Items::new(items), depth, has_no_literal: false, footprint, set: None }
    }

    fn push(&mut self, item: Datum) {
        self.insert(self.items.len(), item);
    }

    fn insert(&mut self, index: usize, item: Datum) {
        self.account_for(&item);
        self.items.insert(index, item);
    }

    fn replace(&mut self, index: usize, item: Datum) {
        self.account_for(&item);
        let old = self.items.replace(index, item);
        self.footprint.remove(size_of::<Datum>(), &old);
        if self.footprint.is_stale() || old.depth() > STALE_DEPTH_MAX {
            *self = Self::new(self.items.take());
        }
    }

    /// Updates the facts about all items for a new one. After a replacement, the depth is an upper bound.
    fn account_for(&mut self, item: &Datum) {
        self.depth = self.depth.max(u32::try_from(item.depth() + 1).unwrap_or(u32::MAX));
        self.footprint.add(size_of::<Datum>(), item);
        self.has_no_literal = self.has_no_literal && !item.view().contains_literal();
    }

    /// Appends an item unless the set contains it.
    fn push_distinct(&mut self, item: Datum) {
        if self.set.as_mut().is_none_or(|set| set.insert(&self.items, &item)) {
            self.footprint.grow(ENTRY_BYTES);
            self.push(item);
        }
    }
}

impl Drop for ArrayTree {
    fn drop(&mut self) {
        crate::datum_drop::drop_items(self.depth, || self.items.take());
    }
}

impl Array {
    /// An empty array.
    pub fn empty() -> Self {
        Self::from(Vec::new())
    }

    /// Wraps the bytes of a packed array, whose header is known to be valid.
    pub(crate) fn from_packed(bytes: Bytes) -> Self {
        Self(Repr::Packed(bytes))
    }

    /// The packed bytes, unless it is a tree.
    pub(crate) fn packed(&self) -> Option<&Bytes> {
        if let Repr::Packed(bytes) = &self.0 { Some(bytes) } else { None }
    }

    /// The memory accounting of a tree.
    #[inline]
    pub(crate) fn footprint(&self) -> Option<&Footprint> {
        if let Repr::Tree(tree) = &self.0 { Some(&tree.footprint) } else { None }
    }

    /// The same, to change it. `None` if the tree is shared.
    pub(crate) fn footprint_mut(&mut self) -> Option<&mut Footprint> {
        if let Repr::Tree(tree) = &mut self.0 { Some(&mut Arc::get_mut(tree)?.footprint) } else { None }
    }

    pub(crate) fn view(&self) -> ArrayRef<'_> {
        match &self.0 {
            Repr::Packed(bytes) => ArrayRef(ArrayView::Packed(crate::packed::PackedArray::trusted(bytes))),
            Repr::Tree(tree) => ArrayRef(ArrayView::Tree(&tree.items, tree.depth)),
        }
    }

    /// The number of items.
    pub fn len(&self) -> usize {
        self.view().len()
    }

    /// Whether there are no items.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The item at a position from zero.
    pub fn get(&self, index: usize) -> Option<Datum> {
        match &self.0 {
            Repr::Tree(tree) => tree.items.get(index).cloned(),
            Repr::Packed(bytes) => {
                let array = crate::packed::PackedArray::trusted(bytes);
                (index < array.len()).then(|| array.get(index).into_datum_of(bytes))
            }
        }
    }

    /// The items in order.
    pub fn iter(&self) -> Iter<'_> {
        Iter { array: self, front: 0, back: self.len() }
    }

    /// The items as a slice when the array is a tree; `None` when it is packed.
    pub fn as_slice(&self) -> Option<&[Datum]> {
        match &self.0 {
            Repr::Tree(tree) => Some(&tree.items),
            Repr::Packed(_) => None,
        }
    }

    /// The items. They are moved if nothing else shares them, and copied otherwise.
    pub fn into_vec(self) -> Vec<Datum> {
        match self.0 {
            Repr::Tree(tree) => match Arc::try_unwrap(tree) {
                Ok(mut tree) => tree.items.take(),
                Err(tree) => tree.items.to_vec(),
            },
            Repr::Packed(_) => self.to_vec(),
        }
    }

    /// The items at some positions. They are moved if nothing else shares them, and copied otherwise.
    pub fn slice(mut self, range: Range<usize>) -> Self {
        if range == (0..self.len()) {
            return self;
        }
        if let Repr::Tree(tree) = &mut self.0
            && let Some(tree) = Arc::get_mut(tree)
            && range.end <= tree.items.len()
        {
            let mut items = tree.items.take();
            items.truncate(range.end);
            items.drain(..range.start.min(range.end));
            return Self::from(items);
        }
        range.filter_map(|index| self.get(index)).collect()
    }

    /// Copies of the items.
    pub fn to_vec(&self) -> Vec<Datum> {
        self.iter().collect()
    }

    /// Appends an item; copies the list only when it is packed or shared.
    pub fn push(&mut self, item: Datum) {
        self.change(1, |tree| tree.push(item));
    }

    /// Inserts an item before the one at a position, which may be the end. Copies the list only when it
    /// is packed or shared.
    pub fn insert(&mut self, index: usize, item: Datum) {
        self.change(1, |tree| tree.insert(index, item));
    }

    /// Appends the items of another array; copies the list only when it is packed or shared.
    pub fn extend(&mut self, other: &Self) {
        self.change(other.len(), |tree| other.iter().for_each(|item| tree.push(item)));
    }

    /// Concatenates two arrays. Copies only the shorter one, unless the longer one is packed or shared.
    #[must_use]
    pub fn concatenated(mut self, mut other: Self) -> Self {
        if self.len() < other.len() && other.is_unshared() {
            other.change(self.len(), |tree| self.iter().rev().for_each(|item| tree.insert(0, item)));
            return other;
        }
        self.extend(&other);
        self
    }

    /// Replaces the item at a position, which must exist. Copies the list only when it is packed or shared.
    pub fn replace(&mut self, index: usize, item: Datum) {
        self.change(0, |tree| tree.replace(index, item));
    }

    /// Whether the array can be changed without being copied.
    pub fn is_unshared(&self) -> bool {
        matches!(&self.0, Repr::Tree(tree) if Arc::strong_count(tree) == 1)
    }

    /// See [`Datum::is_clone_of`].
    pub(crate) fn is_clone_of(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Repr::Packed(own), Repr::Packed(other)) => own.as_ptr_range() == other.as_ptr_range(),
            (Repr::Tree(own), Repr::Tree(other)) => Arc::ptr_eq(own, other),
            _ => false,
        }
    }

    /// Changes the list, which grows by `added` items. Copies it if it is packed or shared.
    fn change(&mut self, added: usize, change: impl FnOnce(&mut ArrayTree)) {
        if let Repr::Tree(tree) = &mut self.0
            && let Some(tree) = Arc::get_mut(tree)
        {
            tree.set = None;
            return change(tree);
        }
        let mut items = Vec::with_capacity(self.len() + added);
        items.extend(self.iter());
        let mut tree = ArrayTree::new(items);
        change(&mut tree);
        self.0 = Repr::Tree(Arc::new(tree));
    }

    /// Removes repeated items, and appends the new ones among `items`. Repeated calls take constant time
    /// for each item, unless the array is shared.
    pub fn extend_set(&mut self, items: impl IntoIterator<Item = Datum>) {
        let is_set = match &mut self.0 {
            Repr::Tree(tree) => Arc::get_mut(tree).is_some_and(|tree| tree.set.is_some()),
            Repr::Packed(_) => false,
        };
        if !is_set {
            let mut items = std::mem::take(self).into_vec();
            let set = SetIndex::of(&mut items);
            let mut tree = ArrayTree::new(items);
            tree.footprint.grow(tree.items.len() * ENTRY_BYTES);
            tree.set = Some(Box::new(set));
            self.0 = Repr::Tree(Arc::new(tree));
        }
        if let Repr::Tree(tree) = &mut self.0
            && let Some(tree) = Arc::get_mut(tree)
        {
            items.into_iter().for_each(|item| tree.push_distinct(item));
        }
    }

    /// Prepares an array that is changed and merged into an object many times: from now on, only new items are searched
    /// for literals. Does nothing if it is packed or shared.
    pub fn track_literals(&mut self) {
        if let Repr::Tree(tree) = &mut self.0
            && let Some(tree) = Arc::get_mut(tree)
            && !tree.has_no_literal
        {
            tree.has_no_literal = !tree.items.iter().any(|item| item.view().contains_literal());
        }
    }

    /// Whether an item contains a literal.
    pub(crate) fn contains_literal(&self) -> bool {
        !matches!(&self.0, Repr::Tree(tree) if tree.has_no_literal)
            && DatumRef::Array(self.view()).contains_literal()
    }

    /// Nesting depth. 1 if no item is an array or object.
    pub fn depth(&self) -> usize {
        self.view().depth()
    }
}

impl Default for Array {
    fn default() -> Self {
        Self::empty()
    }
}

impl From<Vec<Datum>> for Array {
    fn from(items: Vec<Datum>) -> Self {
        Self(Repr::Tree(Arc::new(ArrayTree::new(items))))
    }
}

impl FromIterator<Datum> for Array {
    fn from_iter<I: IntoIterator<Item = Datum>>(items: I) -> Self {
        Self::from(items.into_iter().collect::<Vec<_>>())
    }
}

impl<'a> IntoIterator for &'a Array {
    type Item = Datum;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}

impl IntoIterator for Array {
    type Item = Datum;
    type IntoIter = std::vec::IntoIter<Datum>;

    fn into_iter(self) -> Self::IntoIter {
        self.into_vec().into_iter()
    }
}

/// The items of an [`Array`] in order.
pub struct Iter<'a> {
    array: &'a Array,
    front: usize,
    back: usize,
}

impl Iterator for Iter<'_> {
    type Item = Datum;

    fn next(&mut self) -> Option<Datum> {
        if self.front == self.back {
            return None;
        }
        let item = self.array.get(self.front);
        self.front += 1;
        item
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.back - self.front, Some(self.back - self.front))
    }

    fn nth(&mut self, n: usize) -> Option<Datum> {
        self.front = self.front.saturating_add(n).min(self.back);
        self.next()
    }
}

impl DoubleEndedIterator for Iter<'_> {
    fn next_back(&mut self) -> Option<Datum> {
        if self.front == self.back {
            return None;
        }
        self.back -= 1;
        self.array.get(self.back)
    }
}

impl ExactSizeIterator for Iter<'_> {}

impl Array {
    /// Moves the items to `out` if this is the only reference to a tree.
    pub(crate) fn take_unshared(self, out: &mut Vec<Datum>) {
        if let Repr::Tree(tree) = self.0
            && let Ok(mut tree) = Arc::try_unwrap(tree)
        {
            out.append(&mut tree.items.take());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::packed;

    fn numbers(items: impl IntoIterator<Item = i32>) -> Array {
        items.into_iter().map(Datum::from).collect()
    }

    fn packed(array: &Array) -> Array {
        match packed::decode(packed::encode(&Datum::Array(array.clone()))) {
            Ok(Datum::Array(array)) => array,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn shared_arrays_do_not_change() {
        for mut array in [numbers([1, 2]), packed(&numbers([1, 2]))] {
            let before = array.clone();
            array.push(3.into());
            array.extend(&before);
            assert_eq!((&array, &before), (&numbers([1, 2, 3, 1, 2]), &numbers([1, 2])));
            let shared = array.clone();
            array.extend_set([4.into(), 1.into()]);
            assert_eq!((&array, &shared), (&numbers([1, 2, 3, 4]), &numbers([1, 2, 3, 1, 2])));
        }
    }

    #[test]
    fn slices_copy_shared_items_only() {
        for array in [numbers(0..9), packed(&numbers(0..9))] {
            for (range, expected) in [(2..5, 2..5), (0..9, 0..9), (0..4, 0..4), (7..9, 7..9), (4..4, 0..0)] {
                let shared = array.clone();
                assert_eq!(shared.slice(range.clone()), numbers(expected.clone()), "{range:?}");
                assert_eq!(numbers(0..9).slice(range.clone()), numbers(expected), "{range:?}");
            }
            assert_eq!(array, numbers(0..9));
        }
    }

    #[test]
    fn sets_equal_lists_without_duplicates() {
        // Few and many items, alternating between lists and sets.
        let mut array = Array::empty();
        let mut expected: Vec<i32> = Vec::new();
        for step in 0..2000 {
            let item = step * 7919 % 501;
            if step % 97 == 0 {
                array.push(item.into());
                expected.push(item);
            } else {
                array.extend_set([item.into()]);
                let mut seen = std::collections::HashSet::new();
                expected.retain(|item| seen.insert(*item));
                if !expected.contains(&item) {
                    expected.push(item);
                }
            }
            assert_eq!(array.len(), expected.len(), "{step}");
        }
        assert_eq!(array, numbers(expected));
    }

    #[test]
    fn memory_is_counted_while_an_array_grows() {
        let (mut list, mut set) = (Array::empty(), Array::empty());
        for number in 0..100 {
            list.push(Datum::string(number.to_string()));
            set.extend_set([Datum::string(number.to_string())]);
        }
        let whole = Datum::array(list.iter());
        assert_eq!(Datum::Array(list).memory_bytes(), whole.memory_bytes());
        assert!(Datum::Array(set).memory_bytes() > whole.memory_bytes());
    }
}
