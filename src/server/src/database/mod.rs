//! An open database: the storage engine, tables, catalog, evaluator and changefeeds, connected to each other.

mod cache_size;
mod closer;
mod leftovers;
mod log_keep;
mod options;
mod query_memory;
mod snowflakes;
mod triggers;

use std::any::Any;
use std::io;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use photondb_base::{Clock, Random, SystemClock, SystemRandom};
use photondb_catalog::{Catalog, CatalogError, CatalogOptions, Server as CatalogServer};
use photondb_exec::plugin::{CodeKind, Plugins, Registry};
use photondb_exec::{Executor, NoSpill, Services, SpillFile, SpillSpace, StoredFunctions, Transactions};
pub use photondb_feed::FeedUsage;
use photondb_feed::Feeds;
use photondb_fetch::HttpFetcher;
use photondb_plugin::WebAssembly;
use photondb_script::QuickJs;
use photondb_seal::TemporaryFile;
use photondb_storage::{DiskSpace, Engine, StorageError};
use photondb_table::{Evaluator, LocalShards, LocalShardsOptions, Shards, Tables};
use thiserror::Error;

pub use cache_size::{CacheSize, CacheSizeError, memory_bytes};
pub use closer::Closer;
pub use log_keep::{LogKeep, LogKeepError};
pub use options::{DatabaseOptions, Place, open_engine};
pub use query_memory::{MemorySize, MemorySizeError, QueryMemory};
pub use triggers::TriggerService;

use crate::audit::AuditObserver;
use crate::backups::Backups;
use crate::cold::{self, ColdTier};
use crate::configuration_log::ConfigurationLog;
use crate::handles::HandleTable;
use crate::limits::HANDLES_PER_OWNER_MAX;
use crate::procedures::CallQueues;
use crate::process::ProcessState;
use crate::system::{MeasureDisk, Sources, SystemCatalog};
use query_memory::feed_bytes_max;

/// The folder in the data directory with the server's own backups.
const BACKUPS: &str = "backups";
/// The folder in the data directory with the temporary files of SQL queries.
const QUERY_SPILL: &str = "query-spill";

/// Why a database cannot be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    /// An error of the files.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// An error of the stored databases, tables and users.
    #[error(transparent)]
    Catalog(#[from] CatalogError),
}

impl OpenError {
    /// Whether another process has opened the directory.
    pub fn is_locked(&self) -> bool {
        matches!(self, Self::Storage(StorageError::Locked { .. }))
    }
}

/// The components of an open database. It has no listeners or counters of its own.
pub struct OpenDatabase {
    /// Runs queries.
    pub executor: Arc<Executor>,
    /// Databases, tables and users.
    pub catalog: Arc<Catalog>,
    /// The storage engine with its log.
    pub engine: Arc<dyn Engine>,
    /// Flushes, compactions and storages.
    pub cold: Arc<ColdTier>,
    /// All changefeeds.
    pub feeds: Arc<Feeds>,
    /// The data of the system tables.
    pub sources: Arc<Sources>,
    /// The system tables.
    pub system_tables: Arc<SystemCatalog>,
    /// The clock.
    pub clock: Arc<dyn Clock>,
    /// The directory for the temporary files of SQL, unless the database is in memory.
    pub spill_directory: Option<Arc<Path>>,
    /// The state that it keeps between the requests of sessions.
    pub handles: Arc<HandleTable>,
    /// The caches of SQL, which end with the database.
    pub sql: OnceLock<Arc<dyn Any + Send + Sync>>,
    /// The calls of procedures that wait to write.
    pub(crate) call_queues: CallQueues,
}

/// Keeps a database open. It is shut down when the last clone is dropped, even if tasks still refer to its components.
#[derive(Clone)]
pub struct DatabaseOwner {
    database: Arc<OpenDatabase>,
    closer: Arc<Closer>,
}

/// What a database is opened for. Members pass the settings with which they have started.
pub enum DatabaseRole {
    /// The only database of a single server.
    Single,
    /// The writable database of a member, for one term as the leader.
    Leader(CatalogServer),
    /// The database of a member that only applies the leader's changes.
    ReadReplica(CatalogServer),
}

/// Opens tables that store their documents in the database's own engine.
pub fn local_tables(
    engine: Arc<dyn Engine>,
    evaluator: Arc<dyn Evaluator>,
    clock: Arc<dyn Clock>,
) -> LocalShards {
    LocalShards::new(engine, evaluator, clock, LocalShardsOptions::default())
}

/// Opens the plugins of a program and those that an engine contains, with the runtimes for all kinds of code.
pub fn open_plugins(registry: Registry, engine: &Arc<dyn Engine>) -> Result<Arc<Plugins>, CatalogError> {
    let registry = registry
        .with_runtime(CodeKind::WebAssembly, Arc::new(WebAssembly))
        .with_runtime(CodeKind::JavaScript, Arc::new(QuickJs));
    Plugins::open(registry, engine).map(Arc::new)
}

impl OpenDatabase {
    /// The database as the source of the jobs, backups and live queries of all servers. `None` if the leader must be asked.
    pub fn for_cluster_reports(self: Arc<Self>) -> Option<Arc<Self>> {
        (!self.sources.is_read_replica).then_some(self)
    }
}

impl DatabaseOwner {
    /// Connects all components of the database whose trees an engine contains. Also returns the tables.
    pub fn assemble<T: Shards + Tables + 'static>(
        engine: Arc<dyn Engine>,
        options: &DatabaseOptions,
        process: Arc<ProcessState>,
        role: DatabaseRole,
        open_tables: impl FnOnce(Arc<dyn Engine>, Arc<dyn Evaluator>, Arc<dyn Clock>) -> Arc<T>,
    ) -> Result<(Self, Arc<T>), OpenError> {
        cold::attach(engine.as_ref(), options)?;
        let clock: Arc<dyn Clock> = Arc::new(SystemClock::default());
        let plugins = open_plugins(process.extensions.get().cloned().unwrap_or_default(), &engine)?;
        let evaluator = Arc::new(StoredFunctions::with_plugins(Arc::clone(&clock), Arc::clone(&plugins)));
        let tables = open_tables(Arc::clone(&engine), evaluator, Arc::clone(&clock));
        tables.track_with(Arc::clone(&process.tracker));
        let parts = Parts { engine, shards: tables.clone(), tables: tables.clone(), plugins, clock, process };
        Ok((Self::connect(parts, options, role)?, tables))
    }

    fn connect(parts: Parts, options: &DatabaseOptions, role: DatabaseRole) -> Result<Self, OpenError> {
        let Parts { engine, shards, tables, plugins, clock, process } = parts;
        let random: Arc<dyn Random> = Arc::new(SystemRandom::default());
        let is_single = matches!(role, DatabaseRole::Single);
        let is_read_replica = matches!(role, DatabaseRole::ReadReplica(_));
        let backups = if is_read_replica { None } else { backups(options, &engine) };
        let closer = Arc::new(Closer {
            engine: Arc::clone(&engine),
            tables: Arc::clone(&tables),
            backups: backups.clone(),
            handles: HandleTable::new(HANDLES_PER_OWNER_MAX),
            cold: OnceLock::new(),
            leftovers: OnceLock::new(),
        });
        let catalog =
            Catalog::open(Arc::clone(&engine), tables, Arc::clone(&random), catalog_options(options, role))?;
        plugins.follow(&catalog);
        if !is_read_replica {
            catalog.withdraw_proposals();
            catalog.empty_volatile_streams();
            catalog.rebuild_outdated();
        }
        if is_read_replica && let Some(directory) = backup_directory(options) {
            crate::backups::answer_leader(&process, catalog.state().server().id, directory);
        }
        snowflakes::set_up(&catalog, &options.place);
        catalog.observe(process.revocations.clone());
        catalog.observe(Arc::new(ConfigurationLog(Arc::clone(&process.audit))));
        catalog.observe(Arc::new(AuditObserver(Arc::clone(&process.audit))));
        process.add_tables(&shards);
        let (limits, metrics) = (&process.transaction_limits, &process.transaction_metrics);
        let transactions = Transactions::new(Arc::clone(&clock), Arc::clone(limits), Arc::clone(metrics));
        let cold = ColdTier::new(&engine, &catalog, &shards, &clock, &process, &options.place);
        if !options.is_copy {
            closer.cold.get_or_init(|| cold.start(is_read_replica));
        }
        if !is_read_replica {
            closer.leftovers.get_or_init(|| leftovers::LeftoverRemoval::start(&catalog));
        }
        let sources = Arc::new(Sources {
            cold: Arc::clone(&cold),
            plugins: Arc::clone(&plugins),
            transactions: Arc::clone(&transactions),
            catalog: Arc::clone(&catalog),
            shards: Arc::clone(&shards),
            engine: Arc::clone(&engine),
            disk_room: measure_disk(&options.place),
            backups,
            is_read_replica,
            executor: OnceLock::new(),
            tables: Arc::new(photondb_system::Sources {
                catalog: Arc::clone(&catalog),
                shards: Arc::clone(&shards),
                engine: Arc::clone(&engine),
                cluster: process.clone(),
            }),
            process: Arc::clone(&process),
        });
        if is_single {
            sources.resize_cache(catalog.state().server().cache.bytes);
        }
        let system_tables = Arc::new(SystemCatalog::new(Arc::clone(&sources)));
        let feeds =
            Feeds::new(Arc::clone(&shards), Arc::clone(&clock)).with_row_tables(system_tables.clone());
        let feeds = Arc::new(with_limits(feeds, options));
        let fetcher = Arc::new(HttpFetcher::new(Arc::clone(&random)));
        fetcher.set_public_only(options.http_term_public_only);
        let services = Services {
            catalog: Arc::clone(&catalog),
            shards,
            feeds: feeds.clone(),
            system_tables: system_tables.clone(),
            scripts: Arc::new(QuickJs),
            fetcher,
            clock: Arc::clone(&clock),
            random,
            memory: Arc::clone(&process.memory),
            spill: spill_space(&options.place),
        };
        let triggers = Arc::new(triggers::DatabaseTriggers::default());
        let executor = Executor::new(Arc::new(services))
            .with_triggers(triggers.clone())
            .with_parallelism(options.parallelism)
            .with_plugins(plugins)
            .with_timeout(Arc::clone(&process.query_timeout))
            .with_restricted_limits(Arc::clone(&process.restricted_limits));
        let executor = Arc::new(executor.with_narrowing(options.narrowing).with_transactions(transactions));
        sources.executor.get_or_init(|| Arc::downgrade(&executor));
        let database = OpenDatabase {
            executor,
            cold,
            catalog,
            engine,
            feeds,
            sources,
            system_tables,
            clock,
            spill_directory: spill_directory(&options.place, is_single || is_read_replica),
            handles: Arc::clone(&closer.handles),
            sql: OnceLock::new(),
            call_queues: CallQueues::default(),
        };
        let database = Arc::new(database);
        triggers.0.get_or_init(|| Arc::downgrade(&database));
        Ok(Self { database, closer })
    }

    /// The components, for tasks that must not keep the database open.
    pub fn components(&self) -> Arc<OpenDatabase> {
        Arc::clone(&self.database)
    }

    /// What keeps the database open.
    pub fn closer(&self) -> &Arc<Closer> {
        &self.closer
    }

    /// Ends changefeeds and background work, writes all changes to the data file, and releases the directory.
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

impl Deref for DatabaseOwner {
    type Target = OpenDatabase;

    fn deref(&self) -> &OpenDatabase {
        &self.database
    }
}

/// The components that exist before the catalog.
struct Parts {
    engine: Arc<dyn Engine>,
    shards: Arc<dyn Shards>,
    tables: Arc<dyn Tables>,
    plugins: Arc<Plugins>,
    clock: Arc<dyn Clock>,
    process: Arc<ProcessState>,
}

fn catalog_options(options: &DatabaseOptions, role: DatabaseRole) -> CatalogOptions {
    let member = match role {
        DatabaseRole::Single => None,
        DatabaseRole::Leader(member) | DatabaseRole::ReadReplica(member) => Some(member),
    };
    CatalogOptions {
        // The name of a member is among its settings, which can be changed later.
        server_name: options.server_name.as_deref().filter(|_| member.is_none()).map(Into::into),
        server_tags: options.server_tags.iter().map(|tag| tag.as_str().into()).collect(),
        cache_bytes: options.cache_size.given_bytes(),
        initial_password: options.initial_password.clone(),
        member,
    }
}

/// The server's own backups. A database in memory has none.
fn backups(options: &DatabaseOptions, engine: &Arc<dyn Engine>) -> Option<Arc<Backups>> {
    Some(Backups::new(backup_directory(options)?, Arc::clone(engine), Arc::new(SystemClock::default())))
}

fn backup_directory(options: &DatabaseOptions) -> Option<PathBuf> {
    let Place::Directory(directory) = &options.place else { return None };
    Some(options.backup_directory.clone().unwrap_or_else(|| directory.join(BACKUPS)))
}

fn measure_disk(place: &Place) -> Option<MeasureDisk> {
    let Place::Directory(directory) = place else { return None };
    let directory = directory.clone();
    Some(Box::new(move || DiskSpace::measure(&directory)))
}

/// Creates temporary files for queries in the data directory.
struct TemporaryFiles {
    directory: PathBuf,
}

impl SpillSpace for TemporaryFiles {
    fn file(&self) -> io::Result<Box<dyn SpillFile>> {
        Ok(Box::new(TemporaryFile::create_in(&self.directory)?))
    }
}

fn spill_space(place: &Place) -> Arc<dyn SpillSpace> {
    match place {
        Place::Memory => Arc::new(NoSpill),
        Place::Directory(directory) => Arc::new(TemporaryFiles { directory: directory.clone() }),
    }
}

/// Gives feeds their share of the memory, and temporary files if the database has a disk.
fn with_limits(feeds: Feeds, options: &DatabaseOptions) -> Feeds {
    let feeds = feeds.with_bytes_max(feed_bytes_max());
    let Place::Directory(directory) = options.place.clone() else { return feeds };

    let bytes_max = options.capacity.feed_spill_bytes_max;
    let limit = move |used_bytes: u64| {
        // Slow readers must not fill the disk that writers need.
        DiskSpace::measure(&directory)
            .map_or(bytes_max, |disk| bytes_max.min((disk.available_bytes + used_bytes) / 2))
    };
    feeds.with_spill(spill_space(&options.place), Box::new(limit))
}

/// The first database of a process removes the files that a killed one has left.
fn spill_directory(place: &Place, is_first: bool) -> Option<Arc<Path>> {
    let Place::Directory(directory) = place else { return None };
    let path = directory.join(QUERY_SPILL);
    if is_first
        && let Err(error) = std::fs::remove_dir_all(&path)
        && error.kind() != io::ErrorKind::NotFound
    {
        tracing::warn!(%error, "could not remove old temporary files");
    }
    Some(path.into())
}
