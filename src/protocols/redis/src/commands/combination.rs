//! Unions, intersections and differences of sets and sorted sets.

use bytes::Bytes;

use super::Outcome;
use super::arguments::{is, natural, syntax_error, value_of};
use crate::keyspace::limits::{ReplySize, spend};
use crate::keyspace::{Collection, Elements, Keyspace, Members, Payload, Slot};
use crate::reply::Reply;

/// How collections are combined.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation {
    Union,
    Intersection,
    Difference,
}

/// A collection that is combined with others.
pub(super) trait Operand<P> {
    fn all(&self, keyspace: &mut Keyspace<'_>) -> Result<Elements<P>, Reply>;

    fn get(&self, keyspace: &mut Keyspace<'_>, member: &[u8]) -> Result<Option<P>, Reply>;
}

impl<P: Payload> Operand<P> for Collection<P> {
    fn all(&self, keyspace: &mut Keyspace<'_>) -> Result<Elements<P>, Reply> {
        Self::all(self, keyspace)
    }

    fn get(&self, keyspace: &mut Keyspace<'_>, member: &[u8]) -> Result<Option<P>, Reply> {
        Self::get(self, keyspace, member)
    }
}

impl Operation {
    /// Combines at least one collection, opening one at a time. Only a union reads all of those after the first. `merge` gets
    /// the payloads of a common member.
    pub(super) fn apply<P: Payload, O: Operand<P>>(
        self,
        keyspace: &mut Keyspace<'_>,
        count: usize,
        open: impl Fn(&mut Keyspace<'_>, usize) -> Result<O, Reply>,
        merge: impl Fn(&P, &P) -> P,
    ) -> Result<Elements<P>, Reply> {
        if self == Self::Union {
            return union((0..count).map(|at| open(keyspace, at)?.all(keyspace)), merge);
        }
        let mut elements = open(keyspace, 0)?.all(keyspace)?;
        for at in 1..count {
            let operand = open(keyspace, at)?;
            spend(elements.len())?;
            for (member, payload) in std::mem::take(&mut elements) {
                match (self, operand.get(keyspace, &member)?) {
                    (Self::Intersection, Some(other)) => elements.push((member, merge(&payload, &other))),
                    (Self::Difference, None) => elements.push((member, payload)),
                    _ => {}
                }
            }
        }
        P::arrange(&mut elements);
        Ok(elements)
    }
}

fn union<P: Payload>(
    operands: impl Iterator<Item = Result<Elements<P>, Reply>>,
    merge: impl Fn(&P, &P) -> P,
) -> Result<Elements<P>, Reply> {
    let mut all = Members::with_capacity(0);
    let mut size = ReplySize::default();
    for operand in operands {
        for (member, payload) in operand? {
            if let Some(old) = all.get_mut(&member) {
                *old = merge(old, &payload);
            } else {
                size.add(member.len() + size_of::<(Bytes, P)>())?;
                // A copy, which does not keep the operand's document in memory.
                all.add(Bytes::copy_from_slice(&member), payload);
            }
        }
    }
    let mut elements = all.into_elements();
    P::arrange(&mut elements);
    Ok(elements)
}

/// The greatest count that the options of `SINTERCARD` and `ZINTERCARD` allow.
pub(super) fn read_count_max(options: &[Bytes]) -> Result<usize, Reply> {
    let mut limit = 0;
    let mut rest = options.iter();
    while let Some(option) = rest.next() {
        if !is(option, "limit") {
            return Err(syntax_error());
        }
        limit = natural(value_of(&mut rest)?, "ERR LIMIT can't be negative")?;
    }
    Ok(if limit == 0 { usize::MAX } else { limit })
}

/// Replaces a key of any type by a collection, and returns its size.
pub(super) fn replace<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    key: &Bytes,
    elements: Elements<P>,
) -> Outcome {
    let count = elements.len();
    if count > 0 || keyspace.slot(key)?.exists() {
        keyspace.store(Slot::unread(key)?, elements)?;
    }
    Ok(Reply::count(count))
}
