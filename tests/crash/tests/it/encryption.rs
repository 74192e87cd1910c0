//! Power failures at every step of a conversion and of a rotation.

use std::sync::Arc;

use parking_lot::Mutex;
use photondb_seal::KeyRing;
use photondb_storage::{
    Batch, Cut, Disk, DiskEngine, Engine, OpenOptions, SimulatedDisk, TreeId, check_disk, convert, with_keys,
};

const ENTRIES: u8 = 60;

/// The disk with one key for each digit.
fn keyed(disk: &SimulatedDisk, digits: &str) -> Arc<dyn Disk> {
    let text: String = digits.chars().map(|digit| digit.to_string().repeat(64) + "\n").collect();
    with_keys(Arc::new(disk.clone()), KeyRing::parse(text.as_bytes()).ok().as_ref())
}

fn open(disk: &SimulatedDisk, digits: &str) -> Option<DiskEngine> {
    let options = OpenOptions::new(keyed(disk, digits));
    DiskEngine::open(OpenOptions {
        background: false,
        rotates_key: true,
        wal_segment_bytes: 15_000,
        ..options
    })
    .ok()
}

fn value(number: u8) -> Vec<u8> {
    vec![number; usize::from(number) * 50]
}

/// Half of the entries are only in the log, which has several segments.
fn filled(digits: &str) -> SimulatedDisk {
    let disk = SimulatedDisk::new();
    let engine = open(&disk, digits).unwrap();
    for number in 0..ENTRIES {
        let mut batch = Batch::new();
        batch.put(TreeId(u64::from(number % 3) + 1), [number], value(number));
        engine.wait_durable(engine.commit(batch).unwrap()).unwrap();
        if number == ENTRIES / 2 {
            engine.checkpoint().unwrap();
        }
    }
    disk
}

/// Whether the keys open a copy of the disk, which must then be complete.
fn opens(disk: &SimulatedDisk, digits: &str) -> bool {
    let disk = disk.after_cut(Cut::DropUnsynced, 0);
    let Some(engine) = open(&disk, digits) else { return false };
    for number in 0..ENTRIES {
        let found = engine.snapshot().get(TreeId(u64::from(number % 3) + 1), &[number]).unwrap();
        assert_eq!(found.unwrap(), value(number));
    }
    assert_eq!(check_disk(&keyed(&disk, digits)).unwrap().problems, [""; 0]);
    assert_eq!(disk.contents("spare-data"), None);
    true
}

fn crashes_during(disk: &SimulatedDisk, work: impl FnOnce()) -> Vec<SimulatedDisk> {
    let images = Arc::new(Mutex::new(Vec::new()));
    let taken = Arc::clone(&images);
    disk.observe(Some(Arc::new(move |disk: &SimulatedDisk, _| {
        let cuts = [Cut::DropUnsynced, Cut::Prefix, Cut::Reorder, Cut::KeepAll];
        taken.lock().extend(cuts.map(|cut| disk.after_cut(cut, disk.operations())));
    })));
    work();
    let images = std::mem::take(&mut *images.lock());
    assert!(images.len() >= 16);
    images
}

#[test]
fn an_interrupted_conversion_loses_nothing_and_can_be_repeated() {
    for (old, new) in [("", "1"), ("1", ""), ("2", "1")] {
        let run = |disk: &SimulatedDisk| {
            convert(&keyed(disk, "12"), keyed(disk, new).keys()).unwrap();
        };
        let disk = filled(old);
        for image in crashes_during(&disk, || run(&disk)) {
            assert_ne!(opens(&image, old), opens(&image, new));
            run(&image);
            assert!(opens(&image, new));
        }
        assert!(opens(&disk, new) && !opens(&disk, old));
        assert_eq!(disk.list().unwrap(), ["data"]);
    }
}

#[test]
fn an_interrupted_rotation_is_finished_by_the_next_start() {
    let disk = filled("1");
    for image in crashes_during(&disk, || drop(open(&disk, "21"))) {
        assert!(open(&image, "21").is_some());
        assert!(opens(&image, "2") && !opens(&image, "1"));
    }
}
