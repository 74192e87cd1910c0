//! The errors of the storage engine. Each has the details that are needed to react.

use std::io;
use std::sync::Arc;

use photondb_base::LogPosition;
use photondb_base::inline_budget::OverBudget;
use thiserror::Error;

/// An error of the storage engine. Cheap to clone, because one failed sync affects many writers.
#[derive(Clone, Debug, Error)]
pub enum StorageError {
    /// The disk is full. Nothing of the operation was applied. It may succeed when there is space
    /// again.
    #[error("the disk is full: could not {operation} {file}")]
    Full {
        /// The file that could not grow.
        file: String,
        /// The operation that failed.
        operation: &'static str,
    },
    /// The operating system reported an error.
    #[error("could not {operation} {file}: {source}")]
    Io {
        /// The file.
        file: String,
        /// The operation that failed.
        operation: &'static str,
        /// The error of the operating system.
        source: Arc<io::Error>,
    },
    /// The stored bytes differ from those that were written.
    #[error("{file} is damaged at offset {offset}: {detail}")]
    Corrupt {
        /// The file.
        file: String,
        /// Offset of the damaged part in the file, in bytes.
        offset: u64,
        /// What was expected.
        detail: &'static str,
    },
    /// Files of the log were removed, and acknowledged writes with them.
    #[error(
        "{file} is missing in the data directory, and with it all writes after position {position}: put the file back, restore a backup into a new directory, or run `photondb check --accept-loss` to continue without these writes"
    )]
    LogMissing {
        /// The missing file, or a pattern if no log file is left.
        file: String,
        /// The last position that is still available.
        position: LogPosition,
    },
    /// A restore into the directory was interrupted.
    #[error(
        "{directory} is incomplete because a restore was interrupted. Run the same restore again, or remove the directory"
    )]
    Unfinished {
        /// The directory.
        directory: String,
    },
    /// The directory belongs to a server of a cluster. Changes that are not replicated would make it differ
    /// from the others.
    #[error(
        "{directory} belongs to a server of a cluster, which only `photondb serve` can open. It lacks the shards of the other servers, so take a dump or a backup through a running one. If it is the last server, see `photondb cluster repair --help`"
    )]
    OfCluster {
        /// The directory.
        directory: String,
    },
    /// Another process has the directory open.
    #[error("the data directory {directory} is in use by another process")]
    Locked {
        /// The directory.
        directory: String,
    },
    /// A file was written by a newer version.
    #[error("{file} has format version {found}; this version reads up to {supported}")]
    NewerFormat {
        /// The file.
        file: String,
        /// Its version.
        found: u32,
        /// The highest version that can be read.
        supported: u32,
    },
    /// An earlier failure made writing unsafe. Reads still work, and a restart recovers.
    #[error("writing stopped after an earlier failure: {reason}")]
    Poisoned {
        /// The failure.
        reason: Arc<str>,
    },
    /// This server no longer leads its cluster. Whether the write takes effect is unknown.
    #[error("the leader was lost, and the write may or may not take effect")]
    LeadershipLost,
    /// A value is stored on other servers, none of which has returned it.
    // Applications recognise the words of RethinkDB.
    #[error("primary replica for shard of the table not available, and no other replica can be reached")]
    Unreachable,
    /// A cold file or its storage cannot be used.
    #[error("cold documents are not available: {0}")]
    Cold(Arc<str>),
    /// A key is above the limit.
    #[error("a key of {bytes} bytes is above the limit of {bytes_max}")]
    KeyTooLarge {
        /// Length of the key.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A value is above the limit.
    #[error("a value of {bytes} bytes is above the limit of {bytes_max}")]
    ValueTooLarge {
        /// Length of the value.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// A batch is above the limit.
    #[error("a batch of {bytes} bytes is above the limit of {bytes_max}")]
    BatchTooLarge {
        /// Encoded length of the batch.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
    /// The log no longer reaches back that far.
    #[error("the log starts after position {oldest}; position {requested} was removed")]
    LogTooOld {
        /// The requested position.
        requested: LogPosition,
        /// The oldest position that can be requested.
        oldest: LogPosition,
    },
    /// The log has another record at this position than the mark describes.
    #[error(
        "position {position} belongs to another log: the backup is from another server, or this data directory was restored in the meantime"
    )]
    OtherLog {
        /// The position.
        position: LogPosition,
    },
    /// A text that is not a valid log mark.
    #[error("`{text}` is not a log mark such as 1234-00112233aabbccdd")]
    NoMark {
        /// The text.
        text: String,
    },
    /// An engine in memory keeps no log files.
    #[error("a database in memory has no log with position {position}")]
    NoHistory {
        /// The requested position.
        position: LogPosition,
    },
    /// A directory that a restore should fill is not empty.
    #[error("the data directory already contains files, such as {file}")]
    NotEmpty {
        /// One of the existing files.
        file: String,
    },
    /// Entries to be loaded are not in ascending order.
    #[error("the entries of tree {tree} that are to be loaded are not in order")]
    NotInOrder {
        /// The tree.
        tree: u64,
    },
    /// This thread may not wait for the disk. Nothing was changed.
    #[error(transparent)]
    OverBudget(#[from] OverBudget),
}

impl StorageError {
    /// Whether the same operation may succeed later without a repair.
    pub fn is_full(&self) -> bool {
        matches!(self, Self::Full { .. })
    }

    /// Wraps an error of the operating system for an operation on `file`.
    pub(crate) fn io(file: &str, operation: &'static str, error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
                Self::Full { file: file.into(), operation }
            }
            io::ErrorKind::FileTooLarge => {
                let file = format!("{file}, which would be larger than the system allows (`ulimit -f`)");
                Self::Full { file, operation }
            }
            _ => Self::Io { file: file.into(), operation, source: Arc::new(error) },
        }
    }

    /// The error for stored bytes that cannot be read.
    pub fn corrupt(file: &str, offset: u64, detail: &'static str) -> Self {
        Self::Corrupt { file: file.into(), offset, detail }
    }
}
