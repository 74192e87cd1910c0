//! Planted mistakes, which must stop the engine before they reach the disk.

use std::sync::Arc;

use photondb_base::TreeId;

use super::*;
use crate::log::TimePrecision;
use crate::{Batch, DiskEngine, Engine, MemoryEngine, OpenOptions, SimulatedDisk};

const TREE: TreeId = TreeId(20);

fn put(value: &str) -> Batch {
    let mut batch = Batch::new();
    batch.put(TREE, "key", value);
    batch
}

/// Lets a mistake happen after a checkpoint and one more durable write, which a restart must find.
fn assert_stops(promise: &str, mistake: impl FnOnce(&Shared) -> Result<(), StorageError>) {
    let disk = SimulatedDisk::new();
    let options = || OpenOptions { background: false, ..OpenOptions::new(Arc::new(disk.clone())) };
    let shared = crate::open::open(options()).unwrap();
    shared.append(put("first")).unwrap();
    shared.checkpoint().unwrap();
    shared.log.sync_to(shared.append(put("acknowledged")).unwrap().0).unwrap();
    let superblocks = || disk.contents("data").unwrap()[..slab_offset(0) as usize].to_vec();
    let before = superblocks();

    assert!(matches!(mistake(&shared), Err(StorageError::Poisoned { .. })));
    let broken = shared.health().broken_invariant.unwrap();
    assert!(broken.promise().contains(promise), "{broken}");

    let operations = disk.operations();
    assert!(
        shared.append(put("late")).is_err() && shared.checkpoint().is_err() && shared.log.close().is_err()
    );
    assert!(disk.operations() == operations && superblocks() == before);

    drop(shared);
    let restarted = DiskEngine::open(options()).unwrap();
    assert_eq!(restarted.snapshot().get(TREE, b"key").unwrap().unwrap(), "acknowledged");
    restarted.checkpoint().unwrap();
    restarted.scrub().unwrap();
}

#[test]
fn nothing_follows_a_record_that_was_not_applied() {
    assert_stops("up to 3 are applied", |shared| {
        shared.log.append(&put("skipped").seal()?, TimePrecision::Coarse)?;
        shared.append(put("next")).map(drop)
    });
}

#[test]
fn a_checkpoint_is_between_the_last_one_and_the_end_of_the_log() {
    for (position, promise) in [(0, "follows that at 1"), (3, "within the durable log")] {
        assert_stops(promise, |shared| {
            shared.state.lock().position = LogPosition(position);
            shared.checkpoint()
        });
    }
}

#[test]
fn the_space_of_the_last_checkpoint_is_not_freed() {
    assert_stops("only unused space", |shared| {
        let mut checkpointer = shared.checkpointer.lock();
        let root = checkpointer.superblock.catalog.unwrap();
        checkpointer.pending.push_front((0, vec![root]));
        checkpointer.run(shared)
    });
}

#[test]
fn the_space_of_a_snapshot_is_not_freed() {
    assert_stops("keep their space", |shared| {
        let out_of_order = Arc::<EpochGuard>::default();
        shared.checkpointer.lock().guards.push_front((100, Arc::downgrade(&out_of_order)));
        shared.checkpoint()
    });
}

#[test]
fn higher_layers_stop_either_kind_of_engine() {
    let on_disk = DiskEngine::open(OpenOptions::new(Arc::new(SimulatedDisk::new()))).unwrap();
    for engine in [&on_disk as &dyn Engine, &MemoryEngine::new()] {
        let broken = BrokenInvariant::new(format_args!("all is well"));
        engine.commit(put("before")).unwrap();
        engine.stop_for(broken.clone());

        assert!(engine.commit(put("after")).unwrap_err().to_string().contains("all is well"));
        assert_eq!(engine.health().broken_invariant, Some(broken));
        assert_eq!(engine.snapshot().get(TREE, b"key").unwrap().unwrap(), "before");
    }
}
