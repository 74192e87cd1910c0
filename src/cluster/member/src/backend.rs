//! The backend of a member: its read replica, the database of its term, and the way to the leader.

use std::future::pending;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::RwLock;
use photondb_driver::{DriverHost, Origin};
use photondb_gateway::{Link, ServerInfo, Servers, serve_logged_in};
use photondb_mesh::{Leader, Mesh};
use photondb_router::{GroupState, Outage};
use photondb_server::database::{FeedUsage, OpenDatabase};
use photondb_server::procedures::Call;
use photondb_server::protocol::{ClientQuery, ClientSession, QueryError, QueryReply, Stream, Ticket};
use photondb_server::records::RecordChange;
use photondb_server::routing::{Group, Term, dispatch_in};
use photondb_server::{Backend, BoxFuture, ClusterAccess, HttpRelay};
use tokio::runtime::Handle;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::leading::Leading;
use crate::lease_grantor::LeaseGrantor;
use crate::links::{self, Halves, task_stream};
use crate::peer_monitor::PeerMonitor;
use crate::read_barrier::ReadBarrier;
use crate::read_replica::ReadReplica;
use crate::requests::{CallRequest, QueryRequest, RecordsRequest};
use crate::standing::Standing;

/// How long a login or a health check waits for the latest changes.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// How long records wait for a leader.
const RECORDS_TIMEOUT: Duration = Duration::from_secs(5);

/// The backend of a member.
pub(crate) struct MemberBackend {
    this: Weak<Self>,
    pub(crate) mesh: Arc<Mesh>,
    pub(crate) peers: Arc<PeerMonitor>,
    /// The runtime to which the connections between servers belong. Some protocols have threads of their own.
    runtime: Handle,
    barrier: ReadBarrier,
    pub(crate) standing: Arc<Standing>,
    /// Set before the first client is served.
    pub(crate) read_replica: OnceLock<Arc<ReadReplica>>,
    /// Runs the frames of drivers on the read replica. Removed in the end, because it refers to this backend.
    pub(crate) replica_host: RwLock<Option<DriverHost>>,
    /// The writable database, while this server leads.
    leading: RwLock<Option<Arc<Leading>>>,
    /// Notified when `leading` has changed.
    term_changes: watch::Sender<()>,
}

impl MemberBackend {
    /// Must be called within the runtime of the mesh.
    pub(crate) fn new(mesh: Arc<Mesh>, peers: Arc<PeerMonitor>) -> Arc<Self> {
        Arc::new_cyclic(|this| Self {
            this: this.clone(),
            mesh,
            peers,
            runtime: Handle::current(),
            barrier: ReadBarrier::default(),
            standing: Arc::default(),
            read_replica: OnceLock::new(),
            replica_host: RwLock::default(),
            leading: RwLock::default(),
            term_changes: watch::Sender::new(()),
        })
    }

    /// The writable database, if this server leads.
    pub(crate) fn leading(&self) -> Option<Arc<Leading>> {
        self.leading.read().clone()
    }

    /// Sends new queries to the database of a term.
    pub(crate) fn begin_term(&self, leading: Leading, leases: Arc<LeaseGrantor>) {
        self.peers.lease.recall();
        leases.protect(&leading.database.catalog);
        self.peers.lead(Some((&*leading.database, leases)));
        *self.leading.write() = Some(Arc::new(leading));
        self.mesh.set_leader(Leader::Local);
        self.term_changes.send_replace(());
    }

    /// Sends new queries to another leader, or lets them wait for one. Returns the database of this server's term.
    pub(crate) fn follow(&self, leader: Leader) -> Option<Arc<Leading>> {
        self.mesh.set_leader(leader);
        self.peers.lead(None);
        self.peers.partitions.groups.set_director(None);
        let ended = self.leading.write().take();
        self.term_changes.send_replace(());
        ended
    }

    /// Waits until the read replica has all changes that the leader has now.
    pub(crate) async fn wait_for_changes(&self) {
        let Some(replica) = self.read_replica.get() else { return pending().await };
        replica.note_use();
        if Handle::current().id() == self.runtime.id() {
            return self.barrier.wait(&self.mesh, replica, &self.standing).await;
        }
        let (Some(this), replica) = (self.this.upgrade(), Arc::clone(replica)) else { return };
        // The task ends with the set, when the caller gives up.
        let mut task = JoinSet::new();
        task.spawn_on(
            async move { this.barrier.wait(&this.mesh, &replica, &this.standing).await },
            &self.runtime,
        );
        task.join_next().await;
    }

    /// Gives the read replica the leader's latest users and tables, or else the last ones that this server has received.
    pub(crate) async fn update_replica(&self) {
        let is_current = !self.peers.minority.is_majority_lost()
            && timeout(CATCH_UP_TIMEOUT, self.wait_for_changes()).await.is_ok();
        if let Some(replica) = self.read_replica.get().filter(|_| !is_current) {
            replica.note_use();
            replica.refresh().await;
        }
    }

    /// The same for users, credentials and the definitions of tables only, which a catalog lease keeps current.
    async fn update_credentials(&self) {
        if !self.peers.lease.is_valid() {
            self.update_replica().await;
        }
    }

    /// Why this server must get no clients, although it could answer them.
    pub(crate) fn outside_obstacle(&self) -> Option<&'static str> {
        // A stranger without a certificate must not be able to take a whole cluster out of service.
        if let Some(peer) = self.mesh.foreign_member()
            && (peer.has_certificate || (peer.is_credible && self.mesh.is_alone()))
        {
            return Some("another cluster takes this server for its member");
        }
        self.read_replica.get()?.database.sources.process.conditions.obstacle()
    }

    /// Keeps a catalog lease while that pays. Never returns.
    pub(crate) async fn hold_lease(self: Arc<Self>, own: u64, replica: Arc<ReadReplica>) {
        self.peers.lease.run(own, &self.mesh, &replica, &self.standing, &self.peers.partitions.groups).await;
    }

    /// Opens a connection on which a session forwards its requests.
    pub(crate) fn connect_to_gateway(&self, client: SocketAddr, ticket: &Ticket) -> Box<dyn Stream> {
        let (near, far) = task_stream();
        if let Some(this) = self.this.upgrade() {
            let ticket = ticket.encode().into();
            self.runtime
                .spawn(async move { this.serve_frames(far, client, ticket, Origin::OtherProtocol).await });
        }
        Box::new(near)
    }

    /// Passes the frames of a client that has logged in through the gateway, until it disconnects.
    pub(crate) async fn serve_frames(
        &self,
        stream: impl Stream,
        client: SocketAddr,
        ticket: Bytes,
        origin: Origin,
    ) {
        if let Err(error) = serve_logged_in(stream, client, ticket, &Routes { backend: self, origin }).await {
            tracing::debug!(%client, %error, "connection ended");
        }
    }
}

impl Group for MemberBackend {
    fn state(&self) -> GroupState {
        let state = self.standing.group_state(self.mesh.leader(), self.peers.minority.is_majority_lost());
        GroupState {
            has_catalog_lease: self.peers.partitions.groups.exist() && self.peers.lease.is_valid(),
            is_second_database: self.mesh.is_second_database(),
            ..state
        }
    }

    fn enter_term(&self) -> Option<Term> {
        // The guard is taken under the lock, so that a handover cannot miss it.
        let current = self.leading.read();
        let leading = Arc::clone(current.as_ref()?);
        let in_flight = leading.drivers.enter();
        let database = leading.database.components();
        let end = async move {
            leading.drivers.stopped().await;
            drop(in_flight);
        };
        Some(Term { database, end: Box::pin(end) })
    }

    fn term_changes(&self) -> Option<watch::Receiver<()>> {
        Some(self.term_changes.subscribe())
    }

    fn replica(&self) -> Option<Arc<OpenDatabase>> {
        let replica = self.read_replica.get()?;
        replica.note_use();
        Some(replica.database.components())
    }

    fn until_caught_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.wait_for_changes())
    }

    fn until_behind(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.standing.until_behind())
    }
}

impl Backend for MemberBackend {
    fn run<'a>(
        &'a self,
        session: &'a ClientSession,
        query: ClientQuery,
    ) -> BoxFuture<'a, Result<QueryReply, QueryError>> {
        Box::pin(async move { dispatch_in(self, &mut QueryRequest::new(self, session, query)).await })
    }

    fn call<'a>(
        &'a self,
        session: &'a ClientSession,
        call: Call,
    ) -> BoxFuture<'a, Result<Bytes, QueryError>> {
        Box::pin(async move { dispatch_in(self, &mut CallRequest { backend: self, session, call }).await })
    }

    fn database(&self) -> Option<Arc<OpenDatabase>> {
        let writable = self.leading().map(|leading| leading.database.components());
        writable.or_else(|| Some(self.read_replica.get()?.database.components()))
    }

    fn group(&self) -> Option<&dyn Group> {
        Some(self)
    }

    fn feed_database(&self) -> Option<Arc<OpenDatabase>> {
        let replica = self.read_replica.get()?;
        replica.note_use();
        replica.load_metadata();
        Some(replica.database.components())
    }

    fn feed_usage(&self) -> FeedUsage {
        self.read_replica.get().map(|replica| replica.database.feeds.usage()).unwrap_or_default()
    }

    fn catch_up(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.leading.read().is_none() {
                self.update_replica().await;
            }
        })
    }

    fn catch_up_credentials(&self) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            if self.leading.read().is_none() {
                self.update_credentials().await;
            }
        })
    }

    fn check_ready(&self) -> BoxFuture<'_, Result<(), &'static str>> {
        Box::pin(async move {
            if self.peers.minority.is_majority_lost() {
                return Err(if self.state().outage() == Outage::CutOff {
                    "cut off from the leader"
                } else {
                    "no quorum"
                });
            }
            if let Some(obstacle) = self.outside_obstacle() {
                return Err(obstacle);
            }
            let confirmed = async {
                match self.leading() {
                    Some(_) => drop(self.mesh.read_index().await),
                    None => self.wait_for_changes().await,
                }
            };
            timeout(CATCH_UP_TIMEOUT, confirmed).await.map_err(|_| match self.mesh.leader() {
                Leader::Unknown => "no leader",
                Leader::Local => "no quorum",
                Leader::Peer(_) => "not caught up with the leader",
            })?;

            // Only the start counts. Otherwise, a new table would take all its servers out of a load balancer at once.
            if !self.standing.has_been_ready() && self.peers.partitions.groups.may_exist() {
                return Err("not caught up with its partitions");
            }
            self.standing.obstacle().map_or(Ok(()), Err)
        })
    }

    fn cluster(&self) -> Option<&dyn ClusterAccess> {
        Some(self)
    }
}

impl ClusterAccess for MemberBackend {
    fn serve_driver(&self, stream: Box<dyn Stream>, client: SocketAddr) -> BoxFuture<'_, io::Result<()>> {
        Box::pin(async move {
            photondb_gateway::serve(stream, client, &Routes { backend: self, origin: Origin::Driver }).await
        })
    }

    fn connect_http(&self, relay: HttpRelay) -> BoxFuture<'_, Option<Box<dyn Stream>>> {
        Box::pin(async move {
            if self.peers.minority.is_majority_lost() {
                return None;
            }
            links::to_http_endpoint(&self.mesh, relay).await
        })
    }

    fn store_records(&self, changes: Vec<RecordChange>) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            let mut request = RecordsRequest { backend: self, changes };
            matches!(timeout(RECORDS_TIMEOUT, dispatch_in(self, &mut request)).await, Ok(Ok(())))
        })
    }
}

/// The servers as the gateway of one client sees them.
struct Routes<'a> {
    backend: &'a MemberBackend,
    origin: Origin,
}

impl Servers for Routes<'_> {
    fn info(&self) -> Option<ServerInfo> {
        Some(self.backend.peers.describe())
    }

    async fn leader(&self, client: SocketAddr, ticket: &[u8]) -> Link {
        let connect_locally = || {
            Some(self.backend.leading()?.drivers.connect(client, Bytes::copy_from_slice(ticket), self.origin))
        };
        links::to_leader(&self.backend.mesh, self.origin, client, ticket, connect_locally).await
    }

    fn state(&self) -> GroupState {
        self.backend.state()
    }

    fn partitions(&self) -> Option<photondb_gateway::AcceptsWrites<'_>> {
        self.backend.peers.partitions.accepts_writes()
    }

    async fn until_disconnected(&self, ticket: &[u8]) -> &'static str {
        // The sessions of other protocols have leases of their own.
        let replica = self.backend.read_replica.get().filter(|_| self.origin == Origin::Driver);
        let Some(replica) = replica else { return pending().await };
        if self.backend.leading().is_none() {
            // A disconnection from before the login must not arrive later.
            self.backend.update_credentials().await;
        }
        replica.database.sources.process.until_disconnected(ticket).await
    }

    async fn feeds(&self, client: SocketAddr, ticket: &[u8]) -> Link {
        // The user may be new.
        self.backend.update_credentials().await;
        let connect = |host: &DriverHost| host.connect(client, Bytes::copy_from_slice(ticket), self.origin);
        let pipe = self.backend.replica_host.read().as_ref().map(connect);
        // Without a host, the server is stopping and closes the client's connection.
        let Some(pipe) = pipe else { return pending().await };
        Halves::from(pipe).until(pending())
    }

    async fn catch_up(&self) {
        self.backend.wait_for_changes().await;
    }

    async fn until_delivered(&self) {
        if let Some(replica) = self.backend.read_replica.get() {
            replica.until_delivered().await;
        }
    }

    async fn until_behind(&self) {
        self.backend.standing.until_behind().await;
    }

    async fn until_majority_lost(&self) {
        self.backend.peers.minority.until_majority_lost().await;
    }
}
