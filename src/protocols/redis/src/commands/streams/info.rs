//! `XINFO`.

use bytes::Bytes;
use photondb_server::procedures::Direction;

use super::progress::Progress;
use super::{entries_reply, existing_stream, named_group, wrong_options};
use crate::commands::Outcome;
use crate::commands::arguments::{all_if_zero, integer, is};
use crate::keyspace::limits::ReplySize;
use crate::keyspace::{Group, Keyspace, Pending, StreamEntry, StreamId};
use crate::reply::Reply;

/// The length of each list in `XINFO STREAM … FULL` without `COUNT`.
const COUNT_DEFAULT: usize = 10;

fn map(fields: impl IntoIterator<Item = (&'static str, Reply)>) -> Reply {
    Reply::Map(fields.into_iter().map(|(name, value)| (Reply::bulk(name), value)).collect())
}

fn position(progress: &Progress<'_>, group: &Group) -> [(&'static str, Reply); 3] {
    [
        ("last-delivered-id", group.last_id.reply()),
        ("entries-read", group.entries_read.map_or(Reply::Null, Reply::Integer)),
        ("lag", progress.lag(group).map_or(Reply::Null, Reply::Integer)),
    ]
}

pub(super) fn consumers(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let stream = existing_stream(keyspace, &arguments[2])?;
    let group = named_group(keyspace, &stream, arguments)?;
    let now_ms = keyspace.now_ms();
    let since = |time_ms: i64| now_ms.saturating_sub(time_ms).max(0);
    let mut replies = Vec::new();
    for consumer in group.consumers(keyspace)? {
        replies.push(map([
            ("name", Reply::Bulk(consumer.name.clone())),
            ("pending", Reply::count(group.count_pending(keyspace, Some(&consumer.name))?)),
            ("idle", Reply::Integer(since(consumer.seen_at_ms))),
            ("inactive", Reply::Integer(consumer.active_at_ms.map_or(-1, since))),
        ]));
    }
    Ok(Reply::Array(replies))
}

pub(super) fn groups(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let stream = existing_stream(keyspace, &arguments[2])?;
    let progress = Progress::of(keyspace, &stream)?;
    let mut replies = Vec::new();
    for group in stream.groups(keyspace)? {
        let counts = [
            ("name", Reply::Bulk(group.name.clone())),
            ("consumers", Reply::count(group.consumers(keyspace)?.len())),
            ("pending", Reply::count(group.count_pending(keyspace, None)?)),
        ];
        replies.push(map(counts.into_iter().chain(position(&progress, &group))));
    }
    Ok(Reply::Array(replies))
}

pub(super) fn stream(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let stream = existing_stream(keyspace, &arguments[2])?;
    let listed_max = match &arguments[3..] {
        [] => None,
        [full] if is(full, "full") => Some(COUNT_DEFAULT),
        [full, option, count] if is(full, "full") && is(option, "count") => {
            Some(usize::try_from(integer(count)?).map_or(COUNT_DEFAULT, all_if_zero))
        }
        _ => return Err(wrong_options(arguments)),
    };
    let progress = Progress::of(keyspace, &stream)?;
    let groups = stream.groups(keyspace)?;
    let mut fields = vec![
        ("length", Reply::count(stream.len())),
        // There is no radix tree, but clients expect these fields.
        ("radix-tree-keys", Reply::Integer(0)),
        ("radix-tree-nodes", Reply::Integer(0)),
        ("last-generated-id", stream.last_id.reply()),
        ("max-deleted-entry-id", stream.last_deleted_id.reply()),
        ("entries-added", Reply::Integer(stream.added)),
        ("recorded-first-entry-id", progress.first_id.unwrap_or_default().reply()),
    ];
    if let Some(listed_max) = listed_max {
        let entries = stream.range(keyspace, &StreamId::ALL, Direction::Forward, listed_max)?;
        let mut size = ReplySize::default();
        let groups =
            groups.iter().map(|group| size.counted(whole_group(keyspace, &progress, group, listed_max)?));
        fields.extend([
            ("entries", entries_reply(entries)),
            ("groups", Reply::Array(groups.collect::<Result<_, _>>()?)),
        ]);
    } else {
        fields.push(("groups", Reply::count(groups.len())));
        for (name, direction) in [("first-entry", Direction::Forward), ("last-entry", Direction::Backward)] {
            fields.push((name, stream.edge(keyspace, direction)?.map_or(Reply::Null, StreamEntry::reply)));
        }
    }
    Ok(map(fields))
}

fn whole_group(
    keyspace: &mut Keyspace<'_>,
    progress: &Progress<'_>,
    group: &Group,
    listed_max: usize,
) -> Outcome {
    let mut fields = vec![("name", Reply::Bulk(group.name.clone()))];
    fields.extend(position(progress, group));
    fields.extend(pending_fields(keyspace, group, None, listed_max)?);
    let mut consumers = Vec::new();
    for consumer in group.consumers(keyspace)? {
        let pending = pending_fields(keyspace, group, Some(&consumer.name), listed_max)?;
        let own = [
            ("name", Reply::Bulk(consumer.name)),
            ("seen-time", Reply::Integer(consumer.seen_at_ms)),
            ("active-time", Reply::Integer(consumer.active_at_ms.unwrap_or(-1))),
        ];
        consumers.push(map(own.into_iter().chain(pending)));
    }
    fields.push(("consumers", Reply::Array(consumers)));
    Ok(map(fields))
}

fn pending_fields(
    keyspace: &mut Keyspace<'_>,
    group: &Group,
    consumer: Option<&Bytes>,
    listed_max: usize,
) -> Result<[(&'static str, Reply); 2], Reply> {
    let reply = |pending: Pending| {
        let mut parts = vec![pending.id.reply()];
        parts.extend(consumer.is_none().then_some(Reply::Bulk(pending.consumer)));
        parts.extend([pending.delivered_at_ms, pending.deliveries].map(Reply::Integer));
        Reply::Array(parts)
    };
    let listed = group.pending_range(keyspace, consumer, &StreamId::ALL, 0, listed_max)?;
    Ok([
        ("pel-count", Reply::count(group.count_pending(keyspace, consumer)?)),
        ("pending", Reply::Array(listed.into_iter().map(reply).collect())),
    ])
}
