//! Divides the memory of a server among the root and its replicas of other groups, so that partitions add little to it.

/// The page cache of an engine with Raft logs. The engine with a group's data begins with the same.
pub const LOG_CACHE_BYTES: u64 = 8 << 20;
/// What all Raft logs of a server with partitions keep of the entries that no server is known to lack.
const SPARE_LOG_BYTES: usize = 32 << 20;

/// What each replica of a server gets, including that of the root.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MemoryShare {
    /// The page cache of its data.
    pub cache_bytes: u64,
    /// See [`NodeOptions::spare_log_bytes_max`](photondb_replica::NodeOptions::spare_log_bytes_max).
    pub spare_log_bytes: usize,
}

impl MemoryShare {
    /// The share on a server with a cache of this size, so many groups beside the root, and so many engines with their logs.
    pub(crate) fn of(cache_bytes: u64, groups: usize, log_engines: usize) -> Self {
        if groups == 0 {
            return Self { cache_bytes, spare_log_bytes: usize::MAX };
        }

        // However many logs there are, the data keeps half of the cache.
        let for_logs = (log_engines as u64 * LOG_CACHE_BYTES).min(cache_bytes / 2);
        let replicas = groups + 1;
        Self {
            cache_bytes: (cache_bytes - for_logs) / replicas as u64,
            spare_log_bytes: SPARE_LOG_BYTES / replicas,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logs_take_at_most_half_of_the_cache() {
        let share = |groups| MemoryShare::of(64 << 20, groups, groups);
        assert_eq!(share(0), MemoryShare { cache_bytes: 64 << 20, spare_log_bytes: usize::MAX });
        assert_eq!(share(3), MemoryShare { cache_bytes: 10 << 20, spare_log_bytes: 8 << 20 });
        assert_eq!(share(31), MemoryShare { cache_bytes: 1 << 20, spare_log_bytes: 1 << 20 });
    }

    #[test]
    fn a_shared_log_is_counted_once() {
        assert_eq!(MemoryShare::of(64 << 20, 27, 1).cache_bytes, 2 << 20);
    }
}
