//! `SELECT` and `USE`. A connection runs them itself, except within a transaction or a script.

use bytes::Bytes;
use photondb_datum::Text;

use super::arguments::is;
use super::{Command, Outcome};
use crate::keyspace::limits::BUCKET_BYTES_MAX;
use crate::keyspace::{DEFAULT_BUCKET, Keyspace, MESSAGES_TABLE};
use crate::numbers::parse_integer;
use crate::reply::Reply;

const COMMANDS: &[Command] =
    &[Command::reading("select", 2, run).without_keys(), Command::reading("use", 2, run).without_keys()];

/// The one of these commands that has a name.
pub(crate) fn find(name: &[u8]) -> Option<&'static Command> {
    COMMANDS.iter().find(|command| is(name, command.name))
}

/// The bucket that one of these commands selects.
pub(crate) fn bucket(arguments: &[Bytes]) -> Result<Text, Reply> {
    if is(&arguments[0], "select") { numbered(&arguments[1]) } else { named(&arguments[1]) }
}

fn run(keyspace: &mut Keyspace<'_>, arguments: &[Bytes]) -> Outcome {
    keyspace.select(bucket(arguments)?);
    Ok(Reply::ok())
}

fn numbered(index: &[u8]) -> Result<Text, Reply> {
    let index =
        parse_integer(index).ok_or_else(|| Reply::error("ERR value is not an integer or out of range"))?;
    match i32::try_from(index) {
        Ok(0) => Ok(Text::from_static(DEFAULT_BUCKET)),
        Ok(1..) => Ok(index.to_string().into()),
        Ok(..0) => Err(Reply::error("ERR DB index is out of range")),
        Err(_) => Err(Reply::error(format!(
            "ERR value is out of range, value must between {} and {}",
            i32::MIN,
            i32::MAX
        ))),
    }
}

pub(crate) fn named(name: &[u8]) -> Result<Text, Reply> {
    let is_allowed = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    if !(1..=BUCKET_BYTES_MAX).contains(&name.len()) || !name.iter().all(is_allowed) {
        return Err(Reply::Limit(format!(
            "The name of a bucket has 1 to {BUCKET_BYTES_MAX} of the characters A-Z, a-z, 0-9, _ and -."
        )));
    }
    if name == MESSAGES_TABLE.as_bytes() {
        return Err(Reply::Limit(format!("The table `{MESSAGES_TABLE}` belongs to pub/sub.")));
    }
    Ok(String::from_utf8_lossy(name).into())
}
