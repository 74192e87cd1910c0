//! Requests between members, each with one answer. Their meaning is not known here.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use quinn::{RecvStream, SendStream};
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use crate::frames;
use crate::mesh::{Mesh, kind};

/// How long a server waits for an answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

impl Mesh {
    /// Whether the connection for requests to a peer is open. `None` if there has been none.
    pub fn is_open(&self, number: u64) -> Option<bool> {
        self.dialer.is_open(&self.address_of(number)?)
    }

    /// The round-trip time to a peer, if it is connected.
    pub fn round_trip(&self, number: u64) -> Option<Duration> {
        self.dialer.round_trip(&self.address_of(number)?)
    }

    /// Sends a request to a peer, and waits briefly for the answer. The error has the kind `Unsupported` if the peer
    /// is running but gives none, for example because it is an earlier version.
    pub async fn request(&self, number: u64, request: &[u8]) -> io::Result<Bytes> {
        self.request_within(ANSWER_TIMEOUT, number, request).await
    }

    /// The same for a request that may take longer.
    pub async fn request_within(&self, limit: Duration, number: u64, request: &[u8]) -> io::Result<Bytes> {
        let (mut output, mut input) = self.stream(number, kind::REQUEST).await.map_err(io::Error::other)?;
        let exchange = async {
            frames::write(&mut output, request).await?;
            drop(output);
            let answer = frames::read(&mut input).await;
            read_end(input).await;
            answer.ok_or_else(|| match self.is_open(number) {
                Some(true) => io::ErrorKind::Unsupported.into(),
                _ => io::ErrorKind::NotConnected.into(),
            })
        };
        timeout(limit, exchange).await?
    }
}

/// Answers a peer.
pub(crate) async fn serve(mesh: &Mesh, mut output: SendStream, mut input: RecvStream) {
    let (Some(host), Some(request)) = (mesh.host(), frames::read(&mut input).await) else { return };
    // Its panics are logged, and the peer gets no answer.
    if let Ok(Some(answer)) = spawn_blocking(move || host.handle_request(&request)).await {
        drop(frames::write(&mut output, &answer).await);
    }
    drop(output);
    read_end(input).await;
}

/// Waits for the end of a stream. Dropping it earlier would send another packet.
async fn read_end(mut input: RecvStream) {
    // Not `read_to_end`, which reads out of order: it would count a retransmitted copy of the frame again, and Quinn's
    // flow control would underflow.
    drop(input.read(&mut [0]).await);
}
