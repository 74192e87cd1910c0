//! The npm package `rethinkdbdash` with its test suite.

use std::path::{Path, PathBuf};
use std::time::Duration;

use photondb_clients::{ExpectedFailures, file, redirect_default_port, run_mocha};
use photondb_test_support::{JavascriptClient, Script, Server, Topology};

use crate::omits;

const PACKAGES: [&str; 3] = ["rethinkdbdash@2.3.31", "mocha@10.8.2", "dev-null@0.1.1"];
const FOLDER: &str = "rethinkdbdash-2.3.31-mocha-10.8.2";
/// Files whose tests run into their time limits with current versions of Node.
const SLOW: [&str; 2] = ["transform-stream.js", "writable-stream.js"];
/// Part of the names of the tests that would make the server contact a host in the internet.
const ONLINE: &str = "`http` should work";
/// Part of the names of the tests that look up another host, and use no database.
const UNKNOWN_HOST: &str = "If the pool cannot create a connection";
/// A test that uses no database, and fails if the port that it picks at random is in use.
const RANDOM_PORT: &str = "^Test timeout$";
/// A test that uses no database, and connects to whatever listens on port 80.
const FOREIGN_PORT: &str = "^`drain` should work in case of failures$";
/// The time limit of the suite itself.
const TEST_TIMEOUT: Duration = Duration::from_secs(20);
const TIMEOUT: Duration = Duration::from_secs(600);
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(30);
const PASSED_PERCENT_MIN: f64 = 98.0;

#[test]
#[ignore = "long run"]
fn own_suite() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let expected = load("rethinkdbdash.txt");
    run_suite(server.port(), folder.path(), &expected, !omits("the slow tests of streams"));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn own_suite_on_partitioned_tables() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let cluster = Topology::Partitioned.start(folder.path()).expect("the cluster starts");
    let expected = load("rethinkdbdash.txt").and(load("rethinkdbdash_partitioned.txt"));
    run_suite(cluster.port(), folder.path(), &expected, false);
}

fn load(name: &str) -> ExpectedFailures {
    ExpectedFailures::load(&file("expected_failures").join(name)).expect("a list")
}

fn run_suite(port: u16, folder: &Path, expected: &ExpectedFailures, whole: bool) {
    let client = JavascriptClient::fetch_packages(FOLDER, &PACKAGES).expect("rethinkdbdash can be fetched");
    let files = files(&client.folder().join("node_modules/rethinkdbdash/test"), whole);
    let mut node = client.command();
    redirect_default_port(&mut node, port);
    // The variables in the suite's configuration.
    node.env("WERCKER_RETHINKDB_HOST", "127.0.0.1").env("WERCKER_RETHINKDB_PORT", port.to_string());
    let left_out = format!("{ONLINE}|{UNKNOWN_HOST}|{RANDOM_PORT}|{FOREIGN_PORT}");
    let report = run_mocha(node, client.folder(), &files, &left_out, TEST_TIMEOUT, TIMEOUT, folder)
        .expect("the suite runs");
    println!("rethinkdbdash: {} tests pass, {} fail", report.passed, report.failed.len());
    for (test, message) in &report.failed {
        println!("  {test}: {}", message.lines().next().unwrap_or_default());
    }
    let wrong = expected.judge(&report, whole);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(report.percent_passed() >= PASSED_PERCENT_MIN, "{} % pass only", report.percent_passed());
}

#[test]
#[ignore = "long run"]
fn pool_discovers_servers() {
    let client = JavascriptClient::fetch_packages(FOLDER, &PACKAGES).expect("rethinkdbdash can be fetched");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let mut node = client.command();
    node.arg(file("scripts/discovery_session.js")).env("PHOTONDB_PORT", server.port().to_string());
    let output = Script::new(node, DISCOVERY_TIMEOUT).run().expect("the script can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
}

fn files(folder: &Path, whole: bool) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder).expect("the package brings its suite along");
    let mut files: Vec<PathBuf> = entries.map(|entry| entry.expect("a readable folder").path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "js"));
    files.retain(|path| whole || !SLOW.iter().any(|slow| path.ends_with(slow)));
    files.sort();
    files
}
