//! Directories that merge the backups of several histories, and sets in tar files.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_backup::{BackupKind, BackupMode, BackupSet, Moment, restore};
use photondb_storage::{Cut, Disk, SimulatedDisk};
use tempfile::TempDir;

use super::{restored, short_name};
use crate::support::{Server, expected, open};

/// The names that the files get in the bucket.
#[derive(Clone, Copy, Debug)]
enum Names {
    Current,
    WithoutTimestamps,
}

const ALL_NAMES: [Names; 2] = [Names::Current, Names::WithoutTimestamps];

fn upload(volume: &Path, bucket: &Path, names: Names) {
    for file in BackupSet::open(volume).unwrap().files() {
        let name = match names {
            Names::Current => file.name(),
            Names::WithoutTimestamps => short_name(file),
        };
        fs::copy(&file.path, bucket.join(name)).unwrap();
    }
}

fn latest(directory: &Path) -> u64 {
    let (report, contents) = restored(directory, Moment::Latest).unwrap();
    assert!(contents == expected(report.position.0));
    report.position.0
}

fn file_ending_at(directory: &Path, position: u64) -> PathBuf {
    let set = BackupSet::open(directory).unwrap();
    set.files().iter().find(|file| file.header.end.position.0 == position).unwrap().path.clone()
}

/// A bucket with five backups up to position 25, and two of the returned server. That was recovered from position 10, and
/// has reached position 14.
fn bucket_after_a_recovery(names: Names) -> (TempDir, Server) {
    let [bucket, before, after] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let lost = Server::new();
    for round in 0..5 {
        lost.put_all(round * 5 + 1..=round * 5 + 5);
        lost.take(before.path(), if round == 3 { BackupMode::Full } else { BackupMode::Automatic }).unwrap();
    }
    upload(before.path(), bucket.path(), names);
    let disk = SimulatedDisk::new();
    let plan = BackupSet::open(bucket.path()).unwrap().plan(Moment::Position(10)).unwrap();
    restore(&plan, &(Arc::new(disk.clone()) as Arc<dyn Disk>), &mut |_| true).unwrap();
    let server = Server { engine: Arc::new(open(&disk, &lost.clock)), disk, clock: lost.clock.clone() };
    for numbers in [11..=12, 13..=14] {
        server.put_all(numbers);
        server.taken(after.path());
    }
    upload(after.path(), bucket.path(), names);
    (bucket, server)
}

#[test]
fn the_history_after_a_recovery_is_restored_continued_and_kept() {
    for names in ALL_NAMES {
        let (bucket, server) = bucket_after_a_recovery(names);
        let bucket = bucket.path();
        let set = BackupSet::open(bucket).unwrap();
        let numbers: Vec<u32> = set.files().iter().map(|file| file.number).collect();
        assert_eq!(numbers, [1, 2, 3, 4, 5, 1, 2], "{names:?}");
        assert_eq!(set.histories().iter().map(|history| history.stretches.len()).collect::<Vec<_>>(), [2, 1]);
        assert_eq!(latest(bucket), 14);
        assert_eq!(restored(bucket, Moment::Time(Server::time_ms(22))).unwrap().0.position.0, 22);
        assert_eq!(set.plan(Moment::Position(13)).unwrap().files[0].header.end.position.0, 12);

        server.put(15);
        assert_eq!(server.taken(bucket).file.unwrap().header.kind, BackupKind::Increment);
        assert_eq!(BackupSet::open(bucket).unwrap().retain(2).unwrap().len(), 3);
        assert_eq!(BackupSet::open(bucket).unwrap().retain(1).unwrap().len(), 2);
        assert_eq!(latest(bucket), 15);
    }
}

#[test]
fn only_losses_in_the_newest_history_prevent_a_restore() {
    for names in ALL_NAMES {
        let truncate = |path: &Path, bytes| fs::write(path, &fs::read(path).unwrap()[..bytes]).unwrap();
        let (bucket, _) = bucket_after_a_recovery(names);
        truncate(&file_ending_at(bucket.path(), 20), 100);
        assert_eq!(latest(bucket.path()), 14, "{names:?}");

        let (bucket, _) = bucket_after_a_recovery(names);
        fs::remove_file(file_ending_at(bucket.path(), 12)).unwrap();
        let error = restored(bucket.path(), Moment::Latest).unwrap_err().to_string();
        assert!(error.contains("has no predecessor"), "{names:?}: {error}");

        for bytes in [0, 100] {
            let (bucket, _) = bucket_after_a_recovery(names);
            fs::remove_file(file_ending_at(bucket.path(), 14)).unwrap();
            truncate(&file_ending_at(bucket.path(), 12), bytes);
            let error = restored(bucket.path(), Moment::Latest).unwrap_err().to_string();
            assert!(error.contains("damaged"), "{names:?}: {error}");
        }
    }
}

#[test]
fn the_newer_branch_of_a_log_is_restored() {
    let [bucket, before, after] = [(); 3].map(|()| tempfile::tempdir().unwrap());
    let lost = Server::new();
    lost.put_all(1..=5);
    lost.taken(before.path());
    // Snapshots of the data and of the backups.
    let disk = lost.disk.after_cut(Cut::KeepAll, 0);
    upload(before.path(), after.path(), Names::Current);
    lost.put_all(6..=20);
    lost.taken(before.path());
    let server = Server { engine: Arc::new(open(&disk, &lost.clock)), disk, clock: lost.clock.clone() };
    server.put_all(6..=7);
    assert_eq!(server.taken(after.path()).file.unwrap().header.kind, BackupKind::Increment);
    for volume in [before, after] {
        upload(volume.path(), bucket.path(), Names::Current);
    }
    assert_eq!(latest(bucket.path()), 7);
    assert_eq!(restored(bucket.path(), Moment::Position(20)).unwrap().0.position.0, 20);
    assert_eq!(BackupSet::open(bucket.path()).unwrap().histories().len(), 2);
}

#[test]
fn a_clock_that_is_behind_does_not_reorder_a_directory() {
    let directory = tempfile::tempdir().unwrap();
    for (server, last) in [(Server::new(), 30), (Server::new(), 3)] {
        server.put_all(1..=last);
        server.taken(directory.path());
    }
    assert_eq!(latest(directory.path()), 3);
    BackupSet::open(directory.path()).unwrap().retain(1).unwrap();
    assert_eq!(latest(directory.path()), 3);
}

#[test]
fn names_differ_for_the_same_number_position_and_time() {
    let [one, other] = [(); 2].map(|()| {
        let server = Server::new();
        server.put_all(1..=3);
        server.taken(tempfile::tempdir().unwrap().path()).file.unwrap().name()
    });
    assert_ne!(one, other);
}

#[test]
fn a_damaged_newest_base_is_replaced_although_nothing_was_written() {
    let directory = tempfile::tempdir().unwrap();
    let server = Server::new();
    server.put_all(1..=3);
    server.taken(directory.path());
    fs::write(server.take(directory.path(), BackupMode::Full).unwrap().file.unwrap().path, "").unwrap();
    assert!(server.taken(directory.path()).discontinued.is_some());
    assert_eq!(latest(directory.path()), 3);
}

#[test]
fn tar_files_are_restored_only_if_they_are_complete() {
    let (bucket, _) = bucket_after_a_recovery(Names::Current);
    let mut builder = tar::Builder::new(Vec::new());
    for file in BackupSet::open(bucket.path()).unwrap().files() {
        builder.append_path_with_name(&file.path, format!("set/{}", file.name())).unwrap();
    }
    let bytes = builder.into_inner().unwrap();
    let archive = bucket.path().join("set.tar");
    fs::write(&archive, &bytes).unwrap();
    assert!(BackupSet::is_set(&archive));
    assert_eq!(latest(&archive), 14);
    for length in (0..bytes.len() - 512).step_by(256) {
        fs::write(&archive, &bytes[..length]).unwrap();
        assert!(BackupSet::open(&archive).unwrap().plan(Moment::Latest).is_err(), "{length} bytes");
    }
    assert_eq!(restored(&archive, Moment::Position(25)).unwrap().0.position.0, 25);
    fs::write(&archive, [0x1f; 2000]).unwrap();
    assert!(!BackupSet::is_set(&archive));
}
