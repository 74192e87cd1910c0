//! The subscribers of a server that have logged in with the same credential.
//!
//! They share a changefeed, which runs with their permissions. So a revocation ends it for them and for no others, also at
//! a proxy, which cannot check permissions itself.

use std::collections::HashMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::{RwLock, RwLockReadGuard};
use photondb_datum::Datum;
use photondb_server::procedures::JournalReader;
use photondb_server::protocol::{ClientSession, QueryError};
use tokio::sync::{OnceCell, watch};
use tokio::task::{JoinSet, coop};
use tokio::time::timeout;

use super::inbox::Inbox;
use super::{ROW, Topic};
use crate::keyspace::{DATABASE, MESSAGES_TABLE};
use crate::reply::{Reply, Version};

/// Maximum time that a change of subscriptions waits for earlier messages.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(10);
/// The sequence after the feed has ended, so that nothing waits for it.
const ENDED: u64 = u64::MAX;

/// The inboxes of the subscribers of each name, by the ids of their connections.
pub(super) type Audiences = HashMap<Bytes, HashMap<u64, Arc<Inbox>>>;

/// Subscriptions, and the task that delivers their messages. Dropping it ends that task.
#[derive(Default)]
pub(super) struct Party {
    /// By [`Topic`].
    audiences: [RwLock<Audiences>; 3],
    /// The sequence of the last group whose messages are in the inboxes.
    delivered: watch::Sender<u64>,
    follower: OnceCell<JoinSet<()>>,
}

impl Party {
    /// Opens the feed, unless it is open. All later messages are delivered.
    pub(super) async fn follow(self: &Arc<Self>, session: &ClientSession) -> Result<(), QueryError> {
        let open = async || {
            let reader = JournalReader::open(session, DATABASE, MESSAGES_TABLE, ROW).await?;
            self.delivered.send_replace(reader.sequence());
            let mut follower = JoinSet::new();
            follower.spawn(deliver_all(reader, Arc::downgrade(self)));
            Ok(follower)
        };
        self.follower.get_or_try_init(open).await.map(drop)
    }

    /// Waits until the messages up to a sequence are in the inboxes.
    pub(super) async fn catch_up(&self, sequence: u64) {
        let mut delivered = self.delivered.subscribe();
        drop(timeout(CATCH_UP_TIMEOUT, delivered.wait_for(|delivered| *delivered >= sequence)).await);
    }

    pub(super) fn has_ended(&self) -> bool {
        *self.delivered.borrow() == ENDED
    }

    pub(super) fn audiences(&self, topic: Topic) -> RwLockReadGuard<'_, Audiences> {
        self.of(topic).read()
    }

    pub(super) fn add(&self, topic: Topic, name: Bytes, id: u64, inbox: &Arc<Inbox>) {
        self.of(topic).write().entry(name).or_default().insert(id, Arc::clone(inbox));
        if self.has_ended() {
            inbox.close();
        }
    }

    pub(super) fn remove(&self, topic: Topic, name: &[u8], id: u64) {
        let mut audiences = self.of(topic).write();
        if let Some(audience) = audiences.get_mut(name) {
            audience.remove(&id);
            if audience.is_empty() {
                audiences.remove(name);
            }
        }
    }

    /// The number of subscriptions that match a channel.
    pub(super) fn receivers(&self, topic: Topic, channel: &[u8]) -> usize {
        let direct = self.audiences(topic).get(channel).map_or(0, HashMap::len);
        let patterns = self.audiences(Topic::Pattern);
        let matching = patterns.iter().filter(|(pattern, _)| topic.matches(pattern, channel));
        direct + matching.map(|(_, audience)| audience.len()).sum::<usize>()
    }

    fn of(&self, topic: Topic) -> &RwLock<Audiences> {
        &self.audiences[topic as usize]
    }

    fn deliver(&self, event: &Datum) {
        // ReQL can write anything into the row.
        let parts = event.as_array().map(|parts| parts.to_vec()).unwrap_or_default();
        let [Datum::Binary(channel), Datum::Binary(message), shard @ ..] = &parts[..] else { return };
        let (topic, kind) =
            if shard.is_empty() { (Topic::Channel, "message") } else { (Topic::Shard, "smessage") };
        if let Some(audience) = self.audiences(topic).get(channel) {
            send(audience, kind, &[channel, message]);
        }
        for (pattern, audience) in self.audiences(Topic::Pattern).iter() {
            if topic.matches(pattern, channel) {
                send(audience, "pmessage", &[pattern, channel, message]);
            }
        }
    }

    fn end(&self) {
        self.delivered.send_replace(ENDED);
        for topic in Topic::ALL {
            self.audiences(topic).values().flat_map(HashMap::values).for_each(|inbox| inbox.close());
        }
    }
}

async fn deliver_all(mut reader: JournalReader, party: Weak<Party>) {
    loop {
        let events = reader.next().await;
        let Some(party) = party.upgrade() else { return };
        let events = match events {
            Ok(events) => events,
            Err(error) => {
                tracing::info!(%error, "subscribers are disconnected, because their feed has ended");
                return party.end();
            }
        };
        for event in &events {
            party.deliver(event);
            coop::consume_budget().await;
        }
        party.delivered.send_replace(reader.sequence());
    }
}

fn send(audience: &HashMap<u64, Arc<Inbox>>, kind: &'static str, parts: &[&Bytes]) {
    let parts = parts.iter().copied().cloned();
    let mut encoded = Vec::new();
    Reply::bulks(std::iter::once(Bytes::from(kind)).chain(parts)).write(Version::Resp2, &mut encoded);
    let message = Bytes::from(encoded).slice(1..);
    audience.values().for_each(|inbox| inbox.push(&message));
}
