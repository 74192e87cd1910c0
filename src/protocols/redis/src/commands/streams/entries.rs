//! Adding, reading and removing the entries of a stream.

use bytes::Bytes;
use photondb_server::procedures::Direction;

use super::{entries_reply, existing_stream, ids};
use crate::commands::arguments::{all_if_zero, integer, is, syntax_error, value_of, word_of};
use crate::commands::{Outcome, wrong_arity};
use crate::keyspace::limits::spend;
use crate::keyspace::{Keyspace, Stream, StreamId};
use crate::reply::Reply;

/// With `~`, entries are removed in multiples of this number, like the nodes of Redis.
const TRIM_STEP: usize = 100;
/// And no more than these, unless there is a `LIMIT`.
const TRIM_LIMIT_DEFAULT: usize = 10_000;

/// What a trimmed stream keeps.
#[derive(Clone, Copy)]
enum Kept {
    Newest(usize),
    From(StreamId),
}

/// The options of `XADD` and `XTRIM`.
#[derive(Default)]
struct Options {
    kept: Option<Kept>,
    is_approximate: bool,
    limit: Option<usize>,
    must_exist: bool,
}

/// The id that `XADD` is given.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NewId {
    Now,
    AtTime(u64),
    Exact(StreamId),
}

fn amount(argument: &[u8], option: &str) -> Result<usize, Reply> {
    integer(argument)?
        .try_into()
        .map_err(|_| Reply::error(format!("ERR The {option} argument must be >= 0.")))
}

impl Options {
    /// Also returns the arguments after them.
    fn read<'a>(mut rest: &'a [Bytes], words: &[&'static str]) -> Result<(Self, &'a [Bytes]), Reply> {
        let mut options = Self::default();
        while let [option, after @ ..] = rest {
            rest = match (word_of(option, words), after) {
                (Some("nomkstream"), _) => {
                    options.must_exist = true;
                    after
                }
                (Some("limit"), [limit, after @ ..]) => {
                    options.limit = Some(amount(limit, "LIMIT")?);
                    after
                }
                (Some(_), [_, ..]) if options.kept.is_some() => {
                    return Err(Reply::error(
                        "ERR syntax error, MAXLEN and MINID options at the same time are not compatible",
                    ));
                }
                (Some(word), [first, ..]) => {
                    let has_sign = after.len() > 1 && matches!(&first[..], b"~" | b"=");
                    let after = &after[usize::from(has_sign)..];
                    options.is_approximate = first == "~";
                    options.kept = Some(if word == "maxlen" {
                        Kept::Newest(amount(&after[0], "MAXLEN")?)
                    } else {
                        Kept::From(ids::exact(&after[0])?)
                    });
                    &after[1..]
                }
                _ => break,
            };
        }
        Ok((options, rest))
    }

    fn check(&self, must_trim: bool) -> Result<(), Reply> {
        let mistake = match (self.kept, self.limit) {
            (None, Some(1..)) => "LIMIT cannot be used without specifying a trimming strategy",
            (None, _) if must_trim => "XTRIM must be called with a trimming strategy",
            (_, Some(_)) if !self.is_approximate => "LIMIT cannot be used without the special ~ option",
            _ => return Ok(()),
        };
        Err(Reply::error(format!("ERR syntax error, {mistake}")))
    }

    /// Returns the number of removed entries.
    fn trim(&self, keyspace: &mut Keyspace<'_>, stream: &mut Stream) -> Result<usize, Reply> {
        let mut count = match self.kept {
            None => return Ok(0),
            Some(Kept::Newest(length)) => stream.len().saturating_sub(length),
            Some(Kept::From(id)) => stream.count_before(keyspace, id)?,
        };
        let limit = self.limit.map_or(TRIM_LIMIT_DEFAULT, all_if_zero);
        if self.is_approximate && (count < stream.len() || count > limit) {
            count = (count - count % TRIM_STEP).min(limit);
        }
        if count > 0 {
            stream.trim(keyspace, count)?;
        }
        Ok(count)
    }
}

impl NewId {
    fn read(text: &[u8]) -> Result<Self, Reply> {
        match text {
            b"*" => Ok(Self::Now),
            [time_ms @ .., b'-', b'*'] => ids::half(time_ms).map(Self::AtTime),
            _ => ids::exact(text).map(Self::Exact),
        }
    }

    fn after(self, last: StreamId, now_ms: i64) -> Result<StreamId, Reply> {
        let lowest = last.next().ok_or_else(|| {
            Reply::error("ERR The stream has exhausted the last possible ID, unable to add more items")
        })?;
        match self {
            Self::Now => Ok(lowest.max(StreamId::new(now_ms as u64, 0))),
            Self::AtTime(time_ms) if time_ms >= lowest.time_ms() => Ok(lowest.max(StreamId::new(time_ms, 0))),
            Self::Exact(id) if id >= lowest => Ok(id),
            _ => Err(Reply::error(
                "ERR The ID specified in XADD is equal or smaller than the target stream top item",
            )),
        }
    }
}

pub(super) fn add(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    spend(arguments.len())?;
    let (options, rest) = Options::read(&arguments[2..], &["maxlen", "minid", "limit", "nomkstream"])?;
    let id = rest.first().map_or(Ok(NewId::Now), |id| NewId::read(id))?;
    options.check(false)?;
    if rest.len() < 3 || rest.len().is_multiple_of(2) {
        return Err(wrong_arity("xadd"));
    }
    if id == NewId::Exact(StreamId::ZERO) {
        return Err(Reply::error("ERR The ID specified in XADD must be greater than 0-0"));
    }
    let mut stream = match keyspace.stream(&arguments[1])? {
        Some(stream) => stream,
        None if options.must_exist => return Ok(Reply::Null),
        None => keyspace.new_stream(&arguments[1])?,
    };
    let id = id.after(stream.last_id, keyspace.now_ms())?;
    stream.add(keyspace, id, &rest[1..])?;
    options.trim(keyspace, &mut stream)?;
    stream.save(keyspace)?;
    Ok(id.reply())
}

pub(super) fn trim(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (options, []) = Options::read(&arguments[2..], &["maxlen", "minid", "limit"])? else {
        return Err(syntax_error());
    };
    options.check(true)?;
    let Some(mut stream) = keyspace.stream(&arguments[1])? else { return Ok(Reply::Integer(0)) };
    let count = options.trim(keyspace, &mut stream)?;
    if count > 0 {
        stream.save(keyspace)?;
    }
    Ok(Reply::count(count))
}

pub(super) fn delete(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let Some(mut stream) = keyspace.stream(&arguments[1])? else { return Ok(Reply::Integer(0)) };
    let mut count = 0;
    for id in arguments[2..].iter().map(|id| ids::exact(id)).collect::<Result<Vec<_>, _>>()? {
        count += usize::from(stream.delete(keyspace, id)?);
    }
    if count > 0 {
        stream.save(keyspace)?;
    }
    Ok(Reply::count(count))
}

pub(super) fn range(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], direction: Direction) -> Outcome {
    let [first, last] = if direction == Direction::Forward { [2, 3] } else { [3, 2] };
    let ids = ids::first(&arguments[first])?..=ids::last(&arguments[last])?;
    let mut count = i64::MAX;
    let mut rest = arguments[4..].iter();
    while let Some(option) = rest.next() {
        if !is(option, "count") {
            return Err(syntax_error());
        }
        count = integer(value_of(&mut rest)?)?;
    }
    match keyspace.stream(&arguments[1])? {
        None => Ok(Reply::Array(Vec::new())),
        Some(_) if count <= 0 => Ok(Reply::NullArray),
        Some(stream) => stream.range(keyspace, &ids, direction, count as usize).map(entries_reply),
    }
}

pub(super) fn set_id(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let too_small = |what, bound| {
        Err(Reply::error(format!("ERR The {what} specified in XSETID is smaller than {bound}")))
    };
    let id = ids::exact(&arguments[2])?;
    let mut added = None;
    let mut last_deleted_id = StreamId::ZERO;
    let mut rest = arguments[3..].iter();
    while let Some(option) = rest.next() {
        let value = value_of(&mut rest)?;
        if word_of(option, &["entriesadded", "maxdeletedid"]).ok_or_else(syntax_error)? == "entriesadded" {
            let count @ 0.. = integer(value)? else {
                return Err(Reply::error("ERR entries_added must be positive"));
            };
            added = Some(count);
        } else {
            last_deleted_id = ids::exact(value)?;
            if id < last_deleted_id {
                return too_small("ID", "the provided max_deleted_entry_id");
            }
        }
    }
    let mut stream = existing_stream(keyspace, &arguments[1])?;
    if id < stream.last_deleted_id {
        return too_small("ID", "current max_deleted_entry_id");
    }
    if stream.edge(keyspace, Direction::Backward)?.is_some_and(|last| id < last.id) {
        return too_small("ID", "the target stream top item");
    }
    if added.is_some_and(|added| added < stream.len() as i64) {
        return too_small("entries_added", "the target stream length");
    }
    stream.last_id = id;
    stream.added = added.unwrap_or(stream.added);
    if last_deleted_id != StreamId::ZERO {
        stream.last_deleted_id = last_deleted_id;
    }
    stream.save(keyspace).map(|()| Reply::ok())
}
