//! Continuous backup: sends the log of an engine to a store in small increments, and keeps that store tidy.
//!
//! [`LogShipper`] decides everything, and has no thread. Its owner calls it at an interval, and runs its [`Job`]s elsewhere, one
//! at a time, so that a full backup does not delay the log.
//!
//! Invariants:
//!
//! * A server only changes a timeline whose end is in its own log. If another one adds to it, the server begins a new one.
//!   On request, it removes the timelines of its database that had ended before its own began.
//! * Files are only removed while a base and an unbroken chain of increments lead to the latest state. Merged increments are
//!   removed after a listing has shown the file that replaces them, and expired files after the next base was read back.
//! * The store itself shows that it is complete up to the time of its [`Coverage`].
//! * Nothing waits for the store. If the log no longer reaches back to the last increment, a new base follows.

mod cleanup;
mod idle;
mod inspection;
mod job;
mod marks;
mod shipper;

use std::sync::Arc;

pub use job::{Job, JobResult};
pub use shipper::{Coverage, LogShipper};

use crate::store::BackupStore;

/// Where a continuous backup goes, and what is kept there.
#[derive(Clone, Debug)]
pub struct ContinuousOptions {
    /// The destination.
    pub store: Arc<dyn BackupStore>,
    /// The age of the newest base at which another one is taken, in milliseconds.
    pub full_after_ms: u64,
    /// How long every moment can be restored, in milliseconds.
    pub retention_ms: u64,
    /// The age of its newest file at which a timeline that has ended is removed, in milliseconds. `None` keeps it.
    pub ended_retention_ms: Option<u64>,
    /// The time between two increments, in milliseconds.
    pub interval_ms: u64,
}

/// Whose backups these are.
#[derive(Clone, Debug)]
pub struct Origin {
    /// A random number that is part of the data, so that its copies have it too.
    pub database: u32,
    /// The id of the cluster, which its restored copies do not have. Only used if the engine is replicated.
    pub cluster: Vec<u8>,
}
