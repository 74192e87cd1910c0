//! A process without free file descriptors. This test has its own process, because others need
//! some.

use std::fs::File;
use std::sync::Arc;

use photondb_storage::{Batch, DiskEngine, Engine, OpenOptions, RealDisk, TreeId};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

#[test]
fn writes_continue_without_free_file_descriptors() {
    let limit = Rlimit { current: Some(256), ..getrlimit(Resource::Nofile) };
    setrlimit(Resource::Nofile, limit).unwrap();
    let directory = tempfile::tempdir().unwrap();
    let disk = Arc::new(RealDisk::open(directory.path(), None).unwrap());
    let engine =
        DiskEngine::open(OpenOptions { wal_segment_bytes: 16 * 1024, ..OpenOptions::new(disk) }).unwrap();
    let put = |n: u32| {
        let mut batch = Batch::new();
        batch.put(TreeId(1), n.to_be_bytes(), vec![n as u8; 1000]);
        engine.wait_durable(engine.commit(batch)?)
    };
    put(0).unwrap();
    let mut taken = Vec::new();
    while let Ok(file) = File::open("/dev/null") {
        taken.push(file);
    }
    // Some segments can use a descriptor from the reserve.
    (1..60).for_each(|n| put(n).unwrap());
    // Eventually none is left. Only the write that needs a new file fails.
    let refused = (60..2000).find(|n| put(*n).is_err()).expect("descriptors are finite");
    assert!(engine.health().stopped.is_none(), "{:?}", engine.health());
    drop(taken);
    (refused..refused + 100).for_each(|n| put(n).unwrap());
}
