//! Forks, compared with a model: what they return, and which changes of the engine are conflicts.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{Random, SeededRandom};
use photondb_storage::cold::COLD_FILES;
use photondb_storage::stub::stub_of;
use photondb_storage::{
    Batch, Direction, Disk, DiskEngine, Engine, Fork, KeyRange, MemoryEngine, OpenOptions, SimulatedDisk,
    Snapshot, TreeId, check_disk,
};

const TREE: TreeId = TreeId(20);
const KEYS: u64 = 6000;

type Model = BTreeMap<Bytes, Bytes>;

/// Long keys make the tree three levels high.
fn key(number: u64) -> Bytes {
    format!("{number:05}{}", "k".repeat(150)).into()
}

fn random_batch(random: &SeededRandom, model: &mut Model, operations: u64) -> Batch {
    let mut batch = Batch::new();
    for _ in 0..operations {
        let key = key(random.below(KEYS));
        // Some values have slots of their own, and some writes store the same value again.
        let length = if random.below(20) == 0 { 9000 } else { 40 };
        let value = Bytes::from(vec![random.below(2) as u8; length]);
        if random.below(4) == 0 {
            batch.delete(TREE, &key);
            model.remove(&key);
        } else {
            batch.put(TREE, &key, &value);
            model.insert(key, value);
        }
    }
    batch
}

fn entries(model: &Model, range: &KeyRange) -> Vec<(Bytes, Bytes)> {
    let found = model.range((range.start.clone(), range.end.clone()));
    found.map(|(key, value)| (key.clone(), value.clone())).collect()
}

/// Reads something and compares it with the model. Returns the range on which the result depends.
fn read(random: &SeededRandom, snapshot: &dyn Snapshot, model: &Model) -> KeyRange {
    let first = random.below(KEYS);
    let mut range = KeyRange::half_open(key(first), key(first + 1 + random.below(400)));
    match random.below(5) {
        0 => assert_eq!(snapshot.count(TREE, &range).unwrap(), entries(model, &range).len() as u64),
        1 | 2 => {
            let direction = [Direction::Forward, Direction::Backward][random.below(2) as usize];
            let (mut expected, wanted) = (entries(model, &range), 1 + random.below(200) as usize);
            if direction == Direction::Backward {
                expected.reverse();
            }
            let mut cursor = snapshot.range(TREE, range.clone(), direction);
            let found: Vec<_> = std::iter::from_fn(|| cursor.next().unwrap()).take(wanted).collect();
            assert_eq!(found, expected[..wanted.min(expected.len())]);
            match (found.get(wanted - 1), direction) {
                (None, _) => {}
                (Some((last, _)), Direction::Forward) => range.end = Bound::Included(last.clone()),
                (Some((last, _)), Direction::Backward) => range.start = Bound::Included(last.clone()),
            }
        }
        kind => {
            let found = if kind == 3 {
                snapshot.get(TREE, &key(first))
            } else {
                snapshot.lookup(TREE).get(&key(first))
            };
            assert_eq!(found.unwrap().as_ref(), model.get(&key(first)));
            range = KeyRange::point(key(first));
        }
    }
    range
}

#[test]
fn conflicts_are_exactly_the_changes_of_what_was_read() {
    let random = SeededRandom::new(7);
    let disk: Arc<dyn Disk> = Arc::new(SimulatedDisk::new());
    let engine =
        DiskEngine::open(OpenOptions { background: false, ..OpenOptions::new(disk.clone()) }).unwrap();
    let (mut model, mut conflicts) = (Model::new(), 0);
    engine.commit(random_batch(&random, &mut model, 2 * KEYS)).unwrap();
    for round in 0..300 {
        let (before, mut private) = (model.clone(), model.clone());
        let (mut fork, mut ranges) = (Fork::new(engine.snapshot()), Vec::new());
        for _ in 0..1 + random.below(4) {
            let savepoint = (fork.clone(), private.clone());
            fork.apply(random_batch(&random, &mut private, random.below(40))).unwrap();
            if random.below(3) == 0 {
                drop(fork.snapshot_to_read());
            }
            ranges.push(read(&random, fork.snapshot().as_ref(), &private));
            if random.below(4) == 0 {
                (fork, private) = savepoint;
            }
        }
        let mut reads = fork.read_set();
        let mut is_valid = true;
        for _ in 0..2 {
            let mut changed = Model::new();
            let batch = random_batch(&random, &mut model, random.below(20));
            changed.extend(batch.keys().map(|(_, key)| (Bytes::copy_from_slice(key), Bytes::new())));
            let is_touched = ranges.iter().any(|range| !entries(&changed, range).is_empty());
            assert_eq!(reads.is_changed_by(&batch.clone().seal().unwrap()), is_touched, "round {round}");
            engine.commit(batch).unwrap();
            if random.below(5) == 0 {
                engine.checkpoint().unwrap();
            }
            is_valid = ranges.iter().all(|range| entries(&before, range) == entries(&model, range));
            assert_eq!(reads.validate(engine.snapshot().as_ref()).unwrap(), is_valid, "round {round}");
        }
        read(&random, fork.snapshot().as_ref(), &private);
        let mut after = model.clone();
        let appended = engine.append_if(random_batch(&random, &mut after, 3), reads).unwrap();
        assert_eq!(appended.is_some(), is_valid);
        if is_valid {
            model = after
        } else {
            conflicts += 1
        }
        read(&random, engine.snapshot().as_ref(), &model);
    }
    assert!((50..250).contains(&conflicts), "{conflicts}");
    engine.checkpoint().unwrap();
    engine.close().unwrap();
    assert_eq!(
        check_disk(&disk).unwrap().problems,
        Vec::<String>::new(),
        "forks neither free nor keep slots"
    );
}

fn put(engine: &MemoryEngine, key: impl AsRef<[u8]>, value: impl AsRef<[u8]>) {
    let mut batch = Batch::new();
    batch.put(TREE, key, value);
    engine.commit(batch).unwrap();
}

#[test]
fn a_stub_equals_its_value_and_an_open_cursor_has_read_everything() {
    let engine = MemoryEngine::new();
    put(&engine, "a", "document");
    let fork = Fork::new(engine.snapshot());
    let mut cursor = fork.snapshot().range(TREE, KeyRange::all(), Direction::Forward);
    cursor.next().unwrap();
    let is_valid = || fork.read_set().validate(engine.snapshot().as_ref()).unwrap();
    put(&engine, "a", stub_of(b"document"));
    assert!(is_valid());
    put(&engine, "b", "");
    assert!(!is_valid());
    drop(cursor);
    assert!(is_valid());
    put(&engine, "a", stub_of(b"another"));
    assert!(!is_valid());
}

#[test]
fn large_read_sets_are_bounded_and_miss_nothing() {
    let engine = MemoryEngine::new();
    let fork = Fork::new(engine.snapshot());
    let snapshot = fork.snapshot();
    for number in 0..1_000_000_u64 {
        snapshot.get(TREE, &(number * 2).to_be_bytes()).unwrap();
    }
    assert!(fork.memory_bytes() < 30 << 20, "{}", fork.memory_bytes());
    let reads = fork.read_set();
    for number in (0..1_000_000_u64).step_by(997) {
        let mut batch = Batch::new();
        batch.delete(TREE, (number * 2).to_be_bytes());
        assert!(reads.is_changed_by(&batch.seal().unwrap()));
    }
}

#[test]
fn joined_batches_conflict_if_one_of_them_does() {
    const LOG: TreeId = TreeId(21);
    let random = SeededRandom::new(11);
    let engine = MemoryEngine::new();
    for round in 0..500 {
        let fork = Fork::new(engine.snapshot());
        let range = read(&random, fork.snapshot().as_ref(), &Model::new());
        let reads_log = random.below(10) == 0;
        if reads_log {
            fork.snapshot().count(LOG, &KeyRange::all()).unwrap();
        }

        let mut joined = Vec::new();
        let mut written = Model::new();
        let mut has_push = false;
        for _ in 0..1 + random.below(6) {
            let mut batch = random_batch(&random, &mut Model::new(), 1 + random.below(10));
            written.extend(batch.keys().map(|(_, key)| (Bytes::copy_from_slice(key), Bytes::new())));
            for _ in 0..random.below(3) {
                batch.push(LOG, b"change");
                has_push = true;
            }
            // A record with a flush is read a second time.
            if random.below(5) == 0 {
                batch.delete(COLD_FILES, TREE.0.to_be_bytes());
            }
            joined.extend_from_slice(&batch.seal().unwrap());
        }

        let reads = fork.read_set();
        let is_touched = !entries(&written, &range).is_empty() || reads_log && has_push;
        assert_eq!(reads.is_changed_by(&joined), is_touched, "round {round}");
        joined.pop();
        assert!(reads.is_changed_by(&joined), "the cut record of round {round}");
    }
}
