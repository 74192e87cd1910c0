//! Connections of a gateway to the servers of the cluster, as members and proxies both open them.

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;

use photondb_driver::{Origin, Pipe};
use photondb_gateway::Link;
use photondb_mesh::{Attempt, Leader, Mesh, RelayKind, RelayStream};
use photondb_router::LEADER_TIMEOUT;
use photondb_server::HttpRelay;
use photondb_server::protocol::Stream;
use tokio::io::{AsyncRead, AsyncWrite, DuplexStream, copy_bidirectional, duplex, split};
use tokio::time::timeout;

/// Number of bytes that can wait between two tasks that relay a client.
const WAITING_BYTES_MAX: usize = 64 * 1024;

/// The two directions of a connection to a server.
pub(crate) struct Halves {
    input: Box<dyn AsyncRead + Send + Unpin>,
    output: Box<dyn AsyncWrite + Send + Unpin>,
    is_remote: bool,
}

impl Halves {
    /// The connection, with the event that makes it useless.
    pub(crate) fn until(self, replaced: impl Future<Output = ()> + Send + 'static) -> Link {
        Link {
            input: self.input,
            output: self.output,
            replaced: Box::pin(replaced),
            is_remote: self.is_remote,
        }
    }
}

impl From<Pipe> for Halves {
    fn from(pipe: Pipe) -> Self {
        let (input, output) = split(pipe);
        Self { input: Box::new(input), output: Box::new(output), is_remote: false }
    }
}

impl From<RelayStream> for Halves {
    fn from(stream: RelayStream) -> Self {
        let (input, output) = stream.into_inner();
        Self { input: Box::new(input), output: Box::new(output), is_remote: true }
    }
}

/// Creates a connection between two tasks.
pub(crate) fn task_stream() -> (DuplexStream, DuplexStream) {
    duplex(WAITING_BYTES_MAX)
}

/// Connects a client to the leader, and waits until there is one that accepts it. `connect_locally` is called if this
/// server leads.
pub(crate) async fn to_leader(
    mesh: &Mesh,
    origin: Origin,
    client: SocketAddr,
    ticket: &[u8],
    connect_locally: impl Fn() -> Option<Pipe> + Sync,
) -> Link {
    let kind = match origin {
        Origin::Driver => RelayKind::Driver,
        Origin::OtherProtocol => RelayKind::Queries,
    };
    let connect_locally = &connect_locally;
    let attempt = |leader| -> Attempt<'_, Halves> {
        Box::pin(async move {
            match leader {
                Leader::Peer(peer) => mesh.open_relay(peer, kind, client, ticket).await.map(Halves::from),
                _ => connect_locally().map(Halves::from).ok_or_else(|| io::ErrorKind::NotConnected.into()),
            }
        })
    };
    let (halves, leader) = mesh.with_leader(attempt).await;
    halves.until(mesh.until_replaced(leader))
}

/// Connects a client to the HTTP endpoint of the leader. A proxy prefers a follower. `None` if there is no leader for too long, or if this server leads.
pub(crate) async fn to_http_endpoint(mesh: &Mesh, relay: HttpRelay) -> Option<Box<dyn Stream>> {
    let kind = if relay.is_decrypted { RelayKind::DecryptedHttp } else { RelayKind::Http };
    if let Some(follower) = mesh.contact()
        && let Ok(stream) = mesh.open_relay(follower, kind, relay.client, &[]).await
    {
        return Some(Box::new(stream));
    }
    let attempt = |leader| -> Attempt<'_, Option<RelayStream>> {
        Box::pin(async move {
            let Leader::Peer(peer) = leader else { return Ok(None) };
            match mesh.open_relay(peer, kind, relay.client, &[]).await {
                // The servers require certificates of clients, which this proxy cannot vouch for.
                Err(error) if relay.is_decrypted && error.kind() == io::ErrorKind::Unsupported => Ok(None),
                opened => opened.map(Some),
            }
        })
    };
    let (stream, leader) = timeout(LEADER_TIMEOUT, mesh.with_leader(attempt)).await.ok()?;
    Some(Box::new(close_when(stream?, Box::pin(mesh.until_replaced(leader)))))
}

/// Closes a stream at an event. The stream to a failed server would otherwise stay open for seconds.
fn close_when(mut stream: RelayStream, event: Pin<Box<dyn Future<Output = ()> + Send>>) -> DuplexStream {
    let (near, mut far) = task_stream();
    tokio::spawn(async move {
        tokio::select! {
            // The client notices errors, too.
            result = copy_bidirectional(&mut far, &mut stream) => drop(result),
            () = event => {}
        }
    });
    near
}
