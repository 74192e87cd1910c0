//! Trees that are only in memory, beside stored ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_storage::memory_trees::{in_memory, resend, sizes};
use photondb_storage::{
    Batch, Direction, Disk, DiskEngine, Durability, Engine, Fork, KeyRange, LogPosition, OpenOptions,
    SimulatedDisk, Snapshot, TreeId, check_disk,
};
use proptest::prelude::*;

const STORED: TreeId = TreeId(20);

fn open(disk: &Arc<dyn Disk>) -> DiskEngine {
    DiskEngine::open(OpenOptions { background: false, ..OpenOptions::new(Arc::clone(disk)) }).unwrap()
}

/// The lengths of the values, by their keys of one byte.
fn contents(snapshot: &dyn Snapshot, tree: TreeId) -> BTreeMap<u8, usize> {
    let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
    std::iter::from_fn(|| cursor.next().unwrap()).map(|(key, value)| (key[0], value.len())).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    #[test]
    fn they_behave_like_stored_trees_until_the_engine_closes(
        batches in prop::collection::vec(
            prop::collection::vec((0..2_usize, 0..60_u8, prop::option::of(0..6000_usize)), 1..12),
            1..60,
        ),
    ) {
        let disk: Arc<dyn Disk> = Arc::new(SimulatedDisk::new());
        let engine = open(&disk);
        let trees = [STORED, in_memory(STORED)];
        let mut models = [BTreeMap::new(), BTreeMap::new()];

        for (round, changes) in batches.into_iter().enumerate() {
            let before = engine.snapshot();
            let former = models[1].clone();
            let mut batch = Batch::new();
            for (which, key, length) in changes {
                if let Some(length) = length {
                    batch.put(trees[which], [key], vec![7; length]);
                    models[which].insert(key, length);
                } else {
                    batch.delete(trees[which], [key]);
                    models[which].remove(&key);
                }
            }
            let position = engine.commit_with(batch, Durability::Hard).unwrap();
            let (_, logged) = engine.log_since(LogPosition(position.0 - 1)).unwrap().next().unwrap().unwrap();
            assert!(!logged.changes(trees[1]));
            if round % 8 == 7 {
                engine.checkpoint().unwrap();
                assert_eq!(resend(&engine, trees[1], Default::default()).unwrap(), None);
            }

            let after = engine.snapshot();
            assert_eq!(trees.map(|tree| contents(after.as_ref(), tree)), models);
            assert_eq!(contents(before.as_ref(), trees[1]), former);
            let bytes: usize = sizes(after.as_ref()).iter().map(|(_, bytes)| bytes).sum();
            assert_eq!(bytes, models[1].values().map(|length| length + 33).sum::<usize>());
        }

        drop(engine);
        assert_eq!(check_disk(&disk).unwrap().problems, Vec::<String>::new());
        let engine = open(&disk);
        models[1].clear();
        assert_eq!(trees.map(|tree| contents(engine.snapshot().as_ref(), tree)), models);
    }
}

#[test]
fn a_transaction_conflicts_with_a_change_in_memory() {
    let engine = open(&(Arc::new(SimulatedDisk::new()) as _));
    let put = |tree| {
        let mut batch = Batch::new();
        batch.put(tree, b"key", b"value");
        batch
    };
    let fork = Fork::new(engine.snapshot());
    assert_eq!(fork.snapshot().get(in_memory(STORED), b"key").unwrap(), None);

    engine.commit(put(in_memory(STORED))).unwrap();
    assert_eq!(engine.append_if(put(STORED), fork.read_set()).unwrap(), None);
}
