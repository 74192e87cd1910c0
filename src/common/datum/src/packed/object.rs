//! Reading packed objects in place.

use std::cmp::Ordering;
use std::ops::Range;

use crate::pseudo::PseudoType;
use crate::view::DatumRef;

use super::layout::{ARRAY, Header, OBJECT, child, number, pseudo_type_of};
use super::time::{self, Zone};

/// The bytes of a packed object.
#[derive(Clone, Copy)]
pub(crate) struct PackedObject<'a> {
    bytes: &'a [u8],
    header: Header,
}

/// The field names of an object, in packed form. Objects with equal shapes have the same names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Shape<'a> {
    pub word_bytes: usize,
    pub count: usize,
    /// The table with the end of each name, and the names.
    pub names: &'a [u8],
}

impl<'a> PackedObject<'a> {
    #[inline]
    pub(super) fn read(bytes: &'a [u8]) -> Option<Self> {
        if bytes.first()? & 0xf0 != OBJECT {
            return None;
        }
        let (header, bytes) = Header::read(bytes, 2)?;
        Some(Self { bytes, header })
    }

    /// Reads bytes that were checked before. Returns an empty object if they are malformed.
    #[inline]
    pub(crate) fn trusted(bytes: &'a [u8]) -> Self {
        Self::read(bytes).unwrap_or(Self { bytes: &[], header: Header::EMPTY })
    }

    #[inline]
    pub(crate) fn len(self) -> usize {
        self.header.count()
    }

    pub(crate) fn depth(self) -> usize {
        usize::from(self.header.depth)
    }

    pub(crate) fn bytes(self) -> &'a [u8] {
        self.bytes
    }

    #[inline]
    pub(crate) fn pseudo_type(self) -> Option<PseudoType> {
        self.bytes.first().and_then(|tag| pseudo_type_of(*tag))
    }

    /// See [`ObjectRef::usual_time`](crate::ObjectRef::usual_time).
    #[inline]
    pub(crate) fn usual_time(self) -> Option<(f64, &'a Zone)> {
        time::read(self.bytes)
    }

    /// Whether the value at an index, which must be less than the length, may be an array or object.
    #[inline]
    pub(crate) fn is_nested(self, index: usize) -> bool {
        self.value_start(index).and_then(|start| self.bytes.get(start)).is_some_and(|tag| *tag >= ARRAY)
    }

    /// Offset of the names.
    #[inline]
    pub(super) fn names(self) -> usize {
        self.header.table() + 2 * self.header.count() * self.header.width.bytes()
    }

    /// The field names in packed form. Objects with the same field names have the same shape.
    #[inline]
    pub(crate) fn shape(self) -> Option<Shape<'a>> {
        let (width, count) = (self.header.width, self.header.count());
        let start = self.header.table() + count * width.bytes();
        let end = self.name_place(count.checked_sub(1)?)?.end;
        Some(Shape { word_bytes: width.bytes(), count, names: self.bytes.get(start..end)? })
    }

    /// The name at an index, which must be less than the length. Empty if it is out of bounds.
    #[inline]
    pub(crate) fn key(self, index: usize) -> &'a [u8] {
        self.name_place(index).and_then(|place| self.bytes.get(place)).unwrap_or(&[])
    }

    /// The position of a name in the bytes. Names are stored one after the other.
    #[inline]
    pub(super) fn name_place(self, index: usize) -> Option<Range<usize>> {
        let width = self.header.width;
        let end_at = self.header.table() + (self.header.count() + index) * width.bytes();
        let start = if index == 0 { 0 } else { width.word(self.bytes, end_at - width.bytes())? };
        let names = self.names();
        Some(names + start..names + width.word(self.bytes, end_at)?)
    }

    /// The value at an index, which must be less than the length.
    #[inline]
    pub(crate) fn value(self, index: usize) -> DatumRef<'a> {
        let width = self.header.width;
        width
            .word(self.bytes, self.header.table() + index * width.bytes())
            .map_or(DatumRef::Null, |offset| child(self.bytes, offset, self.names(), self.header.depth))
    }

    /// The value at an index, which must be less than the length, if it is a number.
    #[inline]
    pub(crate) fn number(self, index: usize) -> Option<f64> {
        let width = self.header.width;
        let offset = width.word(self.bytes, self.header.table() + index * width.bytes())?;
        if offset < self.names() { None } else { number(self.bytes.get(offset..)?) }
    }

    /// The first byte of the value at an index, or any byte if there is none.
    #[inline]
    pub(crate) fn touch(self, index: usize) -> u8 {
        let width = self.header.width;
        let offset = width.word(self.bytes, self.header.table() + index * width.bytes()).unwrap_or(0);
        self.bytes.get(offset).copied().unwrap_or(0)
    }

    /// Offset of the value at an index. For an index equal to the length, the end of the values.
    /// `None` if a value cannot be there.
    #[inline]
    pub(super) fn value_start(self, index: usize) -> Option<usize> {
        if index == self.len() {
            return Some(self.bytes.len());
        }
        let width = self.header.width;
        let start = width.word(self.bytes, self.header.table() + index * width.bytes())?;
        (self.names()..=self.bytes.len()).contains(&start).then_some(start)
    }

    /// The offsets of the values, in order.
    #[inline]
    pub(super) fn offsets(self) -> impl Iterator<Item = usize> {
        let (width, table) = (self.header.width, self.header.table());
        let offset = move |index| width.word(self.bytes, table + index * width.bytes()).unwrap_or(0);
        (0..self.header.count()).map(offset)
    }

    /// The fields in order.
    #[inline]
    pub(crate) fn fields(self) -> PackedFields<'a> {
        let word_bytes = self.header.width.bytes();
        PackedFields {
            object: self,
            front: 0,
            back: self.header.count(),
            ends: self.header.table() + self.header.count() * word_bytes,
            names: self.names(),
            name_start: 0,
        }
    }

    /// The value of a field.
    #[inline]
    pub(crate) fn get(self, key: &str) -> Option<DatumRef<'a>> {
        self.search(key.as_bytes()).ok().map(|position| self.value(position))
    }

    /// The index of a field, or where it would be inserted.
    #[inline]
    pub(crate) fn search(self, key: &[u8]) -> Result<usize, usize> {
        let (mut low, mut high) = (0, self.len());
        while low < high {
            let probe = low + (high - low) / 2;
            let name = self.key(probe);
            // Most names differ in their first byte, which saves the call that compares all of them.
            match name.first().cmp(&key.first()).then_with(|| name.cmp(key)) {
                Ordering::Less => low = probe + 1,
                Ordering::Greater => high = probe,
                Ordering::Equal => return Ok(probe),
            }
        }
        Err(low)
    }

    /// The same, if the field is probably at index `expected`.
    #[inline]
    pub(crate) fn position(self, key: &[u8], expected: usize) -> Result<usize, usize> {
        if expected < self.len() && self.key(expected) == key {
            Ok(expected)
        } else {
            self.search_elsewhere(key)
        }
    }

    #[cold]
    fn search_elsewhere(self, key: &[u8]) -> Result<usize, usize> {
        self.search(key)
    }
}

/// The fields of a packed object in order, with names as bytes. Iterating from the front reads each
/// name once. From the back it costs a little more.
pub(crate) struct PackedFields<'a> {
    object: PackedObject<'a>,
    front: usize,
    back: usize,
    /// Offset of the table with the ends of names.
    ends: usize,
    /// Offset of the names.
    names: usize,
    /// Offset of the next name from the front, counted from the first name.
    name_start: usize,
}

impl<'a> PackedFields<'a> {
    /// Names, and the offsets of their values.
    pub(super) fn raw(mut self) -> impl Iterator<Item = (&'a [u8], usize)> {
        std::iter::from_fn(move || self.next_raw())
    }

    #[inline]
    fn next_raw(&mut self) -> Option<(&'a [u8], usize)> {
        if self.front == self.back {
            return None;
        }
        let PackedObject { bytes, header } = self.object;
        let at = self.front * header.width.bytes();
        let name_end = header.width.word(bytes, self.ends + at).unwrap_or(self.name_start);
        let name = bytes.get(self.names + self.name_start..self.names + name_end).unwrap_or(&[]);
        let offset = header.width.word(bytes, header.table() + at).unwrap_or(0);
        self.name_start = name_end;
        self.front += 1;
        Some((name, offset))
    }
}

impl<'a> Iterator for PackedFields<'a> {
    type Item = (&'a [u8], DatumRef<'a>);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        let (name, offset) = self.next_raw()?;
        let PackedObject { bytes, header } = self.object;
        Some((name, child(bytes, offset, self.names, header.depth)))
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        (self.back - self.front, Some(self.back - self.front))
    }
}

impl DoubleEndedIterator for PackedFields<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.front == self.back {
            return None;
        }
        self.back -= 1;
        Some((self.object.key(self.back), self.object.value(self.back)))
    }
}

impl ExactSizeIterator for PackedFields<'_> {}
