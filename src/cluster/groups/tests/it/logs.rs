//! The engine that has the Raft logs of all groups of a server.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use photondb_base::GroupId;
use photondb_groups::StoredGroups;
use photondb_replica::LogTrees;
use photondb_storage::{Batch, Direction, DiskEngine, Engine, KeyRange, OpenOptions, RealDisk};
use photondb_table::PartitionedTable;
use tempfile::TempDir;

use crate::server::{Server, insert, wait};

const ROWS: i32 = 20;

fn open(directory: &Path) -> DiskEngine {
    fs::create_dir_all(directory).expect("a folder");
    DiskEngine::open(OpenOptions::new(Arc::new(RealDisk::open(directory, None).expect("a disk"))))
        .expect("an engine")
}

fn replace_files(from: &Path, to: &Path) {
    drop(fs::remove_dir_all(to));
    fs::create_dir_all(to).expect("a folder");
    for entry in fs::read_dir(from).expect("a folder").flatten() {
        fs::copy(entry.path(), to.join(entry.file_name())).expect("copied");
    }
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("a folder").flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

/// Restarts a server with a table whose rows are only in the logs, as after a power failure. `change` gets its folder before.
fn with_rows_only_in_logs(change: impl FnOnce(&Path, &PartitionedTable)) -> (Server, PartitionedTable) {
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 3);
    let empty = TempDir::new().expect("a folder");
    let copy_data = |from: &Path, to: &Path| {
        for data in table.layout.groups().map(|group| format!("{group}/data")) {
            replace_files(&from.join(&data), &to.join(&data));
        }
    };

    let server = server.restart_after(|folder| copy_data(folder, empty.path()));
    assert!((0..ROWS).all(|id| insert(&server.router(), &table, id)));
    let server = server.restart_after(|folder| {
        copy_data(empty.path(), folder);
        change(folder, &table);
    });
    (server, table)
}

#[test]
fn each_group_finds_its_entries_in_the_shared_log() {
    let (server, table) = with_rows_only_in_logs(|folder, table| {
        assert!(table.layout.groups().all(|group| names(&folder.join(group.to_string())) == ["data"]));
    });
    assert_eq!(server.count(table.id), ROWS as u64);

    drop(server.catalog.edit().drop_table_by_id(table.id).expect("it is dropped"));
    wait("the shared log goes with its last group", || names(&server.groups_folder()).is_empty());
}

#[test]
fn the_logs_of_an_earlier_version_move_into_the_shared_one() {
    let (server, table) = with_rows_only_in_logs(|folder, table| {
        let shared = open(&folder.join("shared/log"));
        for group in table.layout.groups() {
            let (from, to) = (LogTrees::numbered(group.0), LogTrees::ALONE);
            let mut batch = Batch::new();
            for (source, target) in [(from.entries, to.entries), (from.state, to.state)] {
                let mut cursor = shared.snapshot().range(source, KeyRange::all(), Direction::Forward);
                while let Some((key, value)) = cursor.next().expect("an entry") {
                    batch.put(target, key, value);
                }
            }
            open(&folder.join(format!("{group}/log-0-1"))).commit(batch).expect("written");
        }
        drop(shared);
        fs::remove_dir_all(folder.join("shared")).expect("removed");
    });

    assert_eq!(server.count(table.id), ROWS as u64);
    for group in table.layout.groups() {
        assert_eq!(names(&server.groups_folder().join(group.to_string())), ["data"]);
    }
}

#[test]
fn a_damaged_log_is_not_taken_for_an_empty_one_and_a_repair_keeps_the_data() {
    let server = Server::start(None);
    let table = server.create_table("test", "rows", 3);
    assert!((0..ROWS).all(|id| insert(&server.router(), &table, id)));
    let server = server.restart_after(|folder| {
        let file = folder.join("shared/log/data");
        let length = fs::metadata(&file).expect("a file").len();
        fs::write(file, vec![0x55; length as usize]).expect("overwritten");
    });
    let is_noted = |group: GroupId| server.groups_folder().join(format!("{group}/log-lost")).exists();
    wait("all groups know of the loss", || table.layout.groups().all(is_noted));
    let kept = server.groups_folder().join("set-aside/shared-1/log/data");
    wait("the damaged log is kept", || fs::read(&kept).is_ok_and(|bytes| bytes.starts_with(&[0x55; 8])));

    // These groups have no other replicas, so they wait for a repair, also after the next start.
    let server = server.restart();
    let error = server.try_count(table.id).expect_err("rows are missing");
    assert!(error.to_string().contains("not available"), "{error}");

    wait("the groups are repaired", || server.repair(table.id));
    wait("their rows are back", || server.try_count(table.id).is_ok_and(|count| count == ROWS as u64));
}

#[test]
fn the_only_replica_does_not_start_without_its_log() {
    let elsewhere = TempDir::new().expect("a folder");
    let (server, table) = with_rows_only_in_logs(|folder, table| {
        let without_log = || StoredGroups::new(folder.to_owned()).without_log(None).expect("it is checked");
        assert_eq!(without_log(), Vec::<GroupId>::new());
        replace_files(&folder.join("shared/log"), elsewhere.path());
        fs::remove_dir_all(folder.join("shared")).expect("removed");
        assert_eq!(without_log(), table.layout.groups().collect::<Vec<_>>());
    });
    let error = server.try_count(table.id).expect_err("rows are missing");
    assert!(error.to_string().contains("not available"), "{error}");

    let server = server.restart_after(|folder| replace_files(elsewhere.path(), &folder.join("shared/log")));
    assert_eq!(server.count(table.id), ROWS as u64);
}
