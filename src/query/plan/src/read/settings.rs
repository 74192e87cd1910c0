//! Settings for the choice of an index and for parallel reads.

use std::sync::OnceLock;
use std::thread;

/// Minimum number of rows in a table for which using an index may be worthwhile.
const NARROWED_ROWS_MIN: u64 = 1_000;
/// Number of rows that a scan processes in the time needed to find one by its key.
const ROWS_PER_KEY_MIN: u64 = 10;
/// Minimum number of rows for which several threads are worthwhile.
const PARALLEL_ROWS_MIN: u64 = 10_000;
/// Maximum number of threads for a query.
const THREADS_MAX: usize = 16;

/// Settings that determine when a filter reads only the documents from an index instead of the
/// whole table. The default is the fastest. Others are for tests. The setting never affects the
/// result or its order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Narrowing {
    /// Smaller tables are always read completely.
    pub rows_min: u64,
    /// Minimum number of rows in the table for each row from the index.
    pub rows_per_key_min: u64,
}

impl Default for Narrowing {
    fn default() -> Self {
        Self { rows_min: NARROWED_ROWS_MIN, rows_per_key_min: ROWS_PER_KEY_MIN }
    }
}

/// Settings that determine when a query on a table is executed in parallel. The default depends on
/// this machine. Others are for tests, and for applications that need their cores for other work.
/// The setting never affects results.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parallelism {
    /// Smaller tables and ranges are processed by one thread.
    pub rows_min: u64,
    /// Number of parts, each with its own thread.
    pub threads: usize,
}

impl Default for Parallelism {
    fn default() -> Self {
        static THREADS: OnceLock<usize> = OnceLock::new();
        let threads =
            *THREADS.get_or_init(|| thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX));
        Self { rows_min: PARALLEL_ROWS_MIN, threads }
    }
}
