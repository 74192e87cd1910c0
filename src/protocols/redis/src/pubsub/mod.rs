//! Pub/sub. Messages are the events of one journal row, which each server follows for its own subscribers.

mod announcements;
mod hub;
mod inbox;
mod party;
mod subscriber;

use bytes::Bytes;
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_server::procedures::{DocumentTable, Documents, Durability, TableSetup};

pub(crate) use announcements::{ANNOUNCEMENTS, Announcer};
pub(crate) use hub::{Hub, Question};
pub(crate) use subscriber::Subscriber;

use crate::commands::Command;
use crate::glob;
use crate::keyspace::{DATABASE, Keyspace, MESSAGES_TABLE};
use crate::reply::Reply;

/// The commands that the procedure runs.
pub(crate) const COMMANDS: &[Command] = &[
    Command::writing("publish", 3, |keyspace, arguments| publish(keyspace, arguments, Topic::Channel))
        .without_keys(),
    Command::writing("spublish", 3, |keyspace, arguments| publish(keyspace, arguments, Topic::Shard)),
];

/// The primary key of the journal row.
const ROW: &str = "messages";
/// Maximum length of a channel or a pattern, in bytes.
const NAME_BYTES_MAX: usize = 4096;
/// Maximum size of a message, in bytes.
const MESSAGE_BYTES_MAX: usize = 8 << 20;
const SETUP: TableSetup =
    TableSetup { expiry_field: None, durability: Durability::Soft, is_named_by_client: false };

/// What a subscription names.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Topic {
    Channel,
    Pattern,
    /// A channel of sharded pub/sub. These have names of their own, which no pattern matches.
    Shard,
}

impl Topic {
    const ALL: [Self; 3] = [Self::Channel, Self::Pattern, Self::Shard];

    /// What a command publishes to, if it does.
    pub(crate) fn published_by(command: &str) -> Option<Self> {
        match command {
            "publish" => Some(Self::Channel),
            "spublish" => Some(Self::Shard),
            _ => None,
        }
    }

    /// Whether the subscribers of a pattern receive the messages of such a channel.
    fn matches(self, pattern: &[u8], channel: &[u8]) -> bool {
        self == Self::Channel && glob::matches(pattern, channel)
    }
}

/// Sends a message to the subscribers at all servers, when the call is committed. Returns their number.
fn publish(keyspace: &mut Keyspace<'_>, arguments: &[Bytes], topic: Topic) -> Result<Reply, Reply> {
    let (channel, message) = (&arguments[1], &arguments[2]);
    check_name(channel)?;
    if message.len() > MESSAGE_BYTES_MAX {
        return Err(Reply::Limit(format!("A message may have {} MiB.", MESSAGE_BYTES_MAX >> 20)));
    }
    let documents = keyspace.documents();
    let table = create_table(documents)?;
    let parts = [channel, message].map(|bytes| Datum::Binary(bytes.clone()));
    let event = Datum::array(parts.into_iter().chain((topic == Topic::Shard).then_some(Datum::Bool(true))));
    documents.append_to_journal(&table, ROW, event)?;
    let hub = &keyspace.shared().hub;
    Ok(Reply::count(hub.receivers(topic, channel) + hub.announced.receivers(topic, channel)))
}

/// Finds the table of the messages, or has it created.
pub(crate) fn create_table(documents: &mut Documents) -> Result<DocumentTable, ReqlError> {
    documents.table_or_create(DATABASE, MESSAGES_TABLE, SETUP)
}

/// The number of the last group of messages. `None` if their table does not exist. Needs the permission to subscribe.
pub(crate) fn sequence(documents: &mut Documents) -> Result<Option<u64>, ReqlError> {
    let Some(table) = documents.table(DATABASE, MESSAGES_TABLE)? else { return Ok(None) };
    let row = documents.get(&table, &ROW.into())?;
    Ok(Some(row.and_then(|row| row.get("sequence")?.as_number()).unwrap_or(0.0) as u64))
}

/// Fails if a channel or pattern is too long. Matching one against the other takes the product of their lengths.
pub(crate) fn check_name(name: &[u8]) -> Result<(), Reply> {
    if name.len() <= NAME_BYTES_MAX {
        return Ok(());
    }
    Err(Reply::Limit(format!("A channel or pattern may have {NAME_BYTES_MAX} bytes.")))
}
