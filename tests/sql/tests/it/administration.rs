//! Namespaces, users, system tables and backups. The scripts are in `scripts/administration`.

use std::process::Command;
use std::time::Duration;

use photondb_test_support::{Cluster, Script, Server, ServerOptions, server_binary};
use postgres::{Config, NoTls};
use tempfile::TempDir;

use crate::drivers::python;

const TIMEOUT: Duration = Duration::from_secs(600);
const PORT: [&str; 2] = ["--postgres-port", "0"];

fn options(flags: &[&str]) -> ServerOptions {
    let arguments = PORT.iter().chain(flags).map(|flag| (*flag).to_owned()).collect();
    ServerOptions { arguments, http: true, ..ServerOptions::default() }
}

/// A server that logs every statement.
fn start(folder: &TempDir) -> Server {
    Server::start_with(&folder.path().join("data"), &options(&["--dev-mode", "--audit-log"]))
        .expect("a server")
}

fn run(server: &Server, mut script: Command) {
    let ports = [
        ("DRIVER_PORT", Some(server.port())),
        ("HTTP_PORT", server.http_port()),
        ("POSTGRES_PORT", server.postgres_port().ok()),
    ];
    script.envs(ports.into_iter().filter_map(|(name, port)| Some((name, port?.to_string()))));
    script.env("PHOTONDB_BINARY", server_binary()).env("PYTHONDONTWRITEBYTECODE", "1");
    let output = Script::new(script, TIMEOUT).run().expect("Python can be started");
    let log = server.output();
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    // All passwords and credentials of the scripts begin with `hush-`.
    assert!(!log.contains("panicked") && !log.contains("hush-"), "{log}");
}

fn run_statements(server: &Server, client: &str) {
    let mut script = python("../administration/statements.py");
    script.arg(client);
    run(server, script);
}

#[test]
#[ignore = "needs Python"]
fn over_http_and_after_a_restart() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder);
    run_statements(&server, "http");
    assert!(server.output().contains("WITH PASSWORD ?"));
    let users = |server: &Server| -> String {
        let port = server.postgres_port().expect("a port");
        let mut client =
            Config::new().host("127.0.0.1").port(port).user("admin").connect(NoTls).expect("a client");
        client.query_one("SELECT json_agg(u)::text FROM system.users u", &[]).expect("the users").get(0)
    };
    let before = users(&server);
    server.kill().expect("the server ends");
    assert_eq!(users(&start(&folder)), before);
}

#[test]
#[ignore = "long run; needs Python"]
fn on_the_command_line() {
    let folder = TempDir::new().expect("a folder");
    run_statements(&start(&folder), "command_line");
}

#[test]
#[ignore = "long run; needs Python"]
fn at_the_port_of_a_follower() {
    let folder = TempDir::new().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &PORT, |_| {}).expect("a cluster");
    let follower = &cluster.members[(cluster.leader().expect("a leader") + 1) % 3];
    run_statements(follower.server.as_ref().expect("it runs"), "postgres");
}

#[test]
#[ignore = "long run; needs Python"]
fn beside_other_clients() {
    let folder = TempDir::new().expect("a folder");
    let mut script = python("../administration/scenarios.py");
    script.env("BACKUPS", folder.path().join("data/backups"));
    run(&start(&folder), script);
}
