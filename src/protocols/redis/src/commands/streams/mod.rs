//! Commands for streams and their consumer groups.

mod entries;
mod groups;
mod ids;
mod info;
mod pending;
mod progress;
mod reading;

use bytes::Bytes;
use photondb_server::procedures::Direction;

pub(crate) use reading::resolve_last_ids;
pub(super) use reading::wait_of;

use super::arguments::is;
use super::{Command, Outcome, wrong_arity};
use crate::keyspace::{Group, Keyspace, Stream, StreamEntry};
use crate::reply::{Reply, error_about, quotable};

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("xadd", -5, entries::add),
    Command::writing("xtrim", -4, entries::trim),
    Command::writing("xdel", -3, entries::delete),
    Command::writing("xsetid", -3, entries::set_id),
    Command::reading("xlen", 2, |keyspace, arguments| {
        Ok(Reply::count(keyspace.stream(&arguments[1])?.map_or(0, |stream| stream.len())))
    }),
    Command::reading("xrange", -4, |keyspace, arguments| {
        entries::range(keyspace, arguments, Direction::Forward)
    }),
    Command::reading("xrevrange", -4, |keyspace, arguments| {
        entries::range(keyspace, arguments, Direction::Backward)
    }),
    Command::reading("xread", -4, reading::read).without_keys(),
    Command::writing("xreadgroup", -7, reading::read).without_keys(),
    Command::writing("xack", -4, pending::acknowledge),
    Command::reading("xpending", -3, pending::list),
    Command::writing("xclaim", -6, pending::claim),
    Command::writing("xautoclaim", -6, pending::claim_idle),
    Command::writing("xgroup", -2, run_subcommand).without_keys(),
    Command::reading("xinfo", -2, run_subcommand).without_keys(),
];

const SUBCOMMANDS: &[Command] = &[
    Command::writing("xgroup|create", -5, groups::create),
    Command::writing("xgroup|createconsumer", 5, groups::create_consumer),
    Command::writing("xgroup|delconsumer", 5, groups::delete_consumer),
    Command::writing("xgroup|destroy", 4, groups::destroy),
    Command::writing("xgroup|setid", -5, groups::set_id),
    Command::reading("xgroup|help", 2, help),
    Command::reading("xinfo|consumers", 4, info::consumers),
    Command::reading("xinfo|groups", 3, info::groups),
    Command::reading("xinfo|stream", -3, info::stream),
    Command::reading("xinfo|help", 2, help),
];

fn subcommands(name: &[u8]) -> impl Iterator<Item = (&'static str, &'static Command)> {
    SUBCOMMANDS.iter().filter_map(move |command| {
        let (parent, own) = command.name.split_once('|')?;
        is(name, parent).then_some((own, command))
    })
}

/// The subcommand of `XGROUP` or `XINFO`. Fails unless it exists, and takes these arguments.
pub(crate) fn subcommand(arguments: &[Bytes]) -> Result<&'static Command, Reply> {
    let Some(word) = arguments.get(1) else { return Err(wrong_arity(&upper_name(arguments).to_lowercase())) };
    let found = subcommands(&arguments[0]).find(|(name, _)| is(word, name));
    let (_, command) = found.ok_or_else(|| subcommand_error("ERR unknown subcommand '", arguments))?;
    command.check_arity(arguments.len())?;
    Ok(command)
}

fn run_subcommand(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    (subcommand(arguments)?.run)(keyspace, arguments)
}

fn help(_: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    Ok(Reply::help(&upper_name(arguments), subcommands(&arguments[0]).map(|(name, _)| name)))
}

fn upper_name(arguments: &[Bytes]) -> String {
    String::from_utf8_lossy(&arguments[0]).to_uppercase()
}

fn subcommand_error(start: &str, arguments: &[Bytes]) -> Reply {
    error_about(start, &arguments[1], &format!("'. Try {} HELP.", upper_name(arguments)))
}

fn wrong_options(arguments: &[Bytes]) -> Reply {
    subcommand_error("ERR unknown subcommand or wrong number of arguments for '", arguments)
}

fn existing_stream(keyspace: &mut Keyspace<'_>, key: &Bytes) -> Result<Stream, Reply> {
    keyspace.stream(key)?.ok_or_else(|| Reply::error("ERR no such key"))
}

fn find_group(
    keyspace: &mut Keyspace<'_>,
    key: &Bytes,
    name: &[u8],
) -> Result<Option<(Stream, Group)>, Reply> {
    let Some(stream) = keyspace.stream(key)? else { return Ok(None) };
    Ok(stream.group(keyspace, name)?.map(|group| (stream, group)))
}

/// `context` ends the error for a missing key or group.
fn existing_group(
    keyspace: &mut Keyspace<'_>,
    key: &Bytes,
    name: &[u8],
    context: &str,
) -> Result<(Stream, Group), Reply> {
    find_group(keyspace, key, name)?.ok_or_else(|| {
        let [key, name] = [&key[..], name].map(|text| quotable(text, usize::MAX));
        Reply::error(
            [b"NOGROUP No such key '", key, b"' or consumer group '", name, b"'", context.as_bytes()]
                .concat(),
        )
    })
}

/// The group that follows the key in the arguments of a subcommand.
fn named_group(keyspace: &mut Keyspace<'_>, stream: &Stream, arguments: &[Bytes]) -> Result<Group, Reply> {
    stream.group(keyspace, &arguments[3])?.ok_or_else(|| {
        let [key, name] = [2, 3].map(|at| quotable(&arguments[at], usize::MAX));
        Reply::error([b"NOGROUP No such consumer group '", name, b"' for key name '", key, b"'"].concat())
    })
}

fn entries_reply(entries: Vec<StreamEntry>) -> Reply {
    Reply::Array(entries.into_iter().map(StreamEntry::reply).collect())
}
