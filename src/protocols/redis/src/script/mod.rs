//! Lua scripts: `EVAL`, `EVALSHA` and `SCRIPT`.
//!
//! A script that fails keeps its writes, as in Redis. One that exceeds its [`budget`], or another limit that Redis lacks,
//! is stopped, and its writes are undone.
//! No script can observe or change what another one sees, except through keys.

mod budget;
mod cache;
mod convert;
mod errors;
mod interpreter;
mod libraries;
mod sandbox;
mod source;

use std::time::Duration;

use bytes::Bytes;
use photondb_base::inline_budget;
use photondb_server::procedures::Permission;

use budget::{MEMORY_BYTES_MAX, Stop};
pub(crate) use cache::Cache;
use interpreter::{Input, Interpreter};
use source::{Digest, Script, Writes};

use crate::commands::{self, Access, Command, Outcome, Run, Wait, selection, wrong_arity};
use crate::keyspace::{Keyspace, Kind, Shared, bucket_names, permitted_buckets};
use crate::numbers::parse_integer;
use crate::reply::{QUOTED_BYTES_MAX, Reply, Version, error_about};

/// The commands for scripts. All of them need the cache of the leader.
pub(crate) const COMMANDS: &[Command] = &[
    command("evalsha", -3, Access::Write, |keyspace, arguments| eval_digest(keyspace, arguments, false)),
    command("eval", -3, Access::Write, |keyspace, arguments| eval(keyspace, arguments, false)),
    command("evalsha_ro", -3, Access::Leader, |keyspace, arguments| eval_digest(keyspace, arguments, true)),
    command("eval_ro", -3, Access::Leader, |keyspace, arguments| eval(keyspace, arguments, true)),
    command("script", -2, Access::Leader, manage),
];

/// Commands of the port that scripts cannot call, because they concern a connection or scripts.
const REFUSED: &str = "auth client command config discard eval eval_ro evalsha evalsha_ro exec flush hello info list \
    merge multi psubscribe pubsub punsubscribe quit reset script ssubscribe subscribe sunsubscribe unsubscribe unwatch watch";
const HELP: [&str; 9] = [
    "SCRIPT <subcommand> [<argument> ...]. The subcommands are:",
    "EXISTS <sha1> [<sha1> ...]",
    "    Answers for each script whether it is cached.",
    "FLUSH [ASYNC|SYNC]",
    "    Empties the cache.",
    "KILL",
    "    Does nothing, because scripts have a time limit.",
    "LOAD <script>",
    "    Caches a script, and returns its SHA-1.",
];

const fn command(name: &'static str, arity: i32, access: Access, run: Run) -> Command {
    Command { name, arity, access, first_key: 0, last_key: 0, key_step: 0, run }
}

/// Runs a script with arguments but without keys, and returns its reply in RESP3. Every command that it calls fails.
///
/// This lets a fuzzer reach the parsers of the libraries without a server.
pub fn run_script_alone(text: &[u8], arguments: &[Bytes]) -> Vec<u8> {
    let run = || -> Outcome {
        let input = Input { keys: &[], arguments, random_seed: 0, duration_max: Duration::from_secs(1) };
        let mut host = |_: &[Bytes]| Some(Reply::error("ERR This script has no keys"));
        Ok(Interpreter::new()?.run(&Script::new(text)?, &input, &mut host)?)
    };
    let (Ok(reply) | Err(reply), mut bytes) = (run(), Vec::new());
    reply.write(Version::Resp3, &mut bytes);
    bytes
}

impl From<Stop> for Reply {
    fn from(reason: Stop) -> Self {
        let cause = match reason {
            Stop::Time(max) => format!("exceeded its time limit of {} ms", max.as_millis()),
            Stop::Memory => format!("exceeded its memory limit of {} MiB", MEMORY_BYTES_MAX >> 20),
            Stop::Limit => "reached a limit".to_owned(),
            Stop::Killed => "was terminated".to_owned(),
            Stop::Void | Stop::Fault => "was stopped by an internal error".to_owned(),
        };
        Self::Limit(format!("The script {cause}. Its writes were undone."))
    }
}

fn eval(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], only_reads: bool) -> Outcome {
    let key_count = key_count(arguments)?;
    let script = load(keyspace.shared(), &arguments[1], false)?;
    run(keyspace, &script, arguments, key_count, only_reads)
}

fn eval_digest(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], only_reads: bool) -> Outcome {
    let unknown = || Reply::error("NOSCRIPT No matching script. Please use EVAL.");
    let digest = Digest::parse(&arguments[1]).ok_or_else(unknown)?;
    let key_count = key_count(arguments)?;
    let script = keyspace.shared().scripts.get(&digest).ok_or_else(unknown)?;
    run(keyspace, &script, arguments, key_count, only_reads)
}

fn key_count(arguments: &[Bytes]) -> Result<usize, Reply> {
    let count = parse_integer(&arguments[2])
        .ok_or_else(|| Reply::error("ERR value is not an integer or out of range"))?;
    match usize::try_from(count) {
        Ok(count) if count <= arguments.len() - 3 => Ok(count),
        Ok(_) => Err(Reply::error("ERR Number of keys can't be greater than number of args")),
        Err(_) => Err(Reply::error("ERR Number of keys can't be negative")),
    }
}

/// Caches a script that a client has sent to an earlier leader. If it is invalid, that one has said so.
pub(crate) fn load_again(shared: &Shared, text: &[u8]) {
    drop(load(shared, text, true));
}

/// Caches a script unless it is invalid. `is_loaded` is that of [`Cache::insert`].
fn load(shared: &Shared, text: &[u8], is_loaded: bool) -> Result<Script, Reply> {
    let cache = &shared.scripts;
    let duration_max = shared.limits.read().script_duration_max;
    let script = Script::new(text)?;
    if cache.get(&script.digest).is_none()
        && let Some(error) =
            cache.with_interpreter(|interpreter| interpreter.check_syntax(&script, duration_max))?
    {
        return Err(error);
    }
    cache.insert(&script, is_loaded);
    Ok(script)
}

fn run(
    keyspace: &mut Keyspace<'_>,
    script: &Script,
    arguments: &[Bytes],
    key_count: usize,
    only_reads: bool,
) -> Outcome {
    if only_reads && script.writes == Writes::Allowed {
        return Err(Reply::error("ERR Can not execute a script with write flag using *_ro command."));
    }
    let cache = &keyspace.shared().scripts;
    if let Some(reason) = cache.take_stop(&arguments[2]) {
        return Err(reason.into());
    }
    let (keys, others) = arguments[3..].split_at(key_count);
    let duration_max = keyspace.shared().limits.read().script_duration_max;
    let input = Input {
        keys,
        arguments: others,
        random_seed: keyspace.documents().random().next_u64(),
        duration_max,
    };
    let (mark, only_reads) = (keyspace.documents().mark(), only_reads || script.writes == Writes::Refused);
    let bucket = keyspace.bucket().clone();
    let mut limit = None;
    let mut host = |words: &[Bytes]| {
        let (Ok(reply) | Err(reply)) = call(keyspace, words, only_reads);
        if let Reply::Limit(text) = &reply {
            limit = Some(format!("{}. The script was undone.", text.trim_end_matches('.')));
        }
        (!keyspace.documents().is_void()).then_some(reply)
    };
    let result = cache.with_interpreter(|interpreter| interpreter.run(script, &input, &mut host));
    keyspace.select(bucket);
    result.map_err(|reason| {
        keyspace.documents().undo(mark);
        if let Some(text) = limit {
            return Reply::Limit(text);
        }
        if reason != Stop::Void && keyspace.documents().is_void() {
            cache.remember_stop(&arguments[2], reason);
        }
        reason.into()
    })
}

/// Runs a command for a script.
fn call(keyspace: &mut Keyspace<'_>, words: &[Bytes], only_reads: bool) -> Outcome {
    let Some(command) = commands::find(&words[0]).or_else(|| selection::find(&words[0])) else {
        let is_refused = REFUSED.split(' ').any(|name| words[0].eq_ignore_ascii_case(name.as_bytes()));
        return Err(Reply::error(match is_refused {
            true => "ERR This Redis command is not allowed from script",
            false => "ERR Unknown Redis command called from script",
        }));
    };
    if command.check_arity(words.len()).is_err() {
        return Err(Reply::error("ERR Wrong number of args calling Redis command from script"));
    }
    if only_reads && command.access == Access::Write {
        return Err(Reply::error("ERR Write commands are not allowed from read-only scripts."));
    }
    if Wait::of(command, words).is_some_and(|wait| wait.kind == Kind::Stream) {
        return Err(error_about("ERR ", &words[0], " command is not allowed with BLOCK option from scripts"));
    }
    command.execute(keyspace, words)
}

/// `SCRIPT`
fn manage(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let cache = &keyspace.shared().scripts;
    let given = &arguments[1][..arguments[1].len().min(QUOTED_BYTES_MAX)];
    let name = String::from_utf8_lossy(given).to_ascii_lowercase();
    let is_mode = |word: &[u8]| word.eq_ignore_ascii_case(b"sync") || word.eq_ignore_ascii_case(b"async");
    match (name.as_str(), &arguments[2..]) {
        ("load", [text]) => Ok(Reply::bulk(load(keyspace.shared(), text, true)?.digest.to_string())),
        ("exists", digests @ [_, ..]) => {
            let exists = |text: &Bytes| Digest::parse(text).and_then(|digest| cache.get(&digest)).is_some();
            Ok(Reply::Array(digests.iter().map(exists).map(Reply::flag).collect()))
        }
        ("flush", modes) if modes.len() <= 1 && modes.iter().all(|mode| is_mode(mode)) => {
            let documents = keyspace.documents();
            if permitted_buckets(documents, &[Permission::Write]).is_empty()
                && !bucket_names(documents).is_empty()
            {
                return Err(Reply::error("NOPERM SCRIPT FLUSH needs the permission `write` for a bucket."));
            }
            // An attempt that is given up must not take the scripts from the calls before this one.
            inline_budget::before_waiting().map_err(|_| Stop::Void)?;
            cache.clear();
            Ok(Reply::ok())
        }
        ("flush", _) => Err(Reply::error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")),
        ("kill", []) => Err(Reply::error("NOTBUSY No scripts in execution right now.")),
        ("help", []) => Ok(Reply::Array(HELP.map(Reply::status).into())),
        ("load" | "exists" | "kill" | "help", _) => Err(wrong_arity(&format!("script|{name}"))),
        _ => Err(Reply::error([b"ERR unknown subcommand '", given, b"'. Try SCRIPT HELP."].concat())),
    }
}
