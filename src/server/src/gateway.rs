//! Clients whose connections a gateway keeps while the leader of a cluster changes.
//!
//! After a login, the gateway receives a ticket, with which it continues the session at another server. Proxies
//! present tickets too, and must not be able to make one up. A ticket therefore contains a hash of the user's stored
//! credentials, which only those can compute who know the password or have a copy of the data.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use photondb_catalog::State;
use photondb_wire::Version;
use photondb_wire::gateway::Notice;
use sha2::{Digest, Sha256};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::context::Context;
use crate::outbox::Outbox;
use crate::protocol::Identity;

/// Interval at which [`Gateways::leave`] checks whether all gateways have left.
const LEAVE_POLL: Duration = Duration::from_millis(2);
/// Length of the fingerprint of a user's credentials in bytes.
const FINGERPRINT_BYTES: usize = 32;

/// Proves that a client has logged in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ticket {
    pub(crate) user: String,
    pub(crate) version: Version,
    /// Becomes invalid when the password changes.
    fingerprint: [u8; FINGERPRINT_BYTES],
}

impl Ticket {
    /// The ticket of a user who has just logged in. `None` if the user was removed meanwhile.
    pub(crate) fn new(state: &State, user: &str, version: Version) -> Option<Self> {
        let fingerprint = state.user(user)?.credentials.fingerprint();
        Some(Self { user: user.to_owned(), version, fingerprint })
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        [&[number(self.version)][..], &self.fingerprint, self.user.as_bytes()].concat()
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<Self> {
        let (first, rest) = bytes.split_first()?;
        let version =
            [Version::V0_3, Version::V0_4, Version::V1_0].into_iter().find(|v| number(*v) == *first)?;
        let (fingerprint, user) = rest.split_first_chunk()?;
        Some(Self { user: std::str::from_utf8(user).ok()?.to_owned(), version, fingerprint: *fingerprint })
    }

    /// Whether the user still exists and has the same password.
    fn is_valid(&self, state: &State) -> bool {
        // Comparing hashes reveals nothing about the fingerprint by the time that it takes.
        let is_same = |own: Self| Sha256::digest(own.fingerprint) == Sha256::digest(self.fingerprint);
        Self::new(state, &self.user, self.version).is_some_and(is_same)
    }
}

/// Proves to other servers of the cluster that a user has logged in here. `None` if the user was removed or has
/// another password now.
pub fn ticket_of(context: &Context, identity: &Identity) -> Option<Bytes> {
    let ticket = Ticket::new(&context.catalog.state(), identity.user(), Version::V1_0)?;
    context.logins.holds(identity).then(|| ticket.encode().into())
}

fn number(version: Version) -> u8 {
    match version {
        Version::V0_3 => 3,
        Version::V0_4 => 4,
        Version::V1_0 => 10,
    }
}

/// The connections of gateways.
#[derive(Debug, Default)]
pub(crate) struct Gateways {
    leaving: watch::Sender<bool>,
    open: AtomicUsize,
    /// Whether the gateways belong to this process and know that the clients are still logged in.
    are_own: AtomicBool,
}

/// Counts a connection until it is dropped.
pub(crate) struct GatewayCount(Arc<Gateways>);

impl Gateways {
    pub(crate) fn enter(self: &Arc<Self>) -> GatewayCount {
        self.open.fetch_add(1, Ordering::AcqRel);
        GatewayCount(Arc::clone(self))
    }

    /// Accepts tickets whose user has changed the password. Connections survive that, too.
    pub(crate) fn trust(&self) {
        self.are_own.store(true, Ordering::Release);
    }

    /// Whether a client can continue its session.
    pub(crate) fn accept(&self, ticket: &Ticket, state: &State) -> bool {
        match self.are_own.load(Ordering::Acquire) {
            true => state.user(&ticket.user).is_some(),
            false => ticket.is_valid(state),
        }
    }

    /// Announces to all gateways that another server will lead soon, and waits until they have disconnected.
    /// They disconnect when everything that is still running can be repeated at the other server.
    pub(crate) async fn leave(&self) {
        self.leaving.send_replace(true);
        while self.open.load(Ordering::Acquire) > 0 {
            sleep(LEAVE_POLL).await;
        }
    }
}

impl GatewayCount {
    /// Sends the gateway a message when this server is about to stop leading. Never returns.
    pub(crate) async fn announce(&self, outbox: &Outbox) {
        // The sender lives as long as `self`.
        if self.0.leaving.subscribe().wait_for(|leaving| *leaving).await.is_ok() {
            send(outbox, &Notice::Leaving);
        }
        std::future::pending().await
    }
}

impl Drop for GatewayCount {
    fn drop(&mut self) {
        self.0.open.fetch_sub(1, Ordering::AcqRel);
    }
}

/// Sends a message to the gateway.
pub(crate) fn send(outbox: &Outbox, notice: &Notice) {
    outbox.append(|out| notice.write(out));
    outbox.flush();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tickets_are_read_as_written() {
        for version in [Version::V0_3, Version::V0_4, Version::V1_0] {
            let ticket = Ticket { user: "zoë".to_owned(), version, fingerprint: [7; FINGERPRINT_BYTES] };
            assert_eq!(Ticket::decode(&ticket.encode()), Some(ticket));
        }
        assert_eq!(Ticket::decode(&[]), None);
        assert_eq!(Ticket::decode(&[1; 60]), None);
        assert_eq!(Ticket::decode(&[3; 20]), None);
    }
}
