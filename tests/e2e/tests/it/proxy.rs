//! A proxy, which has no data: drivers and HTTP clients use the cluster through it, also after the leader has failed.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Server, ServerOptions, server_binary};
use serde_json::{Value, json};

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);

fn table() -> Value {
    json!([15, ["t"]])
}

fn value(connection: &mut Connection, term: &Value) -> Value {
    connection.value(&term.to_string()).expect("an answer")
}

/// Inserts a document. Repeats this if the outcome is unknown, because the leader has failed.
fn insert(connection: &mut Connection, id: u64) {
    let insert = json!([56, [table(), {"id": id}], {"conflict": "replace"}]).to_string();
    let end = Instant::now() + PATIENCE;
    while let Err(failure) = connection.value(&insert) {
        assert!(Instant::now() < end, "{failure:?}");
        thread::sleep(Duration::from_millis(20));
    }
}

/// Runs a query over HTTP, and returns the whole response.
fn post(port: u16, query: &str) -> String {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).expect("a connection");
    let head = "POST /api/query HTTP/1.0\r\nHost: localhost\r\nContent-Type: text/plain\r\n";
    write!(stream, "{head}Content-Length: {}\r\n\r\n{query}", query.len()).expect("sent");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

#[test]
fn clients_use_a_cluster_through_a_proxy() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], |first| {
        value(&mut first.connect().expect("a connection"), &json!([60, ["t"]]));
    })
    .expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let proxy = cluster.proxy(leader).expect("a proxy");
    let mut connection = proxy.connect().expect("a connection");
    connection.timeout = PATIENCE;

    // Drivers learn that this is a proxy.
    let token = connection.send("[5]").expect("sent");
    let info = connection.receive(token, PATIENCE).expect("an answer");
    let info = &info.rows[0];
    assert_eq!(info["proxy"], json!(true));
    assert!(info["id"].is_string() && info.get("name").is_none(), "{info}");

    insert(&mut connection, 1);
    cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
    for id in 2..5 {
        insert(&mut connection, id);
    }
    assert_eq!(value(&mut connection, &json!([43, [table()]])), json!(4));

    assert!(proxy.stop("TERM").expect("it ends").success());
}

#[test]
fn http_clients_use_a_proxy_with_a_token() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = ServerOptions { http: true, ..ServerOptions::default() };
    let (server, address) = Server::found_cluster(folder.path(), &options).expect("it starts");
    let command = |arguments: &[&str]| {
        let mut command = Command::new(server_binary());
        command.args(arguments).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    };
    let token = |options: &[&str]| {
        let directory = folder.path().to_str().expect("a path");
        let output = command(&["cluster", "-d", directory, "token"]).args(options).output().expect("it runs");
        String::from_utf8(output.stdout).expect("a text")
    };
    let start = |token: &str| {
        let ports = ["--driver-port", "0", "--http-port", "0"];
        command(&["proxy", "--join", &address, "--join-token", token]).args(ports).spawn().expect("it runs")
    };

    // The usual token is only valid for an hour.
    let refused = start(&token(&[])).wait_with_output().expect("it ends");
    let message = String::from_utf8(refused.stderr).expect("a text");
    assert!(message.contains("photondb cluster token --proxy"), "{message}");

    let mut proxy = start(&token(&["--proxy"]));
    let output = BufReader::new(proxy.stdout.take().expect("its output"));
    let port = output.lines().find_map(|line| {
        let line = line.expect("a line");
        line.strip_prefix("Listening for administrative HTTP connections on port ")?.parse().ok()
    });
    let response = post(port.expect("an HTTP port"), "r.expr(1).add(2)");
    proxy.kill().and_then(|()| proxy.wait()).expect("it ends");
    assert!(response.contains(r#""result":3"#), "{response}\n{}", server.output());
}
