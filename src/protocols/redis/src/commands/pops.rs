//! Pops from the first of several keys, and those that block. Here they only make one attempt, as in `MULTI` and scripts.

use std::time::Duration;

use bytes::Bytes;

use super::arguments::{is, positive, syntax_error, timeout_seconds, value_of, word_of};
use super::{Command, Outcome, lists, sorted_sets, streams};
use crate::keyspace::{End, Keyspace, Kind};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("blpop", -3, run).with_keys_to(-2, 1),
    Command::writing("brpop", -3, run).with_keys_to(-2, 1),
    Command::writing("bzpopmin", -3, run).with_keys_to(-2, 1),
    Command::writing("bzpopmax", -3, run).with_keys_to(-2, 1),
    Command::writing("blmove", 6, run).with_keys_to(2, 1),
    Command::writing("brpoplpush", 4, run).with_keys_to(2, 1),
    Command::writing("lmpop", -4, run).without_keys(),
    Command::writing("zmpop", -4, run).without_keys(),
    Command::writing("blmpop", -5, run).without_keys(),
    Command::writing("bzmpop", -5, run).without_keys(),
];

/// What a connection waits for after a command has returned null.
pub(crate) struct Wait<'a> {
    pub(crate) keys: &'a [Bytes],
    /// The type that one of them must get.
    pub(crate) kind: Kind,
    /// The group for which it reads streams.
    pub(crate) group: Option<&'a Bytes>,
    /// Zero means no limit.
    pub(crate) timeout: Duration,
}

impl<'a> Wait<'a> {
    /// `None` unless the command blocks, and its arguments are valid.
    pub(crate) fn of(command: &Command, arguments: &'a [Bytes]) -> Option<Self> {
        match command.name {
            "xread" | "xreadgroup" => streams::wait_of(arguments),
            name if name.starts_with('b') && COMMANDS.iter().any(|pop| pop.name == name) => {
                Pop::read(arguments).ok().map(|pop| pop.wait)
            }
            _ => None,
        }
    }
}

struct Pop<'a> {
    wait: Wait<'a>,
    /// The lowest score is at the left.
    end: End,
    amount: Amount,
}

enum Amount {
    One,
    UpTo(usize),
    /// One, which is pushed to this end of the second key.
    Moved(End),
}

impl<'a> Pop<'a> {
    fn read(arguments: &'a [Bytes]) -> Result<Self, Reply> {
        let last = arguments.len() - 1;
        let simple = |keys, kind, end, amount| {
            Ok(Self {
                wait: Wait { keys, kind, group: None, timeout: timeout_seconds(&arguments[last])? },
                end,
                amount,
            })
        };
        let keys = &arguments[1..last];
        match &arguments[0].to_ascii_lowercase()[..] {
            b"blpop" => simple(keys, Kind::List, End::Left, Amount::One),
            b"brpop" => simple(keys, Kind::List, End::Right, Amount::One),
            b"bzpopmin" => simple(keys, Kind::SortedSet, End::Left, Amount::One),
            b"bzpopmax" => simple(keys, Kind::SortedSet, End::Right, Amount::One),
            b"brpoplpush" => simple(&keys[..1], Kind::List, End::Right, Amount::Moved(End::Left)),
            b"blmove" => {
                let from = lists::read_end(&arguments[3])?;
                simple(&keys[..1], Kind::List, from, Amount::Moved(lists::read_end(&arguments[4])?))
            }
            b"lmpop" => Self::read_counted(&arguments[1..], Kind::List, b"0"),
            b"zmpop" => Self::read_counted(&arguments[1..], Kind::SortedSet, b"0"),
            b"blmpop" => Self::read_counted(&arguments[2..], Kind::List, &arguments[1]),
            _ => Self::read_counted(&arguments[2..], Kind::SortedSet, &arguments[1]),
        }
    }

    /// Reads the arguments from the number of keys on.
    fn read_counted(arguments: &'a [Bytes], kind: Kind, timeout: &[u8]) -> Result<Self, Reply> {
        let key_count = positive(&arguments[0], "ERR numkeys should be greater than 0")?;
        let Some((keys, [end, options @ ..])) = arguments[1..].split_at_checked(key_count) else {
            return Err(syntax_error());
        };
        let ends = if kind == Kind::List { ["left", "right"] } else { ["min", "max"] };
        let end =
            if word_of(end, &ends).ok_or_else(syntax_error)? == ends[0] { End::Left } else { End::Right };
        let mut count = None;
        let mut rest = options.iter();
        while let Some(option) = rest.next() {
            if count.is_some() || !is(option, "count") {
                return Err(syntax_error());
            }
            count = Some(positive(value_of(&mut rest)?, "ERR count should be greater than 0")?);
        }
        let wait = Wait { keys, kind, group: None, timeout: timeout_seconds(timeout)? };
        Ok(Self { wait, end, amount: Amount::UpTo(count.unwrap_or(1)) })
    }
}

fn run(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let Pop { wait, end, amount } = Pop::read(arguments)?;
    let count = match amount {
        Amount::Moved(to) => return lists::move_element(keyspace, arguments, end, to),
        Amount::One => None,
        Amount::UpTo(count) => Some(count),
    };
    for key in wait.keys {
        let items: Vec<Reply> = if wait.kind == Kind::List {
            let elements = lists::take(keyspace, key, end, count.unwrap_or(1))?;
            elements.into_iter().flatten().map(Reply::Bulk).collect()
        } else {
            let elements = sorted_sets::take(keyspace, key, end, count.unwrap_or(1))?;
            let pairs =
                elements.into_iter().map(|(member, score)| vec![Reply::Bulk(member), Reply::Double(score)]);
            if count.is_some() { pairs.map(Reply::Array).collect() } else { pairs.flatten().collect() }
        };
        if !items.is_empty() {
            let mut reply = if count.is_some() { vec![Reply::Array(items)] } else { items };
            reply.insert(0, Reply::Bulk(key.clone()));
            return Ok(Reply::Array(reply));
        }
    }
    Ok(Reply::NullArray)
}
