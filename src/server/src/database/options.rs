//! The options of a database, and the storage engine that they select.

use std::path::PathBuf;
use std::sync::Arc;

use photondb_exec::{Narrowing, Parallelism};
use photondb_seal::KeyRing;
use photondb_storage::{
    DiskEngine, Engine, MemoryEngine, OpenOptions, RealDisk, ReservePolicy, StorageError, check_key_file,
    with_keys,
};

use super::{CacheSize, LogKeep, OpenError, QueryMemory};
use crate::log_book::LogBook;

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

/// Opens the storage engine of a database.
pub fn open_engine(options: &DatabaseOptions, reserve: ReservePolicy) -> Result<Arc<dyn Engine>, OpenError> {
    open_engine_with_keys(options, reserve, KeyRing::of_process())
}

/// The same with other encryption keys than those of the process.
pub fn open_engine_with_keys(
    options: &DatabaseOptions,
    reserve: ReservePolicy,
    keys: Option<&KeyRing>,
) -> Result<Arc<dyn Engine>, OpenError> {
    Ok(match &options.place {
        Place::Memory if keys.is_some() => {
            let source = Arc::new(std::io::Error::other("only directories have an encryption key"));
            return Err(StorageError::Io { file: "memory".to_owned(), operation: "encrypt", source }.into());
        }
        Place::Memory => Arc::new(MemoryEngine::new()),
        Place::Directory(directory) => {
            check_key_file(keys, directory)?;
            let disk = with_keys(Arc::new(RealDisk::open(directory)?), keys);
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
