//! Finding the peers that have relayed clients and no longer run. Their connections stay open for seconds.

use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use quinn::{Connection, VarInt};
use tokio::time::{Instant, sleep};

use crate::mesh::Mesh;

/// How long a peer may take to acknowledge a packet.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval at which the received packets are counted.
const POLL: Duration = Duration::from_millis(5);

/// The connections on which peers have relayed clients.
#[derive(Default)]
pub(crate) struct RelayingPeers(Mutex<Vec<Connection>>);

impl RelayingPeers {
    pub(crate) fn note(&self, connection: &Connection) {
        let mut known = self.0.lock();
        if known.iter().all(|other| other.stable_id() != connection.stable_id()) {
            known.retain(|other| other.close_reason().is_none());
            known.push(connection.clone());
        }
    }
}

impl Mesh {
    /// Closes the connections of the relaying peers that do not answer.
    pub async fn disconnect_silent_peers(&self) {
        let received = |connection: &Connection| connection.stats().udp_rx.datagrams;
        let call = |connection: Connection| {
            let before = received(&connection);
            // QUIC acknowledges it, although the peer never reads it.
            connection.send_datagram(Bytes::from_static(&[0])).ok().map(|()| (connection, before))
        };
        let known = self.relaying_peers.0.lock().clone();
        let mut silent: Vec<(Connection, u64)> = known.into_iter().filter_map(call).collect();
        let end = Instant::now() + ANSWER_TIMEOUT;
        while !silent.is_empty() && Instant::now() < end {
            sleep(POLL).await;
            silent.retain(|(connection, before)| {
                connection.close_reason().is_none() && received(connection) == *before
            });
        }
        for (connection, _) in silent {
            connection.close(VarInt::from_u32(0), b"The peer does not answer.");
        }
    }
}
