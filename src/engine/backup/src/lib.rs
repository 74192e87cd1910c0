//! Physical backups: a consistent copy of all trees, and the log after it.
//!
//! * [`BackupStream`] creates a backup of a running engine, as the pieces of one file.
//! * [`BackupSet`] is a directory, a tar file or a [`RemoteDirectory`] with backup files. It lists them, checks them, and
//!   finds the files that are needed for a restore.
//! * [`take`] adds the next backup from a [`BackupSource`] to a set.
//! * [`restore`] creates a data directory from a set. It can restore the latest state, or any log
//!   position or time that the set covers.
//! * [`LogShipper`] sends the log to a [`BackupStore`] continuously, as the files of a [`Timeline`].
//! * [`BackupReader`] reads the content of a file.
//!
//! Invariants: backups only contain durable data. A file records which part of which log it
//! contains, and never changes. It gets its final name when it is complete and durable. An
//! increment is only used after a file that ends with the exact record after which the increment
//! begins. All damage is detected: every byte is covered by a checksum that depends on the file and
//! the position. Memory is bounded by the largest value or record, whatever a file claims.
//! `docs/format-backup.md` specifies every byte.
//!
//! Does not know about: what a key or a value means, servers, networks.

#![deny(missing_docs)]

mod block;
mod clock_check;
mod content;
mod continuous;
mod error;
mod file;
mod header;
mod history;
mod location;
mod merge;
mod name;
mod reader;
mod remote;
mod reshaping;
mod restore;
mod sealed;
mod selection;
mod set;
mod store;
mod stream;
mod take;
mod time_text;
mod timeline;

pub use continuous::{ContinuousOptions, Coverage, Job, JobResult, LogShipper, Origin};
pub use error::BackupError;
pub use file::{BackupFile, NeededKey};
pub use header::{BackupKind, FileHeader, Totals};
pub use history::{History, Stretch};
pub use name::TimelineName;
pub use photondb_storage::LogMark;
pub use reader::{BackupItem, BackupReader};
pub use remote::RemoteDirectory;
pub use restore::{
    RestoreProgress, Restored, Sieve, restore, restore_directory, restore_through, restore_with_cache,
};
pub use set::{BackupSet, Moment, RestorePlan, Unreadable};
pub use store::{BackupStore, DirectoryStore, Upload};
pub use stream::BackupStream;
pub use take::{BackupMode, BackupProgress, BackupSource, EngineSource, Taken, take, take_with_keys};
pub use time_text::{time_name, time_text};
pub use timeline::Timeline;
