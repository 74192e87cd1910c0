//! Small changes to long packed collections. They copy the other elements as they are stored, without decoding them.
//!
//! A splice is only a shortcut. It declines whatever is unusual, such as a value that ReQL has written in another form or
//! a collection that has to be spread. The command then decodes the collection.

use std::ops::Range;

use bytes::Bytes;
use photondb_datum::packed::Writer;
use photondb_datum::{ArrayRef, Datum, DatumRef};

use super::Keyspace;
use super::entry::{Entry, Kind, Slot};
use super::ids::bytes_of;
use super::limits::{PACKED_BYTES_MAX, spend, spend_bytes};
use super::packed::{Payload, SORTED_INTEGERS_MAX, write_bytes};
use crate::reply::Reply;

/// Shorter collections are decoded in a few microseconds.
const SPLICED_ELEMENTS_MIN: usize = 32;

/// The stored array of a packed collection.
pub(super) struct Stored<'s> {
    entry: &'s Entry,
    elements: ArrayRef<'s>,
}

/// Where a member is in a stored array, and its payload.
pub(super) type Found<P> = Option<(usize, P)>;

impl Slot {
    /// `None` unless the key has a packed collection that is worth a splice.
    pub(super) fn stored(&self, kind: Kind) -> Result<Option<Stored<'_>>, Reply> {
        let Some(entry) = self.entry_of(kind)? else { return Ok(None) };
        // A short set is sorted if its members turn out to be integers, also after one is removed.
        let count_min = if kind == Kind::Set { SORTED_INTEGERS_MAX + 2 } else { SPLICED_ELEMENTS_MIN };
        let elements = entry.value().as_array().filter(|elements| elements.len() >= count_min);
        Ok(elements.map(|elements| Stored { entry, elements }))
    }
}

/// The member and the score of an element in the form that commands write. Only sorted sets have other scores than 0.
fn order_of(kind: Kind, element: DatumRef<'_>) -> Option<(f64, &[u8])> {
    if kind == Kind::Set {
        return Some((0.0, bytes_of(element)?));
    }
    let pair = element.as_array().filter(|pair| pair.len() == 2)?;
    let member = bytes_of(pair.get(0)?)?;
    let payload = pair.get(1)?;
    let score = match payload {
        _ if kind == Kind::Hash => bytes_of(payload).map(|_| 0.0)?,
        DatumRef::String(b"inf") => f64::INFINITY,
        DatumRef::String(b"-inf") => f64::NEG_INFINITY,
        _ => payload.as_number()?,
    };
    Some((score, member))
}

impl Stored<'_> {
    pub(super) fn len(&self) -> usize {
        self.elements.len()
    }

    /// Looks for a member. `None` declines the splice, here and below.
    pub(super) fn find<P: Payload>(&self, wanted: &[u8]) -> Result<Option<Found<P>>, Reply> {
        spend(self.len())?;
        let mut found = None;
        let mut previous = None;
        for (at, element) in self.elements.iter().enumerate() {
            let Some(order @ (_, member)) = order_of(P::KIND, element) else { return Ok(None) };
            if P::KIND == Kind::SortedSet && previous.replace(order).is_some_and(|previous| previous >= order)
            {
                return Ok(None);
            }
            if member == wanted && found.replace((at, element)).is_some() {
                return Ok(None);
            }
        }

        let Some((at, element)) = found else { return Ok(Some(None)) };
        let payload = element.as_array().and_then(|pair| pair.get(1)).unwrap_or(DatumRef::Null);
        Ok(Some(Some((at, P::read(self.entry, payload)?))))
    }

    /// The new `value` with a member that [`Stored::find`] has found at `old_at`, or has not found.
    pub(super) fn with_member<P: Payload>(
        &self,
        keyspace: &mut Keyspace<'_>,
        old_at: Option<usize>,
        member: &[u8],
        payload: &P,
    ) -> Result<Option<Datum>, Reply> {
        let at = match payload.score() {
            Some(score) => self.rank(score, member),
            None => old_at.unwrap_or(self.len()),
        };
        let removed = old_at.map_or(0..0, |at| at..at + 1);
        self.splice(keyspace, removed, at, 1, |writer| payload.write(member, writer))
    }

    /// The new `value` of a list with more elements before the one at an index.
    pub(super) fn with_elements<'e>(
        &self,
        keyspace: &mut Keyspace<'_>,
        at: usize,
        added: impl ExactSizeIterator<Item = &'e Bytes>,
    ) -> Result<Option<Datum>, Reply> {
        let count = added.len();
        self.splice(keyspace, 0..0, at, count, |writer| {
            added.for_each(|element| write_bytes(element, writer))
        })
    }

    /// The new `value` without the elements at some indexes.
    pub(super) fn without(
        &self,
        keyspace: &mut Keyspace<'_>,
        removed: Range<usize>,
    ) -> Result<Option<Datum>, Reply> {
        self.splice(keyspace, removed, 0, 0, |_| ())
    }

    /// The number of elements of a sorted set that come before this one.
    fn rank(&self, score: f64, member: &[u8]) -> usize {
        let mut ranks = 0..self.len();
        while !ranks.is_empty() {
            let middle = ranks.start.midpoint(ranks.end);
            let other = self.elements.get(middle).and_then(|element| order_of(Kind::SortedSet, element));
            let is_before = other.is_some_and(|other| other < (score, member));
            ranks = if is_before { middle + 1..ranks.end } else { ranks.start..middle };
        }
        ranks.start
    }

    /// Copies the elements but for `removed`. `write_added` adds `added` ones before the one at the old index `at`.
    fn splice(
        &self,
        keyspace: &mut Keyspace<'_>,
        removed: Range<usize>,
        at: usize,
        added: usize,
        write_added: impl FnOnce(&mut Writer),
    ) -> Result<Option<Datum>, Reply> {
        let count = self.len() - removed.len() + added;
        let old_bytes = self.entry.value().packed_bytes();
        if count == 0 {
            return Ok(None);
        }
        spend(count)?;
        spend_bytes(old_bytes)?;

        let mut is_usual = true;
        let packed = Writer::lent(|writer| {
            let mut elements = self.elements.iter().enumerate();
            let mut copy = |count: usize, writer: &mut Writer| {
                for (_, element) in elements.by_ref().take(count).filter(|(at, _)| !removed.contains(at)) {
                    is_usual &= self.entry.kind != Kind::List || bytes_of(element).is_some();
                    writer.value(element);
                }
            };
            writer.begin_array();
            copy(at, writer);
            write_added(writer);
            copy(usize::MAX, writer);
            writer.end_array();
            writer.take_datum()
        });
        let (Ok(value), true) = (packed, is_usual) else { return Ok(None) };

        let bytes = value.packed_bytes();
        Ok((bytes <= old_bytes.max(PACKED_BYTES_MAX) && keyspace.may_pack(count, bytes)?).then_some(value))
    }
}
