//! Admission control: limits the total size of long queries that run at the same time.
//!
//! While a long query runs, its text is in memory several times: as received, as values, as rows
//! and as a log record. Running more of them at once than the processors can handle only costs
//! memory. Further long queries wait, but not for long, because the running ones may be slow for
//! other reasons.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use crate::limits::INLINE_QUERY_BYTES_MAX;

/// The texts of long queries may use the cache's size divided by this.
const CACHE_PART: u64 = 128;
const KILOBYTES_MIN: u64 = 1024;
const KILOBYTES_MAX: u64 = 64 * 1024;
/// Time after which a waiting query runs anyway.
const WAIT_MAX: Duration = Duration::from_secs(1);

/// Limits the total size of running long queries.
#[derive(Debug)]
pub struct Admission {
    room: Arc<Semaphore>,
    kilobytes: u32,
    wait_max: Duration,
}

/// The permit of a long query, released when dropped.
pub type Admitted = Option<OwnedSemaphorePermit>;

impl Admission {
    /// Creates the admission control for a cache size in bytes.
    pub fn new(cache_bytes: u64) -> Self {
        let kilobytes = (cache_bytes / 1024 / CACHE_PART).clamp(KILOBYTES_MIN, KILOBYTES_MAX) as u32;
        Self { room: Arc::new(Semaphore::new(kilobytes as usize)), kilobytes, wait_max: WAIT_MAX }
    }

    /// Waits until a query of this length may be decoded and run. Short queries never wait. Calls
    /// `before` before it waits.
    pub async fn admit(&self, bytes: usize, before: impl AsyncFnOnce()) -> Admitted {
        if bytes <= INLINE_QUERY_BYTES_MAX {
            return None;
        }
        // A query that exceeds the total size runs alone.
        let kilobytes =
            u32::try_from(bytes / 1024).map_or(self.kilobytes, |length| length.min(self.kilobytes));
        if let Ok(admitted) = Arc::clone(&self.room).try_acquire_many_owned(kilobytes) {
            return Some(admitted);
        }
        before().await;
        let admitted = Arc::clone(&self.room).acquire_many_owned(kilobytes);
        // The semaphore is never closed.
        tokio::time::timeout(self.wait_max, admitted).await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    const MEGABYTE: usize = 1024 * 1024;

    #[tokio::test]
    async fn long_queries_wait_for_a_limited_time() {
        let mut admission = Admission::new(64 * MEGABYTE as u64);
        admission.wait_max = Duration::from_millis(20);
        let waits = Cell::new(0);
        let admit = async |bytes| admission.admit(bytes, async || waits.set(waits.get() + 1)).await;
        let first = admit(MEGABYTE / 2).await;
        let second = admit(MEGABYTE / 2).await;
        assert!(first.is_some() && second.is_some());
        assert!(admit(INLINE_QUERY_BYTES_MAX).await.is_none(), "a short one is not counted");
        assert_eq!(waits.get(), 0);
        assert!(admit(MEGABYTE).await.is_none(), "the query runs without a permit");
        drop(first);
        assert!(admit(MEGABYTE / 4).await.is_some());
        assert!(admit(64 * MEGABYTE).await.is_none());
        assert_eq!(waits.get(), 2);
        drop(second);
        assert!(admit(64 * MEGABYTE).await.is_some(), "it takes all the room");
    }

    #[test]
    fn larger_caches_admit_more_queries() {
        let kilobytes = |megabytes: u64| Admission::new(megabytes * MEGABYTE as u64).kilobytes;
        assert_eq!([1, 64, 256, 4096, 1 << 20].map(kilobytes), [1024, 1024, 2048, 32 * 1024, 64 * 1024]);
    }
}
