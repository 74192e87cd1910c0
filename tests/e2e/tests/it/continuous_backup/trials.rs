//! `--backup-verify-after`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use photondb_test_support::{Server, ServerOptions};
use tempfile::tempdir;

use super::stores::Store;
use super::{ask, create_tables, metric, photondb, serve_arguments, start, wait};

pub const PROVEN: &str = "verified_timestamp_seconds";
const FAILURES: &str =
    "r.db('rethinkdb').table('current_issues').filter({type: 'trial_restore_failed'})('description')";

fn start_with_trials(data: &Path, store: &Store, more: &[String]) -> Server {
    let mut arguments = [&serve_arguments(store), more].concat();
    arguments.push("--backup-verify-after=0.000001".to_owned());
    Server::start_with(data, &ServerOptions { arguments, http: true, ..ServerOptions::default() })
        .expect("starts")
}

pub fn wait_for_proof(server: &Server, after_seconds: f64) -> f64 {
    wait("a trial restore", || metric(server, PROVEN).filter(|seconds| *seconds > after_seconds))
}

fn find(folder: &Path, part: &str) -> Option<PathBuf> {
    let mut entries = fs::read_dir(folder).expect("a folder").flatten();
    entries.find(|entry| entry.file_name().to_string_lossy().contains(part)).map(|entry| entry.path())
}

#[test]
fn damage_in_an_encrypted_backup_is_an_issue_until_it_is_mended() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let keys = folder.path().join("keys").display().to_string();
    assert!(photondb(&["encryption", "new-key", &keys], &[]).status.success());
    let server =
        start_with_trials(&folder.path().join("data"), &store, &[format!("--encryption-key-file={keys}")]);
    // The file could have been a pipe.
    fs::remove_file(keys).expect("removed");
    create_tables(&server);
    wait_for_proof(&server, 0.0);

    let base = find(&folder.path().join("files"), "-base-").expect("a base");
    let flip = || {
        let mut bytes = fs::read(&base).expect("read");
        let middle = bytes.len() / 2;
        bytes[middle] ^= 1;
        fs::write(&base, bytes).expect("written");
    };
    flip();
    wait("the issue", || ask(&server, FAILURES).to_string().contains("is damaged").then_some(()));

    let last = metric(&server, PROVEN).expect("a metric");
    flip();
    wait_for_proof(&server, last);
    assert_eq!(ask(&server, &format!("{FAILURES}.count()")), 0);
}

/// Suspends the process of a trial, if one is running. Returns its folder in `/proc`.
fn suspend_trial(server: &Server) -> Option<PathBuf> {
    let threads = fs::read_dir(format!("/proc/{}/task", server.process_id())).ok()?.flatten();
    let children: String =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok()).collect();
    let child = children.split_whitespace().next()?;
    let process = Path::new("/proc").join(child);
    let is_trial =
        || fs::read_to_string(process.join("cmdline")).is_ok_and(|line| line.contains("trial-restore"));
    (is_trial() && Command::new("kill").args(["-STOP", child]).status().ok()?.success() && is_trial())
        .then_some(process)
}

#[test]
fn a_trial_that_hangs_ends_with_its_server_and_leaves_nothing() {
    let folder = tempdir().expect("a folder");
    let store = Store::directory(folder.path());
    let data = folder.path().join("data");
    let server = start_with_trials(&data, &store, &[]);
    let (process, copy) = wait("a trial", || {
        let copy = find(&data, "trial-restore")?;
        Some((suspend_trial(&server)?, copy))
    });
    assert!(server.stop("TERM").expect("stops").success());
    assert!(!copy.exists() && !process.exists());

    // After a power failure, only the next start can clean up.
    fs::create_dir_all(copy.join("copy")).expect("created");
    let server = start(&data, &store);
    assert!(!copy.exists() && metric(&server, PROVEN).is_none());
}

#[test]
fn files_that_expire_in_a_directory_raise_no_alarm() {
    try_while_files_expire(Store::directory);
}

#[test]
#[ignore = "long run; needs SeaweedFS"]
fn files_that_expire_in_s3_raise_no_alarm() {
    try_while_files_expire(Store::seaweedfs);
}

fn try_while_files_expire(store_in: fn(&Path) -> Store) {
    let folder = tempdir().expect("a folder");
    let store = store_in(folder.path());
    let brief = ["--backup-full-after=0.000001", "--backup-retention=0.000001"].map(str::to_owned);
    let server = start_with_trials(&folder.path().join("data"), &store, &brief);
    create_tables(&server);
    wait("three trials", || {
        ask(&server, "r.table('debits').insert({})");
        (server.output().matches("was restored and checked").count() >= 3).then_some(())
    });
    assert!(!server.output().contains("trial restore of"), "{}", server.output());
}
