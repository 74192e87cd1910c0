//! An open database, and the leases that keep it open.

use std::path::Path;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use photondb::{CacheSize, Database, DatabaseOptions, RestrictedLimits};
use photondb_firebase::service::Trees;
use photondb_server::database::{OpenDatabase, local_tables};
use photondb_server::{Context, Server};
use photondb_storage::MemoryEngine;
use tokio::sync::{OnceCell, watch};

use crate::error::{Error, Result};
use crate::sync::{ReplicaLink, Replication, SyncOptions};

/// A database with the tasks of a server. It has no port until one is added.
pub(crate) struct Instance {
    /// Set if it is a replica. It stops before the database is closed.
    pub(crate) replication: OnceCell<Replication>,
    pub(crate) server: Mutex<Server>,
    pub(crate) context: Arc<Context>,
    pub(crate) trees: Trees,
    memory: Option<Arc<MemoryEngine>>,
    database: Database,
}

/// The program itself decides how often it acts for a user.
fn restricted_limits() -> RestrictedLimits {
    let mut limits = RestrictedLimits::default();
    limits.queries_per_second_max = u32::MAX;
    limits
}

impl Instance {
    pub(crate) fn in_memory(engine: MemoryEngine) -> Result<Arc<Self>> {
        let engine = Arc::new(engine);
        let options =
            DatabaseOptions { restricted_limits: restricted_limits(), ..DatabaseOptions::in_memory() };
        Ok(Self::start(Database::open_on(engine.clone(), &options, local_tables)?, Some(engine)))
    }

    pub(crate) fn in_directory(
        directory: &Path,
        cache_size: CacheSize,
        key_file: Option<&Path>,
    ) -> Result<Arc<Self>> {
        let options = DatabaseOptions {
            cache_size,
            restricted_limits: restricted_limits(),
            ..DatabaseOptions::directory(directory)
        };
        let database = match key_file {
            Some(key_file) => Database::open_encrypted(&options, key_file)?,
            None => Database::open(&options)?,
        };
        Ok(Self::start(database, None))
    }

    /// Fails unless a further handle with this key file could have opened the directory.
    pub(crate) fn check_key_file(&self, key_file: Option<&Path>) -> Result<()> {
        Ok(self.database.check_key_file(key_file)?)
    }

    fn start(database: Database, memory: Option<Arc<MemoryEngine>>) -> Arc<Self> {
        let context = database.server_context();
        let server = Mutex::new(Server::start(Arc::clone(&context), Vec::new()));
        Arc::new(Self {
            replication: OnceCell::new(),
            server,
            trees: Trees::new(Arc::clone(&context), false),
            context,
            memory,
            database,
        })
    }

    /// Makes it a replica. Further handles of its directory must have the same options, apart from the token.
    pub(crate) async fn replicate(&self, options: SyncOptions) -> Result<()> {
        let running = self.replication.get_or_try_init(|| Replication::start(self, &options)).await?;
        running.link.check_same(&options)
    }

    /// An independent copy, which shares unchanged data.
    pub(crate) fn duplicate(&self) -> Result<Arc<Self>> {
        let refusal = || Error::Invalid("Only a database in memory can be cloned.".to_owned());
        Self::in_memory(self.memory.as_ref().ok_or_else(refusal)?.duplicate())
    }

    pub(crate) fn checkpoint(&self) -> Result<()> {
        Ok(components(&self.context)?.engine.checkpoint()?)
    }
}

/// The database of a single server.
pub(crate) fn components(context: &Context) -> Result<Arc<OpenDatabase>> {
    context.backend.database().ok_or(Error::Closed)
}

/// The result of one `open`. Its sessions, cursors and connections share it, and end when it is closed.
pub(crate) struct Lease {
    instance: Mutex<Option<Arc<Instance>>>,
    is_closed: watch::Sender<bool>,
    values: Mutex<Vec<Weak<dyn Release>>>,
}

/// A value that refers to the database until its lease is closed. Files and memory are then freed without waiting for the
/// host's garbage collector.
pub(crate) struct Leased<T>(Mutex<Option<T>>);

trait Release: Send + Sync {
    fn release(&self);
}

impl<T: Send> Release for Leased<T> {
    fn release(&self) {
        *self.0.lock() = None;
    }
}

impl<T: Clone> Leased<T> {
    pub(crate) fn get(&self) -> Result<T> {
        self.0.lock().clone().ok_or(Error::Closed)
    }
}

impl Lease {
    pub(crate) fn new(instance: Arc<Instance>) -> Arc<Self> {
        Arc::new(Self {
            instance: Mutex::new(Some(instance)),
            is_closed: watch::Sender::new(false),
            values: Mutex::default(),
        })
    }

    pub(crate) fn keep<T: Send + 'static>(&self, value: T) -> Arc<Leased<T>> {
        let leased = Arc::new(Leased(Mutex::new(Some(value))));
        let mut values = self.values.lock();
        if values.len() == values.capacity() {
            values.retain(|value| value.strong_count() > 0);
            let live = values.len();
            values.reserve(live);
        }
        values.push(Arc::<Leased<T>>::downgrade(&leased));
        leased
    }

    /// Lends the database. No reference escapes, so the last lease can close it.
    pub(crate) fn with_instance<T>(&self, work: impl FnOnce(&Instance) -> T) -> Result<T> {
        self.instance.lock().as_deref().map(work).ok_or(Error::Closed)
    }

    /// The link to its server, if the database is a replica.
    pub(crate) fn link(&self) -> Result<Option<Arc<ReplicaLink>>> {
        self.with_instance(|instance| instance.replication.get().map(|running| Arc::clone(&running.link)))
    }

    /// Becomes true when the lease is closed.
    pub(crate) fn closing(&self) -> watch::Receiver<bool> {
        self.is_closed.subscribe()
    }

    /// Runs work until the lease is closed.
    pub(crate) async fn while_open<T>(&self, work: impl Future<Output = Result<T>>) -> Result<T> {
        let is_closed = || *self.is_closed.borrow();
        if is_closed() {
            return Err(Error::Closed);
        }
        tokio::select! {
            biased;
            result = work => result.map_err(|error| if is_closed() { Error::Closed } else { error }),
            () = async { drop(self.closing().wait_for(|is_closed| *is_closed).await) } => Err(Error::Closed),
        }
    }

    /// Also closes the database, unless it has another lease.
    pub(crate) async fn close(&self) -> Result<()> {
        self.is_closed.send_replace(true);
        self.values.lock().drain(..).filter_map(|value| value.upgrade()).for_each(|value| value.release());
        let last = self.instance.lock().take().and_then(Arc::into_inner);
        let Some(Instance { replication, server, database, .. }) = last else { return Ok(()) };
        drop(replication);
        // A query that outlasts the timeout fails when the engine is shut down.
        server.into_inner().stop().await;
        Ok(database.close()?)
    }
}
