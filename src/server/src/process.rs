//! The state that all databases and servers of a process share. In a cluster, it outlives elections.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Instant, SystemTime};

use parking_lot::{Mutex, RwLock};
use photondb_base::TableId;
use photondb_base::progress::Tracker;
use photondb_exec::{MemoryPool, RestrictedLimits, ServerTimeout, TransactionLimits, TransactionMetrics};
use photondb_feed::limits::DISK_BYTES_DEFAULT;
use photondb_storage::{Engine, Statistics};
use photondb_table::Shards;

use crate::SERVER_VERSION;
use crate::access::{AccessOptions, Network};
use crate::audit::AuditLog;
use crate::auth::{Mailer, Revocations};
use crate::box_future::BoxFuture;
use crate::conditions::Conditions;
use crate::connections::Connections;
use crate::context::Context;
use crate::database::{CacheSize, DatabaseOptions, memory_bytes};
use crate::disclosure::without_secrets;
use crate::durability::LogWaits;
use crate::history::History;
use crate::jobs::Jobs;
use crate::limits::{CONNECTIONS_MAX, LOST_FEEDS_MAX};
use crate::live_queries::{LIVE_QUERIES_REPORT, LiveQueries};
use crate::log_book::LogBook;
use crate::metrics::Metrics;
use crate::peers::Peers;
use crate::procedures::{ALL_REPORTS, AllReports, LeaderCall, Procedure, Registry, Report};
use crate::protocol::proxy_limits::{CALLER_LIMITS, CallerLimits};
use crate::protocol_limits::ProtocolLimits;
use crate::sql_text::SqlService;
use crate::sync::SyncClients;

/// Starts work of a protocol that every server does, whichever ports it opens. The future is dropped when the server stops.
pub type ServerTask = dyn Fn(Arc<Context>) -> BoxFuture<'static, ()> + Send + Sync;

/// Returns when a certificate expires, in seconds since 1970. May block.
type CertificateExpiry = dyn Fn() -> Option<u64> + Send + Sync;

/// The jobs, counters, logs and settings of a server. A member of a cluster has one, whichever databases it opens.
pub struct ProcessState {
    /// The running queries, and the slow ones that have ended.
    pub jobs: Arc<Jobs>,
    /// The running commits, definitions, moves and healings.
    pub tracker: Arc<Tracker>,
    /// The memory of all queries.
    pub memory: Arc<MemoryPool>,
    /// Counters for status tables.
    pub activity: Activity,
    /// Counters for metrics.
    pub metrics: Metrics,
    /// Counters of transactions.
    pub transaction_metrics: Arc<TransactionMetrics>,
    /// The limits of transactions that begin from now on.
    pub transaction_limits: Arc<RwLock<TransactionLimits>>,
    /// For how many clients a server has room.
    pub capacity: Capacity,
    /// The limits of restricted users.
    pub restricted_limits: Arc<RwLock<RestrictedLimits>>,
    /// The time limit of queries that set none.
    pub query_timeout: Arc<ServerTimeout>,
    /// The limits of scripts and trees.
    pub protocol_limits: Arc<RwLock<ProtocolLimits>>,
    /// The last log messages.
    pub logs: Arc<LogBook>,
    /// The changes of users, permissions and tables, and the failed logins.
    pub audit: Arc<AuditLog>,
    /// Properties of the process.
    pub facts: ProcessFacts,
    /// The server's addresses, set once it listens.
    pub listeners: RwLock<ListenerFacts>,
    /// The ports for clients, by the names of their protocols.
    pub ports: RwLock<BTreeMap<&'static str, OpenPort>>,
    /// The certificates that an operator has to renew, by the names of their protocols.
    pub certificates: RwLock<BTreeMap<&'static str, Box<CertificateExpiry>>>,
    /// When the last backup began that a client has read to its end, in milliseconds since 1970.
    pub backup_sent_at_ms: Mutex<Option<u64>>,
    /// Limits of connections and queries, for servers that are started from now on.
    pub access: RwLock<AccessOptions>,
    /// The networks whose header `X-Forwarded-For` is believed, for connections from now on.
    pub trusted_proxies: RwLock<Arc<[Network]>>,
    /// The connected replicas of applications.
    pub(crate) sync_clients: Arc<SyncClients>,
    /// The names of the connections that rows end with.
    pub(crate) presence: crate::presence::Reporter,
    /// The open connections of clients.
    pub connections: Arc<Connections>,
    /// The open subscriptions of SQL.
    pub live_queries: Arc<LiveQueries>,
    /// The procedures of protocols.
    pub procedures: Registry<dyn Procedure>,
    /// What protocols answer when a client asks all servers.
    pub reports: Registry<Report>,
    /// The calls of protocols that wait instead of reading documents.
    pub leader_calls: Registry<dyn LeaderCall>,
    /// The tasks of servers that are started from now on.
    pub tasks: Registry<ServerTask>,
    /// What these tasks report.
    pub conditions: Arc<Conditions>,
    /// The functions, analyzers and kinds of indexes of the program. Must be set before a database is opened.
    pub extensions: OnceLock<photondb_exec::plugin::Registry>,
    /// Runs SQL for HTTP and the command line, if the build has it.
    pub sql: OnceLock<SqlService>,
    /// Runs the triggers of tables for the other protocols, if the build has SQL.
    pub triggers: OnceLock<crate::database::TriggerService>,
    /// Sends the mails of accounts, if the server has a way to.
    pub mailer: OnceLock<Arc<Mailer>>,
    /// What makes the thumbnails of files, if this build has it.
    pub thumbnails: OnceLock<crate::files::MakeThumbnail>,
    /// What the timers of tables do.
    pub timers: crate::timers::TimerStatus,
    /// The databases for which there are internal sessions.
    pub(crate) internal_databases: Arc<Registry<()>>,
    /// Whether the last round of erasing has left a deleted user or account.
    pub(crate) is_erasure_blocked: AtomicBool,
    /// The leases of logins.
    pub(crate) revocations: Arc<Revocations>,
    pub(crate) log_waits: LogWaits,
    peers: RwLock<Option<Arc<dyn Peers>>>,
    /// The tables of each open database.
    tables: Mutex<Vec<Weak<dyn Shards>>>,
}

/// For how many clients a server has room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Capacity {
    /// Maximum number of connections of all protocols. The limit of open files may lower it.
    pub connections_max: usize,
    /// Maximum number of changefeeds over HTTP that are kept after their connections were lost.
    pub lost_feeds_max: usize,
    /// Maximum size of the temporary files with changes for slow readers of changefeeds, in bytes. They also take at most
    /// half of the free disk space.
    pub feed_spill_bytes_max: u64,
}

impl Default for Capacity {
    fn default() -> Self {
        Self {
            connections_max: CONNECTIONS_MAX,
            lost_feeds_max: LOST_FEEDS_MAX,
            feed_spill_bytes_max: DISK_BYTES_DEFAULT,
        }
    }
}

/// Properties of the server's process.
#[derive(Clone, Debug)]
pub struct ProcessFacts {
    /// The command line.
    pub arguments: Vec<String>,
    /// The version, in the format that RethinkDB's tools expect.
    pub version: String,
    /// The size that the server chooses for its page cache, in bytes.
    pub automatic_cache_bytes: u64,
    /// Memory of the machine or the container in megabytes, if known.
    pub memory_megabytes: Option<f64>,
    /// The host name.
    pub host_name: String,
}

/// A port on which the server accepts clients.
#[derive(Clone, Copy, Debug)]
pub struct OpenPort {
    /// The number of the port.
    pub port: u16,
    /// Whether clients must use TLS.
    pub uses_tls: bool,
}

/// The server's addresses, known once it listens.
#[derive(Clone, Debug, Default)]
pub struct ListenerFacts {
    /// The port of the driver protocol.
    pub driver_port: u16,
    /// The HTTP port, if HTTP is enabled.
    pub http_port: Option<u16>,
    /// The addresses on which the server listens.
    pub addresses: Vec<SocketAddr>,
    /// The port for the other servers of a cluster.
    pub cluster_port: Option<u16>,
    /// The hosts and ports at which the other servers reach this one.
    pub cluster_addresses: Vec<(String, u16)>,
}

impl ProcessState {
    /// Creates the state of a server that has just started.
    pub fn new(options: &DatabaseOptions) -> Arc<Self> {
        let process = Arc::new(Self {
            jobs: Arc::default(),
            tracker: Arc::default(),
            memory: Arc::new(MemoryPool::new(options.query_memory.limits())),
            activity: Activity::default(),
            metrics: Metrics::default(),
            transaction_metrics: Arc::default(),
            transaction_limits: Arc::new(RwLock::new(options.transaction_limits)),
            capacity: options.capacity,
            restricted_limits: Arc::new(RwLock::new(options.restricted_limits)),
            query_timeout: Arc::default(),
            protocol_limits: Arc::new(RwLock::new(options.protocol_limits)),
            logs: Arc::clone(&options.logs),
            audit: Arc::default(),
            facts: ProcessFacts::read(),
            listeners: RwLock::default(),
            ports: RwLock::default(),
            certificates: RwLock::default(),
            backup_sent_at_ms: Mutex::default(),
            access: RwLock::new(options.access.clone()),
            trusted_proxies: RwLock::new(options.trusted_proxies.as_slice().into()),
            connections: Arc::default(),
            sync_clients: Arc::default(),
            presence: crate::presence::Reporter::default(),
            live_queries: Arc::default(),
            procedures: Registry::default(),
            reports: Registry::default(),
            leader_calls: Registry::default(),
            tasks: Registry::default(),
            conditions: Arc::default(),
            extensions: OnceLock::new(),
            sql: OnceLock::new(),
            triggers: OnceLock::new(),
            mailer: OnceLock::new(),
            thumbnails: OnceLock::new(),
            timers: crate::timers::TimerStatus::default(),
            internal_databases: Arc::default(),
            is_erasure_blocked: AtomicBool::new(false),
            revocations: Arc::default(),
            log_waits: LogWaits::default(),
            peers: RwLock::default(),
            tables: Mutex::default(),
        });
        process.query_timeout.set(options.query_timeout);
        if options.audit_log {
            process.audit.turn_on();
        }

        let live_queries = Arc::clone(&process.live_queries);
        process.reports.register(LIVE_QUERIES_REPORT, Arc::new(move |request| live_queries.report(request)));
        process.procedures.register(ALL_REPORTS, Arc::new(AllReports(Arc::downgrade(&process))));
        process.register_disconnections();
        process.register_account_calls();
        process.register_sync();
        process.register_presence();
        process.register_files();
        process.register_timers();
        process.leader_calls.register(CALLER_LIMITS, Arc::new(CallerLimits));
        process
    }

    /// The other servers, if there is a cluster.
    pub fn peers(&self) -> Option<Arc<dyn Peers>> {
        self.peers.read().clone()
    }

    /// The figures of a database's engine, together with those of this server's replicas of partitioned tables.
    pub fn storage_statistics(&self, engine: &dyn Engine) -> Statistics {
        let root = engine.statistics();
        self.peers().map_or(root, |peers| peers.storage_statistics(root))
    }

    /// Sets the other servers. They may refer to this state, so they have to be removed in the end.
    pub fn set_peers(&self, peers: Option<Arc<dyn Peers>>) {
        *self.peers.write() = peers;
    }

    /// Includes the tables of a database in [`ProcessState::rows_read`] while they are open.
    pub(crate) fn add_tables(&self, tables: &Arc<dyn Shards>) {
        let mut all = self.tables.lock();
        all.retain(|tables| tables.strong_count() > 0);
        all.push(Arc::downgrade(tables));
    }

    /// Number of rows that all open databases, and the replicas of partitions, have read from a table.
    pub(crate) fn rows_read(&self, table: TableId) -> u64 {
        let all: Vec<Arc<dyn Shards>> = self.tables.lock().iter().filter_map(Weak::upgrade).collect();
        let in_root: u64 =
            all.iter().filter_map(|tables| tables.statistics(table).ok()).map(|table| table.rows_read).sum();
        in_root + self.peers().map_or(0, |peers| peers.rows_scanned(table))
    }
}

/// The command line, if the program has published it.
static ARGUMENTS: OnceLock<Vec<String>> = OnceLock::new();

impl ProcessFacts {
    /// Shows a command line in `server_status`, without the values of the server's secret flags. Programs that embed
    /// the database have other secrets, so there is none by default.
    pub fn publish_arguments(words: impl Iterator<Item = String>) {
        ARGUMENTS.get_or_init(|| without_secrets(words));
    }

    fn read() -> Self {
        let host_name = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        Self {
            arguments: ARGUMENTS.get().cloned().unwrap_or_default(),
            version: format!("rethinkdb {SERVER_VERSION} (PhotonDB {})", env!("CARGO_PKG_VERSION")),
            automatic_cache_bytes: CacheSize::Automatic.bytes(),
            memory_megabytes: memory_bytes().map(|bytes| (bytes / (1024 * 1024)) as f64),
            host_name: host_name.trim().to_owned(),
        }
    }
}

/// Counters of the server's activity.
#[derive(Debug)]
pub struct Activity {
    started: Instant,
    started_at: SystemTime,
    queries_total: AtomicU64,
    /// Measurements of the last day.
    pub history: History,
}

impl Default for Activity {
    fn default() -> Self {
        Self {
            started: Instant::now(),
            started_at: SystemTime::now(),
            queries_total: AtomicU64::new(0),
            history: History::default(),
        }
    }
}

impl Activity {
    /// When the server started.
    pub fn started_at(&self) -> SystemTime {
        self.started_at
    }

    /// Seconds since the server started.
    pub fn uptime_seconds(&self) -> f64 {
        self.started.elapsed().as_secs_f64()
    }

    /// Number of queries that this server has run since the start.
    pub fn queries_total(&self) -> u64 {
        self.queries_total.load(Ordering::Relaxed)
    }

    /// Counts a query.
    #[inline]
    pub fn count_query(&self) {
        self.queries_total.fetch_add(1, Ordering::Relaxed);
    }
}
