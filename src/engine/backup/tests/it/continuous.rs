//! Continuous backups, with a manual clock and with jobs that run when the test says so.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_backup::{
    BackupError, BackupKind, BackupMode, BackupSet, ContinuousOptions, DirectoryStore, LogShipper, Moment,
    Origin, RestorePlan, Timeline, restore,
};
use photondb_storage::{Batch, Cut, Disk, DiskEngine, Engine, OpenOptions, SimulatedDisk, TreeId};
use tempfile::tempdir;

use crate::support::{Contents, Server, contents, contents_of, expected, open};

pub const MINUTE_MS: u64 = 60_000;
pub const DAY_MS: u64 = 24 * 60 * MINUTE_MS;

pub fn options(directory: &Path) -> ContinuousOptions {
    let store = Arc::new(DirectoryStore::new(directory.to_owned()));
    ContinuousOptions {
        store,
        full_after_ms: DAY_MS,
        retention_ms: 2 * DAY_MS,
        ended_retention_ms: None,
        interval_ms: 1000,
    }
}

fn open_shipper(server: &Server, directory: &Path, database: u32) -> Result<LogShipper, BackupError> {
    let options = options(directory);
    let origin = Origin { database, cluster: Vec::new() };
    LogShipper::open(server.engine.clone(), server.clock.clone(), options, origin)
}

pub fn started(server: &Server, directory: &Path) -> LogShipper {
    let mut shipper = open_shipper(server, directory, 7).expect("opens");
    settle(&mut shipper);
    shipper
}

/// Sends the log, and runs all jobs that are due.
pub fn settle(shipper: &mut LogShipper) {
    shipper.ship();
    while let Some(job) = shipper.next_job() {
        shipper.finish(job.run(&|| false));
    }
}

pub fn write(server: &Server, shipper: &mut LogShipper, numbers: std::ops::RangeInclusive<u64>) {
    for number in numbers {
        server.put(number);
        settle(shipper);
    }
}

pub fn wait(server: &Server, shipper: &mut LogShipper, milliseconds: u64) {
    server.clock.advance_us(milliseconds * 1000);
    settle(shipper);
}

pub fn set(directory: &Path) -> BackupSet {
    BackupSet::open(directory).expect("opens")
}

pub fn paths(directory: &Path, kind: BackupKind) -> Vec<PathBuf> {
    let set = set(directory);
    set.files().iter().filter(|file| file.header.kind == kind).map(|file| file.path.clone()).collect()
}

pub fn disk_of(plan: &RestorePlan) -> SimulatedDisk {
    let disk = SimulatedDisk::new();
    restore(plan, &(Arc::new(disk.clone()) as Arc<dyn Disk>), &mut |_| true).expect("restores");
    disk
}

pub fn restored(directory: &Path, moment: Moment) -> Contents {
    contents_of(&disk_of(&set(directory).plan(moment).expect("is covered")))
}

fn restored_timeline(directory: &Path, timeline: Timeline) -> Contents {
    let mut set = set(directory);
    set.select_timeline(Some(timeline));
    contents_of(&disk_of(&set.plan(Moment::Latest).expect("is covered")))
}

/// A server on another disk, with the same clock.
pub fn server_on(disk: SimulatedDisk, original: &Server) -> Server {
    let engine = Arc::new(open(&disk, &original.clock));
    Server { disk, clock: original.clock.clone(), engine }
}

fn put_other(server: &Server, key: &str) {
    server.clock.advance_us(1_000_000);
    let mut batch = Batch::new();
    batch.put(TreeId(20), key.as_bytes(), b"other");
    server.engine.commit(batch).expect("commits");
}

#[test]
fn merged_increments_restore_every_moment() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=70);
    let planned_before = set(folder.path()).plan(Moment::Latest).expect("is covered");
    for _ in 0..3 {
        wait(&server, &mut shipper, MINUTE_MS);
    }
    assert_eq!(paths(folder.path(), BackupKind::Increment).len(), 2);
    for _ in 0..2 {
        wait(&server, &mut shipper, 60 * MINUTE_MS);
    }
    assert_eq!(paths(folder.path(), BackupKind::Increment).len(), 1);
    assert_eq!(shipper.error(), None);
    let totals = set(folder.path()).files()[1].totals;
    assert_eq!((totals.first_time_ms, totals.last_time_ms), (Server::time_ms(1), Server::time_ms(70)));
    for number in [1, 39, 40, 41, 70] {
        assert!(restored(folder.path(), Moment::Time(Server::time_ms(number))) == expected(number));
        assert!(restored(folder.path(), Moment::Position(number)) == expected(number));
    }
    // A restore that began before the merges finds the files that have replaced its own.
    assert!(planned_before.files.len() > 10);
    assert!(contents_of(&disk_of(&planned_before)) == expected(70));
}

#[test]
fn idle_server_adds_no_files_and_continues_after_a_restart() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    server.put_all(1..=3);
    let mut shipper = started(&server, folder.path());
    for milliseconds in [1000, MINUTE_MS, 10 * DAY_MS] {
        wait(&server, &mut shipper, milliseconds);
    }
    assert_eq!(set(folder.path()).files().len(), 1);
    assert!(shipper.coverage().is_some_and(|coverage| coverage.time_ms > Server::time_ms(3) + 10 * DAY_MS));

    let timeline = shipper.timeline();
    drop(shipper);
    server.put(4);
    let server = server.restart();
    let mut shipper = open_shipper(&server, folder.path(), 7).expect("opens");
    shipper.ship();
    assert_eq!(shipper.timeline(), timeline);
    assert_eq!(paths(folder.path(), BackupKind::Base).len(), 1);
    assert!(restored(folder.path(), Moment::Latest) == expected(4));
}

#[test]
fn retention_keeps_its_period_and_other_files() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let timed = server.taken(folder.path()).file.expect("a base").path;
    let notes = folder.path().join("notes.partial");
    fs::write(&notes, "mine").expect("written");
    let mut shipper = started(&server, folder.path());
    for day in 0..5 {
        write(&server, &mut shipper, day * 3 + 1..=day * 3 + 3);
        wait(&server, &mut shipper, DAY_MS);
    }
    assert!(timed.exists() && notes.exists());
    assert_eq!(paths(folder.path(), BackupKind::Base).len(), 1 + 3);
    assert!(set(folder.path()).plan(Moment::Position(8)).is_err());
    for number in [9, 10, 15] {
        assert!(restored(folder.path(), Moment::Position(number)) == expected(number));
    }

    // Timed backups return the favour.
    server.take(folder.path(), BackupMode::Full).expect("is taken");
    let removed = set(folder.path()).retain(1).expect("removes");
    assert_eq!(removed.into_iter().map(|file| file.path).collect::<Vec<_>>(), [timed]);
}

#[test]
fn damaged_base_does_not_replace_an_intact_one() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=5);
    wait(&server, &mut shipper, DAY_MS);
    let [first, second] = &paths(folder.path(), BackupKind::Base)[..] else { panic!("two bases") };
    let mut bytes = fs::read(second).expect("read");
    bytes[110] ^= 1;
    fs::write(second, bytes).expect("written");
    wait(&server, &mut shipper, 3 * DAY_MS);
    assert!(shipper.error().is_some_and(|error| error.contains("is damaged")), "{:?}", shipper.error());
    wait(&server, &mut shipper, MINUTE_MS);
    assert!(first.exists());
    assert_eq!(shipper.error(), None);
    assert!(restored(folder.path(), Moment::Latest) == expected(5));
}

#[test]
fn lost_file_causes_a_new_base() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=5);
    fs::remove_file(&paths(folder.path(), BackupKind::Increment)[2]).expect("removed");
    assert!(set(folder.path()).plan(Moment::Latest).is_err());
    wait(&server, &mut shipper, 10 * MINUTE_MS);
    assert!(restored(folder.path(), Moment::Latest) == expected(5));
}

#[test]
fn damaged_increment_is_not_merged_and_causes_a_new_base() {
    for is_truncated in [false, true] {
        let folder = tempdir().expect("a folder");
        let server = Server::new();
        let mut shipper = started(&server, folder.path());
        write(&server, &mut shipper, 1..=5);
        let damaged = &paths(folder.path(), BackupKind::Increment)[2];
        let mut bytes = fs::read(damaged).expect("read");
        if is_truncated {
            bytes.truncate(110);
        } else {
            bytes[110] ^= 1;
        }
        fs::write(damaged, bytes).expect("written");
        wait(&server, &mut shipper, 10 * MINUTE_MS);
        assert!(shipper.error().is_some_and(|error| error.contains("is damaged")), "{:?}", shipper.error());
        wait(&server, &mut shipper, MINUTE_MS);
        assert!(restored(folder.path(), Moment::Position(2)) == expected(2));
        assert!(restored(folder.path(), Moment::Latest) == expected(5));
    }
}

#[test]
fn log_is_sent_while_a_base_is() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=2);
    server.clock.advance_us(DAY_MS * 1000);
    server.put(3);
    while paths(folder.path(), BackupKind::Base).len() < 2 {
        let job = shipper.next_job().expect("a base is due");
        server.put(server.engine.applied().0 + 1);
        shipper.ship();
        assert!(restored(folder.path(), Moment::Latest) == contents(server.engine.as_ref()));
        shipper.finish(job.run(&|| false));
    }
    // The new base and the last increment are enough.
    let plan = set(folder.path()).plan(Moment::Latest).expect("is covered");
    assert_eq!(plan.files.len(), 2);
    assert!(contents_of(&disk_of(&plan)) == contents(server.engine.as_ref()));
}

#[test]
fn outage_that_outlasts_the_log_ends_with_a_base() {
    let folder = tempdir().expect("a folder");
    let directory = folder.path().join("store");
    let away = folder.path().join("away");
    let Server { clock, .. } = Server::new();
    let disk = SimulatedDisk::new();
    let options = OpenOptions {
        wal_segment_bytes: 2000,
        history_bytes_max: 4000,
        clock: clock.clone(),
        ..OpenOptions::new(Arc::new(disk.clone()))
    };
    let server = Server { disk, clock, engine: Arc::new(DiskEngine::open(options).expect("opens")) };
    let mut shipper = started(&server, &directory);
    write(&server, &mut shipper, 1..=3);

    fs::rename(&directory, &away).expect("renamed");
    fs::write(&directory, "").expect("written");
    write(&server, &mut shipper, 4..=70);
    server.engine.checkpoint().expect("a checkpoint");
    wait(&server, &mut shipper, MINUTE_MS);
    assert!(shipper.error().is_some());
    assert_eq!(shipper.coverage().map(|coverage| coverage.position), Some(3));
    fs::remove_file(&directory).expect("removed");
    fs::rename(&away, &directory).expect("renamed");

    // Increments that wait for their base do not stand in the way of a restore.
    server.clock.advance_us(MINUTE_MS * 1000);
    let base = shipper.next_job().expect("a base");
    server.put(71);
    shipper.ship();
    assert_eq!(shipper.coverage().map(|coverage| coverage.position), Some(3));
    assert!(restored(&directory, Moment::Latest) == expected(3));
    shipper.finish(base.run(&|| false));
    assert_eq!(shipper.coverage().map(|coverage| coverage.position), Some(71));
    assert!(restored(&directory, Moment::Latest) == expected(71));
    wait(&server, &mut shipper, MINUTE_MS);
    assert_eq!(shipper.error(), None);
}

#[test]
fn another_database_is_refused() {
    let folder = tempdir().expect("a folder");
    drop(started(&Server::new(), folder.path()));
    let refused = open_shipper(&Server::new(), folder.path(), 8).err().expect("is refused");
    assert!(refused.to_string().contains("another database"), "{refused}");
    assert_eq!(set(folder.path()).files().len(), 1);
}

#[test]
fn restored_copy_leaves_the_original_timeline_alone() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=5);
    let originals = set(folder.path()).files().to_vec();
    let copy = server_on(disk_of(&set(folder.path()).plan(Moment::Latest).expect("is covered")), &server);
    let mut second = started(&copy, folder.path());
    for key in ["a", "b", "c", "d"] {
        put_other(&copy, key);
        wait(&copy, &mut second, DAY_MS);
    }
    assert!(originals.iter().all(|file| file.path.exists()));
    assert!(restored(folder.path(), Moment::Latest) == contents(copy.engine.as_ref()));
    assert!(restored(folder.path(), Moment::Time(Server::time_ms(4))) == expected(4));

    // If both go on, the user has to choose.
    write(&server, &mut shipper, 6..=7);
    assert!(shipper.rivals().iter().eq([&second.timeline()]));
    assert!(second.rivals().is_empty(), "the original was idle at its last listing");
    let refused = set(folder.path()).plan(Moment::Latest).expect_err("is ambiguous");
    assert!(refused.to_string().contains(&shipper.timeline().to_string()), "{refused}");
    assert!(restored_timeline(folder.path(), shipper.timeline()) == expected(7));
    assert!(restored_timeline(folder.path(), second.timeline()) == contents(copy.engine.as_ref()));
}

#[test]
fn copies_of_a_data_directory_part_ways() {
    let folder = tempdir().expect("a folder");
    let server = Server::new();
    let mut shipper = started(&server, folder.path());
    write(&server, &mut shipper, 1..=5);
    let copy = server_on(server.disk.after_cut(Cut::KeepAll, 0), &server);
    let mut second = started(&copy, folder.path());
    assert_eq!(second.timeline(), shipper.timeline());
    put_other(&copy, "a");
    second.ship();
    write(&server, &mut shipper, 6..=7);
    for _ in 0..3 {
        wait(&server, &mut shipper, 10 * MINUTE_MS);
        settle(&mut second);
    }
    assert_ne!(second.timeline(), shipper.timeline());
    assert!(restored_timeline(folder.path(), shipper.timeline()) == expected(7));
    assert!(restored_timeline(folder.path(), second.timeline()) == contents(copy.engine.as_ref()));
    assert!(restored(folder.path(), Moment::Time(Server::time_ms(4))) == expected(4));
}

#[test]
fn only_a_timeline_that_has_ended_expires() {
    for has_ended in [true, false] {
        let folder = tempdir().expect("a folder");
        let server = Server::new();
        let mut shipper = started(&server, folder.path());
        write(&server, &mut shipper, 1..=2);

        let copy = server_on(disk_of(&set(folder.path()).plan(Moment::Latest).expect("is covered")), &server);
        let options = ContinuousOptions { ended_retention_ms: Some(DAY_MS), ..options(folder.path()) };
        let origin = Origin { database: 7, cluster: Vec::new() };
        let mut second =
            LogShipper::open(copy.engine.clone(), copy.clock.clone(), options, origin).expect("opens");
        settle(&mut second);
        if !has_ended {
            write(&server, &mut shipper, 3..=3);
        }

        let is_kept =
            || set(folder.path()).files().iter().any(|file| file.timeline == Some(shipper.timeline()));
        wait(&copy, &mut second, DAY_MS - MINUTE_MS);
        assert!(is_kept());
        wait(&copy, &mut second, 2 * MINUTE_MS);
        assert_eq!(is_kept(), !has_ended);
        assert!(restored_timeline(folder.path(), second.timeline()) == expected(2));
    }
}
