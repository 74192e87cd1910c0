//! The bytes of calls and their replies. They pass between the servers of a cluster, so they must stay readable.
//!
//! A call is an [`Operation`] in one byte, a bucket, and what that operation takes. A number has four bytes, and a string
//! is its length and its bytes. A command is its version of RESP, the number of its arguments, and these.

use bytes::{Buf, Bytes};
use photondb_datum::Text;
use photondb_reql::ReqlError;

use crate::reply::{Reply, Version};

const NUMBER_BYTES: usize = 4;

/// What a call asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    /// Takes commands. Returns the replies of the first ones, and of at least one, as strings in RESP.
    Pipeline = 0,
    /// Takes a number of watched keys, the bucket, key and hash of each, and commands. Returns the replies of all
    /// commands, after the byte 1. If a key has changed, it returns nothing.
    Transaction = 1,
    /// Takes keys. Returns their hashes.
    Hashes = 2,
    /// Returns the names of the buckets, separated by spaces.
    Buckets = 3,
    /// Returns the sequence of the messages in eight bytes, or nothing if their table does not exist.
    Sequence = 4,
    /// Like [`Operation::Sequence`], after creating that table.
    CreateMessages = 5,
    /// Takes a position, which is empty at first, and `FLUSHDB` or `FLUSHALL`. Returns the byte 1 and the next position, or
    /// the byte 0 and the reply in RESP.
    FlushStep = 6,
    /// Like [`Operation::Hashes`], at the leader. Each hash is followed by a token of eight bytes.
    Watch = 7,
    /// A [`Operation::Transaction`] with `SELECT` or `USE`. A leader that lacks these refuses all of it.
    TransactionAcrossBuckets = 8,
    /// Takes a blocking command. Returns the byte 0 and its reply in RESP, or the byte 1 and the command to try later.
    Attempt = 9,
    /// Creates the table of the bucket.
    CreateBucket = 10,
    /// Returns the lines of `INFO keyspace`.
    KeyCounts = 11,
    /// Removes some rows of deleted collections.
    Sweep = 12,
    /// Takes a position, which is empty at first. Returns the next one, which is empty at the end.
    FindOrphans = 13,
    /// Takes the id of a cache of scripts, a number of scripts, these, and another call. Returns nothing if there are no
    /// scripts and the id is that of another server. Otherwise it loads them, and returns its own id and that call's reply.
    WithScripts = 14,
}

impl Operation {
    const ALL: [Self; 15] = [
        Self::Pipeline,
        Self::Transaction,
        Self::Hashes,
        Self::Buckets,
        Self::Sequence,
        Self::CreateMessages,
        Self::FlushStep,
        Self::Watch,
        Self::TransactionAcrossBuckets,
        Self::Attempt,
        Self::CreateBucket,
        Self::KeyCounts,
        Self::Sweep,
        Self::FindOrphans,
        Self::WithScripts,
    ];

    /// The start of a call, with room for more bytes.
    pub(crate) fn begin(self, bucket: &str, more_bytes: usize) -> Vec<u8> {
        let mut call = Vec::with_capacity(1 + NUMBER_BYTES + bucket.len() + more_bytes);
        call.push(self as u8);
        write_string(bucket.as_bytes(), &mut call);
        call
    }
}

pub(crate) fn write_number(number: usize, output: &mut Vec<u8>) {
    output.extend_from_slice(&(number as u32).to_le_bytes());
}

pub(crate) fn write_string(bytes: &[u8], output: &mut Vec<u8>) {
    write_number(bytes.len(), output);
    output.extend_from_slice(bytes);
}

pub(crate) fn write_command(version: Version, arguments: &[Bytes], output: &mut Vec<u8>) {
    output.push(if version == Version::Resp3 { 3 } else { 2 });
    write_number(arguments.len(), output);
    arguments.iter().for_each(|argument| write_string(argument, output));
}

/// The number of bytes that [`write_command`] appends.
pub(crate) fn command_bytes(arguments: &[Bytes]) -> usize {
    1 + NUMBER_BYTES + arguments.iter().map(|argument| NUMBER_BYTES + argument.len()).sum::<usize>()
}

pub(super) fn write_reply(reply: &Reply, version: Version, output: &mut Vec<u8>) {
    write_number(0, output);
    let start = output.len();
    reply.write(version, output);
    let length = (output.len() - start) as u32;
    output[start - NUMBER_BYTES..start].copy_from_slice(&length.to_le_bytes());
}

/// The part of a call or a reply that has not been read.
pub(crate) struct Reader(pub(crate) Bytes);

impl Reader {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn operation(&mut self) -> Result<Operation, ReqlError> {
        let number = self.byte()?;
        Operation::ALL.into_iter().find(|operation| *operation as u8 == number).ok_or_else(malformed)
    }

    pub(crate) fn byte(&mut self) -> Result<u8, ReqlError> {
        self.0.try_get_u8().map_err(|_| malformed())
    }

    pub(crate) fn number(&mut self) -> Result<usize, ReqlError> {
        self.0.try_get_u32_le().map(|number| number as usize).map_err(|_| malformed())
    }

    pub(crate) fn string(&mut self) -> Result<Bytes, ReqlError> {
        let length = self.number()?;
        if length <= self.0.len() { Ok(self.0.split_to(length)) } else { Err(malformed()) }
    }

    pub(super) fn text(&mut self) -> Result<Text, ReqlError> {
        Text::from_utf8(self.string()?).map_err(|_| malformed())
    }

    /// Replaces `arguments` by those of the next command, of which there is at least one.
    pub(super) fn command(&mut self, arguments: &mut Vec<Bytes>) -> Result<Version, ReqlError> {
        let version = if self.byte()? == 3 { Version::Resp3 } else { Version::Resp2 };
        arguments.clear();
        for _ in 0..self.number()? {
            arguments.push(self.string()?);
        }
        if arguments.is_empty() { Err(malformed()) } else { Ok(version) }
    }
}

fn malformed() -> ReqlError {
    ReqlError::internal("The servers of this cluster do not understand each other's commands.")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_are_read_as_written_and_not_when_cut_off() {
        let arguments = [Bytes::from("set"), Bytes::new(), Bytes::from_static(b"\0\xff\r\n")];
        let mut call = Operation::Pipeline.begin("orders", 0);
        let start = call.len();
        write_command(Version::Resp3, &arguments, &mut call);
        assert_eq!(call.len() - start, command_bytes(&arguments));
        let read = |bytes: &[u8]| {
            let (mut reader, mut arguments) = (Reader(Bytes::copy_from_slice(bytes)), Vec::new());
            Ok::<_, ReqlError>((
                reader.operation()?,
                reader.text()?,
                reader.command(&mut arguments)?,
                arguments,
            ))
        };
        assert_eq!(
            read(&call),
            Ok((Operation::Pipeline, "orders".into(), Version::Resp3, arguments.to_vec()))
        );
        assert!((0..call.len()).all(|length| read(&call[..length]).is_err()));
    }
}
