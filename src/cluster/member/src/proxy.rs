//! A server without data, which forwards the queries of its clients to the members of a cluster.

use std::future::{pending, ready};
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::{Arc, Weak};
use std::thread::sleep;
use std::time::{Duration, Instant};

use bytes::Bytes;
use photondb_driver::Origin;
use photondb_gateway::{Link, ServerInfo, Servers, serve_logged_in};
use photondb_mesh::{
    Attempt, ClusterError, Credentials, Identity as Certificate, Leader, Mesh, RelayKind, status,
};
use photondb_router::{GroupState, LEADER_TIMEOUT};
use photondb_server::database::{DatabaseOptions, OpenDatabase};
use photondb_server::procedures::Call;
use photondb_server::protocol::{
    ClientQuery, ClientSession, Identity, LoginError, Password, QueryError, QueryReply, ScramClient,
    ScramLogin, Stream, Ticket,
};
use photondb_server::records::RecordChange;
use photondb_server::routing::Group;
use photondb_server::{
    Backend, BoundListener, BoxFuture, ClusterAccess, Context, HttpRelay, ProcessState, Server,
};
use tokio::io::AsyncReadExt;
use tokio::runtime::Handle;
use tokio::sync::Notify;
use tokio::time::timeout;
use uuid::Uuid;

use crate::error::MemberError;
use crate::links::{self, Halves, task_stream};
use crate::options::{ProxyOptions, REACH_TIMEOUT, shared_credentials};
use crate::standing::leadership;
use crate::{peer_login, peer_scram};

/// Pause between two attempts to reach a cluster.
const RETRY_PAUSE: Duration = Duration::from_millis(300);
/// How long a proxy that stops waits for the requests of its clients.
const REQUESTS_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a new HTTPS client waits until the proxy knows whether it may decrypt its requests.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);

/// A proxy that has found its cluster.
pub struct Proxy {
    credentials: Credentials,
    /// The servers that it knew at its start.
    addresses: Vec<String>,
}

impl Proxy {
    /// Connects to a cluster. Must not be called within a runtime.
    pub fn open(options: &ProxyOptions) -> Result<Self, MemberError> {
        let shared = shared_credentials(options.certificate.as_ref(), options.secret.as_deref())?;
        let credentials = match (&options.token, shared) {
            (Some(token), _) => Credentials::Token(Certificate::of_proxy_token(token)?),
            (None, Some(Credentials::Member(_, authority))) => Credentials::Token(authority.proxy()?),
            (None, Some(provided)) => provided,
            (None, None) => {
                let text = "a proxy needs a token, which `photondb cluster token --proxy` prints, the secret of the cluster, or certificate files";
                return Err(MemberError::Cluster(text.to_owned()));
            }
        };
        let end = Instant::now() + REACH_TIMEOUT;
        let mut problem = "a proxy needs the address of a server".to_owned();
        while Instant::now() < end && !options.join.is_empty() {
            for address in &options.join {
                match status(&credentials, address) {
                    Ok(members) => {
                        let addresses = members.into_iter().map(|member| member.member.address).collect();
                        return Ok(Self { credentials, addresses });
                    }
                    Err(error @ ClusterError::Certificate(_)) => return Err(error.into()),
                    Err(error) => problem = error.to_string(),
                }
            }
            sleep(RETRY_PAUSE);
        }
        Err(MemberError::Alone(problem))
    }

    /// Serves clients until `stop` ends. `ready` is called when it has begun. `reload` reloads the certificates.
    pub fn serve<'a>(
        self,
        listeners: Vec<BoundListener>,
        ready: &'a mut (dyn FnMut() + Send),
        reload: &'a Notify,
        mut stop: Pin<&'a mut (dyn Future<Output = ()> + Send)>,
    ) -> BoxFuture<'a, Result<(), MemberError>> {
        Box::pin(async move {
            let mesh = Mesh::proxy(&self.credentials, self.addresses)?;
            let (id, runtime) = (Uuid::new_v4(), Handle::current());
            let process = ProcessState::new(&DatabaseOptions::in_memory());
            let backend = Arc::new_cyclic(|this| ProxyBackend {
                this: this.clone(),
                mesh,
                id,
                runtime,
                process: Arc::clone(&process),
            });
            let server = Server::start(Context::new(process, backend, 0), listeners);
            ready();
            loop {
                tokio::select! {
                    () = reload.notified() => server.reload_certificates(),
                    () = &mut stop => break,
                }
            }
            drop(timeout(REQUESTS_TIMEOUT, server.stop()).await);
            Ok(())
        })
    }
}

/// The backend of a proxy. Changefeeds run on a follower, so that they survive elections, and all else on the leader.
struct ProxyBackend {
    this: Weak<Self>,
    mesh: Arc<Mesh>,
    id: Uuid,
    /// The runtime to which the connections between servers belong.
    runtime: Handle,
    process: Arc<ProcessState>,
}

impl ProxyBackend {
    fn connect_to_gateway(&self, client: SocketAddr, ticket: &Ticket) -> Box<dyn Stream> {
        let (near, far) = task_stream();
        if let Some(backend) = self.this.upgrade() {
            let ticket = ticket.encode().into();
            self.runtime.spawn(async move {
                let routes = Routes { backend: &backend, origin: Origin::OtherProtocol };
                if let Err(error) = serve_logged_in(far, client, ticket, &routes).await {
                    tracing::debug!(%client, %error, "connection ended");
                }
            });
        }
        Box::new(near)
    }
}

/// Has the leader check a login.
async fn log_in(mesh: &Mesh, request: &[u8], client: SocketAddr) -> Result<Identity, LoginError> {
    let attempt = |leader| -> Attempt<'_, Result<Identity, LoginError>> {
        Box::pin(async move {
            let Leader::Peer(peer) = leader else { return Err(io::ErrorKind::NotConnected.into()) };
            let stream = mesh.open_relay(peer, RelayKind::Login, client, request).await?;
            let mut answer = Vec::new();
            stream.take(peer_login::ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
            peer_login::decode_answer(&answer).ok_or_else(|| io::ErrorKind::InvalidData.into())
        })
    };
    timeout(LEADER_TIMEOUT, mesh.with_leader(attempt)).await.map_err(|_| LoginError::Unavailable)?.0
}

impl Backend for ProxyBackend {
    fn run<'a>(
        &'a self,
        session: &'a ClientSession,
        query: ClientQuery,
    ) -> BoxFuture<'a, Result<QueryReply, QueryError>> {
        Box::pin(session.forward(query, |client, ticket| self.connect_to_gateway(client, &ticket)))
    }

    fn call<'a>(
        &'a self,
        session: &'a ClientSession,
        call: Call,
    ) -> BoxFuture<'a, Result<Bytes, QueryError>> {
        Box::pin(session.forward_call(call, |client, ticket| self.connect_to_gateway(client, &ticket)))
    }

    fn database(&self) -> Option<Arc<OpenDatabase>> {
        None
    }

    fn group(&self) -> Option<&dyn Group> {
        Some(self)
    }

    fn check_ready(&self) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(ready(if self.mesh.has_seen_leader() { Ok(()) } else { Err("no leader") }))
    }

    fn log_in_at_peer<'a>(
        &'a self,
        password: Option<Password<'a>>,
        client: SocketAddr,
    ) -> BoxFuture<'a, Result<Identity, LoginError>> {
        let (mesh, request) = (Arc::clone(&self.mesh), peer_login::encode_request(password));
        let login = self.runtime.spawn(async move { log_in(&mesh, &request, client).await });
        Box::pin(async move { login.await.unwrap_or(Err(LoginError::Stopping)) })
    }

    fn scram_at_peer<'a>(
        &'a self,
        user: &'a str,
        address: SocketAddr,
        client: &'a mut dyn ScramClient,
    ) -> BoxFuture<'a, Result<ScramLogin, LoginError>> {
        Box::pin(peer_scram::log_in(&self.mesh, user, address, client))
    }

    fn cluster(&self) -> Option<&dyn ClusterAccess> {
        Some(self)
    }
}

impl Group for ProxyBackend {
    fn state(&self) -> GroupState {
        GroupState { leader: leadership(self.mesh.leader()), ..GroupState::default() }
    }
}

impl ClusterAccess for ProxyBackend {
    fn serve_driver(&self, stream: Box<dyn Stream>, client: SocketAddr) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            photondb_gateway::serve(stream, client, &Routes { backend: self, origin: Origin::Driver }).await
        })
    }

    fn connect_http(&self, relay: HttpRelay) -> BoxFuture<'_, Option<Box<dyn Stream>>> {
        Box::pin(links::to_http_endpoint(&self.mesh, relay))
    }

    fn may_decrypt_http(&self, client: SocketAddr) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let Some(member) = self.mesh.contact() else { return true };
            let probe =
                timeout(PROBE_TIMEOUT, self.mesh.open_relay(member, RelayKind::DecryptedHttp, client, &[]));
            // If no member answers, this proxy can still report its own health.
            !matches!(probe.await, Ok(Err(error)) if error.kind() == io::ErrorKind::Unsupported)
        })
    }

    /// Only members may store records.
    fn store_records(&self, _changes: Vec<RecordChange>) -> BoxFuture<'_, bool> {
        Box::pin(ready(false))
    }
}

/// The servers as the gateway of one client sees them.
struct Routes<'a> {
    backend: &'a ProxyBackend,
    origin: Origin,
}

impl Servers for Routes<'_> {
    fn info(&self) -> Option<ServerInfo> {
        Some(ServerInfo { id: self.backend.id.to_string(), name: None })
    }

    fn state(&self) -> GroupState {
        self.backend.state()
    }

    async fn leader(&self, client: SocketAddr, ticket: &[u8]) -> Link {
        links::to_leader(&self.backend.mesh, self.origin, client, ticket, || None).await
    }

    async fn feeds(&self, client: SocketAddr, ticket: &[u8]) -> Link {
        let mesh = &self.backend.mesh;
        if let Some(follower) = mesh.contact()
            && let Ok(stream) = mesh.open_relay(follower, RelayKind::Feeds, client, ticket).await
        {
            return Halves::from(stream).until(pending());
        }
        self.leader(client, ticket).await
    }

    async fn until_disconnected(&self, ticket: &[u8]) -> &'static str {
        match self.origin {
            Origin::Driver => self.backend.process.until_disconnected(ticket).await,
            // Their sessions have leases of their own.
            Origin::OtherProtocol => pending().await,
        }
    }

    /// The member that runs a query catches up for it.
    async fn catch_up(&self) {}
}
