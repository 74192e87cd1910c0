//! Which writes a moment has, and which files are opened for it.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use photondb_backup::{
    BackupError, BackupSet, DirectoryStore, LogShipper, Moment, Origin, RemoteDirectory, restore,
};
use photondb_base::{Clock, ManualClock};
use photondb_storage::commit_time::{replicated_time_ms, stamp};
use photondb_storage::{
    Batch, Disk, DiskEngine, Engine, LogEntry, LogMark, OpenOptions, SimulatedDisk, TreeId,
};
use tempfile::tempdir;

use crate::continuous::{DAY_MS, disk_of, options, restored, server_on, set, settle, started, wait, write};
use crate::support::{Server, batch, contents_of, expected};

/// A clock that can be wrong for a while.
#[derive(Default)]
struct JumpingClock {
    right: ManualClock,
    error_seconds: AtomicI64,
}

impl Clock for JumpingClock {
    fn now_seconds(&self) -> f64 {
        self.right.now_seconds() + self.error_seconds.load(Ordering::Relaxed) as f64
    }

    fn monotonic_us(&self) -> u64 {
        self.right.monotonic_us()
    }
}

fn remote(directory: &Path) -> Arc<dyn RemoteDirectory> {
    Arc::new(DirectoryStore::new(directory.to_owned()))
}

fn restored_position(set: &BackupSet, moment: Moment) -> Result<u64, BackupError> {
    let disk: Arc<dyn Disk> = Arc::new(SimulatedDisk::new());
    Ok(restore(&set.plan(moment)?, &disk, &mut |_| true)?.position.0)
}

#[test]
fn a_moment_has_no_later_write() {
    let folder = tempdir().unwrap();
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    for number in 1..=10 {
        server.clock.advance_us(700);
        server.engine.commit(batch(number)).unwrap();
    }
    wait(&server, &mut shipper, 1000);

    for elapsed_ms in 0..=7 {
        let moment = Moment::Time(Server::time_ms(0) + elapsed_ms);
        assert!(restored(folder.path(), moment) == expected(elapsed_ms * 1000 / 700), "{elapsed_ms} ms");
    }
}

#[test]
fn a_follower_takes_the_time_of_a_commit_from_its_leader() {
    let time_ms = |batch: Batch| {
        replicated_time_ms(&LogEntry {
            mark: LogMark::default(),
            time_ms: Some(900),
            record: batch.seal().unwrap(),
        })
    };
    let clock = ManualClock::default();
    clock.advance_us(4200);
    let mut stamped = stamp(&clock);
    stamped.put(TreeId(20), "key", "value");
    let mut bookkeeping = Batch::new();
    bookkeeping.put(TreeId(1), "applied", "7");

    assert_eq!([stamped, batch(1), bookkeeping].map(time_ms), [Some(5), Some(900), None]);
}

fn started_with_jumping_clock(directory: &Path) -> (Arc<DiskEngine>, LogShipper, Arc<JumpingClock>) {
    let clock = Arc::new(JumpingClock::default());
    clock.right.advance_us(Server::time_ms(0) * 1000);
    let disk = Arc::new(SimulatedDisk::new());
    let engine =
        Arc::new(DiskEngine::open(OpenOptions { clock: clock.clone(), ..OpenOptions::new(disk) }).unwrap());
    let origin = Origin { database: 7, cluster: Vec::new() };
    let mut shipper = LogShipper::open(engine.clone(), clock.clone(), options(directory), origin).unwrap();
    settle(&mut shipper);
    (engine, shipper, clock)
}

/// Sends twelve writes, one in each second. The clock is wrong for the fourth to the seventh.
fn write_across_a_jump(directory: &Path, error_seconds: i64) -> (LogShipper, Arc<JumpingClock>) {
    let (engine, mut shipper, clock) = started_with_jumping_clock(directory);
    for number in 1..=12 {
        clock.right.advance_us(1_000_000);
        clock
            .error_seconds
            .store(if (4..=7).contains(&number) { error_seconds } else { 0 }, Ordering::Relaxed);
        engine.commit(batch(number)).unwrap();
        settle(&mut shipper);
    }
    (shipper, clock)
}

#[test]
fn times_that_a_jump_of_the_clock_makes_uncertain_are_refused() {
    // The error of the clock, a second that is certain, and one for which the right position is only offered.
    for (error_seconds, certain, uncertain) in [(7200, 2, 10), (100_000, 2, 10), (-7200, 10, 2)] {
        let folder = tempdir().unwrap();
        let (mut shipper, clock) = write_across_a_jump(folder.path(), error_seconds);
        let restore = |second| {
            let moment = Moment::Time(Server::time_ms(second));
            let partial = BackupSet::open_remote_for(&remote(folder.path()), moment, None).unwrap();
            [set(folder.path()), partial].map(|set| restored_position(&set, moment))
        };

        // In the last round, the files are merged.
        for _ in 0..3 {
            assert_eq!(restore(certain).map(Result::unwrap), [certain; 2]);
            for refusal in restore(uncertain).map(|result| result.unwrap_err().to_string()) {
                assert!(
                    refusal.contains(&format!("--to-position {uncertain} ")),
                    "{error_seconds}: {refusal}"
                );
            }
            clock.right.advance_us(DAY_MS * 1000 / 4);
            settle(&mut shipper);
        }
        assert!(restored(folder.path(), Moment::Latest) == expected(12));
    }
}

#[test]
fn writes_under_a_clock_that_is_behind_are_not_restored_too_early() {
    let folder = tempdir().unwrap();
    write_across_a_jump(folder.path(), -7200);

    let refusal =
        restored_position(&set(folder.path()), Moment::Time(Server::time_ms(5))).unwrap_err().to_string();
    assert!(refusal.contains("--to-position 7 ") && refusal.ends_with("--to-position 3"), "{refusal}");
}

#[test]
fn a_correction_of_the_clock_after_the_last_write_is_recorded() {
    for (error_seconds, is_certain) in [(7200, false), (8, false), (-7200, true)] {
        let folder = tempdir().unwrap();
        let (engine, mut shipper, clock) = started_with_jumping_clock(folder.path());
        for (number, error_seconds) in [(1, 0), (2, error_seconds)] {
            clock.right.advance_us(1_000_000);
            clock.error_seconds.store(error_seconds, Ordering::Relaxed);
            engine.commit(batch(number)).unwrap();
            settle(&mut shipper);
        }

        clock.error_seconds.store(0, Ordering::Relaxed);
        for _ in 0..4 {
            clock.right.advance_us(1_000_000);
            settle(&mut shipper);
        }
        assert_eq!(engine.applied().0, 3, "one record is enough");

        let moment = Moment::Time(Server::time_ms(5));
        if is_certain {
            assert!(restored(folder.path(), moment) == expected(2));
        } else {
            let refusal = restored_position(&set(folder.path()), moment).unwrap_err().to_string();
            assert!(refusal.contains("--to-position 3 "), "{refusal}");
        }
    }
}

#[test]
fn an_idle_server_is_restored_to_exactly_the_times_of_its_coverage() {
    let folder = tempdir().unwrap();
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=1);

    let mut covered = std::collections::BTreeSet::new();
    for second in 2..100 {
        wait(&server, &mut shipper, 1000);
        let time_ms = shipper.coverage().unwrap().time_ms;
        assert!(time_ms + 5000 > Server::time_ms(second));
        covered.insert(time_ms);
    }
    assert!(covered.len() < 40, "notes become rarer");
    assert_eq!(remote(folder.path()).names().unwrap().len(), 4, "two files and two notes");

    // This write is lost with the server, so later times are not known.
    server.put(2);
    let last_ms = covered.pop_last().unwrap();
    let partial = BackupSet::open_remote_for(&remote(folder.path()), Moment::Time(last_ms), None).unwrap();
    for set in [set(folder.path()), partial] {
        assert_eq!(restored_position(&set, Moment::Time(last_ms)).unwrap(), 1);
        assert!(set.plan(Moment::Time(last_ms + 1)).is_err());
    }

    // A note says nothing about the files before its own.
    std::fs::remove_file(&set(folder.path()).files()[1].path).unwrap();
    assert!(set(folder.path()).plan(Moment::Time(last_ms)).is_err());
}

#[test]
fn only_the_remote_files_of_a_moment_are_opened() {
    let folder = tempdir().unwrap();
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=8);
    let open =
        |moment, timeline| BackupSet::open_remote_for(&remote(folder.path()), moment, timeline).unwrap();
    let check = |moment, files, position| {
        let set = open(moment, None);
        assert_eq!(set.files().len(), files, "{moment:?}");
        assert!(contents_of(&disk_of(&set.plan(moment).unwrap())) == expected(position), "{moment:?}");
    };
    check(Moment::Position(2), 3, 2);
    check(Moment::Time(Server::time_ms(2) + 500), 5, 2);

    wait(&server, &mut shipper, DAY_MS);
    write(&server, &mut shipper, 9..=10);
    check(Moment::Latest, 3, 10);
    check(Moment::Position(9), 2, 9);

    // A second writer is still noticed.
    let copy = server_on(disk_of(&set(folder.path()).plan(Moment::Latest).unwrap()), &server);
    drop(started(&copy, folder.path()));
    write(&server, &mut shipper, 11..=11);
    wait(&server, &mut shipper, DAY_MS);
    assert!(open(Moment::Latest, None).plan(Moment::Latest).is_err());
    assert_eq!(
        restored_position(&open(Moment::Latest, Some(shipper.timeline())), Moment::Latest).unwrap(),
        11
    );
}
