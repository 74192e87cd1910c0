//! SQL without PostgreSQL's port: over HTTP and WebSockets, in `photondb query` and in the shell. The scripts are in `scripts/interfaces`.

use std::process::Command;
use std::time::Duration;

use photondb_test_support::{
    Cluster, PythonClient, Script, Server, ServerOptions, server_binary, workspace_root,
};

const TIMEOUT: Duration = Duration::from_secs(600);

fn run(server: &Server, arguments: &[&str]) {
    let mut python = Command::new("python3");
    python.env("PYTHONPATH", workspace_root().join("tests/clients/scripts"));
    run_python(python, server, arguments);
}

fn run_with_sockets(server: &Server, arguments: &[&str]) {
    let packages = PythonClient::fetch_packages("websocket-client-1.8.0", &["websocket-client==1.8.0"])
        .expect("the package");
    run_python(packages.command(), server, arguments);
}

fn run_python(mut python: Command, server: &Server, arguments: &[&str]) {
    python.arg("-B").args(arguments).current_dir(workspace_root().join("tests/sql/scripts/interfaces"));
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
#[ignore = "needs Python"]
fn http() {
    run_alone("http_route.py", true);
}

#[test]
#[ignore = "long run; needs Python"]
fn logins_and_subscriptions() {
    let folder = tempfile::tempdir().expect("a folder");
    // The defaults are too low for a debug build on a busy machine, and for a fast one.
    let arguments = ["--restricted-time-ms=120000", "--restricted-rate=10000"].map(String::from).into();
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    let server = Server::start_with(&folder.path().join("data"), &options).expect("a server");
    run_with_sockets(&server, &["-m", "unittest", "logins", "subscriptions"]);
}

#[test]
#[ignore = "long run; needs Python"]
fn subscriptions_in_a_cluster() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start_with_http(folder.path(), |_| ()).expect("a cluster");
    let proxy = Server::start_proxy(&[cluster.members[0].address()], true).expect("a proxy");
    run_with_sockets(
        &proxy,
        &[
            "-m",
            "unittest",
            "logins",
            "subscriptions",
            "-k",
            "revocation",
            "-k",
            "no_gap",
            "-k",
            "kill",
            "-k",
            "changed_tables",
            "-k",
            "ephemeral",
        ],
    );
    let mut servers: Vec<_> = cluster.members.iter().filter_map(|member| member.server.as_ref()).collect();
    let leader = servers.remove(cluster.leader().expect("a leader")).process_id().to_string();
    let ports: Vec<_> =
        servers.iter().filter_map(|server| server.http_port()).map(|port| port.to_string()).collect();
    run_with_sockets(&proxy, &["subscription_failover.py", &leader, &ports[0], &ports[1]]);
}

#[test]
#[ignore = "needs Python"]
fn command_line() {
    run_alone("command_line.py", false);
}

#[test]
#[ignore = "long run; needs Python"]
fn through_a_proxy() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start_with_http(folder.path(), |_| ()).expect("a cluster");
    let proxy = Server::start_proxy(&[cluster.members[0].address()], true).expect("a proxy");
    run(&proxy, &["command_line.py", "-k", "transactions"]);
    run(&proxy, &["http_route.py", "-k", "transactions"]);
}
