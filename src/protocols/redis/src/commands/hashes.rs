//! Commands for hashes. The fields of a packed one keep the order in which they were added.

use bytes::Bytes;

use super::arguments::{NOT_A_FLOAT, extended, extended_sum, integer, integer_sum};
use super::scan::scan_members;
use super::{Command, Outcome, members, wrong_arity};
use crate::keyspace::Keyspace;
use crate::keyspace::limits::spend;
use crate::numbers::{Extended, parse_integer};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("hset", -4, |keyspace, arguments| set(keyspace, arguments, "hset").map(Reply::count)),
    Command::writing("hmset", -4, |keyspace, arguments| {
        set(keyspace, arguments, "hmset").map(|_| Reply::ok())
    }),
    Command::writing("hsetnx", 4, set_if_absent),
    Command::reading("hget", 3, |keyspace, arguments| members::get(keyspace, arguments).map(Reply::optional)),
    Command::reading("hmget", -3, |keyspace, arguments| {
        members::get_each(keyspace, arguments, Reply::optional)
    }),
    Command::reading("hexists", 3, |keyspace, arguments| {
        Ok(Reply::flag(members::get::<Bytes>(keyspace, arguments)?.is_some()))
    }),
    Command::reading("hstrlen", 3, |keyspace, arguments| {
        Ok(Reply::count(members::get::<Bytes>(keyspace, arguments)?.map_or(0, |value| value.len())))
    }),
    Command::reading("hgetall", 2, |keyspace, arguments| {
        let fields = members::all::<Bytes>(keyspace, arguments)?.into_iter();
        Ok(Reply::Map(fields.map(|(name, value)| (Reply::Bulk(name), Reply::Bulk(value))).collect()))
    }),
    Command::reading("hkeys", 2, |keyspace, arguments| {
        Ok(Reply::bulks(members::all::<Bytes>(keyspace, arguments)?.into_iter().map(|(name, _)| name)))
    }),
    Command::reading("hvals", 2, |keyspace, arguments| {
        Ok(Reply::bulks(members::all::<Bytes>(keyspace, arguments)?.into_iter().map(|(_, value)| value)))
    }),
    Command::reading("hlen", 2, members::count::<Bytes>),
    Command::writing("hdel", -3, members::remove::<Bytes>),
    Command::writing("hincrby", 4, increment),
    Command::writing("hincrbyfloat", 4, increment_float),
    Command::reading("hrandfield", -2, |keyspace, arguments| {
        members::random(keyspace, arguments, Some(("withvalues", Reply::Bulk)))
    }),
    Command::reading("hscan", -3, |keyspace, arguments| scan_members(keyspace, arguments, Some)).at_leader(),
];

/// Returns the number of new fields.
fn write_fields(keyspace: &mut Keyspace<'_>, key: &Bytes, pairs: &[[Bytes; 2]]) -> Result<usize, Reply> {
    spend(2 * pairs.len())?;
    let fields = pairs.iter().map(|[name, value]| (name, value));
    keyspace.update_members(key, fields, |_, value: &Bytes| Ok(Some(value.clone())))
}

fn set(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], command: &str) -> Result<usize, Reply> {
    let (pairs, []) = arguments[2..].as_chunks() else { return Err(wrong_arity(command)) };
    write_fields(keyspace, &arguments[1], pairs)
}

fn set_if_absent(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    if keyspace.member::<Bytes>(&arguments[1], &arguments[2])?.is_some() {
        return Ok(Reply::flag(false));
    }
    write_fields(keyspace, &arguments[1], arguments[2..].as_chunks().0).map(Reply::count)
}

fn increment(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let amount = integer(&arguments[3])?;
    let old =
        keyspace.member::<Bytes>(&arguments[1], &arguments[2])?.map_or(Some(0), |old| parse_integer(&old));
    let (sum, text) =
        integer_sum(old.ok_or_else(|| Reply::error("ERR hash value is not an integer"))?, amount)?;
    write_fields(keyspace, &arguments[1], &[[arguments[2].clone(), text]])?;
    Ok(Reply::Integer(sum))
}

fn increment_float(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let amount = extended(&arguments[3], NOT_A_FLOAT)?;
    if !amount.is_finite() {
        return Err(Reply::error("ERR value is NaN or Infinity"));
    }
    let old = keyspace.member::<Bytes>(&arguments[1], &arguments[2])?;
    let old = old.map_or(Ok(Extended::ZERO), |old| extended(&old, "ERR hash value is not a float"))?;
    let sum = extended_sum(old, amount)?;
    write_fields(keyspace, &arguments[1], &[[arguments[2].clone(), sum.clone()]])?;
    Ok(Reply::Bulk(sum))
}
