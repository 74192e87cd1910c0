//! Servers that fill a small file system, and leave that state by deleting.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::thread;
use std::time::{Duration, Instant};

use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Cluster, Connection, Server, ServerOptions, Volumes};
use serde_json::Value;

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(180);
const SIZE_MB: u64 = 32;
const BATCH_ROWS: u64 = 200;
const DOCUMENT_BYTES: u64 = 1500;
const SMALL_CACHE: [&str; 2] = ["--cache-size", "16"];

fn ask(connection: &mut Connection, text: &str) -> Result<Value, String> {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    connection.timeout = PATIENCE;
    let term = encode(&query.ast, query.ast.root());
    connection.value(&String::from_utf8_lossy(&term)).map_err(|error| error.to_string())
}

fn run(connection: &mut Connection, text: &str) -> Value {
    ask(connection, text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

fn count(connection: &mut Connection, table: &str) -> u64 {
    run(connection, &format!("r.table('{table}').count()")).as_u64().expect("a number")
}

/// Inserts documents with random keys, half of which are `odd`.
fn insert(connection: &mut Connection, table: &str) -> Result<Value, String> {
    let text = "x".repeat(DOCUMENT_BYTES as usize);
    let rows = format!(
        "r.range({BATCH_ROWS}).map(n => ({{odd: n.mod(2), tags: r.range(6).map(_ => r.uuid()).coerceTo('array'), tag: r.uuid(), at: r.now(), text: '{text}'}}))"
    );
    ask(connection, &format!("r.table('{table}').insert({rows}, {{durability: 'soft'}})"))
}

/// Inserts until the disk is full.
fn fill(connection: &mut Connection, table: &str) {
    for _ in 0..2 * (SIZE_MB << 20) / (BATCH_ROWS * DOCUMENT_BYTES) {
        match insert(connection, table) {
            Err(error) if error.contains("reserved for deleting documents") => return,
            // In a cluster, a server with more space takes over.
            Err(error) => assert!(error.contains("leader") || error.contains("primary"), "{error}"),
            Ok(_) => {}
        }
    }
    panic!("the disk does not get full");
}

fn eventually(what: &str, mut is_done: impl FnMut() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !is_done() {
        assert!(Instant::now() < end, "{what}");
        thread::sleep(Duration::from_millis(100));
    }
}

fn create(connection: &mut Connection, table: &str) {
    run(connection, &format!("r.tableCreate('{table}')"));
    run(connection, &format!("r.table('{table}').indexCreate('tag')"));
    run(connection, &format!("r.table('{table}').indexWait()"));
}

#[test]
#[ignore = "needs user namespaces"]
fn deletions_drops_and_expiry_free_a_full_disk() {
    let volumes = Volumes::mount(&["data"], SIZE_MB).expect("user namespaces");
    let options =
        ServerOptions { arguments: SMALL_CACHE.map(str::to_owned).into(), ..ServerOptions::default() };
    let start = || Server::start_with(&volumes.folder.join("data"), &options).expect("a server");
    let server = start();
    let connection = &mut server.connect().expect("a connection");
    ["first", "second", "expiring"].into_iter().for_each(|table| create(connection, table));
    // Its entries are scattered over more pages than the reserve can hold.
    run(connection, "r.table('first').indexCreate('tags', row => row('tags'), {multi: true})");
    run(connection, "r.table('first').indexWait()");
    fill(connection, "first");
    let stored = count(connection, "first");
    assert!(stored * DOCUMENT_BYTES > (SIZE_MB << 20) / 3, "only {stored} documents fit");
    let issues = run(connection, "r.db('rethinkdb').table('current_issues')('type')").to_string();
    assert!(issues.contains("refused_write") && !issues.contains("failed_checkpoint"), "{issues}");

    run(connection, "r.db('rethinkdb').table('users').insert({id: 'ann', password: 'new'})");
    // This changes every page of the table and its index.
    let deleted = run(connection, "r.table('first').filter({odd: 1}).delete()('deleted')");
    assert_eq!(count(connection, "first"), stored - deleted.as_u64().expect("a number"));
    fill(connection, "second");
    assert!(count(connection, "second") > stored / 4, "{} after {stored}", count(connection, "second"));

    // A server also starts on a full disk.
    server.kill().expect("it ends");
    let server = start();
    let connection = &mut server.connect().expect("a connection");
    run(connection, "r.tableDrop('second')");
    insert(connection, "expiring").expect("there is space");
    fill(connection, "expiring");
    fill(connection, "first");
    run(connection, "r.table('expiring').config().update({ttl: {field: 'at'}})");
    eventually("documents expire", || count(connection, "expiring") == 0);
    assert!(!server.output().contains("checkpoint failed"), "{}", server.output());
}

#[test]
#[ignore = "long run; needs user namespaces"]
fn deletions_free_the_disks_of_a_cluster() {
    let volumes = Volumes::mount(&["ann", "bob", "eve"], SIZE_MB).expect("user namespaces");
    let cluster = Cluster::start(&volumes.folder, None, &SMALL_CACHE, |_| {}).expect("a cluster");
    let connection =
        &mut cluster.members[1].server.as_ref().expect("it runs").connect().expect("a connection");
    create(connection, "t");
    // The logs are freed a little later, so the first refusals are not final.
    eventually("the disks get full", || {
        fill(connection, "t");
        thread::sleep(Duration::from_secs(2));
        insert(connection, "t").is_err()
    });
    let stored = count(connection, "t");
    eventually("documents are deleted", || ask(connection, "r.table('t').filter({odd: 1}).delete()").is_ok());
    assert!(count(connection, "t") < stored * 2 / 3);
    eventually("writes continue", || insert(connection, "t").is_ok());
}

/// Uploads a file, and returns the status.
fn upload(server: &Server, bytes: usize) -> u16 {
    let mut stream = TcpStream::connect(("127.0.0.1", server.http_port().expect("a port"))).expect("HTTP");
    let head = "POST /api/files?name=a.bin HTTP/1.1\r\nHost: localhost\r\nExpect: 100-continue";
    write!(stream, "{head}\r\nContent-Length: {bytes}\r\n\r\n").expect("the head is sent");

    let mut start = [0; "HTTP/1.1 100 Continue\r\n\r\n".len()];
    stream.read_exact(&mut start).expect("an answer");
    if start.starts_with(b"HTTP/1.1 100") {
        stream.write_all(&vec![7; bytes]).expect("the body is sent");
        stream.read_exact(&mut start).expect("an answer");
    }
    String::from_utf8_lossy(&start[9..12]).parse().expect("a status")
}

#[test]
#[ignore = "needs user namespaces"]
fn uploads_leave_room_for_other_writes() {
    let volumes = Volumes::mount(&["data"], SIZE_MB).expect("user namespaces");
    let arguments = SMALL_CACHE.map(str::to_owned).into();
    let options = ServerOptions { arguments, http: true, ..ServerOptions::default() };
    let server = Server::start_with(&volumes.folder.join("data"), &options).expect("a server");
    let connection = &mut server.connect().expect("a connection");
    run(connection, "r.tableCreate('posts', {columns: [{name: 'cover', type: 'file'}]})");
    assert_eq!(upload(&server, (SIZE_MB << 20) as usize), 507);

    let statuses = (0..4 * SIZE_MB).map(|_| upload(&server, 250_000));
    let (stored, refusal) = statuses.enumerate().find(|(_, status)| *status != 201).expect("it gets full");
    assert!(stored > 10 && refusal == 507, "{refusal} after {stored} files");

    let files = run(connection, "r.db('photondb_files').table('files').hasFields('sha256').count()");
    let parts = run(connection, "r.db('photondb_files').table('parts').count()");
    assert_eq!([files, parts], [stored, stored]);
    assert_eq!(run(connection, "r.table('posts').insert(r.range(100).map(n => ({n: n})))('inserted')"), 100);
}
