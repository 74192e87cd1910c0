//! `XGROUP`.

use bytes::Bytes;

use super::{ids, named_group, wrong_options};
use crate::commands::Outcome;
use crate::commands::arguments::{integer, is};
use crate::keyspace::{Keyspace, Stream, StreamId};
use crate::reply::Reply;

/// The options of `CREATE` and `SETID`.
struct Options {
    makes_stream: bool,
    entries_read: i64,
}

impl Options {
    fn read(arguments: &[Bytes]) -> Result<Self, Reply> {
        let mut options = Self { makes_stream: false, entries_read: -1 };
        let mut rest = arguments[5..].iter();
        while let Some(option) = rest.next() {
            if is(option, "mkstream") && is(&arguments[1], "create") {
                options.makes_stream = true;
                continue;
            }
            let count = rest.next().filter(|_| is(option, "entriesread"));
            options.entries_read = integer(count.ok_or_else(|| wrong_options(arguments))?)?;
            if options.entries_read < -1 {
                return Err(Reply::error("ERR value for ENTRIESREAD must be positive or -1"));
            }
        }
        Ok(options)
    }
}

fn no_stream() -> Reply {
    Reply::error(
        "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to \
         create an empty stream automatically.",
    )
}

fn named_stream(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Result<Stream, Reply> {
    keyspace.stream(&arguments[2])?.ok_or_else(no_stream)
}

pub(super) fn create(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let options = Options::read(arguments)?;
    let existing = keyspace.stream(&arguments[2])?;
    let is_new = existing.is_none();
    if is_new && !options.makes_stream {
        return Err(no_stream());
    }
    if arguments.len() > 8 {
        return Err(wrong_options(arguments));
    }
    let last_id = existing.as_ref().map_or(StreamId::ZERO, |stream| stream.last_id);
    let id = if arguments[4] == "$" { last_id } else { ids::exact(&arguments[4])? };
    let stream = existing.map_or_else(|| keyspace.new_stream(&arguments[2]), Ok)?;
    if stream.group(keyspace, &arguments[3])?.is_some() {
        return Err(Reply::error("BUSYGROUP Consumer Group name already exists"));
    }
    stream.new_group(arguments[3].clone(), id, options.entries_read).save(keyspace)?;
    if is_new {
        stream.save(keyspace)?;
    }
    Ok(Reply::ok())
}

pub(super) fn set_id(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let options = Options::read(arguments)?;
    let stream = named_stream(keyspace, arguments)?;
    let group = named_group(keyspace, &stream, arguments)?;
    if arguments.len() > 7 {
        return Err(wrong_options(arguments));
    }
    let id = if arguments[4] == "$" { stream.last_id } else { ids::bound(&arguments[4], 0)? };
    stream.new_group(group.name, id, options.entries_read).save(keyspace).map(|()| Reply::ok())
}

pub(super) fn destroy(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let stream = named_stream(keyspace, arguments)?;
    let Some(group) = stream.group(keyspace, &arguments[3])? else { return Ok(Reply::flag(false)) };
    group.destroy(keyspace)?;
    // Its waiting consumers get an error.
    stream.save(keyspace).map(|()| Reply::flag(true))
}

pub(super) fn create_consumer(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let stream = named_stream(keyspace, arguments)?;
    let group = named_group(keyspace, &stream, arguments)?;
    let is_new = group.consumer(keyspace, &arguments[4])?.is_none();
    if is_new {
        group.touch_consumer(keyspace, &arguments[4], false)?;
    }
    Ok(Reply::flag(is_new))
}

pub(super) fn delete_consumer(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let stream = named_stream(keyspace, arguments)?;
    named_group(keyspace, &stream, arguments)?.delete_consumer(keyspace, &arguments[4]).map(Reply::count)
}
