//! `COMMAND`, and the help of commands with subcommands.

use bytes::Bytes;

use super::table::{Action, Target, is_word, subcommands, syntax_error};
use crate::commands::Access;
use crate::glob;
use crate::numbers::parse_integer;
use crate::reply::Reply;

/// Maximum number of commands that `COMMAND INFO` describes. A description is much larger than a name.
const DESCRIBED_MAX: usize = 1000;

/// Where the keys of a command are among its arguments: the first, the last, and the step. Without keys, all are 0.
fn key_positions(target: Target) -> [i64; 3] {
    match target {
        Target::Procedure(command) => [command.first_key, command.last_key, command.key_step].map(i64::from),
        Target::Connection(command) if command.action == Action::Watch => [1, -1, 1],
        Target::Connection(_) => [0; 3],
    }
}

/// The position of the argument with the number of the keys that follow.
fn key_count_position(target: Target) -> Option<usize> {
    match target.name() {
        "lmpop" | "zmpop" | "sintercard" | "zintercard" | "zunion" | "zinter" | "zdiff" => Some(1),
        "blmpop" | "bzmpop" => Some(2),
        name => name.starts_with("eval").then_some(2),
    }
}

fn with_subcommands(target: Target) -> impl Iterator<Item = Target> {
    std::iter::once(target).chain(subcommands(target.name()).map(|(_, command)| Target::Connection(command)))
}

/// `COMMAND INFO`, for all commands if none is named.
pub(super) fn describe(names: &[Bytes]) -> Result<Reply, Reply> {
    if names.is_empty() {
        return Ok(Reply::Array(Target::all().map(description).collect()));
    }
    if names.len() > DESCRIBED_MAX {
        return Err(Reply::error(format!("ERR COMMAND INFO takes {DESCRIBED_MAX} names.")));
    }
    let all: Vec<Target> = Target::all().flat_map(with_subcommands).collect();
    let find = |name: &Bytes| all.iter().copied().find(|target| is_word(name, target.name()));
    Ok(Reply::Array(names.iter().map(|name| find(name).map_or(Reply::Null, description)).collect()))
}

/// The name, arity, flags and key positions, no categories, tips or key specifications, and the subcommands.
fn description(target: Target) -> Reply {
    let [first, last, step] = key_positions(target);
    let (arity, flag) = match target {
        Target::Connection(command) => (command.arity, Some("noscript")),
        Target::Procedure(command) => {
            let flag = match command.access {
                _ if key_count_position(target).is_some() => Some("movablekeys"),
                _ if command.name.ends_with("publish") => Some("pubsub"),
                Access::Write if command.name != "script" => Some("write"),
                _ => (first > 0).then_some("readonly"),
            };
            (command.arity.into(), flag)
        }
    };
    Reply::Array(vec![
        Reply::bulk(target.name()),
        Reply::Integer(arity),
        Reply::Set(flag.map(Reply::status).into_iter().collect()),
        Reply::Integer(first),
        Reply::Integer(last),
        Reply::Integer(step),
        Reply::Set(Vec::new()),
        Reply::Set(Vec::new()),
        Reply::Set(Vec::new()),
        Reply::Array(with_subcommands(target).skip(1).map(description).collect()),
    ])
}

/// `COMMAND LIST`. No command belongs to a module or a category.
pub(super) fn names(arguments: &[Bytes]) -> Result<Reply, Reply> {
    let pattern = match arguments {
        [] => b"*".to_vec(),
        [word, filter, pattern] if is_word(word, "filterby") && is_word(filter, "pattern") => {
            pattern.to_ascii_lowercase()
        }
        [word, filter, _]
            if is_word(word, "filterby") && (is_word(filter, "module") || is_word(filter, "aclcat")) =>
        {
            Vec::new()
        }
        _ => return Err(syntax_error()),
    };
    crate::pubsub::check_name(&pattern)?;
    let names = Target::all().flat_map(with_subcommands).map(Target::name);
    Ok(Reply::bulks(names.filter(|name| glob::matches(&pattern, name.as_bytes())).map(Bytes::from)))
}

/// `COMMAND GETKEYS`, for a command with its arguments.
pub(super) fn keys(arguments: &[Bytes]) -> Result<Reply, Reply> {
    let target = Target::of(arguments).map_err(|_| Reply::error("ERR Invalid command specified"))?;
    let [first, last, step] = key_positions(target);
    if first == 0 && key_count_position(target).is_none() {
        return Err(Reply::error("ERR The command has no key arguments"));
    }
    let wrong_arity = |_| Reply::error("ERR Invalid number of arguments specified for command");
    target.check_arity(arguments.len()).map_err(wrong_arity)?;
    if let Some(at) = key_count_position(target) {
        let count = parse_integer(&arguments[at]).and_then(|count| usize::try_from(count).ok());
        return Ok(Reply::bulks(
            count.and_then(|count| arguments[at + 1..].get(..count)).unwrap_or_default().to_vec(),
        ));
    }
    let last = if last < 0 { arguments.len() as i64 + last } else { last };
    let keys = arguments.iter().take(last as usize + 1).skip(first as usize);
    Ok(Reply::bulks(keys.step_by(step.max(1) as usize).cloned()))
}

/// The subcommands of the command to which `command|help` belongs.
pub(super) fn help(name: &'static str) -> Reply {
    let command = name.split_once('|').map_or(name, |(command, _)| command);
    Reply::help(command, subcommands(command).map(|(name, _)| name))
}
