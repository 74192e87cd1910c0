//! Packed collections, which are the `value` in the document of their key: arrays of strings, or of pairs.

use std::cmp::Ordering;
use std::hash::BuildHasher;

use bytes::Bytes;
use hashbrown::{DefaultHashBuilder, HashSet, HashTable};
use photondb_datum::packed::Writer;
use photondb_datum::{ArrayRef, Datum, DatumRef};
use photondb_server::ProtocolLimits;

use super::Keyspace;
use super::entry::{Entry, Kind, Slot, VALUE};
use super::ids::{bytes_of, datum_of};
use super::limits::{PACKED_BYTES_MAX, spend, spend_bytes};
use super::rows::{Row, damaged};
use crate::numbers::{parse_double, parse_integer};
use crate::reply::Reply;

/// Up to this size, Redis returns a set of integers in ascending order. Programs come to rely on that.
pub(super) const SORTED_INTEGERS_MAX: usize = 512;

/// What a collection has with each member: nothing in a set, a value in a hash, and a score in a sorted set.
pub(crate) trait Payload: Clone {
    const KIND: Kind;

    fn read(entry: &Entry, stored: DatumRef<'_>) -> Result<Self, Reply>;

    /// Writes the element with this payload.
    fn write(&self, member: &[u8], writer: &mut Writer);

    /// Reads the `value` in the row of a spread collection.
    fn of_row(row: &Row) -> Result<Self, Reply>;

    /// That `value`.
    fn to_datum(&self) -> Datum;

    fn score(&self) -> Option<f64> {
        None
    }

    /// Puts elements into the order that Redis has for them, if it has one.
    fn arrange(_elements: &mut [(Bytes, Self)]) {}

    /// The number of these elements that counts towards the threshold for spreading.
    fn counted(elements: &[(Bytes, Self)]) -> usize {
        elements.len()
    }

    /// Its length in a reply, if that varies much.
    fn bytes(&self) -> usize {
        0
    }
}

impl Payload for () {
    const KIND: Kind = Kind::Set;

    fn of_row(_: &Row) -> Result<Self, Reply> {
        Ok(())
    }

    fn to_datum(&self) -> Datum {
        Datum::Null
    }

    fn arrange(elements: &mut [(Bytes, Self)]) {
        if are_sorted_integers(elements) {
            elements.sort_by_key(|(member, ())| parse_integer(member));
        }
    }

    fn counted(elements: &[(Bytes, Self)]) -> usize {
        // Rows are not in numerical order, so the default threshold must leave all such sets packed.
        const INTEGERS_PER_MEMBER: usize = SORTED_INTEGERS_MAX / ProtocolLimits::RESP_SPREAD_MEMBERS_DEFAULT;
        if are_sorted_integers(elements) {
            elements.len().div_ceil(INTEGERS_PER_MEMBER)
        } else {
            elements.len()
        }
    }

    fn read(_: &Entry, _: DatumRef<'_>) -> Result<Self, Reply> {
        Ok(())
    }

    fn write(&self, member: &[u8], writer: &mut Writer) {
        write_bytes(member, writer);
    }
}

fn are_sorted_integers(elements: &[(Bytes, ())]) -> bool {
    elements.len() <= SORTED_INTEGERS_MAX
        && elements.iter().all(|(member, ())| parse_integer(member).is_some())
}

impl Payload for Bytes {
    const KIND: Kind = Kind::Hash;

    fn of_row(row: &Row) -> Result<Self, Reply> {
        row.bytes(VALUE)
    }

    fn to_datum(&self) -> Datum {
        datum_of(self.clone())
    }

    fn read(entry: &Entry, stored: DatumRef<'_>) -> Result<Self, Reply> {
        entry.text(stored)
    }

    fn write(&self, member: &[u8], writer: &mut Writer) {
        writer.begin_array();
        write_bytes(member, writer);
        write_bytes(self, writer);
        writer.end_array();
    }

    fn bytes(&self) -> usize {
        self.len()
    }
}

impl Payload for f64 {
    const KIND: Kind = Kind::SortedSet;

    fn of_row(row: &Row) -> Result<Self, Reply> {
        score_of(row.field(VALUE)?).ok_or_else(damaged)
    }

    fn to_datum(&self) -> Datum {
        if self.is_finite() { Datum::Number(self + 0.0) } else { self.to_string().into() }
    }

    fn score(&self) -> Option<f64> {
        Some(*self)
    }

    fn arrange(elements: &mut [(Bytes, Self)]) {
        elements.sort_by(by_score);
    }

    fn read(entry: &Entry, stored: DatumRef<'_>) -> Result<Self, Reply> {
        score_of(stored).ok_or_else(|| entry.malformed())
    }

    fn write(&self, member: &[u8], writer: &mut Writer) {
        writer.begin_array();
        write_bytes(member, writer);
        match *self {
            f64::INFINITY => writer.string("inf"),
            f64::NEG_INFINITY => writer.string("-inf"),
            score => writer.number(score + 0.0),
        }
        writer.end_array();
    }
}

fn score_of(stored: DatumRef<'_>) -> Option<f64> {
    let score = stored.as_number().or_else(|| parse_double(bytes_of(stored)?));
    // Adding zero turns a negative zero into a positive one, as in Redis's small sorted sets.
    score.map(|score| score + 0.0)
}

pub(super) fn write_bytes(bytes: &[u8], writer: &mut Writer) {
    match str::from_utf8(bytes) {
        Ok(text) => writer.string(text),
        Err(_) => writer.binary(bytes),
    }
}

/// The order of a sorted set.
pub(crate) fn by_score(left: &(Bytes, f64), right: &(Bytes, f64)) -> Ordering {
    left.1.partial_cmp(&right.1).unwrap_or(Ordering::Equal).then_with(|| left.0.cmp(&right.0))
}

/// Distinct members with their payloads, in the order of their insertion.
pub(crate) struct Members<P> {
    elements: Vec<(Bytes, P)>,
    positions: HashTable<usize>,
    hasher: DefaultHashBuilder,
}

impl<P> Members<P> {
    pub(crate) fn with_capacity(count: usize) -> Self {
        let positions = HashTable::with_capacity(count);
        Self { elements: Vec::with_capacity(count), positions, hasher: DefaultHashBuilder::default() }
    }

    pub(crate) fn elements(&self) -> &[(Bytes, P)] {
        &self.elements
    }

    pub(crate) fn into_elements(self) -> Vec<(Bytes, P)> {
        self.elements
    }

    pub(crate) fn position(&self, member: &[u8]) -> Option<usize> {
        self.positions.find(self.hasher.hash_one(member), |&at| self.elements[at].0 == member).copied()
    }

    pub(crate) fn get(&self, member: &[u8]) -> Option<&P> {
        self.position(member).map(|at| &self.elements[at].1)
    }

    pub(crate) fn get_mut(&mut self, member: &[u8]) -> Option<&mut P> {
        self.position(member).map(|at| &mut self.elements[at].1)
    }

    /// Adds a member unless it is there. Returns the payload that it already had.
    pub(crate) fn add(&mut self, member: Bytes, payload: P) -> Option<&mut P> {
        if let Some(at) = self.position(&member) {
            return Some(&mut self.elements[at].1);
        }
        let hash = |member: &[u8]| self.hasher.hash_one(member);
        self.positions.insert_unique(hash(&member), self.elements.len(), |&at| hash(&self.elements[at].0));
        self.elements.push((member, payload));
        None
    }

    /// The elements that remain without some members, and how many are gone.
    pub(crate) fn without(self, members: &[Bytes]) -> (Vec<(Bytes, P)>, usize) {
        let removed: HashSet<usize> = members.iter().filter_map(|member| self.position(member)).collect();
        let kept = self.elements.into_iter().enumerate().filter(|(at, _)| !removed.contains(at));
        (kept.map(|(_, element)| element).collect(), removed.len())
    }
}

impl Entry {
    fn malformed(&self) -> Reply {
        Reply::error(format!("ERR the document of this key does not hold a valid {}", self.kind.name()))
    }

    fn array(&self) -> Result<ArrayRef<'_>, Reply> {
        self.value().as_array().ok_or_else(|| self.malformed())
    }

    /// The members with their payloads. For pairs, ReQL may also have written an object.
    fn stored_members(&self) -> Result<impl ExactSizeIterator<Item = Option<[DatumRef<'_>; 2]>>, Reply> {
        let (value, is_set) = (self.value(), self.kind == Kind::Set);
        let fields = value.as_object().filter(|fields| !is_set && fields.pseudo_type().is_none());
        let count = match fields {
            Some(fields) => fields.len(),
            None => self.array()?.len(),
        };
        spend(count)?;
        let (mut fields, mut elements) =
            (fields.map(|fields| fields.iter()), value.as_array().map(ArrayRef::iter));
        Ok((0..count).map(move |_| {
            if let Some(fields) = &mut fields {
                return fields.next().map(|(name, payload)| [DatumRef::String(name), payload]);
            }
            let element = elements.as_mut()?.next()?;
            if is_set {
                return Some([element, DatumRef::Null]);
            }
            let pair = element.as_array().filter(|pair| pair.len() == 2)?;
            Some([pair.get(0)?, pair.get(1)?])
        }))
    }
}

impl Slot {
    /// The length of a list. An absent collection is empty, here and below.
    pub(super) fn packed_length(&self) -> Result<usize, Reply> {
        self.entry_of(Kind::List)?.map_or(Ok(0), |entry| Ok(entry.array()?.len()))
    }

    /// The elements of a list at some positions.
    pub(super) fn packed_part(&self, positions: std::ops::Range<usize>) -> Result<Vec<Bytes>, Reply> {
        let Some(entry) = self.entry_of(Kind::List)? else { return Ok(Vec::new()) };
        let elements = entry.array()?;
        spend(positions.len())?;
        positions.map_while(|at| elements.get(at)).map(|element| entry.text(element)).collect()
    }

    /// The elements of a set, a hash or a sorted set. Of a member that ReQL has repeated, the first one counts.
    pub(super) fn members<P: Payload>(&self) -> Result<Members<P>, Reply> {
        let Some(entry) = self.entry_of(P::KIND)? else { return Ok(Members::with_capacity(0)) };
        let stored = entry.stored_members()?;
        spend(stored.len())?;
        let mut members = Members::with_capacity(stored.len());
        for element in stored {
            let [member, payload] = element.ok_or_else(|| entry.malformed())?;
            members.add(entry.text(member)?, P::read(entry, payload)?);
        }
        // ReQL may have left a sorted set in any order.
        if P::KIND == Kind::SortedSet
            && !members.elements.iter().map(|(member, payload)| (payload.score(), member)).is_sorted()
        {
            let mut elements = members.into_elements();
            P::arrange(&mut elements);
            members = Members::with_capacity(elements.len());
            for (member, payload) in elements {
                members.add(member, payload);
            }
        }
        Ok(members)
    }

    /// The payload of one member, without building the collection.
    pub(super) fn member<P: Payload>(&self, wanted: &[u8]) -> Result<Option<P>, Reply> {
        let Some(entry) = self.entry_of(P::KIND)? else { return Ok(None) };
        for element in entry.stored_members()? {
            let [member, payload] = element.ok_or_else(|| entry.malformed())?;
            let is_wanted = match bytes_of(member) {
                Some(member) => member == wanted,
                None => entry.text(member)? == wanted,
            };
            if is_wanted {
                return P::read(entry, payload).map(Some);
            }
        }
        Ok(None)
    }

    /// The new `value` of this key. `None` if the collection has to be spread, here and below.
    pub(super) fn pack_list(
        &self,
        keyspace: &mut Keyspace<'_>,
        elements: &[Bytes],
    ) -> Result<Option<Datum>, Reply> {
        self.pack(keyspace, elements, elements.len(), Bytes::len, |element, writer| {
            write_bytes(element, writer)
        })
    }

    pub(super) fn pack_members<P: Payload>(
        &self,
        keyspace: &mut Keyspace<'_>,
        elements: &[(Bytes, P)],
    ) -> Result<Option<Datum>, Reply> {
        let bytes = |(member, payload): &(Bytes, P)| member.len() + payload.bytes();
        self.pack(keyspace, elements, P::counted(elements), bytes, |(member, payload), writer| {
            payload.write(member, writer)
        })
    }

    fn pack<E>(
        &self,
        keyspace: &mut Keyspace<'_>,
        elements: &[E],
        counted: usize,
        bytes: impl Fn(&E) -> usize,
        write: impl Fn(&E, &mut Writer),
    ) -> Result<Option<Datum>, Reply> {
        // A larger collection that ReQL has written stays packed while it shrinks.
        let old_bytes = self.entry.as_ref().map_or(0, |entry| entry.value().packed_bytes());
        let bytes_max = old_bytes.max(PACKED_BYTES_MAX);
        let bytes_min = elements.iter().map(bytes).sum();
        if bytes_min > bytes_max || !keyspace.may_pack(counted, bytes_min)? {
            return Ok(None);
        }
        spend(elements.len())?;
        spend_bytes(bytes_min)?;
        let packed = Writer::lent(|writer| {
            writer.begin_array();
            elements.iter().for_each(|element| write(element, writer));
            writer.end_array();
            writer.take_datum()
        });
        let value = packed.map_err(|error| Reply::error(format!("ERR {error}")))?;
        Ok((value.packed_bytes() <= bytes_max).then_some(value))
    }
}
