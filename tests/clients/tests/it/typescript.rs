//! An application with the npm package `rethinkdb-ts`.

use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{JavascriptClient, Script, Topology};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(120);

#[test]
fn session() {
    run_session(Topology::Single);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn session_on_partitioned_tables() {
    run_session(Topology::Partitioned);
}

fn run_session(topology: Topology) {
    let client = JavascriptClient::fetch_packages("rethinkdb-ts-3.0.0", &["rethinkdb-ts@3.0.0"])
        .expect("rethinkdb-ts can be fetched");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = topology.start(folder.path()).expect("the server starts");
    let mut command = client.command();
    command.arg(file("scripts/typescript_session.js")).env("PHOTONDB_PORT", server.port().to_string());
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
    let shown = format!("{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    assert!(output.success, "{shown}");
    assert!(output.stdout.contains("26 checks passed"), "checks were lost:\n{shown}");
}
