//! SQL without PostgreSQL's port: over HTTP, in `photondb query` and in the shell. The scripts are in `scripts/interfaces`.

use std::process::Command;
use std::time::Duration;

use photondb_test_support::{Cluster, Script, Server, ServerOptions, server_binary, workspace_root};

const TIMEOUT: Duration = Duration::from_secs(600);

fn run(server: &Server, arguments: &[&str]) {
    let mut python = Command::new("python3");
    python.arg("-B").args(arguments).current_dir(workspace_root().join("tests/sql/scripts/interfaces"));
    python.env("PYTHONPATH", workspace_root().join("tests/clients/scripts"));
    python.env("PHOTONDB_BINARY", server_binary()).env("DRIVER_PORT", server.port().to_string());
    python.envs(server.http_port().map(|port| ("HTTP_PORT", port.to_string())));
    let output = Script::new(python, TIMEOUT).run().expect("Python can be started");
    let log = server.output();
    assert!(output.success && !log.contains("panicked"), "{}\n{}\n{log}", output.stdout, output.stderr);
}

fn run_alone(script: &str, http: bool) {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ServerOptions { http, ..ServerOptions::default() };
    run(&Server::start_with(&folder.path().join("data"), &options).expect("a server"), &[script]);
}

#[test]
fn http() {
    run_alone("http_route.py", true);
}

#[test]
fn command_line() {
    run_alone("command_line.py", false);
}

#[test]
fn through_a_proxy() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start_with_http(folder.path(), |_| ()).expect("a cluster");
    let proxy = Server::start_proxy(&[cluster.members[0].address()], true).expect("a proxy");
    run(&proxy, &["command_line.py", "-k", "transactions"]);
    run(&proxy, &["http_route.py", "-k", "transactions"]);
}
