//! Which servers of a cluster store the documents of a table.

use std::ops::Bound;

use bytes::Bytes;
use photondb_base::{TableId, TreeId};
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Direction, KeyRange, Snapshot, StorageError};

/// The tree with the shard maps, by the tree of the documents. Tables without a map are stored on all servers.
pub const SHARD_MAPS: TreeId = TreeId(2);

/// The shards of a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardMap {
    /// The table.
    pub table: TableId,
    /// The tree of its documents.
    pub tree: TreeId,
    /// At least one shard, in the order of their keys. The first one starts at the empty key.
    pub shards: Vec<Shard>,
}

/// A range of primary keys, and the servers that store its documents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The lowest key of the range. It ends where the next shard starts.
    pub start: Bytes,
    /// The ids of the servers, beginning with the primary replica. Empty if all servers store the documents.
    pub replicas: Vec<u128>,
}

impl Shard {
    /// Whether a server should store the documents.
    pub fn is_on(&self, server: u128) -> bool {
        self.replicas.is_empty() || self.replicas.contains(&server)
    }
}

impl ShardMap {
    /// The number of the shard that contains a key.
    pub fn shard_of(&self, key: &[u8]) -> usize {
        self.shards.partition_point(|shard| shard.start.as_ref() <= key).saturating_sub(1)
    }

    /// The key after the range of a shard. `None` for the last one.
    pub fn end_of(&self, shard: usize) -> Option<Bytes> {
        self.shards.get(shard + 1).map(|next| next.start.clone())
    }

    /// The keys of each shard.
    pub fn ranges(&self) -> impl Iterator<Item = KeyRange> {
        self.shards.iter().enumerate().map(|(number, shard)| {
            let end = self.end_of(number).map_or(Bound::Unbounded, Bound::Excluded);
            KeyRange::new(Bound::Included(shard.start.clone()), end)
        })
    }

    /// Stores the map.
    pub fn put(&self, batch: &mut Batch) {
        let id = |id: &u128| Datum::Binary(Bytes::copy_from_slice(&id.to_be_bytes()));
        let shards = self.shards.iter().map(|shard| {
            let replicas = Datum::array(shard.replicas.iter().map(id));
            Datum::object([("replicas", replicas), ("start", Datum::Binary(shard.start.clone()))])
        });
        let record = Datum::object([("shards", Datum::array(shards)), ("table", id(&self.table.0))]);
        batch.put(SHARD_MAPS, self.tree.0.to_be_bytes(), packed::encode(&record));
    }

    /// Removes the map of a tree.
    pub fn delete(batch: &mut Batch, tree: TreeId) {
        batch.delete(SHARD_MAPS, tree.0.to_be_bytes());
    }

    /// The map of a tree, if it has one.
    pub fn read(snapshot: &dyn Snapshot, tree: TreeId) -> Result<Option<Self>, StorageError> {
        let key = tree.0.to_be_bytes();
        snapshot
            .get(SHARD_MAPS, &key)?
            .map(|record| Self::decode(&key, &record).ok_or_else(malformed))
            .transpose()
    }

    /// All maps.
    pub fn read_all(snapshot: &dyn Snapshot) -> Result<Vec<Self>, StorageError> {
        let mut cursor = snapshot.range(SHARD_MAPS, KeyRange::all(), Direction::Forward);
        let mut maps = Vec::new();
        while let Some((key, record)) = cursor.next()? {
            maps.push(Self::decode(&key, &record).ok_or_else(malformed)?);
        }
        Ok(maps)
    }

    fn decode(key: &[u8], record: &[u8]) -> Option<Self> {
        let binary = |datum: Datum| match datum {
            Datum::Binary(bytes) => Some(bytes),
            _ => None,
        };
        let id = |datum: Datum| Some(u128::from_be_bytes(binary(datum)?.as_ref().try_into().ok()?));
        let shard = |shard: Datum| {
            let replicas = shard.get("replicas")?.as_array()?.iter().map(id).collect::<Option<_>>()?;
            Some(Shard { start: binary(shard.get("start")?)?, replicas })
        };
        // A copy, because a slice would keep the whole page in memory.
        let record = packed::decode(Bytes::copy_from_slice(record)).ok()?;
        let shards: Vec<Shard> =
            record.get("shards")?.as_array()?.iter().map(shard).collect::<Option<_>>()?;
        let is_valid = shards.first()?.start.is_empty() && shards.is_sorted_by(|a, b| a.start < b.start);
        let (table, tree) =
            (TableId(id(record.get("table")?)?), TreeId(u64::from_be_bytes(key.try_into().ok()?)));
        is_valid.then_some(Self { table, tree, shards })
    }
}

fn malformed() -> StorageError {
    StorageError::Corrupt { file: "the data".to_owned(), offset: 0, detail: "a shard map is malformed" }
}

#[cfg(test)]
mod tests {
    use photondb_storage::{Engine, MemoryEngine};

    use super::*;

    #[test]
    fn maps_are_read_as_written() {
        let shard =
            |start: &'static str, replicas: &[u128]| Shard { start: start.into(), replicas: replicas.into() };
        let shards = vec![shard("", &[2, 1]), shard("m", &[u128::MAX]), shard("t", &[])];
        let map = ShardMap { table: TableId(7), tree: TreeId(20), shards };
        let (engine, mut batch) = (MemoryEngine::new(), Batch::new());
        map.put(&mut batch);
        engine.commit(batch).unwrap();
        let snapshot = engine.snapshot();
        assert_eq!(ShardMap::read_all(snapshot.as_ref()).unwrap(), std::slice::from_ref(&map));
        assert_eq!(ShardMap::read(snapshot.as_ref(), TreeId(21)).unwrap(), None);
        assert_eq!(["", "l", "m", "s", "z"].map(|key| map.shard_of(key.as_bytes())), [0, 0, 1, 1, 2]);
        assert_eq!(map.shards.iter().map(|shard| shard.is_on(1)).collect::<Vec<_>>(), [true, false, true]);

        let mut batch = Batch::new();
        ShardMap { shards: vec![shard("a", &[])], ..map }.put(&mut batch);
        engine.commit(batch).unwrap();
        assert!(ShardMap::read_all(engine.snapshot().as_ref()).is_err(), "keys without a shard");
    }
}
