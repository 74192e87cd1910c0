//! Commands for lists.

use bytes::Bytes;

use super::arguments::{
    all_if_zero, integer, natural, pop_count, positions, symmetric_integer, syntax_error, value_of, word_of,
};
use super::{Command, Outcome, wrong_arity};
use crate::keyspace::limits::spend;
use crate::keyspace::{End, Keyspace};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("lpush", -3, |keyspace, arguments| push(keyspace, arguments, End::Left, true)),
    Command::writing("rpush", -3, |keyspace, arguments| push(keyspace, arguments, End::Right, true)),
    Command::writing("lpushx", -3, |keyspace, arguments| push(keyspace, arguments, End::Left, false)),
    Command::writing("rpushx", -3, |keyspace, arguments| push(keyspace, arguments, End::Right, false)),
    Command::writing("lpop", -2, |keyspace, arguments| pop(keyspace, arguments, End::Left)),
    Command::writing("rpop", -2, |keyspace, arguments| pop(keyspace, arguments, End::Right)),
    Command::reading("llen", 2, |keyspace, arguments| {
        keyspace.slot(&arguments[1])?.list_length().map(Reply::count)
    }),
    Command::reading("lindex", 3, get),
    Command::reading("lrange", 4, range),
    Command::writing("lset", 4, set),
    Command::writing("lrem", 4, remove),
    Command::writing("ltrim", 4, trim),
    Command::writing("linsert", 5, insert),
    Command::reading("lpos", -3, find),
    Command::writing("lmove", 5, |keyspace, arguments| {
        move_element(keyspace, arguments, read_end(&arguments[3])?, read_end(&arguments[4])?)
    })
    .with_keys_to(2, 1),
    Command::writing("rpoplpush", 3, |keyspace, arguments| {
        move_element(keyspace, arguments, End::Right, End::Left)
    })
    .with_keys_to(2, 1),
];

pub(super) fn read_end(argument: &[u8]) -> Result<End, Reply> {
    let word = word_of(argument, &["left", "right"]).ok_or_else(syntax_error)?;
    Ok(if word == "left" { End::Left } else { End::Right })
}

/// Where a search with a signed count begins.
fn start_of(count: i64) -> End {
    if count < 0 { End::Right } else { End::Left }
}

fn position(index: &[u8], length: usize) -> Result<Option<usize>, Reply> {
    let index = integer(index)?;
    Ok(usize::try_from(if index < 0 { index + length as i64 } else { index }).ok().filter(|at| *at < length))
}

fn push(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], end: End, creates: bool) -> Outcome {
    spend(arguments.len())?;
    let slot = keyspace.slot(&arguments[1])?;
    if !creates && slot.list_length()? == 0 {
        return Ok(Reply::Integer(0));
    }
    keyspace.push(slot, end, &arguments[2..]).map(Reply::count)
}

/// Removes up to `count` elements. `None` if the key does not exist.
pub(super) fn take(
    keyspace: &mut Keyspace<'_>,
    key: &Bytes,
    end: End,
    count: usize,
) -> Result<Option<Vec<Bytes>>, Reply> {
    let slot = keyspace.slot(key)?;
    match slot.list_length()? {
        0 => Ok(None),
        _ if count == 0 => Ok(Some(Vec::new())),
        _ => keyspace.pop(slot, end, count).map(Some),
    }
}

fn pop(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], end: End) -> Outcome {
    if arguments.len() > 3 {
        return Err(wrong_arity(if end == End::Left { "lpop" } else { "rpop" }));
    }
    let count = pop_count(arguments)?;
    let Some(mut removed) = take(keyspace, &arguments[1], end, count.unwrap_or(1))? else {
        return Ok(if count.is_some() { Reply::NullArray } else { Reply::Null });
    };
    Ok(if count.is_some() { Reply::bulks(removed) } else { Reply::optional(removed.pop()) })
}

fn get(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let slot = keyspace.slot(&arguments[1])?;
    let length @ 1.. = slot.list_length()? else { return Ok(Reply::Null) };
    let Some(at) = position(&arguments[2], length)? else { return Ok(Reply::Null) };
    Ok(Reply::optional(slot.list_part(keyspace, at..at + 1)?.pop()))
}

fn range(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (first, last) = (integer(&arguments[2])?, integer(&arguments[3])?);
    let slot = keyspace.slot(&arguments[1])?;
    slot.list_part(keyspace, positions(first, last, slot.list_length()?)).map(Reply::bulks)
}

fn set(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let mut list = keyspace.list(&arguments[1])?;
    if list.len() == 0 {
        return Err(Reply::error("ERR no such key"));
    }
    let at = position(&arguments[2], list.len())?.ok_or_else(|| Reply::error("ERR index out of range"))?;
    list.set(keyspace, at, &arguments[3])?;
    list.save(keyspace).map(|_| Reply::ok())
}

fn remove(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let count = integer(&arguments[2])?;
    let mut list = keyspace.list(&arguments[1])?;
    let found_max = all_if_zero(count.unsigned_abs() as usize);
    let mut removed = list.find(keyspace, &arguments[3], start_of(count), usize::MAX, found_max)?;
    if !removed.is_empty() {
        removed.sort_unstable();
        list.remove(keyspace, &removed)?;
        list.save(keyspace)?;
    }
    Ok(Reply::count(removed.len()))
}

fn trim(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (first, last) = (integer(&arguments[2])?, integer(&arguments[3])?);
    let slot = keyspace.slot(&arguments[1])?;
    let length = slot.list_length()?;
    let kept = positions(first, last, length);
    if kept.len() < length {
        let mut list = keyspace.list(&arguments[1])?;
        list.keep(keyspace, kept)?;
        list.save(keyspace)?;
    } else if slot.exists() {
        // In Redis, this counts as a write for `WATCH`.
        keyspace.write(slot.rewrite())?;
    }
    Ok(Reply::ok())
}

fn insert(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let is_after = word_of(&arguments[2], &["before", "after"]).ok_or_else(syntax_error)? == "after";
    let mut list = keyspace.list(&arguments[1])?;
    let Some(pivot) = list.find(keyspace, &arguments[3], End::Left, usize::MAX, 1)?.pop() else {
        return Ok(Reply::Integer(if list.len() > 0 { -1 } else { 0 }));
    };
    list.insert(keyspace, pivot + usize::from(is_after), &arguments[4])?;
    list.save(keyspace).map(Reply::count)
}

fn find(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (mut rank, mut count, mut examined_max) = (1, None, 0);
    let mut rest = arguments[3..].iter();
    while let Some(option) = rest.next() {
        let value = value_of(&mut rest)?;
        match word_of(option, &["rank", "count", "maxlen"]).ok_or_else(syntax_error)? {
            "rank" => rank = symmetric_integer(value)?,
            "count" => count = Some(natural(value, "ERR COUNT can't be negative")?),
            _ => examined_max = natural(value, "ERR MAXLEN can't be negative")?,
        }
        if rank == 0 {
            return Err(Reply::error(
                "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to \
                 start from the end of the list",
            ));
        }
    }
    let list = keyspace.list(&arguments[1])?;
    let skipped = rank.unsigned_abs() as usize - 1;
    let found_max = skipped.saturating_add(count.map_or(1, all_if_zero));
    let found = list.find(keyspace, &arguments[2], start_of(rank), all_if_zero(examined_max), found_max)?;
    let mut found = found.into_iter().skip(skipped).map(Reply::count);
    Ok(if count.is_some() { Reply::Array(found.collect()) } else { found.next().unwrap_or(Reply::Null) })
}

pub(super) fn move_element(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], from: End, to: End) -> Outcome {
    let mut source = keyspace.list(&arguments[1])?;
    if source.len() == 0 {
        return Ok(Reply::Null);
    }
    let mut other = (arguments[1] != arguments[2]).then(|| keyspace.list(&arguments[2])).transpose()?;
    let mut moved = source.pop(keyspace, from, 1)?;
    other.as_mut().unwrap_or(&mut source).push(keyspace, to, &moved)?;
    source.save(keyspace)?;
    if let Some(other) = other {
        other.save(keyspace)?;
    }
    Ok(Reply::optional(moved.pop()))
}
