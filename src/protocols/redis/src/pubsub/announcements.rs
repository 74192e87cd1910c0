//! Servers announce their subscriptions to the leader, so that `PUBLISH` counts them without asking.
//!
//! An announcement has the id of its server, a number, and the names whose subscribers have changed, each with their count.
//! The number 0 begins anew. The leader refuses any other that does not follow the last one, and then gets all names again.

use std::collections::HashMap;
use std::convert::Infallible;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::RwLock;
use photondb_reql::ReqlError;
use photondb_server::procedures::{Call, LeaderCall};
use photondb_server::protocol::{ClientSession, Principal, is_internal};
use photondb_server::{BoxFuture, Context};
use tokio::sync::Mutex;
use tokio::time::timeout;

use super::{Hub, Topic};
use crate::keyspace::DATABASE;
use crate::procedure::format::{Reader, write_number, write_string};

/// The name of the call.
pub(crate) const ANNOUNCEMENTS: &str = "resp_announcements";
/// Longest time between two announcements of a server that has subscribers.
const PERIOD: Duration = Duration::from_secs(1);
/// Time after which the subscribers of a silent server no longer count.
const LIFETIME: Duration = Duration::from_secs(10);
/// Maximum time for which a client's confirmation waits for the announcement.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of names in an announcement.
const NAMES_MAX: usize = 1000;

/// The subscriptions that other servers have announced to this one.
pub(super) struct Announced {
    own_id: [u8; 8],
    servers: RwLock<HashMap<Vec<u8>, Subscriptions>>,
}

/// Those of one server.
struct Subscriptions {
    next_number: usize,
    heard_at: Instant,
    /// By [`Topic`].
    counts: [HashMap<Vec<u8>, usize>; 3],
}

impl Default for Announced {
    fn default() -> Self {
        Self { own_id: RandomState::new().hash_one(ANNOUNCEMENTS).to_le_bytes(), servers: RwLock::default() }
    }
}

impl Announced {
    /// The number of subscriptions that match a channel.
    pub(super) fn receivers(&self, topic: Topic, channel: &[u8]) -> usize {
        let mut receivers = 0;
        for server in self.servers.read().values().filter(|server| server.heard_at.elapsed() < LIFETIME) {
            let matching = server.counts[Topic::Pattern as usize]
                .iter()
                .filter(|(pattern, _)| topic.matches(pattern, channel));
            receivers += matching
                .map(|(_, count)| count)
                .chain(server.counts[topic as usize].get(channel))
                .sum::<usize>();
        }
        receivers
    }

    /// Returns whether the announcement is accepted.
    fn receive(&self, mut announcement: Reader) -> Result<bool, ReqlError> {
        let id = announcement.string()?.to_vec();
        let number = announcement.number()?;
        let mut servers = self.servers.write();
        // The leader also gets its own, but counts its subscribers directly.
        if number == 0 && id != self.own_id {
            let empty =
                Subscriptions { next_number: 0, heard_at: Instant::now(), counts: Default::default() };
            servers.insert(id.clone(), empty);
        }
        let Some(server) = servers.get_mut(&id).filter(|server| server.next_number == number) else {
            return Ok(false);
        };
        while !announcement.is_empty() {
            let Some(counts) = server.counts.get_mut(usize::from(announcement.byte()?)) else {
                return Ok(false);
            };
            let name = announcement.string()?.to_vec();
            match announcement.number()? {
                0 => counts.remove(&name),
                count => counts.insert(name, count),
            };
        }
        server.next_number += 1;
        server.heard_at = Instant::now();
        servers.retain(|_, server| server.heard_at.elapsed() < LIFETIME);
        Ok(true)
    }
}

impl LeaderCall for Hub {
    fn run<'a>(
        &'a self,
        _context: &'a Context,
        principal: &'a Principal,
        request: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, ReqlError>> {
        Box::pin(async move {
            if !is_internal(principal, DATABASE) {
                return Err(ReqlError::permission("Only servers may make this call."));
            }
            let is_accepted = self.announced.receive(Reader(request))?;
            Ok(vec![u8::from(is_accepted)].into())
        })
    }
}

/// Sends the announcements of a server.
pub(crate) struct Announcer {
    hub: Arc<Hub>,
    session: ClientSession,
    /// Locked while announcements are sent.
    next_number: Mutex<usize>,
}

impl Announcer {
    pub(crate) fn new(context: Arc<Context>, hub: Arc<Hub>) -> Self {
        Self { hub, session: ClientSession::internal(context, DATABASE), next_number: Mutex::new(0) }
    }

    /// Announces closed connections, and keeps every leader up to date.
    pub(crate) async fn run(&self) -> Infallible {
        loop {
            if self.hub.has_subscribers() {
                drop(timeout(PERIOD, self.hub.changed.notified()).await);
            } else {
                self.hub.changed.notified().await;
            }
            self.announce().await;
        }
    }

    /// Waits until the leader knows the current subscriptions, if it can be reached.
    pub(crate) async fn flush(&self) {
        drop(timeout(CONFIRMATION_TIMEOUT, self.announce()).await);
    }

    async fn announce(&self) {
        let mut next_number = self.next_number.lock().await;
        // After a failure, or if this future is dropped, the next announcement begins anew.
        let number = std::mem::take(&mut *next_number);
        let changed = self.hub.take_changed_names();
        if number > 0
            && let Some(next) = self.send(number, &changed).await
        {
            *next_number = next;
        } else if let Some(next) = self.send(0, &[]).await {
            *next_number = self.send(next, &self.hub.names()).await.unwrap_or(0);
        }
    }

    /// Sends at least one announcement. Returns the next number, if the leader has accepted all.
    async fn send(&self, mut number: usize, names: &[(Topic, Bytes)]) -> Option<usize> {
        let mut names = names.iter();
        loop {
            let mut request = Vec::new();
            write_string(&self.hub.announced.own_id, &mut request);
            write_number(number, &mut request);
            for (topic, name) in names.by_ref().take(NAMES_MAX) {
                request.push(*topic as u8);
                write_string(name, &mut request);
                write_number(self.hub.subscribers(*topic, name), &mut request);
            }
            let reply = self.session.call(Call::at_leader(ANNOUNCEMENTS, request.into())).await.ok()?;
            if reply.first() != Some(&1) {
                return None;
            }
            number += 1;
            if names.as_slice().is_empty() {
                return Some(number);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn announcements_count_only_without_a_gap() {
        let announced = Announced::default();
        for (server, number, name, count, is_accepted, receivers) in [
            ("a", 1, "news", 5, false, 0),
            ("a", 0, "news", 2, true, 2),
            ("a", 1, "n*", 1, true, 3),
            ("b", 0, "news", 4, true, 7),
            ("a", 3, "news", 0, false, 7),
            ("a", 2, "news", 0, true, 5),
            ("a", 0, "x*", 1, true, 4),
        ] {
            let mut request = Vec::new();
            write_string(server.as_bytes(), &mut request);
            write_number(number, &mut request);
            request.push(u8::from(name.contains('*')));
            write_string(name.as_bytes(), &mut request);
            write_number(count, &mut request);
            assert_eq!(announced.receive(Reader(request.into())), Ok(is_accepted));
            assert_eq!(announced.receivers(Topic::Channel, b"news"), receivers);
        }
    }
}
