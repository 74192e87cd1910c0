//! Leaving a full disk by deleting.

use photondb_base::{Random, SeededRandom};
use photondb_storage::{Purpose, ReservePolicy};

use super::{
    Batch, Cut, DiskEngine, Engine, KeyRange, OpenOptions, SimulatedDisk, StorageError, TREE, TreeId,
    options, problems,
};

const CAPACITY_BYTES: u64 = 12 << 20;
/// Like an index, in which the entries of neighbouring documents are far apart.
const SCATTERED: TreeId = TreeId(8);

fn open(disk: &SimulatedDisk, reserve: ReservePolicy) -> DiskEngine {
    DiskEngine::open(OpenOptions { reserve, compact_lost_bytes: 256 << 10, ..options(disk) }).unwrap()
}

fn small_disk() -> SimulatedDisk {
    let disk = SimulatedDisk::new();
    disk.set_capacity(Some(CAPACITY_BYTES));
    disk
}

fn scattered(n: u32) -> [u8; 4] {
    n.reverse_bits().to_be_bytes()
}

fn insert(engine: &dyn Engine, n: u32, length: usize) -> Result<(), StorageError> {
    let mut batch = Batch::new();
    batch.put(TREE, n.to_be_bytes(), vec![n as u8; length]);
    batch.put(SCATTERED, scattered(n), [0; 100]);
    engine.commit(batch).map(drop)
}

/// Inserts until that is refused. Returns the next number.
fn fill(engine: &dyn Engine, first: u32, length: impl Fn() -> usize) -> u32 {
    let (next, error) = (first..).find_map(|n| Some((n, insert(engine, n, length()).err()?))).unwrap();
    assert!(error.to_string().contains("reserved for deleting"), "{error}");
    next
}

fn delete(engine: &dyn Engine, numbers: impl Iterator<Item = u32>) {
    let mut numbers = numbers.peekable();
    while numbers.peek().is_some() {
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Freeing);
        for n in numbers.by_ref().take(engine.headroom().operations_max.min(512) / 2) {
            batch.delete(TREE, n.to_be_bytes());
            batch.delete(SCATTERED, scattered(n));
        }
        engine.commit(batch).unwrap();
    }
}

fn count(engine: &dyn Engine) -> u64 {
    engine.snapshot().count(TREE, &KeyRange::all()).unwrap()
}

#[test]
fn deleting_half_of_a_full_disk_makes_room() {
    // Values in leaves, in slots of their own, in several slabs, and all of these.
    for (seed, length_min, length_max) in
        [(1, 200, 1000), (2, 3000, 9000), (3, 70_000, 200_000), (4, 10, 80_000)]
    {
        let (disk, random) = (small_disk(), SeededRandom::new(seed));
        let length = || (length_min + random.below(length_max - length_min)) as usize;
        let engine = open(&disk, ReservePolicy::Enforce);
        engine.keep_history().unwrap();
        let end = fill(&engine, 0, length);
        let used = engine.statistics().slot_bytes_used;
        assert!(used > CAPACITY_BYTES * 2 / 3, "{seed}: only {used} bytes were stored");
        assert!(engine.health().refused_write.is_some() && engine.health().failed_checkpoint.is_none());

        // A restart changes nothing.
        engine.wait_durable(engine.applied()).unwrap();
        let disk = disk.after_cut(Cut::DropUnsynced, seed);
        disk.set_capacity(Some(CAPACITY_BYTES));
        let engine = open(&disk, ReservePolicy::Enforce);
        delete(&engine, (0..end).step_by(2));
        assert_eq!(count(&engine), u64::from(end / 2));
        let added = fill(&engine, end, length) - end;
        assert!(added > end / 4, "{seed}: {added} were added after {end}: {:?}", engine.statistics());
        assert_eq!(engine.statistics().checkpoints_failed, 0, "{seed}");
        engine.close().unwrap();
        assert_eq!(problems(&disk), Vec::<String>::new());
    }
}

#[test]
fn dropping_a_tree_makes_room() {
    let engine = open(&small_disk(), ReservePolicy::Enforce);
    let end = fill(&engine, 0, || 1000);
    assert!(engine.headroom().is_full);
    let checkpoints = engine.statistics().checkpoints;
    assert_eq!(fill(&engine, end, || 1000), end);
    assert_eq!(engine.statistics().checkpoints, checkpoints, "further refusals are cheap");
    let mut batch = Batch::new();
    batch.drop_tree(TREE);
    batch.set_purpose(Purpose::Freeing);
    engine.commit(batch).unwrap();
    assert!(fill(&engine, end, || 1000) - end > end / 2);
}

#[test]
fn maintenance_leaves_half_of_the_reserve() {
    let engine = open(&small_disk(), ReservePolicy::Enforce);
    let end = fill(&engine, 0, || 1000);
    let maintain = |n: &u32| {
        let mut batch = Batch::new();
        batch.set_purpose(Purpose::Maintaining);
        batch.put(TreeId(9), n.to_be_bytes(), [0; 10_000]);
        engine.commit(batch).is_ok()
    };
    assert!((0..).take_while(maintain).count() > 10);
    delete(&engine, (0..end).step_by(2));
    insert(&engine, end, 1000).unwrap();
}

#[test]
fn a_replica_reports_its_reserve_and_keeps_applying() {
    let engine = open(&small_disk(), ReservePolicy::Report);
    let end = (0..).find(|n| insert(&engine, *n, 1000).map(|()| engine.headroom().is_full).unwrap()).unwrap();
    insert(&engine, end + 1, 1000).unwrap();
    assert!(engine.headroom().is_full);
}

#[test]
fn little_data_needs_little_reserve() {
    let disk = SimulatedDisk::new();
    disk.set_capacity(Some(8 << 20));
    // Another program has used most of the disk.
    photondb_storage::Disk::create(&disk, "other").unwrap().set_length(7_500_000).unwrap();
    let engine = open(&disk, ReservePolicy::Enforce);
    assert!(fill(&engine, 0, || 1000) > 100);
}
