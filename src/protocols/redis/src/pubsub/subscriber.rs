//! The subscriptions of one connection.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Waker;

use bytes::Bytes;
use photondb_server::protocol::{ClientSession, QueryError};

use super::hub::Hub;
use super::inbox::Inbox;
use super::party::Party;
use super::{Topic, check_name};
use crate::reply::{Reply, Version};

/// Maximum size of the subscriptions of a connection, in bytes.
const SUBSCRIPTIONS_BYTES_MAX: usize = 64 << 20;
/// What a subscription takes apart from its name, in bytes.
const SUBSCRIPTION_BYTES: usize = 256;

/// Channels and patterns, with their waiting messages. Dropping it ends the subscriptions.
pub(crate) struct Subscriber {
    id: u64,
    hub: Arc<Hub>,
    party: Arc<Party>,
    inbox: Arc<Inbox>,
    /// By [`Topic`].
    names: [BTreeSet<Bytes>; 3],
    bytes: usize,
}

impl Subscriber {
    /// A subscriber without subscriptions, for the connection with an id. The table of the messages must exist.
    pub(crate) async fn join(hub: &Arc<Hub>, session: &ClientSession, id: u64) -> Result<Self, QueryError> {
        let party = hub.party(session.identity());
        party.follow(session).await?;
        Ok(Self {
            id,
            hub: Arc::clone(hub),
            party,
            inbox: Arc::default(),
            names: Default::default(),
            bytes: 0,
        })
    }

    /// Waits until the messages up to a sequence have been delivered to the current subscriptions.
    pub(crate) async fn catch_up(&self, sequence: u64) {
        self.party.catch_up(sequence).await;
    }

    pub(crate) fn names(&self, topic: Topic) -> &BTreeSet<Bytes> {
        &self.names[topic as usize]
    }

    /// The number of channels and patterns.
    pub(crate) fn count(&self) -> usize {
        self.names.iter().map(BTreeSet::len).sum()
    }

    /// The number in a confirmation. Shard channels are counted apart from the rest.
    pub(crate) fn confirmed_count(&self, topic: Topic) -> usize {
        let shards = self.names(Topic::Shard).len();
        if topic == Topic::Shard { shards } else { self.count() - shards }
    }

    /// Fails unless all these names can be added.
    pub(crate) fn check_room(&self, topic: Topic, names: &[Bytes]) -> Result<(), Reply> {
        names.iter().try_for_each(|name| check_name(name))?;
        let new = names.iter().filter(|name| !self.names(topic).contains(*name));
        if self.bytes + new.map(|name| cost(name)).sum::<usize>() <= SUBSCRIPTIONS_BYTES_MAX {
            return Ok(());
        }
        let limit = SUBSCRIPTIONS_BYTES_MAX >> 20;
        Err(Reply::error(format!("ERR The subscriptions of a connection may take {limit} MiB.")))
    }

    pub(crate) fn add(&mut self, topic: Topic, name: &[u8]) {
        // A slice would keep the whole buffer of its request.
        let name = Bytes::copy_from_slice(name);
        if self.names[topic as usize].insert(name.clone()) {
            self.bytes += cost(&name);
            self.party.add(topic, name.clone(), self.id, &self.inbox);
            self.hub.note_change(topic, name);
        }
    }

    pub(crate) fn remove(&mut self, topic: Topic, name: &[u8]) {
        if let Some(name) = self.names[topic as usize].take(name) {
            self.bytes -= cost(&name);
            self.party.remove(topic, &name, self.id);
            self.hub.note_change(topic, name);
        }
    }

    /// Wakes a task at the next message, or when messages are lost.
    pub(crate) fn register(&self, waker: &Waker) {
        self.inbox.register(waker);
    }

    /// Appends messages until they have `bytes_max`. Returns whether more are waiting, or `None` if some were lost.
    pub(crate) fn take(&self, version: Version, bytes_max: usize, output: &mut Vec<u8>) -> Option<bool> {
        self.inbox.take(version, bytes_max, output)
    }
}

impl Drop for Subscriber {
    fn drop(&mut self) {
        for topic in Topic::ALL {
            for name in self.names(topic) {
                self.party.remove(topic, name, self.id);
                self.hub.note_change(topic, name.clone());
            }
        }
    }
}

fn cost(name: &[u8]) -> usize {
    SUBSCRIPTION_BYTES + name.len()
}
