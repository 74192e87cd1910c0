//! The memory of all queries on a server.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use photondb_datum::Datum;

const MEBIBYTE: usize = 1024 * 1024;
/// The lowest limit that a query can specify, in bytes.
pub const QUERY_MEMORY_BYTES_MIN: usize = 64 * 1024;

/// Memory limits for queries, in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryLimits {
    /// Default limit for a query.
    pub query_bytes: usize,
    /// Highest limit that a query can specify.
    pub query_bytes_max: usize,
    /// Limit for all queries together.
    pub total_bytes_max: usize,
}

impl Default for MemoryLimits {
    fn default() -> Self {
        Self {
            query_bytes: 512 * MEBIBYTE,
            query_bytes_max: 1024 * MEBIBYTE,
            total_bytes_max: 2048 * MEBIBYTE,
        }
    }
}

/// The memory of all queries on a server.
#[derive(Debug)]
pub struct MemoryPool {
    limits: MemoryLimits,
    used_bytes: AtomicUsize,
}

impl MemoryPool {
    /// An unused pool.
    pub fn new(limits: MemoryLimits) -> Self {
        Self { limits, used_bytes: AtomicUsize::new(0) }
    }

    /// The limits.
    pub fn limits(&self) -> &MemoryLimits {
        &self.limits
    }

    /// Memory that queries currently use, in bytes.
    pub fn used_bytes(&self) -> usize {
        self.used_bytes.load(Ordering::Relaxed)
    }

    /// Reserves bytes. Returns `false` if there are not enough.
    pub(crate) fn take(&self, bytes: usize) -> bool {
        let before = self.used_bytes.fetch_add(bytes, Ordering::Relaxed);
        let fits = before.saturating_add(bytes) <= self.limits.total_bytes_max;
        if !fits {
            self.give_back(bytes);
        }
        fits
    }

    /// Whether a query of a restricted user may take this much. The last quarter is kept for other users.
    pub(crate) fn has_room_for_restricted(&self, bytes: usize) -> bool {
        self.used_bytes().saturating_add(bytes) <= self.limits.total_bytes_max / 4 * 3
    }

    pub(crate) fn give_back(&self, bytes: usize) {
        self.used_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}

impl Default for MemoryPool {
    fn default() -> Self {
        Self::new(MemoryLimits::default())
    }
}

/// A query suggests at most so many indexes.
const SUGGESTIONS_MAX: usize = 4;

/// What other threads can observe of a query: its memory use, and the indexes that it lacks.
#[derive(Debug, Default)]
pub struct MemoryUse {
    used_bytes: AtomicUsize,
    peak_bytes: AtomicUsize,
    suggested_indexes: OnceLock<Mutex<Vec<Datum>>>,
}

impl MemoryUse {
    /// The indexes that would have spared it many documents: their `db`, `table` and `index`, and a `query` that creates them.
    pub fn suggested_indexes(&self) -> Vec<Datum> {
        self.suggested_indexes.get().map(|indexes| indexes.lock().clone()).unwrap_or_default()
    }

    pub(crate) fn suggest_index(&self, index: Datum) {
        let mut indexes = self.suggested_indexes.get_or_init(Mutex::default).lock();
        if indexes.len() < SUGGESTIONS_MAX && !indexes.contains(&index) {
            indexes.push(index);
        }
    }

    /// Current use in bytes.
    pub fn used_bytes(&self) -> usize {
        self.used_bytes.load(Ordering::Relaxed)
    }

    /// Highest use so far in bytes.
    pub fn peak_bytes(&self) -> usize {
        self.peak_bytes.load(Ordering::Relaxed)
    }

    /// Reserves bytes. Returns `false` if the total would exceed `bytes_max`.
    pub(crate) fn take(&self, bytes: usize, bytes_max: usize) -> bool {
        let used = self.used_bytes.fetch_add(bytes, Ordering::Relaxed).saturating_add(bytes);
        if used > bytes_max {
            self.give_back(bytes);
            return false;
        }
        self.peak_bytes.fetch_max(used, Ordering::Relaxed);
        true
    }

    pub(crate) fn give_back(&self, bytes: usize) {
        self.used_bytes.fetch_sub(bytes, Ordering::Relaxed);
    }
}
