//! Batches with many keys that are near each other, as index entries and new documents are.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use photondb_storage::{
    Batch, Direction, Disk, DiskEngine, Engine, KeyRange, OpenOptions, SimulatedDisk, TreeId, check_disk,
};
use proptest::prelude::*;

const TREES: u64 = 2;

fn open(disk: &SimulatedDisk, background: bool) -> DiskEngine {
    let disk: Arc<dyn Disk> = Arc::new(disk.clone());
    DiskEngine::open(OpenOptions { background, ..OpenOptions::new(disk) }).unwrap()
}

fn key(number: u16) -> Vec<u8> {
    format!("device{:05}", number % 3000).into_bytes()
}

/// A value, or `None` to delete the key.
fn value() -> impl Strategy<Value = Option<Vec<u8>>> {
    prop_oneof![
        20 => (any::<u8>(), 0..90usize).prop_map(|(byte, length)| Some(vec![byte; length])),
        1 => (any::<u8>(), 400..9000usize).prop_map(|(byte, length)| Some(vec![byte; length])),
        1 => Just(None),
    ]
}

fn contents(engine: &DiskEngine, tree: TreeId) -> BTreeMap<Vec<u8>, Vec<u8>> {
    let snapshot = engine.snapshot();
    let mut cursor = snapshot.range(tree, KeyRange::all(), Direction::Forward);
    let mut found = BTreeMap::new();
    while let Some((key, value)) = cursor.next().unwrap() {
        assert_eq!(snapshot.get(tree, &key).unwrap().as_ref(), Some(&value));
        found.insert(key.to_vec(), value.to_vec());
    }
    assert_eq!(snapshot.count(tree, &KeyRange::all()).unwrap(), found.len() as u64);
    found
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(40))]

    #[test]
    fn long_batches_equal_single_changes(
        batches in prop::collection::vec(
            (prop::collection::vec((0..TREES, any::<u16>(), value()), 0..700), 0..3000u16, 0..400u16, any::<bool>()),
            1..6,
        ),
    ) {
        let disk = SimulatedDisk::new();
        let engine = open(&disk, false);
        let mut model = vec![BTreeMap::new(); TREES as usize];
        for (changes, first, ascending, is_sorted) in batches {
            let mut batch = Batch::new();
            let run = (first..first + ascending).map(|number| (0, number, Some(vec![1; 40])));
            for (tree, number, value) in run.chain(changes) {
                match value {
                    Some(value) => {
                        batch.put(TreeId(tree), key(number), &value);
                        model[tree as usize].insert(key(number), value);
                    }
                    None => {
                        batch.delete(TreeId(tree), key(number));
                        model[tree as usize].remove(&key(number));
                    }
                }
            }
            if is_sorted {
                batch.sort();
            }
            engine.commit(batch).unwrap();
            for (tree, expected) in (0..).zip(&model) {
                prop_assert_eq!(&contents(&engine, TreeId(tree)), expected);
            }
        }
        engine.checkpoint().unwrap();
        drop(engine);
        let disk: Arc<dyn Disk> = Arc::new(disk);
        prop_assert_eq!(check_disk(&disk).unwrap().problems, Vec::<String>::new());
    }
}

#[test]
fn awaited_batches_are_synced_without_a_request() {
    let engine = open(&SimulatedDisk::new(), true);
    let mut batch = Batch::new();
    for number in 0..500 {
        batch.put(TreeId(1), key(number), b"value");
    }
    batch.expect_sync();
    let position = engine.append(batch).unwrap();
    let end = Instant::now() + Duration::from_secs(30);
    while engine.durable() < position {
        assert!(Instant::now() < end, "nothing was synced");
        thread::sleep(Duration::from_millis(1));
    }
}
