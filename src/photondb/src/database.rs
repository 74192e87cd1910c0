//! An open database, as programs use it.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::Clock;
use photondb_catalog::{Principal, State};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::EXPLAIN_QUERY_TYPE;
use photondb_server::access::AccessOptions;
use photondb_server::database::{
    DatabaseOptions, DatabaseOwner, DatabaseRole, OpenError, local_tables, open_engine,
};
use photondb_server::issues::{self, Issue};
use photondb_server::protocol::{ClientSession, Identity};
use photondb_server::sql_text::{SqlChannel, open_channel};
use photondb_server::{Context, LocalBackend, ProcessState, ServerError, Sources};
use photondb_storage::{Engine, ReservePolicy, StorageError};
use photondb_table::{Budget, Evaluator, LocalShards};

use crate::error::RunError;
use crate::extension::{NewListener, Registry};
use crate::rethinkdb_directory::refuse_rethinkdb_directory;
use crate::rows::Rows;
use crate::server::{Server, ServerOptions};
use crate::table_copier::TableCopier;
use crate::term_text;

/// The folder in the data directory of a cluster's server.
const CLUSTER: &str = "cluster";

/// The type of a query that runs a term, in the wire form.
pub(crate) const START_QUERY_TYPE: u8 = 1;

/// An open database.
pub struct Database {
    pub(crate) core: DatabaseOwner,
    /// The protocols of the registry.
    protocols: Vec<NewListener>,
}

impl Database {
    /// Opens or creates a database.
    pub fn open(options: &DatabaseOptions) -> Result<Self, OpenError> {
        Self::open_with_registry(options, Registry::default())
    }

    /// Opens or creates a database with the functions, analyzers, kinds of indexes and protocols of this program.
    pub fn open_with_registry(options: &DatabaseOptions, registry: Registry) -> Result<Self, OpenError> {
        if let Some(directory) = options.place.directory()
            && !options.is_copy
        {
            if directory.join(CLUSTER).exists() {
                return Err(StorageError::OfCluster { directory: directory.display().to_string() }.into());
            }
            refuse_rethinkdb_directory(directory)?;
        }

        let engine = open_engine(options, ReservePolicy::Enforce)?;
        Self::assemble(engine, options, registry, local_tables)
    }

    /// Opens the database whose metadata an engine contains, for the packages of other languages and for tests. `open_tables`
    /// receives that engine, what evaluates stored functions, and the clock.
    #[doc(hidden)]
    pub fn open_on<T: Into<Arc<LocalShards>>>(
        engine: Arc<dyn Engine>,
        options: &DatabaseOptions,
        open_tables: impl FnOnce(Arc<dyn Engine>, Arc<dyn Evaluator>, Arc<dyn Clock>) -> T,
    ) -> Result<Self, OpenError> {
        Self::assemble(engine, options, Registry::default(), open_tables)
    }

    fn assemble<T: Into<Arc<LocalShards>>>(
        engine: Arc<dyn Engine>,
        options: &DatabaseOptions,
        registry: Registry,
        open_tables: impl FnOnce(Arc<dyn Engine>, Arc<dyn Evaluator>, Arc<dyn Clock>) -> T,
    ) -> Result<Self, OpenError> {
        let open_tables = |engine: Arc<dyn Engine>, evaluator: Arc<dyn Evaluator>, clock: Arc<dyn Clock>| {
            let tables: Arc<LocalShards> = open_tables(engine, evaluator, clock).into();
            if options.is_copy {
                tables.stop_expiry();
            }
            tables
        };

        let process = ProcessState::new(options);
        process.extensions.get_or_init(|| registry.evaluator);
        let (core, _) = DatabaseOwner::assemble(engine, options, process, DatabaseRole::Single, open_tables)?;
        Ok(Self { protocols: registry.protocols.into_values().collect(), ..Self::new(core) })
    }

    /// Wraps a database that has just been opened.
    pub(crate) fn new(core: DatabaseOwner) -> Self {
        if let Some(backups) = &core.sources.backups {
            backups.set_restorer(Box::new(TableCopier::new(&core.executor, &core.engine)));
        }
        Self { core, protocols: Vec::new() }
    }

    /// Where protocols register their procedures. See [`Server::open_protocol`](crate::Server::open_protocol).
    #[doc(hidden)]
    pub fn process(&self) -> &Arc<ProcessState> {
        &self.core.sources.process
    }

    /// The components, for the checks of the command line.
    #[doc(hidden)]
    pub fn components(&self) -> Arc<photondb_server::database::OpenDatabase> {
        self.core.components()
    }

    /// What the system tables report on, such as the backups, for the command line.
    #[doc(hidden)]
    pub fn sources(&self) -> &Sources {
        &self.core.sources
    }

    /// Creates the state for the sessions and ports of a server, for the packages of other languages.
    #[doc(hidden)]
    pub fn server_context(&self) -> Arc<Context> {
        crate::server::context(&self.core)
    }

    /// The cold tier, for the command line.
    #[doc(hidden)]
    pub fn cold_tier(&self) -> &photondb_server::cold::ColdTier {
        &self.core.cold
    }

    /// A channel for the SQL of `admin`, for the command line. Must be called within a Tokio runtime.
    #[doc(hidden)]
    pub fn sql_channel(&self) -> Option<Box<dyn SqlChannel>> {
        let admin = self.admin_session()?;
        let client = (Ipv4Addr::LOCALHOST, 0).into();
        Some(open_channel(Arc::clone(admin.context()), Arc::default(), admin.identity().clone(), client))
    }

    /// The same for the calls of procedures.
    #[doc(hidden)]
    pub fn admin_session(&self) -> Option<ClientSession> {
        let identity = Identity::trusted(&self.state(), Principal::embedded_admin().user())?;
        let backend = Arc::new(LocalBackend(self.core.components()));
        let cache_bytes = self.core.engine.statistics().cache_bytes_max;
        let context = Context::new(Arc::clone(self.process()), backend, cache_bytes);
        Some(ClientSession::new(context, Arc::default(), identity, (Ipv4Addr::LOCALHOST, 0).into()))
    }

    /// Runs a term as `admin` and returns its rows, or its single value. Blocks until its writes
    /// are durable. The term is ReQL such as `r.table('films').filter({year: 1979})`, or in the
    /// JSON form of drivers. Text that is valid JSON is always treated as the latter.
    pub fn run(&self, term: &str) -> Result<Vec<Datum>, RunError> {
        self.run_in_batches(term, Budget::default().rows_max)
    }

    /// Like [`run`](Self::run), for a term that was built with the client's [`Term`].
    pub fn run_term(&self, term: &Term) -> Result<Vec<Datum>, RunError> {
        self.run(term.wire())
    }

    /// Returns the plan of a term without running it: an object with the query as text, the stages
    /// that rows pass through, and the tree of operations.
    pub fn explain(&self, term: &str) -> Result<Datum, RunError> {
        let (query, _) = term_text::read(EXPLAIN_QUERY_TYPE, term)?;
        let budget = Budget { rows_max: 1, ..Budget::default() };
        let mut plan =
            Rows::open(&self.core.executor, &self.core.engine, query, Principal::embedded_admin(), budget)?;
        plan.next().unwrap_or(Ok(Datum::Null))
    }

    /// Like [`run`](Self::run), but rows are computed in batches of at most `rows_max`.
    pub fn run_in_batches(&self, term: &str, rows_max: usize) -> Result<Vec<Datum>, RunError> {
        let budget = Budget { rows_max, ..Budget::default() };
        let text = term_text::wire(START_QUERY_TYPE, term);
        let rows = match Rows::of_known(&self.core.executor, &self.core.engine, text.as_bytes(), budget) {
            Some(rows) => rows,
            None => {
                let (query, text) = term_text::read(START_QUERY_TYPE, term)?;
                Rows::of_unknown(&self.core.executor, &self.core.engine, query, text.as_bytes(), budget)
            }
        };
        rows?.collect()
    }

    /// Starts a query in its wire form, `[1, term, options]`, as `admin`. Its rows are computed
    /// when they are read.
    pub fn query(&self, query: &[u8]) -> Result<Rows, RunError> {
        let known = Rows::of_known(&self.core.executor, &self.core.engine, query, Budget::default());
        let rows = known.unwrap_or_else(|| {
            let read = term_text::start(query)?;
            Rows::of_unknown(&self.core.executor, &self.core.engine, read, query, Budget::default())
        });
        Ok(rows?.with_closer(self.core.closer()))
    }

    /// Changes [`DatabaseOptions::access`], for the servers that are started from now on.
    pub fn set_access(&self, options: AccessOptions) {
        *self.core.sources.process.access.write() = options;
    }

    /// Changes [`DatabaseOptions::query_timeout`], for the queries that begin from now on.
    pub fn set_query_timeout(&self, limit: Duration) {
        self.core.sources.process.query_timeout.set(limit);
    }

    /// Whether the database was created when it was opened, with the initial password.
    pub fn is_new(&self) -> bool {
        self.core.catalog.is_new()
    }

    /// Returns the current databases, tables and users.
    pub fn state(&self) -> Arc<State> {
        self.core.catalog.state()
    }

    /// Returns the current problems of the database, critical ones first.
    pub fn issues(&self) -> Vec<Issue> {
        issues::issues(&self.core.sources)
    }

    /// Starts serving drivers, HTTP and the protocols of the registry. Must be called within a Tokio runtime.
    pub async fn serve(&self, options: &ServerOptions) -> Result<Server, ServerError> {
        Server::start(&self.core, options, self.protocols.iter().map(|listener| listener()).collect())
    }

    /// Ends changefeeds and background work, and writes all changes to the data file, so that the next start is fast.
    /// When this returns, even with an error, the threads have ended and the directory can be opened again. Servers and
    /// unfinished results of this database get errors from then on.
    ///
    /// A database that is only dropped loses no data either. It stays open until its servers and results are dropped too.
    pub fn close(self) -> Result<(), StorageError> {
        self.core.close()
    }
}
