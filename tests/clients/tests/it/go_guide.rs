//! The program on the guide's page about Go, and the tests of its functions in `scripts/go`.

use std::process::Command;
use std::time::Duration;
use std::{fs, thread};

use photondb_clients::{file, go};
use photondb_test_support::{Cluster, Script, Server};
use tempfile::TempDir;

use crate::guide::{blocks, expected_lines};

const TIMEOUT: Duration = Duration::from_secs(600);
const POLL_PAUSE: Duration = Duration::from_millis(20);

/// A folder with the program and its tests.
struct Package {
    folder: TempDir,
    code: String,
}

impl Package {
    fn new() -> Self {
        let folder = TempDir::new().expect("a temporary folder");
        let code = blocks(&["go.md"], "go").join("\n");
        fs::write(folder.path().join("main.go"), &code).expect("it is written");
        fs::copy(file("scripts/go/guide_test.go"), folder.path().join("guide_test.go"))
            .expect("it is copied");
        Self { folder, code }
    }

    fn run(&self, mut command: Command, arguments: &[&str]) -> String {
        command.args(arguments).current_dir(self.folder.path());
        let output = Script::new(command, TIMEOUT).run().expect("Go is installed");
        assert!(output.success, "{}\n{}", output.stdout, output.stderr);
        output.stdout
    }

    fn run_program_and_tests(&self, address: &str) {
        let printed = self.run(go(), &["run", ".", address]);
        assert_eq!(printed.lines().collect::<Vec<_>>(), expected_lines(&self.code, ") // "));
        self.run(go(), &["test", "-run", "TestClient", "-args", address]);
    }
}

fn address(server: &Server) -> String {
    format!("127.0.0.1:{}", server.port())
}

#[test]
#[ignore = "long run; needs Golang"]
fn program_passes_the_linters_and_prints_its_comments() {
    let package = Package::new();
    assert_eq!(package.run(Command::new("gofmt"), &["-d", "."]), "");
    package.run(go(), &["vet"]);
    let server = Server::start(&package.folder.path().join("data")).expect("the server starts");
    package.run_program_and_tests(&address(&server));
}

#[test]
#[ignore = "long run; needs Golang"]
fn program_at_a_follower_and_through_a_failover() {
    let package = Package::new();
    let folder = package.folder.path();
    let mut cluster = Cluster::start(folder, None, &[], |_| {}).expect("the cluster starts");
    let addresses: Vec<_> = cluster.members.iter().flat_map(|member| &member.server).map(address).collect();
    package.run_program_and_tests(&addresses[(cluster.leader().expect("a leader") + 1) % 3]);

    let mut arguments = vec!["test", "-run", "TestOutage", "-args"];
    arguments.extend(addresses.iter().map(String::as_str));
    thread::scope(|scope| {
        let test = scope.spawn(|| package.run(go(), &arguments));
        while !folder.join("ready").exists() && !test.is_finished() {
            thread::sleep(POLL_PAUSE);
        }
        let leader = cluster.leader().expect("a leader");
        cluster.members[leader].server.take().expect("it runs").kill().expect("it is killed");
        fs::remove_file(folder.join("ready")).expect("the test has asked for an outage");
    });
}
