//! The unmodified official drivers with real data.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{JavascriptClient, PythonClient, Script, Topology};

const SCRIPT_TIMEOUT: Duration = Duration::from_secs(180);
/// Minimum number of checks of a script, to notice missing ones.
const CHECKS_MIN: usize = 15;

#[test]
fn python_movies() {
    run_python(Topology::Single, "movies.py");
}

#[test]
fn python_airports() {
    run_python(Topology::Single, "airports.py");
}

#[test]
fn javascript_movies() {
    run_javascript(Topology::Single, "movies.js");
}

#[test]
fn javascript_airports() {
    run_javascript(Topology::Single, "airports.js");
}

#[test]
fn python_plugins() {
    run_python(Topology::Single, "plugins.py");
}

#[test]
fn javascript_plugins() {
    run_javascript(Topology::Single, "plugins.js");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn python_on_partitioned_tables() {
    for script in ["movies.py", "airports.py", "plugins.py"] {
        run_python(Topology::Partitioned, script);
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn javascript_on_partitioned_tables() {
    for script in ["movies.js", "airports.js", "plugins.js"] {
        run_javascript(Topology::Partitioned, script);
    }
}

fn run_python(topology: Topology, script: &str) {
    let client = PythonClient::fetch().expect("the Python driver can be fetched");
    run(topology, client.command(), script);
}

fn run_javascript(topology: Topology, script: &str) {
    let client = JavascriptClient::fetch().expect("the JavaScript driver can be fetched");
    run(topology, client.command(), script);
}

fn run(topology: Topology, mut command: Command, script: &str) {
    let data = JavascriptClient::fetch().expect("the data sets can be fetched");
    let folder = tempfile::tempdir().expect("a temporary folder");
    let server = topology.start(folder.path()).expect("the server starts");
    command
        .arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts").join(script))
        .env("PHOTONDB_PORT", server.port().to_string())
        .env("MOVIES_JSON", data.dataset("movies.json"))
        .env("AIRPORTS_CSV", data.dataset("airports.csv"));
    let output = Script::new(command, SCRIPT_TIMEOUT).run().expect("the script can be started");
    let shown = || format!("{}\n{}\nserver:\n{}", output.stdout, output.stderr, server.output());
    assert!(output.success, "{script}:\n{}", shown());
    let passed =
        output.stdout.lines().find_map(|line| line.strip_suffix(" checks passed")?.parse::<usize>().ok());
    let passed = passed.unwrap_or_else(|| panic!("{script} counts no checks:\n{}", shown()));
    assert!(passed >= CHECKS_MIN, "{script} makes {passed} checks only");
}
