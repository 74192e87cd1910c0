//! Hashes, sets and sorted sets, whether packed or spread.
//!
//! A spread one has a row for each member. A sorted set has a second one, whose name begins with the score.

use std::ops::Range;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_server::procedures::{Direction, Flow};

use super::Keyspace;
use super::entry::{Kind, Slot, VALUE};
use super::ids::datum_of;
use super::limits::spend;
use super::packed::{Members, Payload, by_score};
use super::rows::{Names, Row, Rows, after, damaged, name_with, with_prefix};
use super::spread::Head;
use crate::reply::Reply;

const MEMBER: &str = "member";
const BY_MEMBER: &[u8] = b"m";
const BY_SCORE: &[u8] = b"s";
/// So much of a member is in the name of its row.
const MEMBER_BYTES_MAX: usize = 64;
/// So much follows its score. Longer members with the same score and start are sorted in memory.
const ORDERED_BYTES_MAX: usize = 640;
/// Size of the rows after which a page of a cursor ends, in bytes.
const PAGE_BYTES_MAX: usize = 8 << 20;

/// Members with their payloads.
pub(crate) type Elements<P> = Vec<(Bytes, P)>;

/// A collection during one command. An absent one is empty.
pub(crate) struct Collection<P> {
    slot: Slot,
    form: Form<P>,
    is_changed: bool,
}

enum Form<P> {
    Packed(Members<P>),
    Spread(Head),
}

fn member_name(member: &[u8]) -> Vec<u8> {
    name_with(BY_MEMBER, member, MEMBER_BYTES_MAX)
}

fn score_name(score: f64, member: &[u8]) -> Vec<u8> {
    let bits = (score + 0.0).to_bits();
    let sortable = if score < 0.0 { !bits } else { bits | 1 << 63 };
    name_with(&[BY_SCORE, &sortable.to_be_bytes()].concat(), member, ORDERED_BYTES_MAX)
}

/// For a long member, the rows whose keys differ from its own only in the hash.
fn tied_names(score: f64, member: &[u8]) -> Option<Names> {
    (member.len() > ORDERED_BYTES_MAX).then(|| {
        let start = score_name(score, &member[..ORDERED_BYTES_MAX]);
        after(&start)..with_prefix(&start).end
    })
}

fn element_of<P: Payload>(row: Row) -> Result<(Bytes, P), Reply> {
    Ok((row.bytes(MEMBER)?, P::of_row(&row)?))
}

fn read<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    rows: Rows,
    names: Names,
    ranks: Range<usize>,
) -> Result<Elements<P>, Reply> {
    rows.read_as(keyspace, names, Direction::Forward, ranks, element_of)
}

fn put_rows<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    rows: Rows,
    member: &Bytes,
    payload: &P,
) -> Result<(), Reply> {
    let fields = [(MEMBER, datum_of(member.clone())), (VALUE, payload.to_datum())];
    if let Some(score) = payload.score() {
        rows.put(keyspace, score_name(score, member), fields.clone())?;
    }
    rows.put(keyspace, member_name(member), fields)
}

fn remove_rows<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    head: &mut Head,
    member: &[u8],
    payload: &P,
) -> Result<(), Reply> {
    if let Some(score) = payload.score() {
        head.rows.remove(keyspace, score_name(score, member))?;
    }
    head.rows.remove(keyspace, member_name(member))?;
    head.subtract(1)
}

fn get_row<P: Payload>(keyspace: &mut Keyspace<'_>, rows: Rows, member: &[u8]) -> Result<Option<P>, Reply> {
    rows.get(keyspace, member_name(member))?.as_ref().map(P::of_row).transpose()
}

fn spread<P: Payload>(keyspace: &mut Keyspace<'_>, elements: &[(Bytes, P)]) -> Result<Head, Reply> {
    let mut head = Head::new(keyspace)?;
    for (member, payload) in elements {
        put_rows(keyspace, head.rows, member, payload)?;
    }
    head.count = elements.len();
    Ok(head)
}

impl Keyspace<'_> {
    pub(crate) fn collection<P: Payload>(&mut self, key: &Bytes) -> Result<Collection<P>, Reply> {
        Collection::of(self.slot(key)?)
    }

    /// The payload of one member, without building the collection.
    pub(crate) fn member<P: Payload>(&mut self, key: &Bytes, member: &[u8]) -> Result<Option<P>, Reply> {
        let slot = self.slot(key)?;
        match slot.head(P::KIND)? {
            Some(head) => get_row(self, head.rows, member),
            None => slot.member(member),
        }
    }

    /// Gives each member the payload that `decide` makes of its old one and of what comes with the member. `None` leaves
    /// it as it is. Returns the number of new members.
    pub(crate) fn update_members<'m, P: Payload, T>(
        &mut self,
        key: &Bytes,
        mut members: impl ExactSizeIterator<Item = (&'m Bytes, T)>,
        mut decide: impl FnMut(Option<&P>, T) -> Result<Option<P>, Reply>,
    ) -> Result<usize, Reply> {
        let slot = self.slot(key)?;
        if members.len() == 1
            && let Some((member, given)) = members.next()
        {
            return self.update_member(slot, member, |old| decide(old, given));
        }

        let mut collection = Collection::of(slot)?;
        let mut added = 0;
        for (member, given) in members {
            added += collection.update(self, member, |old| decide(old, given))?;
        }
        collection.save(self).map(|()| added)
    }

    fn update_member<P: Payload>(
        &mut self,
        slot: Slot,
        member: &Bytes,
        decide: impl FnOnce(Option<&P>) -> Result<Option<P>, Reply>,
    ) -> Result<usize, Reply> {
        if let Some(stored) = slot.stored(P::KIND)?
            && let Some(found) = stored.find::<P>(member)?
        {
            let (old_at, old) = found.unzip();
            let Some(new) = decide(old.as_ref())? else { return Ok(0) };
            let added = usize::from(old.is_none());
            if let Some(value) = stored.with_member(self, old_at, member, &new)? {
                return self.write(slot.with_value(P::KIND, value)).map(|()| added);
            }
            let mut collection = Collection::of(slot)?;
            collection.put(self, member, old, new)?;
            return collection.save(self).map(|()| added);
        }

        let mut collection = Collection::of(slot)?;
        let added = collection.update(self, member, decide)?;
        collection.save(self).map(|()| added)
    }

    /// Removes members. Returns how many of them were there.
    pub(crate) fn remove_members<P: Payload>(
        &mut self,
        key: &Bytes,
        members: &[Bytes],
    ) -> Result<usize, Reply> {
        let slot = self.slot(key)?;
        if let [member] = members
            && let Some(stored) = slot.stored(P::KIND)?
            && let Some(found) = stored.find::<P>(member)?
        {
            let Some((at, _)) = found else { return Ok(0) };
            if let Some(value) = stored.without(self, at..at + 1)? {
                return self.write(slot.with_value(P::KIND, value)).map(|()| 1);
            }
        }
        Collection::<P>::of(slot)?.remove(self, members)
    }

    /// Writes a collection of distinct members, in the form that suits its size.
    pub(crate) fn store<P: Payload>(&mut self, slot: Slot, mut elements: Elements<P>) -> Result<(), Reply> {
        if elements.is_empty() {
            return self.write(slot.deletion());
        }
        P::arrange(&mut elements);
        let change = match slot.pack_members(self, &elements)? {
            Some(value) => slot.with_value(P::KIND, value),
            None => spread(self, &elements)?.change(slot, P::KIND, []),
        };
        self.write(change)
    }
}

impl<P: Payload> Collection<P> {
    pub(crate) fn of(slot: Slot) -> Result<Self, Reply> {
        let form = match slot.head(P::KIND)? {
            Some(head) => Form::Spread(head),
            None => Form::Packed(slot.members()?),
        };
        Ok(Self { slot, form, is_changed: false })
    }

    pub(crate) fn len(&self) -> usize {
        match &self.form {
            Form::Packed(members) => members.elements().len(),
            Form::Spread(head) => head.count,
        }
    }

    pub(crate) fn get(&self, keyspace: &mut Keyspace<'_>, member: &[u8]) -> Result<Option<P>, Reply> {
        match &self.form {
            Form::Packed(members) => Ok(members.get(member).cloned()),
            Form::Spread(head) => get_row(keyspace, head.rows, member),
        }
    }

    /// Returns 1 if the member is new, and 0 otherwise.
    fn update(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        member: &Bytes,
        decide: impl FnOnce(Option<&P>) -> Result<Option<P>, Reply>,
    ) -> Result<usize, Reply> {
        let old = self.get(keyspace, member)?;
        let Some(new) = decide(old.as_ref())? else { return Ok(0) };
        let added = usize::from(old.is_none());
        self.put(keyspace, member, old, new).map(|()| added)
    }

    /// Sets the payload of a member. `old` is what [`Collection::get`] has returned for it.
    fn put(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        member: &Bytes,
        old: Option<P>,
        new: P,
    ) -> Result<(), Reply> {
        self.is_changed = true;
        match &mut self.form {
            Form::Packed(members) => {
                if let Some(payload) = members.add(member.clone(), new.clone()) {
                    *payload = new;
                }
                Ok(())
            }
            Form::Spread(head) => {
                head.count += usize::from(old.is_none());
                if let Some(score) = old.and_then(|old| old.score()) {
                    head.rows.remove(keyspace, score_name(score, member))?;
                }
                put_rows(keyspace, head.rows, member, &new)
            }
        }
    }

    /// Removes members and saves the rest. Returns how many of them were there.
    pub(crate) fn remove(self, keyspace: &mut Keyspace<'_>, removed: &[Bytes]) -> Result<usize, Reply> {
        let old_count = self.len();
        match self.form {
            Form::Packed(members) => {
                let (kept, count) = members.without(removed);
                if count > 0 {
                    keyspace.store(self.slot, kept)?;
                }
                Ok(count)
            }
            Form::Spread(mut head) => {
                for member in removed {
                    if let Some(payload) = get_row::<P>(keyspace, head.rows, member)? {
                        remove_rows(keyspace, &mut head, member, &payload)?;
                    }
                }
                if head.count < old_count {
                    keyspace.write(head.change(self.slot, P::KIND, []))?;
                }
                Ok(old_count - head.count)
            }
        }
    }

    /// Removes the members at some ranks and saves the rest.
    pub(crate) fn remove_range(self, keyspace: &mut Keyspace<'_>, ranks: Range<usize>) -> Result<(), Reply> {
        match self.form {
            _ if ranks.is_empty() => Ok(()),
            Form::Spread(mut head) if !head.is_rebuilt_without(ranks.len()) => {
                for (member, payload) in self.range(keyspace, ranks)? {
                    remove_rows(keyspace, &mut head, &member, &payload)?;
                }
                keyspace.write(head.change(self.slot, P::KIND, []))
            }
            _ => {
                let mut kept = self.range(keyspace, 0..ranks.start)?;
                kept.extend(self.range(keyspace, ranks.end..self.len())?);
                keyspace.store(self.slot, kept)
            }
        }
    }

    pub(crate) fn all(&self, keyspace: &mut Keyspace<'_>) -> Result<Elements<P>, Reply> {
        let mut elements = self.range(keyspace, 0..self.len())?;
        if let Form::Spread(_) = self.form {
            P::arrange(&mut elements);
        }
        Ok(elements)
    }

    /// The elements at some ranks, which must exist.
    pub(crate) fn range(
        &self,
        keyspace: &mut Keyspace<'_>,
        ranks: Range<usize>,
    ) -> Result<Elements<P>, Reply> {
        spend(ranks.len())?;
        let elements = match &self.form {
            Form::Packed(members) => members.elements()[ranks.clone()].to_vec(),
            Form::Spread(head) if P::KIND == Kind::SortedSet => {
                read_by_score(keyspace, head.rows, ranks.clone())?
            }
            Form::Spread(head) => read(keyspace, head.rows, with_prefix(BY_MEMBER), ranks.clone())?,
        };
        if elements.len() == ranks.len() { Ok(elements) } else { Err(damaged()) }
    }

    /// About `count` elements after a cursor, and the next cursor. A packed collection has one page.
    pub(crate) fn page(
        &self,
        keyspace: &mut Keyspace<'_>,
        cursor: u64,
        count: usize,
    ) -> Result<(Elements<P>, u64), Reply> {
        let Form::Spread(Head { rows, .. }) = self.form else { return Ok((self.all(keyspace)?, 0)) };
        let cursors = &keyspace.shared.cursors;
        let scope = format!("{}/{}", keyspace.bucket, rows.0);
        let mut names = with_prefix(BY_MEMBER);
        if let Some(Datum::Binary(next)) = cursors.find(&scope, cursor) {
            names.start = next.to_vec();
        }
        let mut elements = Vec::new();
        let mut bytes = 0;
        let mut next = None;
        rows.scan(keyspace, names, Direction::Forward, 0..count + 1, |row| {
            if elements.len() == count || bytes > PAGE_BYTES_MAX {
                next = Some(Datum::Binary(row.name.into()));
                return Ok(Flow::Stop);
            }
            bytes += row.document.packed_bytes();
            elements.push(element_of(row)?);
            Ok(Flow::Continue)
        })?;
        P::arrange(&mut elements);
        Ok((elements, next.map_or(0, |next| cursors.remember(&scope, &next, keyspace.documents.random()))))
    }

    /// Completes the changes of [`Collection::put`], if there are any. Ranks are invalid until then.
    fn save(self, keyspace: &mut Keyspace<'_>) -> Result<(), Reply> {
        match self.form {
            _ if !self.is_changed => Ok(()),
            Form::Packed(members) => keyspace.store(self.slot, members.into_elements()),
            Form::Spread(head) => keyspace.write(head.change(self.slot, P::KIND, [])),
        }
    }
}

fn read_by_score<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    rows: Rows,
    ranks: Range<usize>,
) -> Result<Elements<P>, Reply> {
    let mut elements = read::<P>(keyspace, rows, with_prefix(BY_SCORE), ranks.clone())?;
    let ties = |(member, payload): &(Bytes, P)| tied_names(payload.score()?, member);
    // Ties at either end are read whole, because any of them may have the wanted ranks.
    let mut whole = ranks.clone();
    if let Some(tied) = elements.first().and_then(ties) {
        whole.start = rows.count(keyspace, BY_SCORE.to_vec()..tied.start)?;
    }
    if let Some(tied) = elements.last().and_then(ties) {
        whole.end = rows.count(keyspace, BY_SCORE.to_vec()..tied.end)?;
    }
    if whole != ranks {
        elements = read(keyspace, rows, with_prefix(BY_SCORE), whole.clone())?;
    }
    P::arrange(&mut elements);
    Ok(elements.into_iter().skip(ranks.start.saturating_sub(whole.start)).take(ranks.len()).collect())
}

impl Collection<f64> {
    /// The number of elements before this one, which need not exist.
    pub(crate) fn rank(
        &self,
        keyspace: &mut Keyspace<'_>,
        member: &Bytes,
        score: f64,
    ) -> Result<usize, Reply> {
        let element = (member.clone(), score);
        let is_before = |other: &(Bytes, f64)| by_score(other, &element).is_lt();
        let rows = match &self.form {
            Form::Packed(members) => return Ok(members.elements().partition_point(is_before)),
            Form::Spread(head) => head.rows,
        };
        let rank = match tied_names(score, member) {
            Some(tied) => {
                let before = rows.count(keyspace, BY_SCORE.to_vec()..tied.start.clone())?;
                before + read(keyspace, rows, tied, 0..usize::MAX)?.into_iter().filter(is_before).count()
            }
            None => rows.count(keyspace, BY_SCORE.to_vec()..score_name(score, member))?,
        };
        if rank <= self.len() { Ok(rank) } else { Err(damaged()) }
    }

    /// The number of members before this one. Redis only defines that if the members are in order.
    pub(crate) fn rank_by_member(&self, keyspace: &mut Keyspace<'_>, member: &Bytes) -> Result<usize, Reply> {
        if let Form::Packed(members) = &self.form {
            return Ok(members.elements().iter().take_while(|(other, _)| other < member).count());
        }
        let mut at = |rank: usize| self.range(keyspace, rank..rank + 1)?.pop().ok_or_else(damaged);
        let (_, score) = at(0)?;
        if at(self.len().saturating_sub(1))?.1 == score {
            return self.rank(keyspace, member, score);
        }
        let mut ranks = 0..self.len();
        while !ranks.is_empty() {
            let middle = ranks.start.midpoint(ranks.end);
            ranks = if at(middle)?.0 < member { middle + 1..ranks.end } else { ranks.start..middle };
        }
        Ok(ranks.start)
    }
}
