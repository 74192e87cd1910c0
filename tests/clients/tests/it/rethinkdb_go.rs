//! The Go driver `rethinkdb-go` with those of its tests that use a server.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_clients::{ExpectedFailures, Report, file, go, read_go_results};
use photondb_test_support::{Cluster, Script, Server, Topology};

const PACKAGES: &str = "gopkg.in/rethinkdb/rethinkdb-go.v6/internal/integration";
/// Tests that contact or look up other hosts.
const ONLINE: [&str; 4] =
    ["TestTimeoutSuite", "TestControlHttp", "TestSessionConnectError", "TestClusterConnectError"];
/// A test that needs a manual restart of all servers.
const MANUAL: &str = "TestClusterRecoverAfterNoNodes";
const PASSED_MIN: usize = 180;
const QUERY_TESTS_PASSED_MIN: usize = 60;
const TIMEOUT: Duration = Duration::from_secs(900);

#[test]
#[ignore = "long run; needs rethinkdb-go"]
fn own_suite() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let driver_tests = compile(folder.path(), "tests");
    let query_tests = compile(folder.path(), "reql_tests");
    let single = Server::start(&folder.path().join("data")).expect("the server starts");
    let cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("the cluster starts");
    let ports: Vec<u16> =
        cluster.members.iter().flat_map(|member| &member.server).map(Server::port).collect();

    let mut report = run_query_tests(&query_tests, single.port());
    // The test of discovery is given this member and the second, and has to find the first.
    let run_at_last = |arguments: &[&str]| run(&driver_tests, ports[2], &ports, arguments);
    let chosen = choose(&run_at_last(&["-test.run", "^Test$", "-check.list"]));
    read_go_results(&run_at_last(&["-test.v", "-check.v", "-check.f", &chosen]), &mut report);

    println!("rethinkdb-go: {} tests pass, {} assertions fail", report.passed, report.failed.len());
    let expected = ExpectedFailures::load(&file("expected_failures/rethinkdb_go.txt")).expect("a list");
    let wrong = expected.judge(&report, true);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(report.passed >= PASSED_MIN, "only {} tests pass", report.passed);
}

#[test]
#[ignore = "long run; needs rethinkdb-go"]
fn query_tests_on_partitioned_tables() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let query_tests = compile(folder.path(), "reql_tests");
    let cluster = Topology::Partitioned.start(folder.path()).expect("the cluster starts");
    let report = run_query_tests(&query_tests, cluster.port());
    println!("rethinkdb-go: {} tests pass, {} assertions fail", report.passed, report.failed.len());
    let load = |name| ExpectedFailures::load(&file("expected_failures").join(name)).expect("a list");
    let wrong = load("rethinkdb_go.txt").and(load("rethinkdb_go_partitioned.txt")).judge(&report, false);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(report.passed >= QUERY_TESTS_PASSED_MIN, "only {} tests pass", report.passed);
}

fn run_query_tests(program: &Path, port: u16) -> Report {
    let mut report = Report::default();
    let chosen = choose(&run(program, port, &[], &["-test.list", "."]));
    read_go_results(&run(program, port, &[], &["-test.v", "-test.run", &chosen]), &mut report);
    report
}

/// Runs a test program at a driver port, and returns its output. `members` are the ports for its tests of clusters.
fn run(program: &Path, port: u16, members: &[u16], arguments: &[&str]) -> String {
    let mut command = Command::new(program);
    command.args(arguments).env("RETHINKDB_URL", format!("127.0.0.1:{port}"));
    for (number, member) in (1..).zip(members) {
        command.env(format!("RETHINKDB_URL_{number}"), format!("127.0.0.1:{member}"));
    }
    let output = Script::new(command, TIMEOUT).run().expect("the tests start");
    let has_ended = output.success || output.stdout.ends_with("\nFAIL\n");
    assert!(has_ended, "{}\n{}", output.stdout, output.stderr);
    output.stdout
}

fn compile(folder: &Path, package: &str) -> PathBuf {
    let program = folder.join(package);
    let mut go = go();
    go.args(["test", "-c", "-vet=off", "-gcflags=-N -l", "-tags=cluster,integration", "-o"]);
    go.arg(&program).arg(format!("{PACKAGES}/{package}"));
    let output = Script::new(go, TIMEOUT).run().expect("Go is installed");
    assert!(output.success, "{}", output.stderr);
    program
}

/// The regular expression for those of the listed tests that can run here.
fn choose(list: &str) -> String {
    let names = list.lines().map(|line| line.trim_start_matches("RethinkSuite."));
    let chosen: Vec<_> =
        names.filter(|name| name.starts_with("Test") && !ONLINE.contains(name) && *name != MANUAL).collect();
    format!("^({})$", chosen.join("|"))
}
