//! What sets, hashes and sorted sets have in common.

use std::collections::BTreeSet;

use bytes::Bytes;

use super::Outcome;
use super::arguments::{is, symmetric_integer, syntax_error};
use crate::keyspace::limits::{ReplySize, spend};
use crate::keyspace::{Collection, Elements, Keyspace, Payload};
use crate::reply::Reply;

/// Reading a row by its rank costs about as much as scanning so many.
const RANK_COST_ROWS: usize = 8;

/// All elements of the collection at the key.
pub(super) fn all<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    arguments: &[Bytes],
) -> Result<Elements<P>, Reply> {
    keyspace.collection(&arguments[1])?.all(keyspace)
}

/// `SCARD`, `HLEN` and `ZCARD`.
pub(super) fn count<P: Payload>(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    Ok(Reply::count(keyspace.collection::<P>(&arguments[1])?.len()))
}

/// The payload of the member after the key.
pub(super) fn get<P: Payload>(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Result<Option<P>, Reply> {
    keyspace.member(&arguments[1], &arguments[2])
}

/// `SMISMEMBER`, `HMGET` and `ZMSCORE`.
pub(super) fn get_each<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    arguments: &[Bytes],
    reply: impl Fn(Option<P>) -> Reply,
) -> Outcome {
    let (members, mut size) = (keyspace.collection::<P>(&arguments[1])?, ReplySize::default());
    let get = |member: &Bytes| {
        let payload = members.get(keyspace, member)?;
        size.add(payload.as_ref().map_or(0, P::bytes)).map(|()| reply(payload))
    };
    arguments[2..].iter().map(get).collect::<Result<_, _>>().map(Reply::Array)
}

/// `SREM`, `HDEL` and `ZREM`.
pub(super) fn remove<P: Payload>(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    spend(arguments.len())?;
    keyspace.remove_members::<P>(&arguments[1], &arguments[2..]).map(Reply::count)
}

/// Up to `count` different random elements, in their order.
pub(super) fn choose<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    collection: &Collection<P>,
    count: usize,
) -> Result<Elements<P>, Reply> {
    let length = collection.len();
    ReplySize::default().add_many(count.min(length), 0)?;
    // Floyd's algorithm.
    let mut ranks = BTreeSet::new();
    for highest in length.saturating_sub(count)..length {
        if !ranks.insert(keyspace.random_below(highest + 1)) {
            ranks.insert(highest);
        }
    }
    at_ranks(keyspace, collection, ranks.into_iter().collect())
}

fn at_ranks<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    collection: &Collection<P>,
    ranks: Vec<usize>,
) -> Result<Elements<P>, Reply> {
    let all =
        (ranks.len() * RANK_COST_ROWS >= collection.len()).then(|| collection.all(keyspace)).transpose()?;
    let mut size = ReplySize::default();
    let element = |rank: usize| {
        let (member, payload) = match &all {
            Some(all) => all[rank].clone(),
            None => collection.range(keyspace, rank..rank + 1)?.swap_remove(0),
        };
        size.add(member.len() + payload.bytes())?;
        Ok((member, payload))
    };
    ranks.into_iter().map(element).collect()
}

/// The option that adds payloads to random members, and the reply for a payload.
pub(super) type WithPayloads<P> = (&'static str, fn(P) -> Reply);

/// `SRANDMEMBER`, `HRANDFIELD` and `ZRANDMEMBER`. With a negative count, members may repeat.
pub(super) fn random<P: Payload>(
    keyspace: &mut Keyspace<'_>,
    arguments: &[Bytes],
    with_payloads: Option<WithPayloads<P>>,
) -> Outcome {
    if with_payloads.is_none() && arguments.len() > 3 {
        return Err(syntax_error());
    }
    let count = arguments.get(2).map(|count| symmetric_integer(count)).transpose()?;
    let payload_reply = match (arguments.get(3..).unwrap_or_default(), with_payloads) {
        ([], _) => None,
        ([option], Some((word, reply))) if is(option, word) => Some(reply),
        _ => return Err(syntax_error()),
    };
    if payload_reply.is_some() && count.is_some_and(|count| count.abs() > i64::MAX / 2) {
        return Err(Reply::error("ERR value is out of range"));
    }
    let collection = keyspace.collection::<P>(&arguments[1])?;
    let chosen = match count {
        None => {
            return Ok(Reply::optional(choose(keyspace, &collection, 1)?.pop().map(|(member, _)| member)));
        }
        Some(count @ ..0) if collection.len() > 0 => {
            let count = count.unsigned_abs() as usize;
            // Each is in memory twice, as an element and as a reply.
            ReplySize::default().add_many(count, 2 * size_of::<(Bytes, P)>())?;
            let ranks = (0..count).map(|_| keyspace.random_below(collection.len())).collect();
            at_ranks(keyspace, &collection, ranks)?
        }
        Some(count) => choose(keyspace, &collection, count.unsigned_abs() as usize)?,
    };
    Ok(match payload_reply {
        Some(reply) => Reply::Pairs(
            chosen.into_iter().map(|(member, payload)| (Reply::Bulk(member), reply(payload))).collect(),
        ),
        None => Reply::bulks(chosen.into_iter().map(|(member, _)| member)),
    })
}
