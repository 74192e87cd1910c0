//! Batches that pass the log by.

use std::sync::Arc;

use photondb_storage::{
    Batch, Cut, Disk, DiskEngine, Durability, Engine, KeyRange, LogPosition, OpenOptions, SimulatedDisk,
    TreeId, check_disk,
};

const LOADED: TreeId = TreeId(7);
const CATALOG: TreeId = TreeId(8);

fn open(disk: &SimulatedDisk) -> DiskEngine {
    DiskEngine::open(OpenOptions { background: false, ..OpenOptions::new(Arc::new(disk.clone())) }).unwrap()
}

fn rows(tree: TreeId, part: u32) -> Batch {
    let mut batch = Batch::new();
    (100 * part..100 * (part + 1)).for_each(|row| batch.put(tree, row.to_be_bytes(), vec![7; 300]));
    batch
}

/// The numbers of rows in both trees after a power failure.
fn survivors(disk: &SimulatedDisk, cut: Cut) -> [u64; 2] {
    let disk = disk.after_cut(cut, 1);
    let engine = open(&disk);
    let counts = [LOADED, CATALOG].map(|tree| engine.snapshot().count(tree, &KeyRange::all()).unwrap());
    drop(engine);
    assert_eq!(check_disk(&(Arc::new(disk) as Arc<dyn Disk>)).unwrap().problems, Vec::<String>::new());
    counts
}

#[test]
fn they_are_durable_once_they_are_persisted() {
    let disk = SimulatedDisk::new();
    let engine = open(&disk);
    for part in 0..10 {
        engine.append_unlogged(rows(LOADED, part)).unwrap();
        if part == 3 {
            engine.checkpoint().unwrap();
        }
    }
    engine.commit_with(rows(CATALOG, 0), Durability::Hard).unwrap();
    assert_eq!(survivors(&disk, Cut::KeepAll), [400, 100]);

    engine.persist_unlogged().unwrap();
    engine.commit_with(rows(CATALOG, 1), Durability::Hard).unwrap();
    for cut in [Cut::DropUnsynced, Cut::Prefix, Cut::Reorder, Cut::KeepAll] {
        assert_eq!(survivors(&disk, cut), [1000, 200]);
    }
}

#[test]
fn they_are_logged_once_backups_read_the_log() {
    let engine = open(&SimulatedDisk::new());
    let is_logged = |part| {
        let position = engine.append_unlogged(rows(LOADED, part)).unwrap();
        engine.commit_with(rows(CATALOG, part), Durability::Hard).unwrap();
        let (_, logged) = engine.log_since(LogPosition(position.0 - 1)).unwrap().next().unwrap().unwrap();
        logged.changes(LOADED)
    };

    assert!(!is_logged(0));
    engine.keep_history().unwrap();
    assert!(is_logged(1));
}
