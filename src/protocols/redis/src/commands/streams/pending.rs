//! Acknowledging, listing and claiming the pending entries of a group.

use bytes::Bytes;
use photondb_server::procedures::Direction;

use super::{existing_group, find_group, ids};
use crate::commands::Outcome;
use crate::commands::arguments::{integer, is, syntax_error, value_of, word_of};
use crate::keyspace::limits::ReplySize;
use crate::keyspace::{Group, Keyspace, Pending, Stream, StreamId};
use crate::numbers::parse_integer;
use crate::reply::{Reply, error_about};

/// The number of entries that `XAUTOCLAIM` takes without `COUNT`.
const COUNT_DEFAULT: usize = 100;
/// Redis refuses a higher `COUNT`.
const COUNT_MAX: i64 = i64::MAX / 16;
/// For each entry that it may take, it examines so many.
const EXAMINED_FACTOR: usize = 10;

pub(super) fn acknowledge(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let Some((_, group)) = find_group(keyspace, &arguments[1], &arguments[2])? else {
        return Ok(Reply::Integer(0));
    };
    let mut count = 0;
    for id in arguments[3..].iter().map(|id| ids::exact(id)).collect::<Result<Vec<_>, _>>()? {
        if let Some(pending) = group.pending(keyspace, id)? {
            group.remove_pending(keyspace, &pending)?;
            count += 1;
        }
    }
    Ok(Reply::count(count))
}

pub(super) fn list(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (idle_ms_min, rest) = match &arguments[3..] {
        [] => return summary(keyspace, arguments),
        rest if !(3..=6).contains(&rest.len()) => return Err(syntax_error()),
        [option, idle_ms, rest @ ..] if is(option, "idle") => (integer(idle_ms)?, rest),
        rest => (0, rest),
    };
    let [first, last, count, consumer @ ..] = rest else { return Err(syntax_error()) };
    let count = integer(count)?.max(0) as usize;
    let ids = ids::first(first)?..=ids::last(last)?;
    let (_, group) = existing_group(keyspace, &arguments[1], &arguments[2], "")?;
    let found = group.pending_range(keyspace, consumer.first(), &ids, idle_ms_min, count)?;
    let reply = |pending: Pending| {
        let idle = Reply::Integer(pending.idle_ms(keyspace.now_ms()));
        Reply::Array(vec![
            pending.id.reply(),
            Reply::Bulk(pending.consumer),
            idle,
            Reply::Integer(pending.deliveries),
        ])
    };
    Ok(Reply::Array(found.into_iter().map(reply).collect()))
}

fn summary(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (_, group) = existing_group(keyspace, &arguments[1], &arguments[2], "")?;
    let mut consumers = Vec::new();
    for consumer in group.consumers(keyspace)? {
        if let count @ 1.. = group.count_pending(keyspace, Some(&consumer.name))? {
            consumers.push(Reply::bulks([consumer.name, count.to_string().into()]));
        }
    }
    Ok(Reply::Array(vec![
        Reply::count(group.count_pending(keyspace, None)?),
        group.pending_edge(keyspace, Direction::Forward)?.map_or(Reply::Null, StreamId::reply),
        group.pending_edge(keyspace, Direction::Backward)?.map_or(Reply::Null, StreamId::reply),
        if consumers.is_empty() { Reply::NullArray } else { Reply::Array(consumers) },
    ]))
}

/// The options of a claim, and what it has found so far.
#[derive(Default)]
struct Claim {
    consumer: Bytes,
    idle_ms_min: i64,
    delivered_at_ms: Option<i64>,
    deliveries: Option<i64>,
    is_forced: bool,
    returns_ids: bool,
    claimed: Vec<Reply>,
    /// The ids that were pending although their entries are gone.
    deleted: Vec<Reply>,
    size: ReplySize,
}

fn number(argument: &[u8], what: &str, command: &str) -> Result<i64, Reply> {
    parse_integer(argument).ok_or_else(|| Reply::error(format!("ERR Invalid {what} argument for {command}")))
}

impl Claim {
    fn new(arguments: &[Bytes], command: &str) -> Result<Self, Reply> {
        let idle_ms_min = number(&arguments[4], "min-idle-time", command)?;
        Ok(Self { consumer: arguments[3].clone(), idle_ms_min, ..Self::default() })
    }

    fn take(
        &mut self,
        keyspace: &mut Keyspace<'_>,
        stream: &Stream,
        group: &Group,
        id: StreamId,
        old: Option<Pending>,
    ) -> Result<(), Reply> {
        let now_ms = keyspace.now_ms();
        let (entry, deliveries) = match (stream.get(keyspace, id)?, &old) {
            (None, Some(old)) => {
                self.deleted.push(id.reply());
                return group.remove_pending(keyspace, old);
            }
            (Some(entry), Some(old)) if old.idle_ms(now_ms) >= self.idle_ms_min => (entry, old.deliveries),
            (Some(entry), None) if self.is_forced => (entry, 1),
            _ => return Ok(()),
        };
        let new = Pending {
            id,
            consumer: self.consumer.clone(),
            delivered_at_ms: self
                .delivered_at_ms
                .filter(|time_ms| (0..now_ms).contains(time_ms))
                .unwrap_or(now_ms),
            deliveries: self.deliveries.unwrap_or(deliveries.saturating_add(i64::from(!self.returns_ids))),
        };
        self.claimed.push(self.size.counted(if self.returns_ids { id.reply() } else { entry.reply() })?);
        group.put_pending(keyspace, old.as_ref(), &new)
    }
}

pub(super) fn claim(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (stream, mut group) = existing_group(keyspace, &arguments[1], &arguments[2], "")?;
    let mut claim = Claim::new(arguments, "XCLAIM")?;
    let wanted: Vec<StreamId> = arguments[5..].iter().map_while(|id| ids::exact(id).ok()).collect();
    let mut last_id = StreamId::ZERO;
    let mut rest = arguments[5 + wanted.len()..].iter();
    while let Some(option) = rest.next() {
        let unknown = || error_about("ERR Unrecognized XCLAIM option '", option, "'");
        match word_of(option, &["FORCE", "JUSTID", "IDLE", "TIME", "RETRYCOUNT", "LASTID"])
            .ok_or_else(unknown)?
        {
            "FORCE" => claim.is_forced = true,
            "JUSTID" => claim.returns_ids = true,
            "LASTID" => last_id = ids::exact(rest.next().ok_or_else(unknown)?)?,
            word => {
                let value = number(rest.next().ok_or_else(unknown)?, &format!("{word} option"), "XCLAIM")?;
                match word {
                    "IDLE" => claim.delivered_at_ms = keyspace.now_ms().checked_sub(value),
                    "TIME" => claim.delivered_at_ms = Some(value),
                    _ => claim.deliveries = (value >= 0).then_some(value),
                }
            }
        }
    }
    if last_id > group.last_id {
        group.last_id = last_id;
        group.save(keyspace)?;
    }
    for id in wanted {
        let old = group.pending(keyspace, id)?;
        claim.take(keyspace, &stream, &group, id, old)?;
    }
    group.touch_consumer(keyspace, &claim.consumer, !claim.claimed.is_empty())?;
    Ok(Reply::Array(claim.claimed))
}

pub(super) fn claim_idle(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let mut claim = Claim::new(arguments, "XAUTOCLAIM")?;
    let ids = ids::first(&arguments[5])?..=StreamId::MAX;
    let mut count = COUNT_DEFAULT;
    let mut rest = arguments[6..].iter();
    while let Some(option) = rest.next() {
        if word_of(option, &["count", "justid"]).ok_or_else(syntax_error)? == "justid" {
            claim.returns_ids = true;
        } else if let Some(given @ 1..=COUNT_MAX) = parse_integer(value_of(&mut rest)?) {
            count = given as usize;
        } else {
            return Err(Reply::error("ERR COUNT must be > 0"));
        }
    }
    let (stream, group) = existing_group(keyspace, &arguments[1], &arguments[2], "")?;
    let examined_max = count * EXAMINED_FACTOR;
    let mut candidates = group.pending_range(keyspace, None, &ids, 0, examined_max + 1)?.into_iter();
    for pending in candidates.by_ref().take(examined_max) {
        claim.take(keyspace, &stream, &group, pending.id, Some(pending))?;
        if claim.claimed.len() + claim.deleted.len() == count {
            break;
        }
    }
    group.touch_consumer(keyspace, &claim.consumer, !claim.claimed.is_empty())?;
    let cursor = candidates.next().map_or(StreamId::ZERO, |next| next.id);
    Ok(Reply::Array(vec![cursor.reply(), Reply::Array(claim.claimed), Reply::Array(claim.deleted)]))
}
