//! Adds the figures of the groups' engines to those of the root, so that they describe the whole server.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::{GroupId, TableId};
use photondb_storage::{Engine, Statistics};

use crate::groups::Groups;

/// An engine of this server beside that of the root.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum GroupEngine {
    Data { group: GroupId },
    SharedLog,
}

/// Keeps what engines have counted after they were closed, because a counter must never fall.
#[derive(Default)]
pub(crate) struct Tally {
    last_seen: BTreeMap<GroupEngine, Statistics>,
    /// Only its counters are used.
    total: Statistics,
    scanned: BTreeMap<TableId, ScannedRows>,
}

/// The rows of one table that the replicas of this server have scanned, including replicas that have left it.
#[derive(Default)]
struct ScannedRows {
    last_seen: BTreeMap<GroupId, u64>,
    total: u64,
}

impl Groups {
    /// The figures of the root's engine, with the memory, files and traffic of this server's other replicas.
    ///
    /// The limit of the cache becomes `cache_bytes`, which all of them share. The state of checkpoints stays that of the root.
    pub fn statistics(&self, root: Statistics, cache_bytes: Option<u64>) -> Statistics {
        // Held while the engines are read, so that an older reading cannot follow a newer one.
        let mut tally = self.tally.lock();

        let mut engines = BTreeMap::new();
        let keepers = self.host.keepers.read().clone();
        for (group, keeper) in keepers {
            let Some(hosted) = keeper.hosted() else { continue };
            engines.entry(GroupEngine::SharedLog).or_insert_with(|| hosted.log.statistics());
            engines.insert(GroupEngine::Data { group }, hosted.store.disk.statistics());
        }

        let has_groups = !engines.is_empty();
        let mut sum = tally.add(root, engines);
        if has_groups && let Some(bytes) = cache_bytes {
            sum.cache_bytes_max = bytes;
        }
        sum
    }

    /// The engines with the data of this server's replicas.
    pub fn engines(&self) -> Vec<Arc<dyn Engine>> {
        self.host.all_hosted().iter().map(|hosted| Arc::clone(&hosted.store.disk)).collect()
    }

    /// Number of rows that this server's replicas have scanned in a table. A read by key is counted where it is asked for.
    pub fn rows_scanned(&self, table: TableId) -> u64 {
        let mut tally = self.tally.lock();
        let keepers = self.host.keepers.read().clone();
        let mut counts = BTreeMap::new();
        for (group, keeper) in keepers {
            counts.extend(
                keeper.hosted().and_then(|hosted| hosted.store.rows_read(table)).map(|rows| (group, rows)),
            );
        }

        // Most tables have no partitions.
        if counts.is_empty() && !tally.scanned.contains_key(&table) {
            return 0;
        }
        tally.scanned.entry(table).or_default().add(counts)
    }
}

impl ScannedRows {
    fn add(&mut self, counts: BTreeMap<GroupId, u64>) -> u64 {
        for (group, count) in &counts {
            // A table that was opened again counts from zero.
            let before = self.last_seen.get(group).copied().unwrap_or_default();
            self.total += count.checked_sub(before).unwrap_or(*count);
        }
        self.last_seen = counts;
        self.total
    }
}

impl Tally {
    fn add(&mut self, root: Statistics, engines: BTreeMap<GroupEngine, Statistics>) -> Statistics {
        let mut sum = root;
        for (engine, now) in &engines {
            for level in LEVELS {
                *level(&mut sum) += read(level, *now);
            }

            let before = self.last_seen.get(engine).copied().unwrap_or_default();
            for counter in COUNTERS {
                // An engine that was opened again counts from zero.
                let count = read(counter, *now);
                *counter(&mut self.total) += count.checked_sub(read(counter, before)).unwrap_or(count);
            }
        }
        self.last_seen = engines;

        for counter in COUNTERS {
            *counter(&mut sum) += read(counter, self.total);
        }
        sum
    }
}

type Figure = fn(&mut Statistics) -> &mut u64;

const LEVELS: [Figure; 10] = [
    |of| &mut of.cache_bytes,
    |of| &mut of.cache_bytes_max,
    |of| &mut of.dirty_bytes,
    |of| &mut of.log_bytes,
    |of| &mut of.log_segments,
    |of| &mut of.data_bytes,
    |of| &mut of.slot_bytes_used,
    |of| &mut of.slot_bytes_pending,
    |of| &mut of.slabs,
    |of| &mut of.slabs_free,
];

const COUNTERS: [Figure; 6] = [
    |of| &mut of.cache_hits,
    |of| &mut of.cache_misses,
    |of| &mut of.log_syncs,
    |of| &mut of.log_sync_us,
    |of| &mut of.disk_read_bytes,
    |of| &mut of.disk_written_bytes,
];

fn read(figure: Figure, mut statistics: Statistics) -> u64 {
    *figure(&mut statistics)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_follow_the_engines_and_counters_never_fall() {
        let engine = |data_bytes, cache_hits| Statistics { data_bytes, cache_hits, ..Statistics::default() };
        let group = GroupEngine::Data { group: GroupId(1) };
        let root = engine(1, 1);
        let mut tally = Tally::default();

        assert_eq!(tally.add(root, [(group, engine(10, 5))].into()), engine(11, 6));
        assert_eq!(tally.add(root, [(group, engine(20, 7))].into()), engine(21, 8));

        // The replica is opened again, and then removed.
        assert_eq!(tally.add(root, [(group, engine(20, 2))].into()), engine(21, 10));
        assert_eq!(tally.add(root, BTreeMap::new()), engine(1, 10));
    }

    #[test]
    fn scanned_rows_outlast_their_replicas() {
        let mut scanned = ScannedRows::default();
        assert_eq!(scanned.add([(GroupId(1), 5), (GroupId(2), 7)].into()), 12);
        assert_eq!(scanned.add([(GroupId(1), 6)].into()), 13);
        assert_eq!(scanned.add([(GroupId(1), 2)].into()), 15);
    }
}
