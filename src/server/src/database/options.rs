//! The options of a database, and the storage engine that they select.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use photondb_exec::{Narrowing, Parallelism, RestrictedLimits, TransactionLimits};
use photondb_seal::KeyRing;
use photondb_storage::{
    DiskEngine, Engine, MemoryEngine, OpenOptions, RealDisk, ReservePolicy, StorageError,
};

use super::{CacheSize, LogKeep, OpenError, QueryMemory};
use crate::access::{AccessOptions, Network};
use crate::cold::ColdOptions;
use crate::log_book::LogBook;
use crate::process::Capacity;
use crate::protocol_limits::ProtocolLimits;

/// Where the documents are stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// In this directory, which is created if it does not exist.
    Directory(PathBuf),
    /// In memory, until the database is closed.
    Memory,
}

impl Place {
    /// The data directory, if there is one.
    pub fn directory(&self) -> Option<&Path> {
        match self {
            Self::Directory(directory) => Some(directory),
            Self::Memory => None,
        }
    }
}

/// Options for opening a database. Later versions may add fields, so end a literal with `..DatabaseOptions::directory(path)`
/// or `..DatabaseOptions::in_memory()`.
#[derive(Clone, Debug)]
pub struct DatabaseOptions {
    /// Where the documents are stored.
    pub place: Place,
    /// The keys that encrypt the directory with its logs, temporary files and backups. `photondb encryption new-key` makes the
    /// file for [`KeyRing::read`]. Opening fails without a change if they do not fit, or the directory has plain data.
    pub encryption_keys: Option<KeyRing>,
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
    /// The time limit of ReQL queries without the run option `query_timeout`. Zero, the default, means no limit. It does not
    /// apply to changefeeds and administration.
    pub query_timeout: Duration,
    /// When a transaction is rolled back: by default after a minute without a query, or ten minutes after its beginning.
    pub transaction_limits: TransactionLimits,
    /// The limits of users with the role `user`.
    pub restricted_limits: RestrictedLimits,
    /// The limits of Redis's scripts and of the clients of trees.
    pub protocol_limits: ProtocolLimits,
    /// Who may connect, and how many connections and queries a client or a user may have. By default, there are no limits.
    pub access: AccessOptions,
    /// The networks of reverse proxies. For their HTTP requests, the client's address is taken from the header
    /// `X-Forwarded-For`.
    pub trusted_proxies: Vec<Network>,
    /// For how many clients a server has room.
    pub capacity: Capacity,
    /// Whether `r.http` may only access public addresses. By default, private, loopback and link-local ones are allowed too.
    pub http_term_public_only: bool,
    /// Whether the system table `audit_log` records changes of users, permissions and tables, and failed logins.
    pub audit_log: bool,
    /// The cold tier. Only the binary links one.
    #[doc(hidden)]
    pub cold: Option<ColdOptions>,
    /// Whether this is a restored copy, in which no document expires or is flushed.
    #[doc(hidden)]
    pub is_copy: bool,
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
            encryption_keys: None,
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
            query_timeout: Duration::ZERO,
            transaction_limits: TransactionLimits::default(),
            restricted_limits: RestrictedLimits::default(),
            protocol_limits: ProtocolLimits::default(),
            access: AccessOptions::default(),
            trusted_proxies: Vec::new(),
            capacity: Capacity::default(),
            http_term_public_only: false,
            audit_log: false,
            cold: None,
            is_copy: false,
        }
    }
}

/// Opens the storage engine of a database.
pub fn open_engine(options: &DatabaseOptions, reserve: ReservePolicy) -> Result<Arc<dyn Engine>, OpenError> {
    let keys = options.encryption_keys.as_ref();
    Ok(match &options.place {
        Place::Memory if keys.is_some() => {
            let source = Arc::new(std::io::Error::other("only directories have an encryption key"));
            return Err(StorageError::Io { file: "memory".to_owned(), operation: "encrypt", source }.into());
        }
        Place::Memory => Arc::new(MemoryEngine::new()),
        Place::Directory(directory) => {
            let disk = Arc::new(RealDisk::open(directory, keys)?);
            let options = OpenOptions {
                cache_bytes_max: options.cache_size.bytes(),
                history_bytes_max: options.log_keep.0,
                reserve,
                rotates_key: true,
                ..OpenOptions::new(disk)
            };
            Arc::new(DiskEngine::open(options)?)
        }
    })
}
