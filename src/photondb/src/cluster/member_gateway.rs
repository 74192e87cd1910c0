//! The way of HTTP and Cap'n Proto clients to the leader of the cluster.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use photondb_cluster::Mesh;
use photondb_gateway::{Servers, accepts_old_data, is_feed, is_read_of_tables, serve_logged_in};
use photondb_http::Leader;
use photondb_server::BoxFuture;
use photondb_server::protocol::{Gateway, Stream};
use tokio::io::duplex;
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// Number of bytes that can wait between a client's thread and the gateway.
const WAITING_BYTES_MAX: usize = 64 * 1024;

/// How long a login or a query waits for a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// The gateway of this server. Cap'n Proto clients have threads of their own, but connections between servers belong to
/// the main runtime.
pub(super) struct MemberGateway {
    mesh: Arc<Mesh>,
    runtime: Handle,
}

impl MemberGateway {
    /// Must be called within the main runtime.
    pub(super) fn new(mesh: &Arc<Mesh>) -> Self {
        Self { mesh: Arc::clone(mesh), runtime: Handle::current() }
    }
}

impl Gateway for MemberGateway {
    fn connect(&self, client: SocketAddr, ticket: Bytes) -> Box<dyn Stream> {
        let (own, other) = duplex(WAITING_BYTES_MAX);
        let mesh = Arc::clone(&self.mesh);
        self.runtime.spawn(async move {
            if let Err(error) = serve_logged_in(other, client, ticket, mesh.as_ref()).await {
                tracing::debug!(%client, %error, "connection ended");
            }
        });
        Box::new(own)
    }

    fn catch_up(&self) -> BoxFuture<'_, bool> {
        let mesh = Arc::clone(&self.mesh);
        // The task ends with the set, when the client disconnects.
        let mut tasks = JoinSet::new();
        tasks.spawn_on(async move { mesh.catch_up().await }, &self.runtime);
        Box::pin(async move { timeout(LEADER_TIMEOUT, tasks.join_next()).await.is_ok() })
    }

    fn prepare(&self, query: Bytes) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let runs_here = is_feed(&query) || is_read_of_tables(&query);
            runs_here && (accepts_old_data(&query) || self.catch_up().await)
        })
    }
}

impl Leader for MemberGateway {
    fn connect(&self, client: SocketAddr) -> BoxFuture<'_, Option<Box<dyn Stream>>> {
        Box::pin(async move { Some(Box::new(self.mesh.connect_http(client).await?) as Box<dyn Stream>) })
    }

    fn is_majority_lost(&self) -> bool {
        self.mesh.is_majority_lost()
    }

    fn load_metadata(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.mesh.refresh())
    }
}
