//! Makes the stubs that the last release has left in tables with ranges.

use photondb_datum::{Datum, packed};
use photondb_storage::stub::{STUB_RANGES, is_stub, ranges_key, stub_of};
use photondb_storage::{Batch, Direction, Engine, StorageError};
use photondb_table::ShardMap;

/// Documents up to this size in bytes have stayed on all servers.
const KEPT_BYTES_MAX: usize = 64;

/// Replaces the documents in the ranges of other servers by stubs. The server must have all documents of its own ranges.
pub(super) fn evict(engine: &dyn Engine, map: &ShardMap, server: u128) -> Result<(), StorageError> {
    // The keys at which the ranges of other servers begin and end in turn.
    let mut bounds = Vec::new();
    for shard in &map.shards {
        let is_within_others = bounds.len() % 2 == 1;
        if shard.is_on(server) == is_within_others {
            bounds.push(Datum::Binary(shard.start.clone()));
        }
    }
    if bounds.is_empty() {
        return Ok(());
    }

    let mut batch = Batch::new();
    batch.put(STUB_RANGES, ranges_key(map.tree), packed::encode(&Datum::array(bounds)));
    let snapshot = engine.snapshot();
    for (_, keys) in map.shards.iter().zip(map.ranges()).filter(|(shard, _)| !shard.is_on(server)) {
        let mut cursor = snapshot.range(map.tree, keys, Direction::Forward);
        while let Some((key, stored)) = cursor.next()? {
            if stored.len() > KEPT_BYTES_MAX && !is_stub(&stored) {
                batch.put(map.tree, key, stub_of(&stored));
            }
        }
    }
    engine.wait_durable(engine.append(batch)?)
}
