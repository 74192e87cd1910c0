//! Tables that SQL shares with ReQL.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use photondb_sql::PhotonDb;
use photondb_test_support::{Server, ServerOptions};
use serde_json::json;

use super::{check, columns, outcome, reql, term};

const PATIENCE: Duration = Duration::from_secs(60);

#[test]
fn tables_without_declarations_are_read_and_written() {
    let database = PhotonDb::start();
    let server = &database.server;
    reql(server, "r.tableCreate('events')");
    reql(
        server,
        "r.table('events').insert([
        {id: 'a', at: r.epochTime(86400.5), size: 1, mixed: 1, place: {city: 'Oslo', since: r.epochTime(0)}},
        {id: 'b', size: 2.5, mixed: 'one', done: true}])",
    );
    let client = &mut database.connect();
    let types = "id text, at timestamptz, done bool, mixed jsonb, place jsonb, size float8";
    assert_eq!(columns(client, "SELECT * FROM events"), types);
    check(
        client,
        r#"SELECT at, done, mixed FROM events ORDER BY id => 1970-01-02 00:00:00.5+00,NULL,1; NULL,t,"one"
        SELECT id FROM events WHERE _doc->'place'->>'city' = 'Oslo' => a
        UPDATE events SET size = size * 2, place = place || '{"zip": 1}' => count 2
        UPDATE events SET _doc = _doc - 'mixed' || '{"added": 1}' WHERE id = 'a' => count 1
        INSERT INTO events (size) VALUES (9) RETURNING length(id) => 36
        INSERT INTO events (_doc) VALUES ('{"id": "c", "other": [1]}') => count 1
        INSERT INTO events (_doc) VALUES ('[1]') => error 22023
        INSERT INTO events (id) VALUES ('c') => error 23505
        INSERT INTO events (id) VALUES (repeat('c', 200)) => error 54000
        INSERT INTO events (id) VALUES ('c') ON CONFLICT (id) DO UPDATE SET id = 'd', size = 0 => count 1"#,
    );
    let expected = "{id: 'a', at: r.epochTime(86400.5), size: 2, added: 1, place: {city: 'Oslo', since: r.epochTime(0), zip: 1}}";
    assert_eq!(reql(server, "r.table('events').get('a')"), reql(server, &format!("r.expr({expected})")));
    assert_eq!(
        reql(server, "r.table('events').getAll('c', 'd')"),
        json!([{"id": "d", "other": [1], "size": 0}])
    );
}

#[test]
fn writes_never_take_a_missed_value_for_null() {
    let database = PhotonDb::start();
    let server = &database.server;
    reql(server, "[r.tableCreate('t'), r.tableCreate('empty')]");
    reql(
        server,
        "r.table('t').insert(r.range(3000).map(id => ({id: id, a: 10, b: 10, code: 5, title: 1984})))",
    );
    reql(
        server,
        "[r.table('t').get(1).update({a: 9.5, b: 0.25, code: 'K1'}), r.table('t').get(0).update({title: 'Alien'})]",
    );
    check(
        &mut database.connect(),
        "DELETE FROM t WHERE code IS NULL => error 42804
        UPDATE t SET code = code + 1 WHERE id = 1 => error 42804
        INSERT INTO t (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET code = t.code => error 42804
        CREATE TABLE copy AS SELECT code FROM t
        SELECT count(code), max(code #>> '{}') FROM copy => 3000,K1
        CREATE INDEX ON t (a)
        SELECT id, a FROM t WHERE a < 10 => 1,9.5
        UPDATE t SET b = b * 2 WHERE id = 1 RETURNING b => 0.5
        UPDATE t SET large = 9007199254740993 WHERE id = 1 => error 22003
        SELECT id FROM t WHERE title IN ('Alien', 'Brazil') => 0
        SELECT count(*) FROM empty WHERE id = 1 OR id = 'a' => 0
        ALTER TABLE t ALTER code TYPE int => error 22P02
        ALTER TABLE t ALTER code TYPE text, ALTER title TYPE text, ALTER b TYPE numeric(4, 2)
        SELECT code, title, b FROM t WHERE id < 2 ORDER BY id => 5,Alien,10.00; K1,1984,0.50",
    );
}

#[test]
fn values_that_the_sample_has_missed_are_never_null() {
    let database = PhotonDb::start();
    let server = &database.server;
    reql(server, "r.tableCreate('t')");
    reql(server, "r.table('t').insert(r.range(3000).map(id => ({id: id, n: 1})))");
    reql(
        server,
        "[r.table('t').getAll(1, 2).update({n: 'many'}), r.table('t').get(2999).update({late: true})]",
    );
    check(
        &mut database.connect(),
        "SELECT count(*), count(n), count(late) FROM t => 3000,3000,1
        SELECT sum(n) FROM t => error 42804
        UPDATE t SET late = false WHERE id = 1 RETURNING n => error 42804
        SELECT count(late) FROM t => 1
        UPDATE t SET late = false WHERE id = 1 RETURNING _doc->>'n' => many",
    );
}

#[test]
fn a_row_is_written_in_sql_watched_in_reql_and_found_by_vector_and_text() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    check(client, "CREATE TABLE films (id serial PRIMARY KEY, plot text, look vector(2), year int)
        CREATE INDEX words ON films USING text (plot)
        CREATE INDEX looks ON films USING hnsw (look vector_cosine_ops)
        INSERT INTO films (plot, look) VALUES ('a robot in a large garden', '[1,0]'), ('a whale', '[1,1]'), (NULL, NULL)");
    let mut watcher = database.server.connect().expect("it connects");
    let feed =
        watcher.send(&format!("[1,{}]", term("r.table('films').changes()('new_val')"))).expect("it is sent");
    assert!(!watcher.receive(feed, PATIENCE).expect("the feed opens").is_error());
    check(client, "INSERT INTO films (plot, look) VALUES ('robot meets robot', '[0,1]')");
    watcher.send_continue(feed).expect("it is sent");
    let changes = watcher.receive(feed, PATIENCE).expect("a change").rows;
    assert_eq!(changes, [json!({"id": 4, "plot": "robot meets robot", "look": [0, 1], "year": null})]);
    assert_eq!(
        reql(&database.server, "r.table('films').getNearest([0, 2], {index: 'looks'})(0)('doc')('id')"),
        4
    );
    assert!(
        outcome(client, "EXPLAIN SELECT id FROM films ORDER BY look <=> '[0,2]' LIMIT 2").contains("looks")
    );
    check(
        client,
        "SELECT id FROM films ORDER BY look <=> '[0,2]' LIMIT 2 => 4; 2
        SELECT id FROM films ORDER BY look <=> '[0,2]' LIMIT 9 => 4; 2; 1; 3
        SELECT id FROM films ORDER BY look <=> '[0,2,1]' LIMIT 1 => error 22000
        SELECT id FROM films WHERE plot @@ 'robot' ORDER BY id => 1; 4
        SELECT id FROM search('films', 'words', 'robot', 9223372036854775807) ORDER BY _score DESC => 4; 1
        SELECT count(*) FROM search('films', 'words', 'robot', 0) => 0
        DELETE FROM films WHERE plot @@ 'whale' RETURNING id => 2",
    );
}

#[test]
fn repeated_scans_use_the_column_cache_and_see_every_write() {
    let database = PhotonDb::start_with(ServerOptions { http: true, ..ServerOptions::default() });
    let client = &mut database.connect();
    check(client, "CREATE TABLE t (id int PRIMARY KEY, big bigint, price numeric(9, 2), word text, day date, at timestamp, flag bool)
        INSERT INTO t SELECT n, n * -900000000000001, n * -0.07, nullif(repeat('é', n % 4), 'é'), date '1960-01-01' + n, \
            timestamp '1960-01-01' + n * interval '9 days 0.000001 seconds', n % 3 = 0 FROM generate_series(1, 10100) AS n");
    let digest = "SELECT md5(string_agg(concat_ws('|', id, big, price, word, day, at, flag), '')) FROM t";
    for change in ["word = word", "word = repeat('long', 100), price = NULL"] {
        check(client, &format!("UPDATE t SET {change} WHERE id = 5000"));
        // The cache has no whole documents.
        let expected = outcome(client, &format!("{digest} WHERE _doc ? 'id'"));
        (0..3).for_each(|_| assert_eq!(outcome(client, digest), expected));
    }
    assert!(cached_rows(&database.server) > 10_000.0);
}

fn cached_rows(server: &Server) -> f64 {
    let mut stream =
        TcpStream::connect(("127.0.0.1", server.http_port().expect("HTTP is on"))).expect("it connects");
    stream.write_all(b"GET /_metrics HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("it is sent");
    let mut text = String::new();
    stream.read_to_string(&mut text).expect("a response");
    text.lines()
        .find_map(|line| line.strip_prefix("photondb_column_cache_rows_total ")?.parse().ok())
        .expect(&text)
}
