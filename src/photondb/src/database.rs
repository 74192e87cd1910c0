//! An open database, which connects all components.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, UNIX_EPOCH};

#[cfg(feature = "cluster")]
use photondb_base::IdentifierFormat;
use photondb_base::{Clock, Random, SystemClock, SystemRandom};
use photondb_catalog::{Catalog, CatalogOptions, Principal, Server as CatalogServer, State};
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_exec::{
    Executor, MemoryPool, Narrowing, NoSpill, Parallelism, Services, SpillFile, SpillSpace, StoredFunctions,
};
use photondb_feed::Feeds;
use photondb_fetch::HttpFetcher;
use photondb_http::HttpEndpoint;
#[cfg(feature = "cluster")]
use photondb_http::Leader;
use photondb_reql::EXPLAIN_QUERY_TYPE;
use photondb_script::QuickJs;
use photondb_server::access::AccessOptions;
use photondb_server::backups::Backups;
use photondb_server::issues::{self, Issue};
use photondb_server::{
    Activity, AuditObserver, ConfigurationLog, Context, Jobs, ListenerFacts, LogBook, MeasureDisk,
    ProcessFacts, ServerError, Sources, SystemCatalog,
};
use photondb_storage::{
    DiskEngine, DiskSpace, Engine, MemoryEngine, OpenOptions, RealDisk, ReservePolicy, StorageError,
};
use photondb_table::{Budget, Evaluator, LocalShards, LocalShardsOptions, Shards, Tables};

use crate::cache_size::{CacheSize, memory_bytes};
use crate::closer::Closer;
use crate::error::{OpenError, RunError};
use crate::log_keep::LogKeep;
use crate::query_memory::{QueryMemory, feed_bytes_max};
use crate::rows::Rows;
use crate::server::{Server, ServerOptions};
use crate::table_copier::TableCopier;
use crate::term_text;

/// Opens the storage engine of a database.
pub(crate) fn open_engine(
    options: &DatabaseOptions,
    reserve: ReservePolicy,
) -> Result<Arc<dyn Engine>, OpenError> {
    Ok(match &options.place {
        Place::Memory => Arc::new(MemoryEngine::new()),
        Place::Directory(directory) => {
            let disk = Arc::new(RealDisk::open(directory)?);
            let options = OpenOptions {
                cache_bytes_max: options.cache_size.bytes(),
                history_bytes_max: options.log_keep.0,
                reserve,
                ..OpenOptions::new(disk)
            };
            Arc::new(DiskEngine::open(options)?)
        }
    })
}

/// Creates temporary files for queries in the data directory.
struct TemporaryFiles {
    directory: PathBuf,
}

impl SpillSpace for TemporaryFiles {
    fn file(&self) -> io::Result<Box<dyn SpillFile>> {
        Ok(Box::new(tempfile::tempfile_in(&self.directory)?))
    }
}

/// The folder in the data directory of a cluster's server.
const CLUSTER: &str = "cluster";

/// The folder in the data directory with the server's own backups.
const BACKUPS: &str = "backups";

/// The type of a query that runs a term, in the wire form.
const START_QUERY_TYPE: u8 = 1;

/// Where the documents are stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// In this directory, which is created if it does not exist.
    Directory(PathBuf),
    /// In memory, until the database is closed.
    Memory,
}

/// Options for opening a database.
#[derive(Clone, Debug)]
pub struct DatabaseOptions {
    /// Where the documents are stored.
    pub place: Place,
    /// Memory for cached pages and changes that are not written yet. A size that was set in the table
    /// `server_config` replaces [`CacheSize::Automatic`].
    pub cache_size: CacheSize,
    /// Memory for queries.
    pub query_memory: QueryMemory,
    /// How much of the log is kept for incremental backups.
    pub log_keep: LogKeep,
    /// The server's name; for a new directory, the default is generated.
    pub server_name: Option<String>,
    /// Tags of the server in a new directory, in addition to `default`. Tables select servers by them.
    pub server_tags: Vec<String>,
    /// The password of `admin` in a new directory; by default there is none.
    pub initial_password: Option<String>,
    /// The source of the table `logs`.
    pub logs: Arc<LogBook>,
    /// The directory of the server's own backups; by default `backups` in the data directory.
    pub backup_directory: Option<PathBuf>,
    /// When queries run on several threads.
    pub parallelism: Parallelism,
    /// When filters use an index.
    pub narrowing: Narrowing,
}

impl DatabaseOptions {
    /// Returns the default options for a database in a directory.
    pub fn directory(directory: impl Into<PathBuf>) -> Self {
        Self { place: Place::Directory(directory.into()), ..Self::in_memory() }
    }

    /// Returns the default options for a database in memory.
    pub fn in_memory() -> Self {
        Self {
            place: Place::Memory,
            cache_size: CacheSize::Automatic,
            query_memory: QueryMemory::default(),
            log_keep: LogKeep::default(),
            server_name: None,
            server_tags: Vec::new(),
            initial_password: None,
            logs: Arc::default(),
            backup_directory: None,
            parallelism: Parallelism::default(),
            narrowing: Narrowing::default(),
        }
    }
}

/// What the databases of a server in a cluster have in common.
#[derive(Clone)]
pub(crate) struct CommonParts {
    /// The settings with which the server has started.
    pub(crate) server: CatalogServer,
    /// The memory for all queries.
    pub(crate) memory: Arc<MemoryPool>,
}

/// An open database.
pub struct Database {
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) catalog: Arc<Catalog>,
    executor: Arc<Executor>,
    pub(crate) sources: Arc<Sources>,
    pub(crate) system_tables: Arc<SystemCatalog>,
    feeds: Arc<Feeds>,
    fetcher: Arc<HttpFetcher>,
    pub(crate) clock: Arc<dyn Clock>,
    random: Arc<dyn Random>,
    closer: Arc<Closer>,
}

impl Database {
    /// Opens or creates a database.
    pub fn open(options: &DatabaseOptions) -> Result<Self, OpenError> {
        if let Place::Directory(directory) = &options.place
            && directory.join(CLUSTER).exists()
        {
            let directory = directory.display().to_string();
            return Err(StorageError::OfCluster { directory }.into());
        }
        Self::over(open_engine(options, ReservePolicy::Enforce)?, options, None)
    }

    /// Opens a database whose documents are stored by `open_tables`, for example on other servers. It
    /// receives what evaluates stored functions, and the clock. The directory only contains the metadata.
    pub fn open_with_tables<T: Shards + Tables + 'static>(
        options: &DatabaseOptions,
        open_tables: impl FnOnce(Arc<dyn Evaluator>, Arc<dyn Clock>) -> Arc<T>,
    ) -> Result<Self, OpenError> {
        let open = |_, evaluator, clock| open_tables(evaluator, clock);
        let engine = open_engine(options, ReservePolicy::Enforce)?;
        let backups = backups(options, &engine);
        Self::assemble(engine, options, None, backups, open).map(|(database, _)| database)
    }

    /// Opens the database whose trees an engine contains. `common` is only used in a cluster.
    pub(crate) fn over(
        engine: Arc<dyn Engine>,
        options: &DatabaseOptions,
        common: Option<CommonParts>,
    ) -> Result<Self, OpenError> {
        let open = |engine, evaluator, clock| {
            Arc::new(LocalShards::new(engine, evaluator, clock, LocalShardsOptions::default()))
        };
        let backups = backups(options, &engine);
        Self::assemble(engine, options, common, backups, open).map(|(database, _)| database)
    }

    /// Opens the database whose trees an engine contains, but another server writes. Also returns its tables,
    /// which have to receive the changes.
    #[cfg(feature = "cluster")]
    pub(crate) fn following(
        engine: Arc<dyn Engine>,
        options: &DatabaseOptions,
        common: CommonParts,
    ) -> Result<(Self, Arc<LocalShards>), OpenError> {
        let opened = Self::assemble(engine, options, Some(common), None, |engine, evaluator, clock| {
            let shards = LocalShards::new(engine, evaluator, clock, LocalShardsOptions::default());
            Arc::new(shards.following())
        });
        opened.inspect(|(database, _)| database.sources.follows.store(true, Ordering::Relaxed))
    }

    /// Connects all components. Also returns the tables.
    fn assemble<T: Shards + Tables + 'static>(
        engine: Arc<dyn Engine>,
        options: &DatabaseOptions,
        common: Option<CommonParts>,
        backups: Option<Arc<Backups>>,
        open_tables: impl FnOnce(Arc<dyn Engine>, Arc<dyn Evaluator>, Arc<dyn Clock>) -> Arc<T>,
    ) -> Result<(Self, Arc<T>), OpenError> {
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
        let random: Arc<dyn Random> = Arc::new(SystemRandom::default());
        let (member, memory) = common.map(|common| (common.server, common.memory)).unzip();
        let started_ms = member.as_ref().map(|member| member.started_ms);
        let evaluator = Arc::new(StoredFunctions::new(Arc::clone(&clock)));
        let shards = open_tables(Arc::clone(&engine), evaluator, Arc::clone(&clock));
        let closer = Arc::new(Closer {
            engine: Arc::clone(&engine),
            tables: shards.clone(),
            backups: backups.clone(),
        });
        let catalog_options = CatalogOptions {
            server_name: options.server_name.as_deref().map(Into::into),
            server_tags: options.server_tags.iter().map(|tag| tag.as_str().into()).collect(),
            cache_bytes: options.cache_size.given_bytes(),
            initial_password: options.initial_password.clone(),
            member,
        };
        let catalog =
            Catalog::open(Arc::clone(&engine), shards.clone(), Arc::clone(&random), catalog_options)?;
        let memory = memory.unwrap_or_else(|| Arc::new(MemoryPool::new(options.query_memory.limits())));
        let sources = Arc::new(Sources {
            catalog: Arc::clone(&catalog),
            shards: shards.clone(),
            engine: Arc::clone(&engine),
            jobs: Arc::new(Jobs::default()),
            memory: Arc::clone(&memory),
            activity: Arc::new(Activity::default()),
            logs: Arc::clone(&options.logs),
            audit: Arc::default(),
            disk_room: measure_disk(&options.place),
            backups,
            process: process_facts(started_ms),
            listeners: ListenerFacts::default().into(),
            access: AccessOptions::default().into(),
            peers: Default::default(),
            follows: Default::default(),
            follower: Default::default(),
        });
        if started_ms.is_none() {
            sources.resize_cache(catalog.state().server().cache.bytes);
        }
        catalog.observe(Arc::new(ConfigurationLog(Arc::clone(&sources.audit))));
        catalog.observe(Arc::new(AuditObserver(Arc::clone(&sources.audit))));
        let system_tables = Arc::new(SystemCatalog::new(Arc::clone(&sources)));
        let feeds = Feeds::new(shards.clone(), Arc::clone(&clock)).with_row_tables(system_tables.clone());
        let feeds = Arc::new(feeds.with_bytes_max(feed_bytes_max()));
        let fetcher = Arc::new(HttpFetcher::new(Arc::clone(&random)));
        let services = Services {
            catalog: Arc::clone(&catalog),
            shards: shards.clone(),
            feeds: feeds.clone(),
            system_tables: system_tables.clone(),
            scripts: Arc::new(QuickJs),
            fetcher: fetcher.clone(),
            clock: Arc::clone(&clock),
            random: Arc::clone(&random),
            memory,
            spill: spill_space(&options.place),
        };
        let executor = Executor::new(Arc::new(services))
            .with_parallelism(options.parallelism)
            .with_narrowing(options.narrowing);
        let executor = Arc::new(executor);
        if let Some(backups) = &sources.backups {
            backups.set_restorer(Box::new(TableCopier::new(&executor, &engine)));
        }
        let database =
            Self { engine, catalog, executor, sources, system_tables, feeds, fetcher, clock, random, closer };
        Ok((database, shards))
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
        let mut plan = Rows::open(&self.executor, &self.engine, query, Principal::embedded_admin(), budget)?;
        plan.next().unwrap_or(Ok(Datum::Null))
    }

    /// Like [`run`](Self::run), but rows are computed in batches of at most `rows_max`.
    pub fn run_in_batches(&self, term: &str, rows_max: usize) -> Result<Vec<Datum>, RunError> {
        let budget = Budget { rows_max, ..Budget::default() };
        let text = term_text::wire(START_QUERY_TYPE, term);
        let rows = match Rows::of_known(&self.executor, &self.engine, text.as_bytes(), budget) {
            Some(rows) => rows,
            None => {
                let (query, text) = term_text::read(START_QUERY_TYPE, term)?;
                Rows::of_unknown(&self.executor, &self.engine, query, text.as_bytes(), budget)
            }
        };
        rows?.collect()
    }

    /// Starts a query in its wire form, `[1, term, options]`, as `admin`. Its rows are computed
    /// when they are read.
    pub fn query(&self, query: &[u8]) -> Result<Rows, RunError> {
        let known = Rows::of_known(&self.executor, &self.engine, query, Budget::default());
        let rows = known.unwrap_or_else(|| {
            let read = term_text::start(query)?;
            Rows::of_unknown(&self.executor, &self.engine, read, query, Budget::default())
        });
        Ok(rows?.with_closer(&self.closer))
    }

    /// Whether `r.http` may only access public addresses. By default, private, loopback and
    /// link-local addresses are allowed too.
    pub fn set_http_term_public_only(&self, is_on: bool) {
        self.fetcher.set_public_only(is_on);
    }

    /// Sets who may connect to servers that are started from now on, and how many connections and
    /// queries a client or a user may have. By default, there are no limits.
    pub fn set_access(&self, options: AccessOptions) {
        *self.sources.access.write() = options;
    }

    /// Starts recording changes of users, permissions and tables, and failed logins, in the system
    /// table `audit_log`.
    pub fn turn_on_audit_log(&self) {
        self.sources.audit.turn_on();
    }

    /// Whether the database was created when it was opened, with the initial password.
    pub fn is_new(&self) -> bool {
        self.catalog.is_new()
    }

    /// Returns the current databases, tables and users.
    pub fn state(&self) -> Arc<State> {
        self.catalog.state()
    }

    /// Returns the rows of a system table in which this server describes itself.
    #[cfg(feature = "cluster")]
    pub(crate) fn own_rows(&self, table: &str, format: IdentifierFormat) -> Vec<Datum> {
        self.system_tables.own_rows(table, format)
    }

    /// Returns the current problems of the database, critical ones first.
    pub fn issues(&self) -> Vec<Issue> {
        issues::issues(&self.sources)
    }

    /// Starts serving drivers and HTTP. Must be called within a Tokio runtime.
    pub async fn serve(&self, options: &ServerOptions) -> Result<Server, ServerError> {
        self.serve_with(options, HttpEndpoint::new(options.http.clone())).await
    }

    /// Starts serving the clients of a server that does not lead its cluster.
    #[cfg(feature = "cluster")]
    pub(crate) async fn serve_as_follower(
        &self,
        options: &ServerOptions,
        leader: Arc<dyn Leader>,
    ) -> Result<Server, ServerError> {
        self.serve_with(options, HttpEndpoint::of_follower(options.http.clone(), leader)).await
    }

    async fn serve_with(
        &self,
        options: &ServerOptions,
        http: Arc<HttpEndpoint>,
    ) -> Result<Server, ServerError> {
        let context = Context::new(
            Arc::clone(&self.executor),
            Arc::clone(&self.sources),
            Arc::clone(&self.feeds),
            Arc::clone(&self.clock),
            Arc::clone(&self.random),
        );
        let server = Server::start(Arc::new(context), options, http, &self.closer).await?;
        *self.sources.listeners.write() = ListenerFacts {
            driver_port: server.driver_port(),
            http_port: server.http_port(),
            addresses: server.driver_addresses(),
            ..ListenerFacts::default()
        };
        Ok(server)
    }

    /// Ends changefeeds and background work, and writes all changes to the data file, so that the next start is fast.
    /// When this returns, even with an error, the threads have ended and the directory can be opened again. Servers and
    /// unfinished results of this database get errors from then on.
    ///
    /// A database that is only dropped loses no data either. It stays open until its servers and results are dropped too.
    pub fn close(self) -> Result<(), StorageError> {
        self.closer.stop_background_work();
        // Without the directory, the next start takes a little longer.
        if let Err(error) = self.catalog.list_tables() {
            tracing::warn!(%error, "could not write the table directory");
        }
        let written = self.engine.checkpoint();
        written.and(self.engine.shut_down())
    }
}

/// Properties of this process. `started_ms` is when it started, if it is a server of a cluster.
fn process_facts(started_ms: Option<u64>) -> ProcessFacts {
    ProcessFacts {
        arguments: photondb_server::without_secrets(std::env::args()),
        // RethinkDB's tools expect this format.
        version: format!(
            "rethinkdb {} (PhotonDB {})",
            photondb_server::SERVER_VERSION,
            env!("CARGO_PKG_VERSION")
        ),
        automatic_cache_bytes: CacheSize::Automatic.bytes(),
        memory_megabytes: memory_bytes().map(|bytes| (bytes / (1024 * 1024)) as f64),
        host_name: std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default().trim().to_owned(),
        started_at: started_ms.map(|started_ms| UNIX_EPOCH + Duration::from_millis(started_ms)),
    }
}

/// The server's own backups. A database in memory has none.
fn backups(options: &DatabaseOptions, engine: &Arc<dyn Engine>) -> Option<Arc<Backups>> {
    let Place::Directory(directory) = &options.place else { return None };
    let directory = options.backup_directory.clone().unwrap_or_else(|| directory.join(BACKUPS));
    Some(Backups::new(directory, Arc::clone(engine), Arc::new(SystemClock::default())))
}

fn measure_disk(place: &Place) -> Option<MeasureDisk> {
    let Place::Directory(directory) = place else { return None };
    let directory = directory.clone();
    Some(Box::new(move || DiskSpace::measure(&directory)))
}

fn spill_space(place: &Place) -> Arc<dyn SpillSpace> {
    match place {
        Place::Memory => Arc::new(NoSpill),
        Place::Directory(directory) => Arc::new(TemporaryFiles { directory: directory.clone() }),
    }
}
