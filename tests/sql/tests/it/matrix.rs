//! The same random writes through every kind of writer. The scripts are in `scripts/matrix`.

use std::time::Duration;

use photondb_test_support::{
    Cluster, PythonClient, Script, Server, ServerOptions, server_binary, workspace_root,
};

const TIMEOUT: Duration = Duration::from_secs(3600);
const PACKAGES: [&str; 2] = ["psycopg[binary]==3.3.10", "websocket-client==1.8.0"];

fn options() -> ServerOptions {
    ServerOptions { arguments: vec!["--postgres-port=0".to_owned()], http: true, ..ServerOptions::default() }
}

fn run(server: &Server, tables: u64, is_partitioned: bool) {
    let packages =
        PythonClient::fetch_packages("psycopg-3.3.10-websocket-client-1.8.0", &PACKAGES).expect("packages");
    let mut python = packages.command();
    python.args(["-B", "matrix.py"]).current_dir(workspace_root().join("tests/sql/scripts/matrix"));
    let variables = [
        ("DRIVER_PORT", server.port().into()),
        ("HTTP_PORT", server.http_port().expect("HTTP is on").into()),
        ("POSTGRES_PORT", server.postgres_port().expect("a port").into()),
        ("MATRIX_SEED", photondb_sample::seed()),
        ("MATRIX_TABLES", tables),
        ("MATRIX_WRITES", photondb_sample::size(30, 100, "writes")),
        ("MATRIX_PARTITIONED", u64::from(is_partitioned)),
    ];
    python.envs(variables.map(|(name, value)| (name, value.to_string())));
    python.env("PHOTONDB_BINARY", server_binary());

    let output = Script::new(python, TIMEOUT).run().expect("Python can be started");
    let log = server.output();
    assert!(output.success && !log.contains("panicked"), "{}\n{}\n{log}", output.stdout, output.stderr);
}

#[test]
#[ignore = "needs Python"]
fn writers_agree_on_one_server() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start_with(&folder.path().join("data"), &options()).expect("a server");
    run(&server, photondb_sample::size(1, 20, "tables"), false);
}

#[test]
#[ignore = "long run"]
fn writers_agree_on_partitions() {
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start_with(folder.path(), &options()).expect("a cluster");
    let follower = &cluster.members[(cluster.leader().expect("a leader") + 1) % 3];
    run(follower.server.as_ref().expect("it runs"), photondb_sample::size(1, 6, "tables"), true);
}
