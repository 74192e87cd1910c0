//! `XREAD` and `XREADGROUP`. Here they only make one attempt.

use std::time::Duration;

use bytes::Bytes;
use photondb_server::procedures::Direction;

use super::progress::Progress;
use super::{entries_reply, existing_group, ids};
use crate::commands::arguments::{all_if_zero, integer, is, syntax_error, timeout_ms, word_of};
use crate::commands::{Outcome, Wait};
use crate::keyspace::limits::ReplySize;
use crate::keyspace::{Group, Keyspace, Kind, Pending, Stream, StreamId};
use crate::reply::Reply;

const NO_GROUP_CONTEXT: &str = " in XREADGROUP with GROUP option";
/// What `>` stands for: the entries that the group has not got yet.
const UNDELIVERED: StreamId = StreamId::MAX;

#[derive(Default)]
struct Request<'a> {
    timeout: Option<Duration>,
    count_max: usize,
    /// The names of the group and the consumer.
    member: Option<(&'a Bytes, &'a Bytes)>,
    skips_pending: bool,
    keys: &'a [Bytes],
    ids: &'a [Bytes],
}

impl<'a> Request<'a> {
    fn read(arguments: &'a [Bytes]) -> Result<Self, Reply> {
        let has_group = is(&arguments[0], "xreadgroup");
        let mut request = Self { count_max: usize::MAX, ..Self::default() };
        let mut rest = &arguments[1..];
        let streams = loop {
            let (option, after) = rest.split_first().ok_or_else(syntax_error)?;
            rest = match (word_of(option, &["BLOCK", "COUNT", "GROUP", "NOACK", "STREAMS"]), after) {
                (Some("STREAMS"), [_, ..]) => break after,
                (Some("BLOCK"), [timeout, after @ ..]) => {
                    request.timeout = Some(timeout_ms(timeout)?);
                    after
                }
                (Some("COUNT"), [count, after @ ..]) => {
                    request.count_max = all_if_zero(integer(count)?.max(0) as usize);
                    after
                }
                (Some(word @ "GROUP"), [_, _, ..]) | (Some(word @ "NOACK"), _) if !has_group => {
                    return Err(Reply::error(format!(
                        "ERR The {word} option is only supported by XREADGROUP. You called XREAD instead."
                    )));
                }
                (Some("GROUP"), [group, consumer, after @ ..]) => {
                    request.member = Some((group, consumer));
                    after
                }
                (Some("NOACK"), _) => {
                    request.skips_pending = true;
                    after
                }
                _ => return Err(syntax_error()),
            };
        };
        if !streams.len().is_multiple_of(2) {
            let (name, sign) = if has_group { ("xreadgroup", '>') } else { ("xread", '$') };
            return Err(Reply::error(format!(
                "ERR Unbalanced '{name}' list of streams: for each stream key an ID or '{sign}' must be specified."
            )));
        }
        if has_group && request.member.is_none() {
            return Err(Reply::error("ERR Missing GROUP option for XREADGROUP"));
        }
        (request.keys, request.ids) = streams.split_at(streams.len() / 2);
        Ok(request)
    }

    /// Checks a key, and returns the id after which it is read.
    fn position(&self, keyspace: &mut Keyspace<'_>, key: &Bytes, id: &[u8]) -> Result<StreamId, Reply> {
        let stream = match self.member {
            Some((group, _)) => Some(existing_group(keyspace, key, group, NO_GROUP_CONTEXT)?.0),
            None => keyspace.stream(key)?,
        };
        match (id, self.member) {
            (b"$", None) => Ok(stream.map_or(StreamId::ZERO, |stream| stream.last_id)),
            (b">", Some(_)) => Ok(UNDELIVERED),
            (b"$", Some(_)) => Err(Reply::error(
                "ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by \
                 specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.",
            )),
            (b">", None) => Err(Reply::error(
                "ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.",
            )),
            _ => ids::exact(id),
        }
    }

    fn positions(&self, keyspace: &mut Keyspace<'_>) -> Result<Vec<StreamId>, Reply> {
        self.keys.iter().zip(self.ids).map(|(key, id)| self.position(keyspace, key, id)).collect()
    }

    /// `None` if the reply leaves the key out.
    fn read_key(
        &self,
        keyspace: &mut Keyspace<'_>,
        key: &Bytes,
        after: StreamId,
    ) -> Result<Option<Reply>, Reply> {
        let Some((group, consumer)) = self.member else {
            let Some(stream) = keyspace.stream(key)? else { return Ok(None) };
            let entries = stream.range(keyspace, &after.later(), Direction::Forward, self.count_max)?;
            return Ok((!entries.is_empty()).then(|| entries_reply(entries)));
        };
        let (stream, mut group) = existing_group(keyspace, key, group, NO_GROUP_CONTEXT)?;
        if after != UNDELIVERED {
            return self.deliver_again(keyspace, &stream, &group, consumer, after).map(Some);
        }
        let entries = stream.range(keyspace, &group.last_id.later(), Direction::Forward, self.count_max)?;
        group.touch_consumer(keyspace, consumer, !entries.is_empty() && !self.skips_pending)?;
        if entries.is_empty() {
            return Ok(None);
        }
        let progress = Progress::of(keyspace, &stream)?;
        for id in entries.iter().map(|entry| entry.id) {
            progress.advance(&mut group, id);
            if !self.skips_pending {
                // After `XGROUP SETID`, it may be pending already.
                let old = group.pending(keyspace, id)?;
                let new = Pending {
                    id,
                    consumer: consumer.clone(),
                    delivered_at_ms: keyspace.now_ms(),
                    deliveries: 1,
                };
                group.put_pending(keyspace, old.as_ref(), &new)?;
            }
        }
        group.save(keyspace)?;
        Ok(Some(entries_reply(entries)))
    }

    fn deliver_again(
        &self,
        keyspace: &mut Keyspace<'_>,
        stream: &Stream,
        group: &Group,
        consumer: &Bytes,
        after: StreamId,
    ) -> Outcome {
        let mut replies = Vec::new();
        let mut size = ReplySize::default();
        for mut pending in group.pending_range(keyspace, Some(consumer), &after.later(), 0, self.count_max)? {
            let Some(entry) = stream.get(keyspace, pending.id)? else {
                replies.push(Reply::Array(vec![pending.id.reply(), Reply::NullArray]));
                continue;
            };
            pending.delivered_at_ms = keyspace.now_ms();
            pending.deliveries = pending.deliveries.saturating_add(1);
            group.put_pending(keyspace, None, &pending)?;
            replies.push(size.counted(entry.reply())?);
        }
        group.touch_consumer(keyspace, consumer, false)?;
        Ok(Reply::Array(replies))
    }
}

pub(super) fn read(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let request = Request::read(arguments)?;
    let mut streams = Vec::new();
    let mut size = ReplySize::default();
    for (key, after) in request.keys.iter().zip(request.positions(keyspace)?) {
        if let Some(entries) = request.read_key(keyspace, key, after)? {
            streams.push((Reply::Bulk(key.clone()), size.counted(entries)?));
        }
    }
    Ok(if streams.is_empty() { Reply::NullArray } else { Reply::ByKey(streams) })
}

pub(in crate::commands) fn wait_of(arguments: &[Bytes]) -> Option<Wait<'_>> {
    let request = Request::read(arguments).ok()?;
    Some(Wait {
        keys: request.keys,
        kind: Kind::Stream,
        group: request.member.map(|(group, _)| group),
        timeout: request.timeout?,
    })
}

/// If the command is `XREAD`, replaces each `$` by the id that it means now. Later attempts then miss no entry.
pub(crate) fn resolve_last_ids(keyspace: &mut Keyspace<'_>, arguments: &mut [Bytes]) -> Result<(), Reply> {
    if is(&arguments[0], "xread") {
        let positions = Request::read(arguments)?.positions(keyspace)?;
        for (argument, id) in arguments.iter_mut().rev().zip(positions.iter().rev()) {
            *argument = id.to_string().into();
        }
    }
    Ok(())
}
