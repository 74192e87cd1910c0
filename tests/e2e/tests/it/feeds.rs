//! Changefeeds over the driver protocol: large numbers of them, clients that do not read, dropped
//! tables, and initial values during writes.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::reql::{Ask, term_of};
use photondb_test_support::{Connection, Server, kind};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(60);
const CONNECTIONS: usize = 20;
const FEEDS_PER_CONNECTION: usize = 50;
const CHANGES: usize = 10;
/// Number of idle feeds on a connection.
const IDLE_FEEDS_PER_CONNECTION: usize = 1000;
/// Maximum memory of an idle feed in bytes. Most feeds need less than half of it.
const IDLE_FEED_BYTES_MAX: u64 = 4 * 1024;
/// Number of changes that a client misses by never reading.
const MISSED_CHANGES: usize = 20_000;
const QUEUE_ROWS: usize = 100;
/// Maximum growth of the server's memory while a client does not read, for the queue and the
/// documents.
const GROWTH_KILOBYTES_MAX: u64 = 64 * 1024;

/// A server with a table `t`, and a connection that writes to it.
struct FeedServer {
    server: Server,
    writer: Connection,
    _folder: tempfile::TempDir,
}

impl FeedServer {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = Server::start(&folder.path().join("data")).expect("the server starts");
        let mut writer = server.connect().expect("a connection");
        writer.ask("r.tableCreate('t')").expect("a table");
        Self { server, writer, _folder: folder }
    }

    fn insert(&mut self, documents: &Value) {
        let summary = self.writer.ask(&format!("r.table('t').insert({documents})"));
        summary.expect("the rows are written");
    }
}

/// Opens a feed and waits until it is registered.
fn open(reader: &mut Connection, feed: &str) -> u64 {
    open_with(reader, feed, &json!({}))
}

fn open_with(reader: &mut Connection, feed: &str, options: &Value) -> u64 {
    let token = reader.send(&format!("[1,{},{options}]", term_of(feed))).expect("sent");
    let opened = reader.receive(token, TIMEOUT).expect("the feed opens");
    assert_eq!(opened.kind, kind::PARTIAL, "{opened:?}");
    assert!(opened.rows.is_empty(), "{opened:?}");
    token
}

/// Waits for the next rows of a feed.
fn read(reader: &mut Connection, token: u64) -> Vec<Value> {
    reader.send_continue(token).expect("sent");
    let batch = reader.receive(token, TIMEOUT).expect("a batch");
    assert_eq!(batch.kind, kind::PARTIAL, "{batch:?}");
    batch.rows
}

#[test]
fn a_thousand_feeds_on_one_table_miss_nothing() {
    let mut fixture = FeedServer::new();
    let mut readers: Vec<(Connection, Vec<u64>)> = (0..CONNECTIONS)
        .map(|_| {
            let mut reader = fixture.server.connect().expect("a connection");
            let tokens =
                (0..FEEDS_PER_CONNECTION).map(|_| open(&mut reader, "r.table('t').changes()")).collect();
            (reader, tokens)
        })
        .collect();
    for id in 0..CHANGES {
        fixture.writer.ask(&format!("r.table('t').insert({{id: {id}}})")).expect("a row");
    }
    let expected: Vec<Value> =
        (0..CHANGES).map(|id| json!({"old_val": null, "new_val": {"id": id}})).collect();
    for (reader, tokens) in &mut readers {
        for token in tokens {
            let mut seen = Vec::new();
            while seen.len() < CHANGES {
                seen.extend(read(reader, *token));
            }
            assert_eq!(seen, expected);
        }
    }
}

/// Opens feeds on new connections, each with a request for its next rows, and checks the memory of
/// a feed.
fn wait_for_changes(
    fixture: &FeedServer,
    connections: usize,
    feed: impl Fn(usize) -> String,
    options: impl Fn(usize) -> Value,
) -> Vec<Connection> {
    let mut readers: Vec<Connection> =
        (0..connections).map(|_| fixture.server.connect().expect("a connection")).collect();
    let before = resident_kilobytes(&fixture.server);
    for (number, reader) in readers.iter_mut().enumerate() {
        for own in 0..IDLE_FEEDS_PER_CONNECTION {
            let position = number * IDLE_FEEDS_PER_CONNECTION + own;
            let token = open_with(reader, &feed(position), &options(position));
            reader.send_continue(token).expect("sent");
        }
    }
    let feeds = (connections * IDLE_FEEDS_PER_CONNECTION) as u64;
    let each = resident_kilobytes(&fixture.server).saturating_sub(before) * 1024 / feeds;
    println!("{each} bytes for a feed as {}", feed(0));
    assert!(each < IDLE_FEED_BYTES_MAX, "a feed that waits costs {each} bytes: {}", feed(0));
    readers
}

#[test]
#[ignore = "long run"]
fn ten_thousand_feeds_get_changes_and_cost_little() {
    let mut fixture = FeedServer::new();
    // Open a first feed before measuring, because it also allocates shared memory.
    let mut first = fixture.server.connect().expect("a connection");
    let token = open(&mut first, "r.table('t').changes()");
    fixture.insert(&json!([{"id": 0}]));
    assert_eq!(read(&mut first, token).len(), 1);
    let plain = |_| json!({});
    let same = wait_for_changes(&fixture, 4, |_| "r.table('t').changes()".to_owned(), plain);
    let of_a_key = wait_for_changes(&fixture, 3, |key| format!("r.table('t').get({key}).changes()"), plain);
    let filtered = wait_for_changes(
        &fixture,
        3,
        |number| format!("r.table('t').filter(row => row('n').eq({number})).changes()"),
        plain,
    );
    for id in [7, 1007, 2007] {
        fixture.insert(&json!([{"id": id, "n": id}]));
    }
    let change = |id: u64| json!({"old_val": null, "new_val": {"id": id, "n": id}});
    for mut reader in same {
        for token in 1..=IDLE_FEEDS_PER_CONNECTION as u64 {
            let mut rows = reader.receive(token, TIMEOUT).expect("the first change").rows;
            while rows.len() < 3 {
                rows.extend(read(&mut reader, token));
            }
            assert_eq!(rows, [change(7), change(1007), change(2007)]);
        }
    }
    for readers in [of_a_key, filtered] {
        for (mut reader, id) in readers.into_iter().zip([7, 1007, 2007]) {
            // Only the eighth feed of each connection receives the change.
            let told = reader.receive(8, TIMEOUT).expect("the change");
            assert_eq!(told.rows, [change(id)]);
        }
    }
    // All connections are closed, which ends their feeds.
    fixture.insert(&json!([{"id": 1, "n": 1}]));
    let mut reader = fixture.server.connect().expect("a connection");
    let token = open(&mut reader, "r.table('t').changes()");
    fixture.insert(&json!([{"id": 2, "n": 2}]));
    assert_eq!(read(&mut reader, token), [change(2)]);
}

#[test]
#[ignore = "long run"]
fn the_feeds_of_many_users_get_their_own_changes_and_cost_little() {
    let mut fixture = FeedServer::new();
    fixture.writer.ask("r.table('t').config().update({rules: {owner: 'author'}})").expect("rules");
    let auth = |user: usize| json!({"auth": {"uid": format!("{user:036}"), "provider": "password"}});
    let feed = "r.table('t').changes()";
    // The first feeds also allocate shared memory.
    let mut first = fixture.server.connect().expect("a connection");
    (0..100).for_each(|user| _ = open_with(&mut first, feed, &auth(1_000_000 + user)));
    let readers = wait_for_changes(&fixture, 3, |_| feed.to_owned(), auth);
    let note = |user: usize| json!({"id": user, "author": format!("{user:036}")});
    fixture.insert(&json!([note(7), note(1007), note(2007)]));
    for (mut reader, user) in readers.into_iter().zip([7, 1007, 2007]) {
        let (token, response) = reader.receive_next(TIMEOUT).expect("the change");
        assert_eq!((token, response.rows), (8, vec![json!({"old_val": null, "new_val": note(user)})]));
    }
}

fn resident_kilobytes(server: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.process_id())).unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or_default();
    line.trim().trim_end_matches("kB").trim().parse().unwrap_or_default()
}

#[test]
#[ignore = "long run"]
fn a_stalled_reader_is_notified_and_costs_little() {
    let mut fixture = FeedServer::new();
    let mut reader = fixture.server.connect().expect("a connection");
    let feed = format!("r.table('t').changes({{changefeedQueueSize: {QUEUE_ROWS}}})");
    let token = open(&mut reader, &feed);
    let before = resident_kilobytes(&fixture.server);
    // Change the same row many times, so that only the feed's queue could grow.
    for _ in 0..MISSED_CHANGES / 200 {
        let loop_of_writes = "r.range(200).forEach(n =>
            r.table('t').insert({id: 1, n: r.random()}, {conflict: 'replace', durability: 'soft'}))";
        fixture.writer.ask(loop_of_writes).expect("the row changes");
    }
    let grown = resident_kilobytes(&fixture.server).saturating_sub(before);
    assert!(grown < GROWTH_KILOBYTES_MAX, "a sleeping reader cost {grown} kB");

    let mut told = None;
    let mut rows = 0;
    while told.is_none() {
        for row in read(&mut reader, token) {
            rows += 1;
            if let Some(error) = row.get("error").and_then(Value::as_str) {
                told = Some(error.to_owned());
            }
        }
        assert!(rows <= 2 * QUEUE_ROWS, "{rows} rows and no word about what is missing");
    }
    let told = told.unwrap_or_default();
    assert!(told.starts_with("Changefeed cache over array size limit, skipped "), "{told}");
}

#[test]
fn a_feed_ends_with_its_table() {
    let mut fixture = FeedServer::new();
    let mut reader = fixture.server.connect().expect("a connection");
    let token = open(&mut reader, "r.table('t').changes()");
    reader.send_continue(token).expect("sent");
    fixture.writer.ask("r.tableDrop('t')").expect("the table is dropped");
    let end = reader.receive(token, TIMEOUT).expect("the feed ends");
    assert!(end.is_error(), "{end:?}");
    assert!(end.message().contains("Changefeed aborted"), "{end:?}");
}

#[test]
fn a_feed_that_filters_out_rows_keeps_waiting() {
    let mut fixture = FeedServer::new();
    let mut reader = fixture.server.connect().expect("a connection");
    let token = open(&mut reader, "r.table('t').changes().skip(2)");
    reader.send_continue(token).expect("sent");
    for id in 0..3 {
        fixture.insert(&json!([{"id": id}]));
        // Without the delay, several changes may be processed together.
        std::thread::sleep(Duration::from_millis(50));
    }
    let told = reader.receive(token, TIMEOUT).expect("the third change");
    assert_eq!(told.rows, [json!({"old_val": null, "new_val": {"id": 2}})]);
}

#[test]
fn initial_rows_and_changes_add_up_to_the_table() {
    let mut fixture = FeedServer::new();
    let rows: Vec<Value> = (0..500).map(|id| json!({"id": id, "n": 0})).collect();
    fixture.insert(&json!(rows));
    let mut reader = fixture.server.connect().expect("a connection");
    let feed = term_of("r.table('t').changes({includeInitial: true})");
    let token = reader.send(&format!(r#"[1,{feed},{{"max_batch_rows":7}}]"#)).expect("sent");
    // Write while the initial values are being sent.
    for step in 0..100 {
        let id = step * 7 % 600;
        let write = match step % 3 {
            0 => format!("r.table('t').get({id}).delete()"),
            _ => format!("r.table('t').insert({{id: {id}, n: {step}}}, {{conflict: 'replace'}})"),
        };
        fixture.writer.ask(&write).expect("a write");
    }
    fixture.writer.ask("r.table('t').insert({id: 'the end'})").expect("the last write");

    let mut state: BTreeMap<String, Value> = BTreeMap::new();
    let mut batch = reader.receive(token, TIMEOUT).expect("a batch").rows;
    while !state.contains_key("\"the end\"") {
        for row in batch {
            let key = |value: &Value| value.get("id").map(Value::to_string);
            if let Some(key) = row.get("old_val").and_then(key) {
                state.remove(&key);
            }
            if let Some(key) = row.get("new_val").and_then(key) {
                state.insert(key, row["new_val"].clone());
            }
        }
        batch = if state.contains_key("\"the end\"") { Vec::new() } else { read(&mut reader, token) };
    }
    let table = fixture.writer.ask("r.table('t')").expect("the table");
    let table: BTreeMap<String, Value> =
        table.as_array().expect("rows").iter().map(|row| (row["id"].to_string(), row.clone())).collect();
    assert_eq!(state, table);
}
