//! Why a backup cannot be made or used.

use std::io;
use std::path::{Path, PathBuf};

use photondb_storage::StorageError;
use thiserror::Error;

/// Why a backup cannot be made or used.
#[derive(Debug, Error)]
pub enum BackupError {
    /// An error of the file system.
    #[error("cannot {operation} {path}: {source}", path = .path.display())]
    Io {
        /// The operation that failed.
        operation: &'static str,
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// An error of the storage engine that is backed up or restored.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The content of a backup differs from what was written.
    #[error("{file} is damaged at byte {offset}: {detail}")]
    Damaged {
        /// The file.
        file: String,
        /// Offset of the damage in bytes.
        offset: u64,
        /// The problem.
        detail: &'static str,
    },
    /// The backup has a newer format version.
    #[error(
        "{file} has version {found} of the backup format; this program supports versions up to {supported}"
    )]
    NewerFormat {
        /// The file.
        file: String,
        /// Its version.
        found: u32,
        /// The highest that can be read.
        supported: u32,
    },
    /// The changes since the last backup are not available.
    #[error("the backups cannot be continued: {reason}")]
    Discontinued {
        /// The reason.
        reason: String,
    },
    /// An increment was requested, but there is no backup.
    #[error("there is no backup in {directory} to continue", directory = .directory.display())]
    NothingToContinue {
        /// The directory.
        directory: PathBuf,
    },
    /// A directory without backups.
    #[error("there is no backup in {directory}", directory = .directory.display())]
    NoBackup {
        /// The directory.
        directory: PathBuf,
    },
    /// There are backup files, but none of the bases can be read.
    #[error("no backup in {directory} can be restored: {reason}", directory = .directory.display())]
    NoReadableBackup {
        /// The directory.
        directory: PathBuf,
        /// The problems of the files.
        reason: String,
    },
    /// The requested time or position is not covered by the backups.
    #[error("{0}")]
    NotCovered(String),
    /// A backup would hide those of another database, or let them expire.
    #[error(
        "{directory} has backups of another database, such as {file}. If this server has lost its data, restore them. Otherwise, give each database a directory of its own",
        directory = .directory.display()
    )]
    OtherDatabase {
        /// The directory.
        directory: PathBuf,
        /// A base of the other database.
        file: String,
    },
    /// The newest backups of a directory cannot be decrypted, so they may be those of another database.
    #[error(
        "{directory} may have backups of another database: the key of {file} is missing. Keep that key in the key file until a full backup has a new one, or use another directory",
        directory = .directory.display()
    )]
    UnknownDatabase {
        /// The directory.
        directory: PathBuf,
        /// The base whose key is missing.
        file: String,
    },
    /// The backups of several databases cover the requested state.
    #[error(
        "{directory} has backups of several databases, such as {files}. Choose with --to a time that only one of them covers, or move the files of each database into a directory of its own. `photondb backup list` shows them",
        directory = .directory.display(),
        files = .files.join(" and ")
    )]
    SeveralDatabases {
        /// The directory.
        directory: PathBuf,
        /// Two bases of different databases.
        files: [String; 2],
    },
    /// Another process is writing to this set.
    #[error("another backup is being written into {directory}", directory = .directory.display())]
    Busy {
        /// The directory.
        directory: PathBuf,
    },
    /// The directory to restore into is not empty.
    #[error("{directory} is not empty; restore into a new directory", directory = .directory.display())]
    NotEmpty {
        /// The directory.
        directory: PathBuf,
    },
    /// The source of the backup failed.
    #[error("{0}")]
    Source(String),
    /// The backup was cancelled.
    #[error("the backup was cancelled")]
    Cancelled,
}

impl BackupError {
    pub(crate) fn io(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { operation, path, source }
    }

    /// Whether a file does not exist.
    pub fn is_missing_file(&self) -> bool {
        matches!(self, Self::Io { source, .. } if source.kind() == io::ErrorKind::NotFound)
    }

    pub(crate) fn damaged(file: &str, offset: u64, detail: &'static str) -> Self {
        Self::Damaged { file: file.to_owned(), offset, detail }
    }
}
