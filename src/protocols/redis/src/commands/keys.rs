//! Commands for keys of any type.

use bytes::Bytes;
use hashbrown::HashSet;
use photondb_datum::Text;

use super::arguments::{integer, is, syntax_error, value_of};
use super::{Command, Outcome};
use crate::keyspace::{DEFAULT_BUCKET, Keyspace, Slot};
use crate::reply::Reply;

pub(super) const COMMANDS: &[Command] = &[
    Command::writing("del", -2, delete).with_keys_to(-1, 1),
    Command::writing("unlink", -2, delete).with_keys_to(-1, 1),
    Command::reading("exists", -2, exists).with_keys_to(-1, 1),
    Command::reading("touch", -2, exists).with_keys_to(-1, 1),
    Command::reading("type", 2, type_of),
    Command::writing("rename", 3, |keyspace, arguments| {
        rename(keyspace, arguments, true).map(|_| Reply::ok())
    })
    .with_keys_to(2, 1),
    Command::writing("renamenx", 3, |keyspace, arguments| {
        rename(keyspace, arguments, false).map(Reply::flag)
    })
    .with_keys_to(2, 1),
    Command::writing("copy", -3, copy).with_keys_to(2, 1),
];

fn delete(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    keyspace.check_deletion()?;
    let (mut seen, mut deletions) = (HashSet::new(), Vec::new());
    for key in &arguments[1..] {
        let slot = keyspace.slot(key)?;
        if slot.exists() && seen.insert(key) {
            deletions.push(slot.deletion());
        }
    }
    keyspace.write_all(deletions)?;
    Ok(Reply::count(seen.len()))
}

fn exists(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let found = arguments[1..].iter().map(|key| Ok(usize::from(keyspace.slot(key)?.exists())));
    found.sum::<Result<usize, Reply>>().map(Reply::count)
}

fn type_of(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    Ok(Reply::status(keyspace.slot(&arguments[1])?.entry.map_or("none", |entry| entry.kind.name())))
}

/// Returns whether the key has moved.
fn rename(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], replaces: bool) -> Result<bool, Reply> {
    let source = keyspace.slot(&arguments[1])?;
    if !source.exists() {
        return Err(Reply::error("ERR no such key"));
    }
    if arguments[1] == arguments[2] || !replaces && keyspace.slot(&arguments[2])?.exists() {
        return Ok(false);
    }
    let copy = Slot::unread(&arguments[2])?.with_copy_of(&source);
    // In this order, a unique index never sees both documents.
    keyspace.write_all(vec![source.deletion(), copy])?;
    Ok(true)
}

fn copy(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    let (mut replaces, mut bucket) = (false, keyspace.bucket().clone());
    let mut rest = arguments[3..].iter();
    while let Some(option) = rest.next() {
        if is(option, "replace") {
            replaces = true;
        } else if is(option, "db") {
            bucket = numbered_bucket(value_of(&mut rest)?)?;
        } else {
            return Err(syntax_error());
        }
    }
    if bucket == *keyspace.bucket() && arguments[1] == arguments[2] {
        return Err(Reply::error("ERR source and destination objects are the same"));
    }
    let source = keyspace.slot(&arguments[1])?;
    if !source.exists() || !replaces && keyspace.other(bucket.clone()).slot(&arguments[2])?.exists() {
        return Ok(Reply::flag(false));
    }
    keyspace.copy(&source, bucket, &arguments[2])?;
    Ok(Reply::flag(true))
}

/// The bucket for the number of a database of Redis.
fn numbered_bucket(argument: &[u8]) -> Result<Text, Reply> {
    match i32::try_from(integer(argument)?) {
        Ok(0) => Ok(Text::from_static(DEFAULT_BUCKET)),
        Ok(number @ 1..) => Ok(number.to_string().into()),
        Ok(_) => Err(Reply::error("ERR DB index is out of range")),
        Err(_) => Err(Reply::error(format!(
            "ERR value is out of range, value must between {} and {}",
            i32::MIN,
            i32::MAX
        ))),
    }
}
