//! Columns are added, renamed and dropped while tables are in use.

use std::fs;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::Duration;

use photondb_test_support::{Connection, Server};
use postgres::Client;
use serde_json::{Value, json};

use super::cold_tier::{Site, TIMEOUT, is_alive};
use super::{assert_fails, connect, reql, run, try_run, wait_until};

const TABLE: &str = "CREATE TABLE t (id int PRIMARY KEY, a int, old text) WITH (STORAGE_ID = 'local');
    CREATE INDEX by_a ON t (a); INSERT INTO t SELECT i, i * 10, 'x' FROM generate_series(1, 600) i";
/// Within one transaction, using the name of a dropped column again would copy the table.
const MIGRATION: &str = "BEGIN; ALTER TABLE t ADD c int NOT NULL DEFAULT 7; ALTER TABLE t RENAME a TO b;
    ALTER TABLE t DROP old; COMMIT; ALTER TABLE t ADD old text";
const HOT_ROWS: &str = "r.db('rethinkdb').table('cold_status').sum('hot_rows')";
const SHAPES: &str = "r.table('t').map(row => row.keys().orderBy(name => name)).distinct()";

/// `r.table('t').get(1).changes()`.
struct Feed(Connection, u64);

impl Feed {
    fn open(server: &Server) -> Self {
        let mut connection = server.connect().expect("a connection");
        let token = connection.send(r#"[1,[152,[[16,[[15,["t"]],1]]]],{}]"#).expect("sent");
        assert!(connection.receive(token, TIMEOUT).expect("it begins").rows.is_empty());
        Self(connection, token)
    }

    #[track_caller]
    fn wait_for(&mut self, row: &Value) {
        loop {
            self.0.send_continue(self.1).expect("sent");
            let response = self.0.receive(self.1, TIMEOUT).expect("a change");
            assert!(!response.is_error(), "{response:?}");
            if response.rows.iter().any(|change| change["new_val"] == *row) {
                return;
            }
        }
    }
}

#[track_caller]
fn assert_migrated(server: &Server) {
    let client = &mut connect(server);
    assert_eq!(run(client, "SELECT count(*), sum(b), sum(c), count(old) FROM t"), "600 1803000 4200 0");
    assert_eq!(run(client, "SELECT * FROM t WHERE b = 50"), "5 50 7 NULL");
    assert_eq!(reql(server, SHAPES), r#"[["b","c","id"]]"#);
    assert_eq!(reql(server, "r.table('t').getAll(90, {index: 'by_a'})"), r#"[{"b":90,"c":7,"id":9}]"#);
}

fn cold_files(site: &Site) -> Vec<std::path::PathBuf> {
    let (mut files, mut folders) = (Vec::new(), vec![site.path("cold")]);
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder).expect("a folder").flatten().map(|entry| entry.path()) {
            if path.is_dir() { folders.push(path) } else { files.push(path) }
        }
    }
    files.sort();
    files
}

#[test]
fn cold_rows_stay_cold_through_restarts_backups_and_compaction() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    let backup = format!("backup --into online --connect 127.0.0.1:{}", server.port());
    run(client, &format!("{TABLE}; FLUSH TABLE t; UPDATE t SET old = 'y' WHERE id % 100 = 0"));
    site.command(&backup).expect("a base");
    let (files, mut feed) = (cold_files(&site), Feed::open(&server));
    run(client, MIGRATION);
    assert_migrated(&server);
    assert_eq!((reql(&server, HOT_ROWS), cold_files(&site)), ("6".to_owned(), files));
    run(client, "UPDATE t SET c = 8 WHERE id = 1");
    feed.wait_for(&json!({"id": 1, "b": 10, "c": 8}));
    run(client, "UPDATE t SET c = 7 WHERE id = 1");
    site.command(&format!("{backup} --incremental-only")).expect("an increment");

    server.kill().expect("it ends");
    let server = site.start("data");
    assert_migrated(&server);
    site.assert_no_orphans(&mut connect(&server));
    assert_migrated(&server);
    drop(server);
    site.command("check data").expect("no damage");
    fs::remove_dir_all(site.path("cold")).expect("it exists");
    site.command("restore online --data-dir restored").expect("a restore");
    assert_migrated(&site.start("restored"));
}

#[test]
fn a_failed_change_leaves_no_trace() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(client, &format!("{TABLE}; FLUSH TABLE t; INSERT INTO t VALUES (0, 0, 'x')"));
    for (change, state) in [
        ("ADD c int DEFAULT 1 CHECK (c < a)", "23514"),
        ("ADD c int DEFAULT 1 UNIQUE", "23505"),
        ("ADD c int DEFAULT 9999 REFERENCES t", "23503"),
        ("DROP old, ADD c int NOT NULL", "23502"),
    ] {
        assert_fails(client, &format!("ALTER TABLE t {change}"), state);
        assert_eq!(reql(&server, SHAPES), r#"[["a","id","old"]]"#, "{change}");
    }
}

#[test]
fn identities_and_keys_go_on() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    run(
        client,
        &format!("{TABLE}; FLUSH TABLE t; CREATE TABLE child (parent int REFERENCES t ON DELETE CASCADE)"),
    );
    run(
        client,
        "INSERT INTO child VALUES (1), (2); ALTER TABLE t ADD n serial UNIQUE; ALTER TABLE t RENAME n TO m",
    );
    run(client, "FLUSH TABLE t; ALTER TABLE t RENAME id TO key; ALTER TABLE child RENAME parent TO owner");
    assert_eq!(run(client, "INSERT INTO t (key) VALUES (0) RETURNING m"), "601");
    assert_eq!(reql(&server, "r.table('t').get(3).without('m')"), r#"{"a":30,"key":3,"old":"x"}"#);
    assert_eq!(run(client, "DELETE FROM t WHERE key = 1; TABLE child"), "2");
    assert_fails(client, "INSERT INTO child VALUES (1)", "23503");
    assert_fails(client, "INSERT INTO t (key, m) VALUES (-1, 601)", "23505");
}

/// Gives `t` a column, renames and drops it, until `stop` is set or the server is gone.
fn migrate(client: &mut Client, stop: &AtomicBool) {
    let cycle = ["ADD c int DEFAULT 7", "RENAME c TO d", "DROP d"].into_iter().cycle();
    for change in cycle.take_while(|_| !stop.load(Ordering::Relaxed)) {
        if !is_alive(client, &format!("ALTER TABLE t {change}")) {
            return;
        }
        sleep(Duration::from_millis(100));
    }
}

/// Checks that all documents have exactly the declared columns, and drops the one that [`migrate`] has left.
#[track_caller]
fn assert_consistent(server: &Server) {
    let declared = reql(server, "[r.table('t').config()('columns')('name').orderBy(name => name)]");
    wait_until(|| reql(server, SHAPES) == declared);
    run(&mut connect(server), "ALTER TABLE t DROP IF EXISTS c, DROP IF EXISTS d");
}

#[test]
fn writes_and_dumps_go_on() {
    let site = Site::new();
    let server = site.start("data");
    run(&mut connect(&server), &format!("{TABLE}; FLUSH TABLE t"));
    let stop = AtomicBool::new(false);
    scope(|scope| {
        scope.spawn(|| migrate(&mut connect(&server), &stop));
        let writes = scope.spawn(|| {
            for id in 601..=640 {
                let insert = format!("r.table('t').insert({{id: {id}, a: 0, old: 'x'}})('inserted')");
                assert_eq!(reql(&server, &insert), "1");
            }
        });
        let dump = |number| site.command(&format!("dump -f {number}.tar.gz -c 127.0.0.1:{}", server.port()));
        let dumps: Vec<_> = (0..3).map(dump).collect();
        let writes = writes.join();
        stop.store(true, Ordering::Relaxed);
        assert!(writes.is_ok() && dumps.iter().all(Result::is_ok), "{dumps:?}");
    });
    assert_consistent(&server);
    assert_eq!(reql(&server, "r.table('t').count()"), "640");
    for number in 0..3 {
        run(&mut connect(&server), "DROP TABLE t");
        site.command(&format!("restore {number}.tar.gz -c 127.0.0.1:{}", server.port())).expect("a restore");
        assert_consistent(&server);
    }
}

#[test]
fn a_crash_leaves_the_old_columns_or_the_new_ones() {
    let site = Site::new();
    let mut server = site.start("data");
    run(&mut connect(&server), &format!("{TABLE}; FLUSH TABLE t; UPDATE t SET old = 'y' WHERE id % 2 = 0"));
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    for _ in 0..photondb_sample::size(4, 60, "kills") {
        let mut client = connect(&server);
        scope(|scope| {
            scope.spawn(|| migrate(&mut client, &AtomicBool::new(false)));
            sleep(Duration::from_millis(random.u64(5..400)));
            server.kill().expect("it ends");
        });
        server = site.start("data");
        assert_consistent(&server);
        assert_eq!(run(&mut connect(&server), "SELECT count(*), sum(a) FROM t"), "600 1803000");
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn followers_keep_their_feeds_and_a_new_leader_has_the_columns() {
    let site = Site::new();
    let mut cluster = site.start_cluster(|_| ());
    let position = cluster.leader().expect("a leader");
    let [leader, follower, other] =
        [0, 1, 2].map(|step| cluster.members[(position + step) % 3].server.take().expect("it runs"));
    let client = &mut connect(&follower);
    run(client, TABLE);
    wait_until(|| try_run(client, "FLUSH TABLE t").is_ok());
    run(client, "UPDATE t SET old = 'y' WHERE id % 100 = 0");
    let mut feed = Feed::open(&follower);
    run(client, MIGRATION);
    run(client, "UPDATE t SET c = 8 WHERE id = 1; UPDATE t SET c = 7 WHERE id = 1");
    feed.wait_for(&json!({"id": 1, "b": 10, "c": 7}));
    assert_migrated(&follower);
    leader.kill().expect("it ends");
    wait_until(|| try_run(client, "FLUSH TABLE t").is_ok());
    assert_migrated(&other);
}
