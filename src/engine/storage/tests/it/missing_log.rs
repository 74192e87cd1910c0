//! Log files that were removed: lost writes are always noticed.

use std::sync::Arc;
use std::time::{Duration, Instant};

use photondb_base::ManualClock;
use photondb_storage::{
    Batch, Cut, Direction, Disk, DiskEngine, Engine, KeyRange, OpenOptions, RealDisk, SimulatedDisk,
    StorageError, TreeId, accept_loss, check_disk,
};

const TREE: TreeId = TreeId(3);
const SEGMENT_BYTES: u64 = 4096;

fn options(disk: &SimulatedDisk) -> OpenOptions {
    OpenOptions {
        wal_segment_bytes: SEGMENT_BYTES,
        background: false,
        clock: Arc::new(ManualClock::default()),
        ..OpenOptions::new(Arc::new(disk.clone()))
    }
}

fn put(engine: &DiskEngine, n: u32) {
    let mut batch = Batch::new();
    batch.put(TREE, n.to_be_bytes(), vec![n as u8; 300]);
    engine.commit(batch).unwrap();
}

fn count(engine: &DiskEngine) -> usize {
    let mut cursor = engine.snapshot().range(TREE, KeyRange::all(), Direction::Forward);
    let mut count = 0;
    while cursor.next().unwrap().is_some() {
        count += 1;
    }
    count
}

fn segments(disk: &SimulatedDisk) -> Vec<String> {
    let mut names = disk.list().unwrap();
    names.retain(|name| name.starts_with("log-"));
    names.sort();
    names
}

/// Removes every combination of log files. Either nothing is lost without them, or the directory is
/// refused and `check` reports why.
fn assert_noticed(disk: &SimulatedDisk, expected: usize, situation: &str) {
    let names = segments(disk);
    let (mut refused, mut harmless) = (0, 0);
    for removed in 1u32..1 << names.len() {
        let image = disk.after_cut(Cut::KeepAll, 0);
        let gone: Vec<&String> =
            names.iter().enumerate().filter(|(n, _)| removed & 1 << n != 0).map(|(_, name)| name).collect();
        gone.iter().for_each(|name| image.remove(name).unwrap());
        let report = check_disk(&(Arc::new(image.clone()) as Arc<dyn Disk>)).unwrap();
        match DiskEngine::open(options(&image)) {
            Ok(engine) => {
                assert_eq!(count(&engine), expected, "{situation}: {gone:?} of {names:?}");
                harmless += 1;
            }
            Err(error) => {
                assert!(
                    matches!(error, StorageError::LogMissing { .. } | StorageError::Corrupt { .. }),
                    "{situation}: {error}"
                );
                assert!(report.problem_count > 0, "{situation}: {gone:?} of {names:?}: {error}");
                refused += 1;
                // The remaining data can still be opened and written to.
                accept_loss(&(Arc::new(image.clone()) as Arc<dyn Disk>)).unwrap();
                let engine = DiskEngine::open(options(&image)).unwrap();
                let left = count(&engine);
                assert!(left <= expected, "{situation}: {gone:?} of {names:?}: {left}");
                put(&engine, left as u32);
                engine.close().unwrap();
                assert_eq!(count(&DiskEngine::open(options(&image)).unwrap()), left + 1);
            }
        }
    }
    assert!(refused > 0, "{situation}: {harmless} combinations are harmless");
}

#[test]
fn missing_files_are_detected() {
    for checkpoint_at in [None, Some(5), Some(20), Some(50), Some(59), Some(60)] {
        let disk = SimulatedDisk::new();
        let engine = DiskEngine::open(options(&disk)).unwrap();
        for n in 0..60 {
            put(&engine, n);
            if checkpoint_at == Some(n + 1) {
                engine.checkpoint().unwrap();
            }
        }
        engine.wait_durable(engine.applied()).unwrap();
        let situation = format!("checkpoint at {checkpoint_at:?}");
        // The process is killed here.
        let killed = disk.after_cut(Cut::KeepAll, 0);
        assert_noticed(&killed, 60, &situation);
        // A power failure loses unsynced data. The next start compensates for it.
        let cut = disk.after_cut(Cut::DropUnsynced, 0);
        drop(DiskEngine::open(options(&cut)).unwrap());
        assert_noticed(&cut, 60, &format!("{situation}, after a power cut and a start"));
        engine.close().unwrap();
        assert_noticed(&disk, 60, &format!("{situation}, closed"));
    }
}

#[test]
fn missing_log_is_detected_after_the_first_start() {
    let disk = SimulatedDisk::new();
    let engine = DiskEngine::open(options(&disk)).unwrap();
    put(&engine, 1);
    engine.wait_durable(engine.applied()).unwrap();
    assert_noticed(&disk, 1, "one write");
}

#[test]
fn missing_log_is_detected_after_soft_writes_and_a_pause() {
    let directory = tempfile::tempdir().unwrap();
    let options = |disk| OpenOptions {
        wal_segment_bytes: SEGMENT_BYTES,
        // Without idle checkpoints, only the log contains the writes.
        checkpoint_idle_ms: 0,
        ..OpenOptions::new(Arc::new(disk))
    };
    let engine = DiskEngine::open(options(RealDisk::open(directory.path(), None).unwrap())).unwrap();
    (0..60).for_each(|n| put(&engine, n));
    let end = Instant::now() + Duration::from_secs(30);
    while engine.durable() < engine.applied() {
        assert!(Instant::now() < end, "the log is never synced");
        std::thread::sleep(Duration::from_millis(10));
    }
    let copy = tempfile::tempdir().unwrap();
    let mut names = Vec::new();
    for entry in std::fs::read_dir(directory.path()).unwrap() {
        let entry = entry.unwrap();
        std::fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
        names.push(entry.file_name().into_string().unwrap());
    }
    let newest = names.iter().filter(|name| name.starts_with("log-")).max().unwrap();
    std::fs::remove_file(copy.path().join(newest)).unwrap();
    let error = DiskEngine::open(options(RealDisk::open(copy.path(), None).unwrap())).err().unwrap();
    assert!(matches!(&error, StorageError::LogMissing { file, .. } if file == newest), "{error}");
}
