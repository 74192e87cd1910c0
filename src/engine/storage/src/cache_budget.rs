//! The memory that the page cache and unwritten changes share.

use std::sync::atomic::{AtomicU64, Ordering};

/// The page cache is resized in steps of this fraction of its maximum.
const PAGE_CACHE_STEPS: u64 = 64;
/// The page cache always keeps this fraction of the memory, however large running commits are.
const PAGE_CACHE_PART_MIN: u64 = 8;
/// The smallest budget with which all queries can run, in bytes.
const BYTES_MIN: u64 = 16 * 1024 * 1024;

/// The common limit of the page cache and unwritten changes, in bytes.
#[derive(Debug)]
pub(crate) struct CacheBudget(AtomicU64);

impl CacheBudget {
    pub(crate) fn new(bytes: u64) -> Self {
        Self(AtomicU64::new(bytes))
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }

    /// Changes the limit. Returns whether it was different.
    pub(crate) fn set(&self, bytes: u64) -> bool {
        let bytes = bytes.max(BYTES_MIN);
        self.0.swap(bytes, Ordering::Relaxed) != bytes
    }

    /// The size of the page cache when unwritten changes take `dirty_bytes`.
    pub(crate) fn page_cache_bytes(&self, dirty_bytes: u64) -> u64 {
        let bytes = self.bytes();
        let step = (bytes / PAGE_CACHE_STEPS).max(1);
        // In whole steps, so that not every commit resizes the cache.
        let left = bytes.saturating_sub(dirty_bytes.next_multiple_of(step));
        left.max(bytes / PAGE_CACHE_PART_MIN)
    }

    /// A checkpoint begins when unwritten changes take more memory than this, in bytes.
    pub(crate) fn dirty_bytes_checkpoint(&self) -> u64 {
        self.bytes() / 4
    }

    /// Commits wait while unwritten changes take more memory than this, in bytes.
    pub(crate) fn dirty_bytes_max(&self) -> u64 {
        self.bytes() / 2
    }
}
