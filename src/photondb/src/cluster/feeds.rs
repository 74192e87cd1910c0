//! The changefeeds and reads of a server's clients. They run in a database of their own, which only reads and applies
//! the changes of the leader, so they continue when another server becomes the leader.

use std::sync::Arc;

use parking_lot::RwLock;
use photondb_cluster::{Answerer, FeedServer, Mesh};
use photondb_replica::{Replica, ReplicatedEngine};
use photondb_server::ListenerFacts;
use photondb_storage::{
    Batch, Engine, Headroom, Health, LogHistory, LogMark, LogPosition, LogRecords, MemoryLoan, ScrubReport,
    Snapshot, Statistics, StorageError, WhenReached,
};
use photondb_table::LocalShards;
use tokio::sync::Notify;
use tokio::task::{JoinSet, spawn_blocking};

use super::member_gateway::MemberGateway;
use super::metadata::Metadata;
use super::others::Others;
use super::rpc_port::RpcPort;
use super::{METADATA, MemberError, local_options};
use crate::database::{CommonParts, Database, DatabaseOptions};
use crate::server::{Server, ServerOptions};

/// No server leads in this term, so an engine for it cannot write.
const NO_TERM: u64 = 0;

/// The engine of a member, whose changes also reach its changefeeds.
pub(super) struct FollowedEngine {
    inner: Arc<dyn Engine>,
    follower: RwLock<Option<Arc<Follower>>>,
}

/// The database that follows the leader.
struct Follower {
    database: Database,
    shards: Arc<LocalShards>,
    metadata: Metadata,
    /// Notified when the metadata has changed while the database is used.
    changed: Notify,
    /// Notifies the queries that wait for changes.
    applied: Arc<Notify>,
}

/// The running changefeeds. They end when this is dropped.
pub(super) struct Feeds {
    engine: Arc<FollowedEngine>,
    follower: Arc<Follower>,
    server: Server,
    refresh: Arc<dyn Fn() + Send + Sync>,
    serves_rpc: bool,
    _refreshing: JoinSet<()>,
}

impl Feeds {
    /// Starts running changefeeds. Returns `None` if there is no database yet.
    pub(super) async fn start(
        engine: &Arc<FollowedEngine>,
        replica: &Arc<Replica>,
        mesh: &Arc<Mesh>,
        database: &DatabaseOptions,
        options: &ServerOptions,
        common: &CommonParts,
        configure: &(dyn Fn(&Database) + Send + Sync),
    ) -> Result<Option<(Self, FeedServer)>, MemberError> {
        if !engine.snapshot().trees()?.iter().any(|(tree, _)| *tree == METADATA) {
            return Ok(None);
        }
        let reader = Arc::new(ReplicatedEngine::new(Arc::clone(replica), NO_TERM));
        let (database, common) = (DatabaseOptions { server_name: None, ..database.clone() }, common.clone());
        let opened = spawn_blocking(move || Database::following(reader, &database, common)).await;
        let (database, shards) = opened.map_err(|error| MemberError::Cluster(error.to_string()))??;
        configure(&database);
        let gateway = Arc::new(MemberGateway::new(mesh));
        let options = local_options(options);
        // The leader answers the clients that use TLS.
        let http_port = options.http_port.filter(|_| options.http_tls.is_none());
        let options = ServerOptions { http_port, ..options };
        let mut server = database.serve_as_follower(&options, Arc::clone(&gateway) as _).await?;
        server.set_gateway(gateway);
        server.open_inner_port();
        server.trust_gateway();
        let port = server.driver_port();
        let applied = Arc::<Notify>::default();
        let follower = Arc::new(Follower {
            database,
            shards,
            metadata: Metadata::default(),
            changed: Notify::new(),
            applied: Arc::clone(&applied),
        });
        let weak = Arc::downgrade(&follower);
        follower.shards.check_metadata(Arc::new(move || {
            weak.upgrade().is_none_or(|follower| follower.check_metadata())
        }));
        *engine.follower.write() = Some(Arc::clone(&follower));
        let mut refreshing = JoinSet::new();
        refreshing.spawn(follow(Arc::clone(&follower)));
        let (engine, own) = (Arc::clone(engine), Arc::clone(&follower));
        let refresh: Arc<dyn Fn() + Send + Sync> = Arc::new(move || follower.refresh());
        let known = Arc::clone(&own);
        let is_refreshed = Arc::new(move || known.metadata.is_known());
        let feed_server = FeedServer {
            port,
            http_port: server.http_port(),
            refresh: Arc::clone(&refresh),
            is_refreshed,
            applied,
        };
        let feeds =
            Self { engine, follower: own, server, refresh, serves_rpc: false, _refreshing: refreshing };
        Ok(Some((feeds, feed_server)))
    }
}

impl Feeds {
    /// Runs the changefeeds of the clients that another server of this process has.
    pub(super) fn help(&self, leading: &Server) {
        leading.set_follower(&self.server, &self.refresh);
    }

    /// What answers the questions of other servers.
    pub(super) fn answerer(&self, others: &Arc<Others>, facts: &ListenerFacts) -> Answerer {
        let sources = &self.follower.database.sources;
        others.minority.describe_in(&sources.catalog);
        *sources.listeners.write() = facts.clone();
        *sources.peers.write() = Some(Arc::clone(others) as _);
        let (follower, others) = (Arc::clone(&self.follower), Arc::clone(others));
        Arc::new(move |question| others.answer(&follower.database, || follower.refresh(), question))
    }

    /// Serves Cap'n Proto clients, too.
    pub(super) fn serve_rpc(&mut self, port: RpcPort) {
        self.server.serve_rpc(port);
        self.serves_rpc = true;
    }

    /// Reloads the certificate for these clients.
    pub(super) fn reload_certificate(&self) {
        if self.serves_rpc {
            self.server.reload_certificates();
        }
    }
}

impl Drop for Feeds {
    fn drop(&mut self) {
        *self.engine.follower.write() = None;
    }
}

/// Ends the feeds of tables that the leader has dropped.
async fn follow(follower: Arc<Follower>) {
    loop {
        follower.changed.notified().await;
        let follower = Arc::clone(&follower);
        // Panics are logged, and the next change tries again.
        drop(spawn_blocking(move || follower.refresh()).await);
    }
}

impl Follower {
    fn apply(&self, engine: &dyn Engine, batch: Batch) -> Result<LogPosition, StorageError> {
        let applied = match batch.changes(METADATA) {
            true => self.metadata.change(|| self.shards.apply(engine, batch)),
            false => self.shards.apply(engine, batch),
        };
        self.applied.notify_waiters();
        if !self.metadata.is_known() && self.is_used() {
            self.changed.notify_one();
        }
        applied
    }

    /// Whether the metadata should be loaded before the next query needs it.
    fn is_used(&self) -> bool {
        self.database.sources.activity.queries_total() > 0
    }

    /// Loads the metadata if it has changed.
    fn refresh(&self) {
        self.check_metadata();
    }

    /// Loads the metadata if it has changed. Returns whether that was unnecessary, or has failed.
    fn check_metadata(&self) -> bool {
        self.metadata.load(|| {
            let state = self.database.catalog.reload()?.unwrap_or_else(|| self.database.state());
            self.shards.refresh(|table| state.table_by_id(table).map(|table| table.layout()))?;
            self.database.system_tables.wake_feeds();
            Ok(())
        })
    }
}

impl FollowedEngine {
    pub(super) fn new(inner: Arc<dyn Engine>) -> Self {
        Self { inner, follower: RwLock::default() }
    }
}

impl Engine for FollowedEngine {
    fn append(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        // While the lock is held, changefeeds cannot start and miss this batch.
        match self.follower.read().as_deref() {
            Some(follower) => follower.apply(self.inner.as_ref(), batch),
            None => self.inner.append(batch),
        }
    }

    fn commit(&self, batch: Batch) -> Result<LogPosition, StorageError> {
        self.append(batch)
    }

    fn wait_written(&self, position: LogPosition) -> Result<(), StorageError> {
        self.inner.wait_written(position)
    }

    fn when_written(&self, position: LogPosition, done: WhenReached) {
        self.inner.when_written(position, done);
    }

    fn written(&self) -> LogPosition {
        self.inner.written()
    }

    fn wait_durable(&self, position: LogPosition) -> Result<(), StorageError> {
        self.inner.wait_durable(position)
    }

    fn when_durable(&self, position: LogPosition, done: WhenReached) {
        self.inner.when_durable(position, done);
    }

    fn durable(&self) -> LogPosition {
        self.inner.durable()
    }

    fn applied(&self) -> LogPosition {
        self.inner.applied()
    }

    fn snapshot(&self) -> Arc<dyn Snapshot> {
        self.inner.snapshot()
    }

    fn checkpoint(&self) -> Result<(), StorageError> {
        self.inner.checkpoint()
    }

    fn compact(&self, should_continue: &dyn Fn() -> bool) -> Result<(), StorageError> {
        self.inner.compact(should_continue)
    }

    fn borrow_memory(&self, bytes: u64) -> MemoryLoan {
        self.inner.borrow_memory(bytes)
    }

    fn set_cache_bytes_max(&self, bytes: u64) {
        self.inner.set_cache_bytes_max(bytes);
    }

    fn statistics(&self) -> Statistics {
        self.inner.statistics()
    }

    fn headroom(&self) -> Headroom {
        self.inner.headroom()
    }

    fn health(&self) -> Health {
        self.inner.health()
    }

    fn scrub(&self) -> Result<ScrubReport, StorageError> {
        self.inner.scrub()
    }

    fn log_since(&self, position: LogPosition) -> Result<LogRecords, StorageError> {
        self.inner.log_since(position)
    }

    fn keep_history(&self) -> Result<(), StorageError> {
        self.inner.keep_history()
    }

    fn log_mark(&self, position: LogPosition) -> Result<LogMark, StorageError> {
        self.inner.log_mark(position)
    }

    fn log_after(&self, mark: LogMark) -> Result<LogHistory, StorageError> {
        self.inner.log_after(mark)
    }
}
