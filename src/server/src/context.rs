//! The state that all connections of a server share.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_accounts::Accounts;
use photondb_catalog::{ClusterConfig, Principal, State};
use photondb_exec::{ParseBudget, RestrictedLimits};
use photondb_reql::ReqlError;
use photondb_storage::Snapshot;

use crate::access::Access;
use crate::admission::Admission;
use crate::auth::{AuthStore, accounts};
use crate::backend::Backend;
use crate::database::OpenDatabase;
use crate::limits::WORKERS_MAX;
use crate::process::ProcessState;
use crate::protocol::{Logins, RelayQueue};
use crate::workers::Workers;

/// The state that all connections of a server share. It outlives elections; the databases behind its backend do not.
pub struct Context {
    /// Runs queries.
    pub backend: Arc<dyn Backend>,
    /// Jobs, counters and logs.
    pub process: Arc<ProcessState>,
    /// Limits the total size of long queries.
    pub admission: Admission,
    /// The threads for queries that may block.
    pub workers: Workers,
    /// Checks passwords, keys and tokens.
    pub logins: Logins,
    /// The rows of keys, accounts and sessions.
    pub auth: AuthStore,
    /// The accounts of an application's users, and their tokens.
    pub accounts: Accounts,
    /// Limits of connections and queries.
    pub access: Arc<Access>,
    /// The queues of the listeners for clients that peers relay, by the names of their protocols.
    pub(crate) relay_queues: Mutex<HashMap<&'static str, RelayQueue>>,
}

impl Context {
    /// Creates the shared state. `cache_bytes` is the size of the page cache, or 0 if there is none.
    pub fn new(process: Arc<ProcessState>, backend: Arc<dyn Backend>, cache_bytes: u64) -> Arc<Self> {
        let workers = Workers::new(WORKERS_MAX);
        let access = Arc::new(Access::new(process.access.read().clone()));
        let admission = Admission::new(cache_bytes);
        Arc::new_cyclic(|context| Self {
            logins: Logins::new(context.clone(), Arc::clone(&backend), workers.clone(), &access, &process),
            auth: AuthStore::new(context.clone()),
            accounts: accounts(context.clone()),
            backend,
            process,
            admission,
            workers,
            access,
            relay_queues: Mutex::default(),
        })
    }

    /// The limits of a principal, if this server knows that it is restricted.
    pub fn restricted_limits(&self, principal: &Principal) -> Option<RestrictedLimits> {
        self.backend.database()?.executor.restricted_limits(principal)
    }

    /// Runs work of a principal on a worker. If it has the limits of a restricted user, the work waits for its turn.
    pub async fn on_worker<T: Send + 'static>(
        &self,
        principal: &Principal,
        limits: Option<RestrictedLimits>,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ReqlError> {
        let turn = match limits {
            Some(limits) => Some(Box::pin(self.access.turn(principal, &limits)).await?),
            None => None,
        };
        let work = move || {
            let _turn = turn;
            work()
        };
        self.workers.run(work).await
    }

    /// Counts a request that an internal session serves for a principal. Fails if the principal has sent too many.
    pub fn count_request(
        &self,
        principal: &Principal,
        limits: Option<&RestrictedLimits>,
    ) -> Result<(), ReqlError> {
        if let Some(limits) = limits {
            self.access.check_restricted_query(principal, limits, Instant::now())?;
        }
        self.access.check_query(principal)
    }

    /// Waits until a restricted principal may begin more work, which counts until the result is dropped.
    pub async fn take_turn(
        &self,
        principal: &Principal,
        limits: &RestrictedLimits,
    ) -> Result<impl Send + use<>, ReqlError> {
        self.access.turn(principal, limits).await
    }

    /// A snapshot of the databases, tables and users that this server knows. A proxy has none.
    pub fn catalog(&self) -> Option<Arc<State>> {
        self.backend.database().map(|database| database.catalog.state())
    }

    /// Whether this server has a catalog, so that it checks credentials and notices revocations by itself.
    pub fn has_catalog(&self) -> bool {
        self.backend.database().is_some()
    }

    /// A snapshot with the [records](crate::records) that a cluster shares. Only its members have one.
    pub fn shared_records(&self) -> Option<Arc<dyn Snapshot>> {
        let database = self.backend.cluster().and_then(|_| self.backend.database())?;
        Some(database.engine.snapshot())
    }

    /// The database of a single server, whose requests need no routing. `None` in a cluster.
    pub fn single_database(&self) -> Option<Arc<OpenDatabase>> {
        self.backend.database().filter(|_| self.backend.group().is_none())
    }

    /// The writable database, if this server has it now.
    pub fn led_database(&self) -> Option<Arc<OpenDatabase>> {
        self.backend.database().filter(|database| !database.sources.is_read_replica)
    }

    /// Whether this server runs writes now. A single server always does, and a proxy never. For extensions; the built-in
    /// protocols use [`routing`](crate::routing).
    pub fn is_leader(&self) -> bool {
        self.led_database().is_some()
    }

    /// The time after which a silent server counts as lost. A proxy knows only the default.
    pub fn heartbeat_timeout(&self) -> Duration {
        let seconds = self.catalog().map_or(ClusterConfig::default().heartbeat_timeout_seconds, |state| {
            state.cluster().heartbeat_timeout_seconds
        });
        Duration::try_from_secs_f64(seconds).unwrap_or(Duration::MAX)
    }

    /// The budget for reading one query.
    pub fn parse_budget(&self) -> ParseBudget {
        ParseBudget::new(Arc::clone(&self.process.memory))
    }

    /// The queue through which clients that a peer relays reach a protocol. `None` if the server does not speak it.
    pub fn relay_queue(&self, protocol: &str) -> Option<RelayQueue> {
        self.relay_queues.lock().get(protocol).cloned()
    }
}
