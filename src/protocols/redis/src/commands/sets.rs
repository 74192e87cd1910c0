//! Commands for sets.

use bytes::Bytes;

use super::arguments::{pop_count, positive};
use super::combination::{Operation, read_count_max, replace};
use super::scan::scan_members;
use super::{Command, Outcome, members};
use crate::keyspace::limits::spend;
use crate::keyspace::{Keyspace, Kind};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("sadd", -3, |keyspace, arguments| add(keyspace, &arguments[1], &arguments[2..])),
    Command::writing("srem", -3, members::remove::<()>),
    Command::reading("scard", 2, members::count::<()>),
    Command::reading("smembers", 2, |keyspace, arguments| members::all(keyspace, arguments).map(set_reply)),
    Command::reading("sismember", 3, |keyspace, arguments| members::get(keyspace, arguments).map(presence)),
    Command::reading("smismember", -3, |keyspace, arguments| {
        members::get_each(keyspace, arguments, presence)
    }),
    Command::writing("spop", -2, pop),
    Command::reading("srandmember", -2, |keyspace, arguments| {
        members::random::<()>(keyspace, arguments, None)
    }),
    Command::writing("smove", 4, move_member).with_keys_to(2, 1),
    Command::reading("sscan", -3, |keyspace, arguments| scan_members(keyspace, arguments, |()| None))
        .at_leader(),
    Command::reading("sunion", -2, |keyspace, arguments| {
        combine(keyspace, &arguments[1..], Operation::Union).map(set_reply)
    })
    .with_keys_to(-1, 1),
    Command::reading("sinter", -2, |keyspace, arguments| {
        combine(keyspace, &arguments[1..], Operation::Intersection).map(set_reply)
    })
    .with_keys_to(-1, 1),
    Command::reading("sdiff", -2, |keyspace, arguments| {
        combine(keyspace, &arguments[1..], Operation::Difference).map(set_reply)
    })
    .with_keys_to(-1, 1),
    Command::writing("sunionstore", -3, |keyspace, arguments| store(keyspace, arguments, Operation::Union))
        .with_keys_to(-1, 1),
    Command::writing("sinterstore", -3, |keyspace, arguments| {
        store(keyspace, arguments, Operation::Intersection)
    })
    .with_keys_to(-1, 1),
    Command::writing("sdiffstore", -3, |keyspace, arguments| {
        store(keyspace, arguments, Operation::Difference)
    })
    .with_keys_to(-1, 1),
    Command::reading("sintercard", -3, count_intersection).without_keys(),
];

type Elements = Vec<(Bytes, ())>;

fn presence(member: Option<()>) -> Reply {
    Reply::flag(member.is_some())
}

fn set_reply(elements: Elements) -> Reply {
    Reply::Set(elements.into_iter().map(|(member, ())| Reply::Bulk(member)).collect())
}

fn add(keyspace: &mut Keyspace<'_>, key: &Bytes, members: &[Bytes]) -> Outcome {
    spend(2 * members.len())?;
    let members = members.iter().map(|member| (member, ()));
    keyspace.update_members(key, members, |old, ()| Ok(old.is_none().then_some(()))).map(Reply::count)
}

fn pop(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let count = pop_count(arguments)?;
    let set = keyspace.collection(&arguments[1])?;
    let chosen = members::choose(keyspace, &set, count.unwrap_or(1))?;
    let mut removed: Vec<Bytes> = chosen.iter().map(|(member, ())| member.clone()).collect();
    set.remove(keyspace, &removed)?;
    Ok(if count.is_some() { set_reply(chosen) } else { Reply::optional(removed.pop()) })
}

fn move_member(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let source = keyspace.collection::<()>(&arguments[1])?;
    if source.len() == 0 {
        return Ok(Reply::flag(false));
    }
    keyspace.slot(&arguments[2])?.entry_of(Kind::Set)?;
    let is_member = source.get(keyspace, &arguments[3])?.is_some();
    if is_member && arguments[1] != arguments[2] {
        source.remove(keyspace, &arguments[3..])?;
        add(keyspace, &arguments[2], &arguments[3..])?;
    }
    Ok(Reply::flag(is_member))
}

fn combine(keyspace: &mut Keyspace<'_>, keys: &[Bytes], operation: Operation) -> Result<Elements, Reply> {
    let mut keys: Vec<(usize, &Bytes)> = keys.iter().enumerate().collect();
    if operation == Operation::Intersection {
        for (order, key) in &mut keys {
            *order = keyspace.collection::<()>(key)?.len();
        }
        keys.sort_by_key(|(size, _)| *size);
    }
    operation.apply(keyspace, keys.len(), |keyspace, at| keyspace.collection(keys[at].1), |(), ()| ())
}

fn store(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], operation: Operation) -> Outcome {
    let elements = combine(keyspace, &arguments[2..], operation)?;
    replace(keyspace, &arguments[1], elements)
}

fn count_intersection(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let key_count = positive(&arguments[1], "ERR numkeys should be greater than 0")?;
    let (keys, options) = arguments[2..]
        .split_at_checked(key_count)
        .ok_or_else(|| Reply::error("ERR Number of keys can't be greater than number of args"))?;
    let count_max = read_count_max(options)?;
    Ok(Reply::count(combine(keyspace, keys, Operation::Intersection)?.len().min(count_max)))
}
