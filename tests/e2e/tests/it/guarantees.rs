//! Guarantees of access, failures and an upgrade, with every protocol. The tables are in `scripts/guarantees`.

use std::fs;
use std::time::Duration;

use photondb_test_support::{PythonClient, Script, free_port, server_binary, workspace_root};

const TIMEOUT: Duration = Duration::from_secs(1800);
const PACKAGES: [&str; 6] = [
    "aioquic==1.10.0",
    "psycopg[binary]==3.3.10",
    "pycapnp==2.2.4",
    "redis==8.2.1",
    "rethinkdb==2.4.10.post1",
    "websocket-client==1.9.2",
];
const FOLDER: &str = "aioquic-1.10.0-psycopg-3.3.10-pycapnp-2.2.4-redis-8.2.1-websocket-1.9.2";

fn run(script: &str, members: usize) {
    let folder = tempfile::tempdir().expect("a folder");
    let names = ["localhost", "127.0.0.1"].map(str::to_owned);
    let own = rcgen::generate_simple_self_signed(names).expect("a certificate");
    fs::write(folder.path().join("cert.pem"), own.cert.pem()).expect("written");
    fs::write(folder.path().join("key.pem"), own.signing_key.serialize_pem()).expect("written");
    let mut python = PythonClient::fetch_packages(FOLDER, &PACKAGES).expect("the packages").command();
    python.arg(workspace_root().join("tests/e2e/scripts/guarantees").join(script));
    python.args((0..members).map(|_| free_port().expect("a port").to_string()));
    python.current_dir(&folder).env("PHOTONDB_BINARY", server_binary());
    let output = Script::new(python, TIMEOUT).run().expect("Python can be started");
    // Hundreds of passed cells would hide the failed one.
    let rest: Vec<&str> = output.stdout.lines().filter(|line| !line.ends_with(" ok")).collect();
    assert!(output.success, "{}\n{}", rest.join("\n"), output.stderr);
}

#[test]
fn at_one_server() {
    run("table.py", 0);
}

#[test]
#[cfg(target_os = "linux")]
fn no_protocol_reveals_a_write_before_it_is_durable() {
    run("pending_writes.py", 0);
}

#[test]
#[ignore = "long run"]
fn at_a_follower() {
    run("table.py", 2);
}

#[test]
#[ignore = "long run"]
fn at_a_follower_with_partitions() {
    run("partitioned.py", 2);
}

#[test]
#[ignore = "long run"]
fn failures_are_the_same_at_a_leader_a_follower_and_a_proxy() {
    run("failures.py", 4);
}

#[test]
#[ignore = "long run"]
fn failures_are_the_same_with_partitions() {
    run("partitioned_failures.py", 4);
}

#[test]
#[ignore = "long run; needs the last release"]
fn the_last_release_is_upgraded_while_all_protocols_write() {
    run("upgrade.py", 3);
}
