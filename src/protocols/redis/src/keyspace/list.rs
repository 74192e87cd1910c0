//! Lists, whether packed or spread. The rows of a spread one are named by positions, with gaps for insertions.

use std::ops::Range;

use bytes::Bytes;
use photondb_server::procedures::{Direction, Flow};

use super::Keyspace;
use super::entry::{Kind, Slot, VALUE};
use super::ids::{bytes_of, datum_of};
use super::limits::ReplySize;
use super::rows::{Row, damaged, with_prefix};
use super::spread::Head;
use crate::reply::Reply;

const ELEMENTS: &[u8] = b"l";
const LOW: &str = "low";
const HIGH: &str = "high";
/// The distance between pushed elements. It leaves room for 2^47 pushes at each end.
const GAP: u64 = 1 << 16;
/// The distance that renumbered neighbours get at least.
const RENUMBERED_GAP_MIN: u64 = 1 << 8;
const MIDDLE: u64 = 1 << 63;

/// An end of a list.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum End {
    Left,
    Right,
}

impl End {
    fn inwards(self) -> Direction {
        if self == Self::Left { Direction::Forward } else { Direction::Backward }
    }
}

/// A list during one command. An absent one is empty. After a change it must be saved.
pub(crate) struct List {
    slot: Slot,
    form: Form,
}

enum Form {
    Packed(Vec<Bytes>),
    Spread(SpreadList),
}

struct SpreadList {
    head: Head,
    /// No position is outside of these, so a push reads no row.
    low: u64,
    high: u64,
}

fn name_of(position: u64) -> Vec<u8> {
    [ELEMENTS, &position.to_be_bytes()].concat()
}

fn position_of(row: &Row) -> Result<u64, Reply> {
    row.suffix().map(u64::from_be_bytes)
}

/// The rows at some distances from an end, which must exist.
fn read(keyspace: &mut Keyspace<'_>, head: Head, end: End, ranks: Range<usize>) -> Result<Vec<Row>, Reply> {
    let rows = head.rows.read(keyspace, with_prefix(ELEMENTS), end.inwards(), ranks.clone())?;
    if rows.len() == ranks.len() { Ok(rows) } else { Err(damaged()) }
}

fn values(rows: &[Row]) -> Result<Vec<Bytes>, Reply> {
    rows.iter().map(|row| row.bytes(VALUE)).collect()
}

impl SpreadList {
    fn row(&self, keyspace: &mut Keyspace<'_>, index: usize) -> Result<Row, Reply> {
        read(keyspace, self.head, End::Left, index..index + 1)?.pop().ok_or_else(damaged)
    }

    fn put(&self, keyspace: &mut Keyspace<'_>, position: u64, element: &Bytes) -> Result<(), Reply> {
        self.head.rows.put(keyspace, name_of(position), [(VALUE, datum_of(element.clone()))])
    }

    fn push(&mut self, keyspace: &mut Keyspace<'_>, end: End, elements: &[Bytes]) -> Result<(), Reply> {
        for element in elements {
            let position = match end {
                End::Left => self.low.checked_sub(GAP),
                End::Right => self.high.checked_add(GAP),
            };
            let position = position.ok_or_else(damaged)?;
            self.low = self.low.min(position);
            self.high = self.high.max(position);
            self.head.count += 1;
            self.put(keyspace, position, element)?;
        }
        Ok(())
    }

    fn remove(&mut self, keyspace: &mut Keyspace<'_>, rows: Vec<Row>) -> Result<(), Reply> {
        self.head.subtract(rows.len())?;
        rows.into_iter().try_for_each(|row| self.head.rows.remove(keyspace, row.name))
    }

    /// Inserts after the first element. Without a gap there, it renumbers ever more of the following ones.
    fn insert(&mut self, keyspace: &mut Keyspace<'_>, index: usize, element: &Bytes) -> Result<(), Reply> {
        let start = position_of(&self.row(keyspace, index - 1)?)?;
        let mut end = index;
        let mut gap = None;
        while gap.is_none() && end < self.head.count {
            let room =
                position_of(&self.row(keyspace, end)?)?.saturating_sub(start) / (end - index + 2) as u64;
            if room >= RENUMBERED_GAP_MIN || end == index && room > 0 {
                gap = Some(room);
            } else {
                end = (2 * end - index + 1).min(self.head.count);
            }
        }
        let moved = read(keyspace, self.head, End::Left, index..end)?;
        let elements = [vec![element.clone()], values(&moved)?].concat();
        self.remove(keyspace, moved)?;
        let Some(gap) = gap else { return self.push(keyspace, End::Right, &elements) };
        self.head.count += elements.len();
        (1..).zip(&elements).try_for_each(|(step, element)| self.put(keyspace, start + step * gap, element))
    }
}

impl Slot {
    /// The length of a list, without reading its elements.
    pub(crate) fn list_length(&self) -> Result<usize, Reply> {
        self.head(Kind::List)?.map_or_else(|| self.packed_length(), |head| Ok(head.count))
    }

    /// The elements of a list at some indexes, which must exist.
    pub(crate) fn list_part(
        &self,
        keyspace: &mut Keyspace<'_>,
        indexes: Range<usize>,
    ) -> Result<Vec<Bytes>, Reply> {
        match self.head(Kind::List)? {
            Some(head) => values(&read(keyspace, head, End::Left, indexes)?),
            None => self.packed_part(indexes),
        }
    }
}

impl Keyspace<'_> {
    pub(crate) fn list(&mut self, key: &Bytes) -> Result<List, Reply> {
        List::of(self.slot(key)?)
    }

    /// Adds elements one after the other, and returns the length.
    pub(crate) fn push(&mut self, slot: Slot, end: End, elements: &[Bytes]) -> Result<usize, Reply> {
        if let Some(stored) = slot.stored(Kind::List)? {
            let length = stored.len() + elements.len();
            let spliced = match end {
                End::Left => stored.with_elements(self, 0, elements.iter().rev())?,
                End::Right => stored.with_elements(self, stored.len(), elements.iter())?,
            };
            if let Some(value) = spliced {
                return self.write(slot.with_value(Kind::List, value)).map(|()| length);
            }
        }

        let mut list = List::of(slot)?;
        list.push(self, end, elements)?;
        list.save(self)
    }

    /// Removes up to `count` elements one after the other.
    pub(crate) fn pop(&mut self, slot: Slot, end: End, count: usize) -> Result<Vec<Bytes>, Reply> {
        if let Some(stored) = slot.stored(Kind::List)? {
            let count = count.min(stored.len());
            let indexes = if end == End::Left { 0..count } else { stored.len() - count..stored.len() };
            if let Some(value) = stored.without(self, indexes.clone())? {
                let mut removed = slot.packed_part(indexes)?;
                if end == End::Right {
                    removed.reverse();
                }
                return self.write(slot.with_value(Kind::List, value)).map(|()| removed);
            }
        }

        let mut list = List::of(slot)?;
        let removed = list.pop(self, end, count)?;
        list.save(self).map(|_| removed)
    }
}

impl List {
    fn of(slot: Slot) -> Result<Self, Reply> {
        let form = match slot.head(Kind::List)? {
            Some(head) => Form::Spread(SpreadList {
                head,
                low: slot.spread_field(LOW)?,
                high: slot.spread_field(HIGH)?,
            }),
            None => Form::Packed(slot.packed_part(0..slot.packed_length()?)?),
        };
        Ok(Self { slot, form })
    }

    pub(crate) fn len(&self) -> usize {
        match &self.form {
            Form::Packed(list) => list.len(),
            Form::Spread(list) => list.head.count,
        }
    }

    /// Adds elements one after the other.
    pub(crate) fn push(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        end: End,
        elements: &[Bytes],
    ) -> Result<(), Reply> {
        match (&mut self.form, end) {
            (Form::Packed(list), End::Left) => drop(list.splice(..0, elements.iter().rev().cloned())),
            (Form::Packed(list), End::Right) => list.extend_from_slice(elements),
            (Form::Spread(list), _) => list.push(keyspace, end, elements)?,
        }
        Ok(())
    }

    /// Removes up to `count` elements one after the other.
    pub(crate) fn pop(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        end: End,
        count: usize,
    ) -> Result<Vec<Bytes>, Reply> {
        let count = count.min(self.len());
        match (&mut self.form, end) {
            (Form::Packed(list), End::Left) => Ok(list.drain(..count).collect()),
            (Form::Packed(list), End::Right) => Ok(list.drain(list.len() - count..).rev().collect()),
            (Form::Spread(list), _) => {
                let rows = read(keyspace, list.head, end, 0..count)?;
                let elements = values(&rows)?;
                list.remove(keyspace, rows)?;
                Ok(elements)
            }
        }
    }

    pub(crate) fn set(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        index: usize,
        element: &Bytes,
    ) -> Result<(), Reply> {
        match &mut self.form {
            Form::Packed(list) => list[index] = element.clone(),
            Form::Spread(list) => {
                let position = position_of(&list.row(keyspace, index)?)?;
                list.put(keyspace, position, element)?;
            }
        }
        Ok(())
    }

    pub(crate) fn insert(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        index: usize,
        element: &Bytes,
    ) -> Result<(), Reply> {
        match &mut self.form {
            Form::Packed(list) => list.insert(index, element.clone()),
            Form::Spread(list) if index == 0 => {
                list.push(keyspace, End::Left, std::slice::from_ref(element))?
            }
            Form::Spread(list) => list.insert(keyspace, index, element)?,
        }
        Ok(())
    }

    /// The first indexes that have an element, seen from an end. It looks for at least one.
    pub(crate) fn find(
        &self,
        keyspace: &mut Keyspace<'_>,
        element: &[u8],
        end: End,
        examined_max: usize,
        found_max: usize,
    ) -> Result<Vec<usize>, Reply> {
        let distances = 0..self.len().min(examined_max);
        let mut indexes =
            distances.clone().map(|step| if end == End::Left { step } else { self.len() - 1 - step });
        let rows = match &self.form {
            Form::Packed(list) => {
                return Ok(indexes.filter(|at| list[*at] == element).take(found_max).collect());
            }
            Form::Spread(list) => list.head.rows,
        };
        let mut found = Vec::new();
        let mut size = ReplySize::default();
        rows.scan(keyspace, with_prefix(ELEMENTS), end.inwards(), distances, |row| {
            let index = indexes.next();
            if bytes_of(row.field(VALUE)?) == Some(element) {
                size.add(element.len())?;
                found.extend(index);
            }
            Ok(if found.len() < found_max { Flow::Continue } else { Flow::Stop })
        })?;
        Ok(found)
    }

    /// Removes the elements at ascending indexes.
    pub(crate) fn remove(&mut self, keyspace: &mut Keyspace<'_>, indexes: &[usize]) -> Result<(), Reply> {
        match &mut self.form {
            Form::Packed(list) => {
                let kept = list.drain(..).enumerate().filter(|(at, _)| indexes.binary_search(at).is_err());
                *list = kept.map(|(_, element)| element).collect();
                Ok(())
            }
            Form::Spread(list) => {
                let rows =
                    indexes.iter().map(|index| list.row(keyspace, *index)).collect::<Result<_, _>>()?;
                list.remove(keyspace, rows)
            }
        }
    }

    /// Removes all elements but these.
    pub(crate) fn keep(&mut self, keyspace: &mut Keyspace<'_>, indexes: Range<usize>) -> Result<(), Reply> {
        if let Form::Spread(SpreadList { head, .. }) = self.form
            && head.is_rebuilt_without(head.count - indexes.len())
        {
            self.form = Form::Packed(values(&read(keyspace, head, End::Left, indexes)?)?);
            return Ok(());
        }
        self.pop(keyspace, End::Right, self.len() - indexes.end)?;
        self.pop(keyspace, End::Left, indexes.start).map(drop)
    }

    /// Writes the key, and returns the length.
    pub(crate) fn save(self, keyspace: &mut Keyspace<'_>) -> Result<usize, Reply> {
        let length = self.len();
        let list = match self.form {
            _ if length == 0 => return keyspace.write(self.slot.deletion()).map(|()| 0),
            Form::Spread(list) => list,
            Form::Packed(elements) => {
                if let Some(value) = self.slot.pack_list(keyspace, &elements)? {
                    return keyspace.write(self.slot.with_value(Kind::List, value)).map(|()| length);
                }
                let mut list = SpreadList { head: Head::new(keyspace)?, low: MIDDLE, high: MIDDLE };
                list.push(keyspace, End::Right, &elements)?;
                list
            }
        };
        let bounds = [(LOW, list.low.to_string()), (HIGH, list.high.to_string())];
        keyspace.write(list.head.change(self.slot, Kind::List, bounds)).map(|()| length)
    }
}
