//! Closing a database releases its directory at once, whatever runs in the background.

use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

use photondb::{Database, DatabaseOptions, Rows, ServerOptions};
use photondb_client::{Connection, Options, Term};
use photondb_reql::encode_query;
use photondb_reql::text::TextQuery;

use super::{answer, configure, run};

fn open(directory: &Path) -> Database {
    Database::open(&DatabaseOptions::directory(directory)).expect("opens")
}

fn with_documents(directory: &Path) -> Database {
    let database = open(directory);
    run(&database, "r.tableCreate('m')").expect("created");
    let rows = "r.range(20000).map(i => ({id: i, ts: r.epochTime(i)})).coerceTo('array')";
    run(&database, &format!("r.table('m').insert({rows})")).expect("inserted");
    database
}

fn unfinished_result(database: &Database) -> Rows {
    let query = TextQuery::parse("r.table('m')").expect("a query");
    let mut rows = database.query(&encode_query(&query.ast, query.ast.root(), &[])).expect("it runs");
    rows.next().expect("a row").expect("no error");
    rows
}

/// Number of files in a directory that this process has open.
#[cfg(target_os = "linux")]
fn open_files(directory: &Path) -> usize {
    let directory = directory.canonicalize().expect("it exists");
    let descriptors = std::fs::read_dir("/proc/self/fd").expect("listed").flatten();
    let targets = descriptors.filter_map(|entry| std::fs::read_link(entry.path()).ok());
    targets.filter(|target| target.starts_with(&directory)).count()
}

#[test]
#[cfg(target_os = "linux")]
fn no_thread_keeps_the_files_of_a_closed_or_dropped_database() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut database = with_documents(folder.path());
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 1}]"), "");
    run(&database, "r.table('m').indexCreate('ts')").expect("created");
    for is_closed in [false, true, false, true] {
        run(&database, "r.table('m').indexWait()").expect("built");
        // The rollup has begun to write its windows.
        let windows = || answer(&database, "r.table('sums').count()").parse::<u64>().unwrap_or_default();
        let before = windows();
        while before < 20_000 && windows() == before {
            std::thread::sleep(std::time::Duration::from_millis(1));
        }
        assert!(open_files(folder.path()) > 0);
        match is_closed {
            true => database.close().expect("closed"),
            false => drop(database),
        }
        assert_eq!(open_files(folder.path()), 0);
        database = open(folder.path());
    }
}

#[test]
fn results_and_servers_do_not_keep_a_closed_database_open() {
    let folder = tempfile::tempdir().expect("a folder");
    let database = with_documents(folder.path());
    let rows = unfinished_result(&database);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let options = ServerOptions { driver_port: 0, http_port: None, ..ServerOptions::default() };
    let server = runtime.block_on(database.serve(&options)).expect("it listens");
    let mut client = Connection::open(&Options::new("127.0.0.1", server.driver_port())).expect("connected");
    database.close().expect("closed");

    let reopened = open(folder.path());
    let error = client.run_value(&Term::table("m").delete().start()).expect_err("it cannot write");
    assert!(error.to_string().contains("closed"), "{error}");
    runtime.block_on(server.stop());
    drop(rows);
    reopened.close().expect("closed");
    assert_eq!(answer(&open(folder.path()), "r.table('m').count()"), "20000");
}

#[test]
fn a_dropped_database_stays_open_for_its_results() {
    let folder = tempfile::tempdir().expect("a folder");
    with_documents(folder.path()).close().expect("closed");
    let mut rows = unfinished_result(&open(folder.path()));
    assert!(Database::open(&DatabaseOptions::directory(folder.path())).is_err_and(|error| error.is_locked()));
    assert_eq!(rows.by_ref().filter(Result::is_ok).count(), 19_999);
    drop(rows);
    open(folder.path());
}

#[test]
fn child_processes_do_not_keep_the_lock() {
    let folder = tempfile::tempdir().expect("a folder");
    let is_over = AtomicBool::new(false);
    let options = DatabaseOptions::directory(folder.path());
    let reopen = || Database::open(&options).map(Database::close);
    let failures = std::thread::scope(|scope| {
        scope.spawn(|| {
            while !is_over.load(Ordering::Relaxed) {
                Command::new("true").status().expect("it runs");
            }
        });
        let failures = (0..30).filter(|_| !matches!(reopen(), Ok(Ok(())))).count();
        is_over.store(true, Ordering::Relaxed);
        failures
    });
    assert_eq!(failures, 0);
}
