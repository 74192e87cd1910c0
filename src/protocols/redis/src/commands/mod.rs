//! The commands that work on a [`Keyspace`]: alone, in `MULTI` and in scripts.
//!
//! Their replies are those of Redis 7.2, which also decides which of several errors a command reports. A command that
//! fails writes nothing.

mod arguments;
mod bitmaps;
mod combination;
mod expiry;
mod flush;
mod hashes;
mod json;
mod keys;
mod lists;
mod members;
mod pops;
mod scan;
pub(crate) mod selection;
mod server;
mod sets;
mod sorted_algebra;
mod sorted_ranges;
mod sorted_sets;
mod streams;
mod strings;

use std::sync::LazyLock;

use bytes::Bytes;
use hashbrown::HashMap;

pub(crate) use flush::flush_step_from;
pub(crate) use pops::Wait;
pub(crate) use streams::{resolve_last_ids, subcommand};

use crate::keyspace::Keyspace;
use crate::reply::Reply;

/// No command has a longer name, in bytes.
const NAME_BYTES_MAX: usize = 24;

/// The reply of a command, or its error.
pub(crate) type Outcome = Result<Reply, Reply>;

/// Runs a command. The arguments begin with its name, and must have passed [`Command::check_arity`].
pub(crate) type Run = fn(&mut Keyspace<'_>, &[Bytes]) -> Outcome;

/// Where a command can run. Each level can run the commands of those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Access {
    /// It only reads.
    Read,
    /// It only reads, but needs what the leader has in memory.
    Leader,
    /// It may write.
    Write,
}

/// A command, with the facts that `COMMAND` reports.
pub(crate) struct Command {
    /// In lower case.
    pub(crate) name: &'static str,
    /// The number of arguments with the name. If it is negative, its magnitude is a minimum.
    pub(crate) arity: i32,
    pub(crate) access: Access,
    /// The position of the first key, or 0.
    pub(crate) first_key: i32,
    /// The position of the last key. A negative one counts from the end.
    pub(crate) last_key: i32,
    pub(crate) key_step: i32,
    pub(crate) run: Run,
}

impl Command {
    /// A command that reads the key in its first argument.
    const fn reading(name: &'static str, arity: i32, run: Run) -> Self {
        Self { name, arity, access: Access::Read, first_key: 1, last_key: 1, key_step: 1, run }
    }

    /// A command that may write the key in its first argument.
    pub(crate) const fn writing(name: &'static str, arity: i32, run: Run) -> Self {
        Self { access: Access::Write, ..Self::reading(name, arity, run) }
    }

    const fn at_leader(self) -> Self {
        Self { access: Access::Leader, ..self }
    }

    const fn with_keys_to(self, last_key: i32, key_step: i32) -> Self {
        Self { last_key, key_step, ..self }
    }

    /// No argument is a key by its position alone.
    pub(crate) const fn without_keys(self) -> Self {
        Self { first_key: 0, last_key: 0, key_step: 0, ..self }
    }

    /// Runs it, and undoes its writes if it fails.
    pub(crate) fn execute(&self, keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
        keyspace.atomically(|keyspace| (self.run)(keyspace, arguments))
    }

    /// Fails unless the command takes this number of arguments, including its name.
    pub(crate) fn check_arity(&self, count: usize) -> Result<(), Reply> {
        let arity = self.arity.unsigned_abs() as usize;
        if count == arity || self.arity < 0 && count > arity { Ok(()) } else { Err(wrong_arity(self.name)) }
    }
}

/// The error for a wrong number of arguments.
pub(crate) fn wrong_arity(name: &str) -> Reply {
    Reply::error(format!("ERR wrong number of arguments for '{name}' command"))
}

/// All commands.
pub(crate) fn all() -> impl Iterator<Item = &'static Command> {
    [
        server::COMMANDS,
        crate::pubsub::COMMANDS,
        keys::COMMANDS,
        expiry::COMMANDS,
        scan::COMMANDS,
        flush::COMMANDS,
        strings::COMMANDS,
        json::COMMANDS,
        hashes::COMMANDS,
        lists::COMMANDS,
        sets::COMMANDS,
        sorted_sets::COMMANDS,
        sorted_ranges::COMMANDS,
        sorted_algebra::COMMANDS,
        pops::COMMANDS,
        streams::COMMANDS,
        bitmaps::COMMANDS,
    ]
    .into_iter()
    .flatten()
}

/// The command with a name, in any case.
pub(crate) fn find(name: &[u8]) -> Option<&'static Command> {
    static BY_NAME: LazyLock<HashMap<&[u8], &Command>> =
        LazyLock::new(|| all().map(|command| (command.name.as_bytes(), command)).collect());
    let mut buffer = [0; NAME_BYTES_MAX];
    let lower = buffer.get_mut(..name.len())?;
    lower.copy_from_slice(name);
    lower.make_ascii_lowercase();
    BY_NAME.get(&*lower).copied()
}
