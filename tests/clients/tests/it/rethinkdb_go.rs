//! The Go driver `rethinkdb-go` with those of its tests that use a server.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_clients::{ExpectedFailures, Report, file, go, read_go_results};
use photondb_test_support::{Cluster, Script, Server};

const PACKAGES: &str = "gopkg.in/rethinkdb/rethinkdb-go.v6/internal/integration";
/// Tests that contact or look up other hosts.
const ONLINE: [&str; 4] =
    ["TestTimeoutSuite", "TestControlHttp", "TestSessionConnectError", "TestClusterConnectError"];
/// A test that needs a manual restart of all servers.
const MANUAL: &str = "TestClusterRecoverAfterNoNodes";
const PASSED_MIN: usize = 180;
const TIMEOUT: Duration = Duration::from_secs(900);

#[test]
#[ignore = "long run; needs rethinkdb-go"]
fn own_suite() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let driver_tests = compile(folder.path(), "tests");
    let query_tests = compile(folder.path(), "reql_tests");
    let single = Server::start(&folder.path().join("data")).expect("the server starts");
    let cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("the cluster starts");
    let members: Vec<_> = cluster.members.iter().flat_map(|member| &member.server).collect();
    let run = |program: &Path, server: &Server, arguments: &[&str]| {
        let mut command = Command::new(program);
        command.args(arguments).env("RETHINKDB_URL", format!("127.0.0.1:{}", server.port()));
        for (number, member) in (1..).zip(&members) {
            command.env(format!("RETHINKDB_URL_{number}"), format!("127.0.0.1:{}", member.port()));
        }
        let output = Script::new(command, TIMEOUT).run().expect("the tests start");
        let has_ended = output.success || output.stdout.ends_with("\nFAIL\n");
        assert!(has_ended, "{}\n{}", output.stdout, output.stderr);
        output.stdout
    };

    let mut report = Report::default();
    let chosen = choose(&run(&query_tests, &single, &["-test.list", "."]));
    read_go_results(&run(&query_tests, &single, &["-test.v", "-test.run", &chosen]), &mut report);
    // The test of discovery is given this member and the second, and has to find the first.
    let last = members[2];
    let chosen = choose(&run(&driver_tests, last, &["-test.run", "^Test$", "-check.list"]));
    read_go_results(&run(&driver_tests, last, &["-test.v", "-check.v", "-check.f", &chosen]), &mut report);

    println!("rethinkdb-go: {} tests pass, {} assertions fail", report.passed, report.failed.len());
    let expected = ExpectedFailures::load(&file("expected_failures/rethinkdb_go.txt")).expect("a list");
    let wrong = expected.judge(&report, true);
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(report.passed >= PASSED_MIN, "only {} tests pass", report.passed);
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
