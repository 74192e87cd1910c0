//! Errors say truthfully whether their query has written.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Failure, Response, Server};
use serde_json::json;

use crate::reql::{Ask, term_of};

const PATIENCE: Duration = Duration::from_secs(180);
const FAILED: Option<u64> = Some(4_100_000);
const INDETERMINATE: Option<u64> = Some(4_200_000);

fn error(connection: &mut Connection, query: &str) -> Response {
    match connection.ask(query) {
        Err(Failure::Server(response)) => response,
        other => panic!("{query}: {other:?}"),
    }
}

fn until(connection: &mut Connection, condition: &str) {
    let end = Instant::now() + PATIENCE;
    while connection.ask(condition).ok() != Some(json!(true)) {
        assert!(Instant::now() < end, "{condition}");
        thread::sleep(Duration::from_millis(20));
    }
}

fn connect(server: &Server) -> Connection {
    let mut connection = server.connect().expect("a connection");
    connection.timeout = PATIENCE;
    connection
}

#[test]
fn errors_after_any_write_are_indeterminate() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    let connection = &mut connect(&server);
    connection.ask("r.tableCreate('t')").expect("created");
    for (before, expected) in [
        ("r.table('t').insert({id: 1})", INDETERMINATE),
        ("r.table('t').insert({}, {durability: 'soft'})", INDETERMINATE),
        ("r.range(3).forEach(n => r.table('t').insert({}))", INDETERMINATE),
        ("r.tableCreate('u')", INDETERMINATE),
        ("r.db('rethinkdb').table('users').insert({id: 'ann', password: false})", INDETERMINATE),
        ("r.table('t').insert({id: 1})", FAILED),
        ("r.table('t').get(1).update({id: 1})", FAILED),
        ("r.branch(false, r.table('t').delete(), null)", FAILED),
    ] {
        // In the first response, and in a later batch.
        let late = "r.range(1e6).map(n => r.branch(n.lt(50000), n, r.table('missing').count()))";
        let is_repeatable = before.contains("{})") || expected == FAILED;
        for failing in ["r.table('missing').count()", late].iter().take(if is_repeatable { 2 } else { 1 }) {
            let query = format!("{before}.do(_ => {failing})");
            assert_eq!(error(connection, &query).error, expected, "{query}");
        }
    }
}

#[test]
#[ignore = "long run"]
fn writes_that_a_cluster_interrupts_are_indeterminate() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("a cluster");
    let follower = (cluster.leader().expect("a leader") + 1) % 3;
    cluster.members[follower].server.take().expect("it runs").kill().expect("killed");
    cluster.members[follower].has_http = true;
    cluster.members[follower].start().expect("it starts");
    cluster.wait_until_ready(3).expect("ready");
    let server = cluster.members[follower].server.take().expect("it runs");
    let connection = &mut connect(&server);
    for query in [
        "r.tableCreate('log')",
        "r.tableCreate('t')",
        "r.table('t').insert(r.range(600).map(n => ({id: n, v: 0, text: r.uuid().add(r.uuid(), r.uuid())})))",
    ] {
        connection.ask(query).expect(query);
    }
    // Right after its restart, the follower may not get a shard yet.
    let primaries = "r.table('t').config()('shards')('primary_replica').distinct().count()";
    until(
        connection,
        &format!("r.table('t').reconfigure({{shards: 3, replicas: 1}}).do(_ => {primaries}.eq(3))"),
    );
    connection.ask("r.table('t').wait()").expect("ready");
    until(connection, "r.db('rethinkdb').table('replication')('shards').coerceTo('array').eq([1, 1, 1])");

    // The leader is lost during a write over HTTP, and while the cursor of a write is open.
    let cursor = term_of("r.table('log').insert({id: 0}).do(_ => r.range())");
    let cursor = connection.send(&format!("[1,{cursor},{{}}]")).expect("sent");
    assert!(!connection.receive(cursor, PATIENCE).expect("rows").is_error());
    let mut http =
        TcpStream::connect(("127.0.0.1", server.http_port().expect("a port"))).expect("a connection");
    let endless = "r.table('log').insert({id: 1}).do(_ => r.range(1e15).filter(n => n.lt(0)).count())";
    let head = "POST /api/query HTTP/1.0\r\nHost: localhost\r\nContent-Type: text/plain";
    write!(http, "{head}\r\nContent-Length: {}\r\n\r\n{endless}", endless.len()).expect("sent");
    until(connection, "r.table('log').get(1).ne(null)");
    let leader = cluster.leader().expect("a leader");
    cluster.members[leader].server.take().expect("another server leads").kill().expect("killed");
    let mut response = String::new();
    http.set_read_timeout(Some(PATIENCE))
        .and_then(|()| http.read_to_string(&mut response))
        .expect("a response");
    assert!(
        response.starts_with("HTTP/1.0 502") && response.contains("ReqlOpIndeterminateError"),
        "{response}"
    );
    connection.send_continue(cursor).expect("sent");
    let lost = connection.receive(cursor, PATIENCE).expect("an error");
    assert!(lost.error == INDETERMINATE && !lost.message().contains("again"), "{lost:?}");

    // It had the only replica of a shard.
    until(connection, "r.table('log').insert({})('inserted').eq(1)");
    let mut is_lost = |id: &u32| connection.ask(&format!("r.table('t').get({id}).update({{}})")).is_err();
    let lost = (0..600).find(&mut is_lost).expect("a shard is lost");
    let kept = (0..600).find(|id| !is_lost(id)).expect("a shard is left");
    let update = |id: u32| format!("r.table('t').get({id}).update({{v: 1}})");
    assert_eq!(error(connection, &update(lost)).error, FAILED);
    let both = format!("{}.do(_ => {})", update(kept), update(lost));
    assert_eq!(error(connection, &both).error, INDETERMINATE);
}
