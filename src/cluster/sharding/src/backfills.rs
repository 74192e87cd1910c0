//! The progress of this server's backfills.

use std::time::Duration;

use photondb_base::TableId;
use photondb_storage::StorageError;

use crate::key_set::{KeySet, key_range};
use crate::mover::keys_on;
use crate::sharding::{Placed, Sharding};

/// A table whose documents this server is copying.
#[derive(Clone, Debug, PartialEq)]
pub struct Backfill {
    /// The table.
    pub table: TableId,
    /// A server that has some of the missing documents.
    pub source: u128,
    /// The part of the documents of this server's shards that it has, from 0 to 1.
    pub progress: f64,
    /// The time since the shards were placed, or since this server started.
    pub duration: Duration,
}

impl Sharding {
    /// Whether this server has all documents of its shards.
    pub fn is_complete(&self) -> Result<bool, StorageError> {
        let Some((own, _)) = self.network.members() else { return Ok(false) };
        let snapshot = self.engine.snapshot();
        for map in self.maps() {
            if KeySet::stubs(snapshot.as_ref(), map.tree)?.overlaps(&keys_on(&map, own)) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The backfills of this server, except those whose documents no reporting server has.
    pub fn backfills(&self) -> Result<Vec<Backfill>, StorageError> {
        let Some((own, others)) = self.network.members() else { return Ok(Vec::new()) };
        let (snapshot, mut backfills) = (self.engine.snapshot(), Vec::new());
        for Placed { map, seen_us, .. } in self.all_placed() {
            let wanted = keys_on(&map, own);
            let missing = KeySet::stubs(snapshot.as_ref(), map.tree)?.and(&wanted);
            let has_some = |server: &u128| {
                self.recent_report(*server)
                    .is_some_and(|report| !missing.without(&report.stubs(map.tree)).is_empty())
            };
            let Some(source) = others.iter().copied().find(has_some) else { continue };
            let count = |keys: &KeySet| {
                let counts =
                    keys.ranges().map(|(start, end)| snapshot.count(map.tree, &key_range(start, end)));
                counts.sum::<Result<u64, _>>()
            };
            backfills.push(Backfill {
                table: map.table,
                source,
                progress: 1.0 - count(&missing)? as f64 / count(&wanted)?.max(1) as f64,
                duration: Duration::from_micros(self.clock.monotonic_us().saturating_sub(seen_us)),
            });
        }
        Ok(backfills)
    }
}
