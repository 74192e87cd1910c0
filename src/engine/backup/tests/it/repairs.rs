//! Getting by without the files that are damaged, or that a store refuses.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use photondb_backup::{
    BackupError, BackupKind, BackupMode, BackupSet, BackupStore, ContinuousOptions, DirectoryStore,
    LogShipper, Moment, Origin, RemoteDirectory, Upload,
};
use photondb_base::{Random, SeededRandom};
use photondb_storage::{Batch, DiskEngine, Engine, OpenOptions, RealDisk, TreeId};
use tempfile::tempdir;

use crate::continuous::{DAY_MS, MINUTE_MS, options, paths, restored, set, started, wait, write};
use crate::support::{Contents, Server, contents, expected};

fn damage_newest_base(directory: &Path) {
    let path = paths(directory, BackupKind::Base).pop().unwrap();
    let mut bytes = fs::read(&path).unwrap();
    bytes[110] ^= 1;
    fs::write(path, bytes).unwrap();
}

/// Restores onto what looks like a new volume.
fn restore(mut set: BackupSet, moment: Moment) -> Result<Contents, BackupError> {
    let volume = tempdir().unwrap();
    fs::create_dir(volume.path().join("lost+found")).unwrap();
    set.restore_into(moment, volume.path(), &mut |_| true)?;
    assert!(volume.path().join("lost+found").is_dir());
    Ok(contents(&DiskEngine::open(OpenOptions::new(Arc::new(RealDisk::open(volume.path(), None)?)))?))
}

#[test]
fn an_older_base_replaces_a_damaged_one() {
    for last in [5, 7] {
        let folder = tempdir().unwrap();
        let server = Server::new();
        let mut shipper = started(&server, folder.path());
        write(&server, &mut shipper, 1..=5);
        wait(&server, &mut shipper, DAY_MS);
        write(&server, &mut shipper, 6..=last);
        damage_newest_base(folder.path());

        let remote: Arc<dyn RemoteDirectory> = Arc::new(DirectoryStore::new(folder.path().to_owned()));
        for moment in [Moment::Latest, Moment::Position(last)] {
            for set in [set(folder.path()), BackupSet::open_remote_for(&remote, moment, None).unwrap()] {
                assert!(restore(set, moment).unwrap() == expected(last));
            }
        }
    }
}

#[test]
fn another_state_does_not_replace_a_damaged_base() {
    let folder = tempdir().unwrap();
    let server = Server::new();
    for number in 1..=2 {
        server.put(number);
        server.take(folder.path(), BackupMode::Full).unwrap();
    }
    damage_newest_base(folder.path());
    assert!(matches!(restore(set(folder.path()), Moment::Latest), Err(BackupError::Damaged { .. })));
    assert!(restore(set(folder.path()), Moment::Position(1)).unwrap() == expected(1));

    // Another server has the same position.
    let other = Server::new();
    other.put(1);
    other.taken(folder.path());
    damage_newest_base(folder.path());
    assert!(matches!(restore(set(folder.path()), Moment::Position(1)), Err(BackupError::Damaged { .. })));
}

#[test]
fn a_shortened_file_is_reported_and_replaced_also_after_a_restart() {
    for kind in [BackupKind::Base, BackupKind::Increment] {
        for (length, restarts) in [(0, false), (0, true), (170, false), (170, true)] {
            let folder = tempdir().unwrap();
            let server = Server::new();
            server.put_all(1..=3);
            let mut shipper = started(&server, folder.path());
            write(&server, &mut shipper, 4..=4);
            let path = &paths(folder.path(), kind)[0];
            fs::write(path, &fs::read(path).unwrap()[..length]).unwrap();

            if restarts {
                shipper = started(&server, folder.path());
            } else {
                wait(&server, &mut shipper, MINUTE_MS);
            }
            assert!(
                shipper.error().is_some_and(|error| error.contains("is damaged")),
                "{:?}",
                shipper.error()
            );

            wait(&server, &mut shipper, MINUTE_MS);
            assert_eq!(shipper.error(), None);
            assert!(restored(folder.path(), Moment::Latest) == expected(4));
        }
    }
}

/// Takes all bytes of a file, and then refuses it.
#[derive(Debug)]
struct Refusing;

impl RemoteDirectory for Refusing {
    fn address(&self) -> &str {
        "refusing"
    }

    fn names(&self) -> io::Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn length(&self, _: &str) -> io::Result<u64> {
        Err(io::ErrorKind::NotFound.into())
    }

    fn read(&self, _: &str, _: Range<u64>) -> io::Result<Vec<u8>> {
        Err(io::ErrorKind::NotFound.into())
    }
}

impl BackupStore for Refusing {
    fn list(&self) -> io::Result<Vec<(String, u64)>> {
        Ok(Vec::new())
    }

    fn create(&self, _: &str) -> io::Result<Box<dyn Upload + '_>> {
        Ok(Box::new(Self))
    }

    fn remove(&self, _: &str) -> io::Result<()> {
        Ok(())
    }
}

impl Upload for Refusing {
    fn write(&mut self, _: &[u8]) -> io::Result<()> {
        Ok(())
    }

    fn finish(self: Box<Self>) -> io::Result<()> {
        Err(io::ErrorKind::PermissionDenied.into())
    }
}

#[test]
fn a_large_base_that_is_refused_is_sent_ever_more_rarely() {
    let server = Server::new();
    let random = SeededRandom::new(1);
    let megabyte: Vec<u8> = (0..1 << 17).flat_map(|_| random.next_u64().to_le_bytes()).collect();
    for key in 0..33_u8 {
        let mut batch = Batch::new();
        batch.put(TreeId(20), [key], &megabyte);
        server.engine.commit(batch).unwrap();
    }

    let options = ContinuousOptions { store: Arc::new(Refusing), ..options(Path::new("unused")) };
    let origin = Origin { database: 7, cluster: Vec::new() };
    let mut shipper = LogShipper::open(server.engine.clone(), server.clock.clone(), options, origin).unwrap();
    let mut attempts = Vec::new();
    for second in 0..200 {
        if let Some(job) = shipper.next_job() {
            shipper.finish(job.run(&|| false));
            attempts.push(second);
        }
        server.clock.advance_us(1_000_000);
    }
    assert_eq!(attempts, [0, 10, 50]);
}

#[test]
fn the_loss_of_the_newest_increment_is_noticed() {
    let folder = tempdir().unwrap();
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=3);
    wait(&server, &mut shipper, 2000);
    let increments = paths(folder.path(), BackupKind::Increment);
    let refusal = || set(folder.path()).plan(Moment::Latest).unwrap_err().to_string();

    fs::copy(&increments[1], &increments[2]).unwrap();
    assert!(refusal().contains("the content of another file"), "{}", refusal());

    fs::remove_file(&increments[2]).unwrap();
    assert!(refusal().contains("up to position 3, are missing"), "{}", refusal());
    assert!(restored(folder.path(), Moment::Position(2)) == expected(2));
}
