//! The time that the shapes of a restricted user may take.

use std::collections::BTreeMap;
use std::net::TcpStream;
use std::path::Path;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use photondb_test_support::{Server, ServerOptions};
use serde_json::{Value, json};
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{self, WebSocket};

use crate::credentials::with_http;
use crate::reql::{PATIENCE, ask, connect, eventually, term_of};

const ROWS: usize = 20_000;
/// It stays below the limit of steps for each row.
const COSTLY: &str = "r.table('t').filter(row => r.range(row('n')).map(n => n.add(1)).sum().lt(0))";

fn start(folder: &Path, time_ms: u32) -> Server {
    let arguments = vec![format!("--restricted-time-ms={time_ms}")];
    let server = Server::start_with(folder, &ServerOptions { arguments, ..with_http() }).expect("it starts");
    let connection = &mut connect(&server);
    ask(connection, "r.tableCreate('t')");
    ask(connection, &format!("r.table('t').insert(r.range({ROWS}).map(id => ({{id: id, n: 2000}})))"));
    ask(connection, "r.table('t').config().update({rules: {read: true}})");
    ask(
        connection,
        "r.db('rethinkdb').table('users').insert({id: 'ann', password: 'a long secret', role: 'user'})",
    );
    server
}

/// Returns when the load has begun.
fn follow(server: &Server, shapes: &[&str]) -> WebSocket<TcpStream> {
    let address = format!("127.0.0.1:{}", server.http_port().expect("a port"));
    let mut request = format!("ws://{address}/api/sync").into_client_request().expect("a request");
    let login = format!("Basic {}", BASE64_STANDARD.encode("ann:a long secret"));
    request.headers_mut().insert("authorization", login.parse().expect("a header"));
    let stream = TcpStream::connect(address).expect("it connects");
    stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
    let (mut socket, _) = tungstenite::client(request, stream).expect("a socket");

    let shapes: Value =
        shapes.iter().map(|shape| json!({"query": term_of(shape), "digests": "0".repeat(16)})).collect();
    socket.send(json!({"type": "follow", "shapes": shapes}).to_string().into()).expect("sent");
    while receive(&mut socket)["type"] != "shapes" {}
    socket
}

fn receive(socket: &mut WebSocket<TcpStream>) -> Value {
    serde_json::from_slice(&socket.read().expect("a message").into_data()).unwrap_or_default()
}

/// For each shape that occurs until the next checkpoint, the number of its rows or its refusal.
fn outcomes(socket: &mut WebSocket<TcpStream>) -> Vec<Value> {
    let mut shapes = BTreeMap::new();
    loop {
        let message = receive(socket);
        let shape = message["shape"].as_u64();
        match message["type"].as_str() {
            Some("checkpoint") => return shapes.into_values().collect(),
            Some("error" | "reload") => return vec![message],
            Some("refused") => drop(shapes.insert(shape, message["error"]["message"].clone())),
            Some("rows") => {
                let before = shapes.get(&shape).and_then(Value::as_u64).unwrap_or(0);
                shapes.insert(shape, json!(before + message["rows"].as_array().expect("rows").len() as u64));
            }
            _ => {}
        }
    }
}

#[test]
fn costly_shapes_are_refused_and_the_others_continue() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = start(folder.path(), 500);
    let mut socket = follow(&server, &["r.table('t').between(0, 5)", COSTLY, COSTLY]);
    let refusal =
        "Limit reached: the shapes of a replica may compute for 0.5 s. Use an index, or simpler filters.";
    assert_eq!(outcomes(&mut socket), [json!(5), json!(refusal), json!(refusal)]);

    ask(&mut connect(&server), "r.table('t').get(1).update({n: 1e15})");
    assert_eq!(outcomes(&mut socket), [1]);
}

#[test]
fn many_cheap_shapes_load_although_the_server_stalls() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = start(folder.path(), 2000);
    let mut socket = follow(&server, &["r.table('t').filter(row => row('id').mod(1000).eq(0))"; 20]);
    server.freeze(true).expect("it stops");
    std::thread::sleep(Duration::from_millis(2200));
    server.freeze(false).expect("it continues");
    assert_eq!(outcomes(&mut socket), [ROWS / 1000; 20]);
}

#[test]
fn deleting_its_job_ends_a_load_without_a_refusal() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = start(folder.path(), 1_000_000);
    let mut socket = follow(&server, &[COSTLY; 90]);
    eventually(|| {
        let summary = ask(
            &mut connect(&server),
            "r.db('rethinkdb').table('jobs').filter({info: {user: 'ann'}}).delete()",
        );
        if summary["deleted"] == 1 { Ok(()) } else { Err(summary.to_string()) }
    });
    let end = &outcomes(&mut socket)[0];
    assert!(end["type"] == "error" && end.to_string().contains("Query terminated"), "{end}");
}
