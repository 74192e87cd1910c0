//! RethinkDB's Python package with its command line tools and its asyncio support, and PhotonDB's
//! shell on a terminal emulated by Python.

use std::time::Duration;

use photondb_clients::file;
use photondb_test_support::{PythonClient, Script, Topology, server_binary};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(900);

#[test]
fn the_tools_copy_everything() {
    let documents = photondb_sample::size(3_000, 50_000, "documents");
    run(Topology::Single, "tools.py", &[documents.to_string()], 19);
}

#[test]
fn asyncio_session() {
    run(Topology::Single, "asyncio_session.py", &[], 18);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn the_tools_copy_partitioned_tables() {
    run(Topology::Partitioned, "tools.py", &["3000".to_owned()], 19);
}

#[test]
#[ignore = "long run; needs a cluster"]
fn asyncio_session_on_partitioned_tables() {
    run(Topology::Partitioned, "asyncio_session.py", &[], 18);
}

#[test]
fn terminal_session() {
    run(Topology::Single, "repl_session.py", &[], 53);
}

/// Runs a script that must execute a number of checks.
fn run(topology: Topology, script: &str, arguments: &[String], checks: usize) {
    let client = PythonClient::fetch().expect("the Python driver can be fetched");
    run_with(topology, &client, script, arguments, checks);
}

/// Runs such a script with the packages of a client.
pub fn run_with(
    topology: Topology,
    client: &PythonClient,
    script: &str,
    arguments: &[String],
    checks: usize,
) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = topology.start(folder.path()).expect("the server starts");
    let work = folder.path().join("work");
    std::fs::create_dir(&work).expect("a folder can be made");
    let mut command = client.command();
    command
        .arg(file("scripts").join(script))
        .args(arguments)
        .env("PHOTONDB_PORT", server.port().to_string())
        .env("PHOTONDB_BINARY", server_binary())
        .env("WORK_FOLDER", work);
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
    let shown = format!("{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    assert!(output.success, "{script}:\n{shown}");
    assert!(output.stdout.contains(&format!("{checks} checks passed")), "{script} lost checks:\n{shown}");
}
