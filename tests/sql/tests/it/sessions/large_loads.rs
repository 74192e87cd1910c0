//! A `COPY` into an empty table can exceed its transaction, and is still atomic.

use std::io::Write;
use std::ops::RangeInclusive;
use std::time::Duration;

use photondb_sql::PhotonDb;
use photondb_test_support::{Connection, Server};
use postgres::Client;

use super::cluster::{PORT, start_three};
use super::{assert_fails, connect, connect_as, options, reql, run, state, try_run, wait_until};

const TIMEOUT: Duration = Duration::from_secs(120);
const TABLE: &str =
    "CREATE TABLE t (id serial PRIMARY KEY, n int UNIQUE, body text, kind text DEFAULT 'new')";
/// The first parts of a load fit into this, and [`LARGE`] does not.
const SMALL_MEMORY: &str = "SET photondb.memory_limit = '16MB'";
const LARGE: RangeInclusive<u32> = 1..=4000;
const COPY: &str = "COPY t (n, body) FROM STDIN";
const COUNT: &str = "SELECT count(*) FROM t";

/// Rows of 2 kB.
fn lines(numbers: impl Iterator<Item = u32>) -> String {
    numbers.map(|number| format!("{number}\t{}\n", "x".repeat(2000))).collect()
}

fn copy(client: &mut Client, sql: &str, numbers: impl Iterator<Item = u32>) -> Result<u64, postgres::Error> {
    let mut copy = client.copy_in(sql)?;
    copy.write_all(lines(numbers).as_bytes()).expect("rows are sent");
    copy.finish()
}

#[track_caller]
fn assert_loaded(client: &mut Client) {
    let facts = "SELECT count(*), sum(length(body)) FROM t WHERE id = n AND kind = 'new';
        SELECT id FROM t WHERE n IN (1, 4000) ORDER BY n";
    assert_eq!(run(client, facts), "4000 8000000 1 4000");
}

#[track_caller]
fn assert_limited(client: &mut Client, reason: &str) {
    let error = copy(client, COPY, LARGE).expect_err(reason);
    let detail = error.as_db_error().and_then(|error| error.detail()).unwrap_or_default();
    assert!(state(&error) == "53200" && detail.contains(reason), "{error:?}");
}

/// Opens `r.table('t').changes()`.
fn open_feed(server: &Server) -> (Connection, u64) {
    let mut connection = server.connect().expect("a connection");
    let token = connection.send(r#"[1,[152,[[15,["t"]]]],{}]"#).expect("it is sent");
    assert!(!connection.receive(token, TIMEOUT).expect("it begins").is_error());
    (connection, token)
}

#[test]
fn the_table_keeps_its_definition_and_its_identities_have_no_gap() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, &format!("{TABLE}; CREATE INDEX by_kind ON t (kind); COMMENT ON TABLE t IS 'loaded'"));
    run(client, "CREATE VIEW numbers AS SELECT n FROM t; CREATE USER ann WITH PASSWORD 'correct horse'");
    run(client, "GRANT SELECT, INSERT, UPDATE ON t TO ann");
    let definition = "SELECT 't'::regclass::oid, obj_description('t'::regclass);
        SELECT indexdef FROM pg_indexes WHERE tablename = 't' ORDER BY 1";
    let before = run(client, definition);

    let ann = &mut connect_as(&database.server, "ann", "correct horse");
    run(ann, SMALL_MEMORY);
    assert_eq!(copy(ann, COPY, LARGE).expect("it is loaded"), 4000);

    assert_loaded(ann);
    assert_eq!(run(client, definition), before);
    assert_eq!(
        run(client, "SELECT count(*) FROM numbers; SELECT count(*) FROM t WHERE kind = 'new'"),
        "4000 4000"
    );
    assert_eq!(run(ann, "INSERT INTO t (n) VALUES (0) RETURNING id"), "4001");
    assert_fails(ann, "INSERT INTO t (n) VALUES (7)", "23505");
}

#[test]
#[ignore = "long run"]
fn a_load_evaluates_the_constraints_of_sql() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE FUNCTION allowed(n int) RETURNS bool LANGUAGE sql IMMUTABLE AS 'SELECT n > 0'");
    run(
        client,
        "CREATE TABLE t (n int CHECK (allowed(n)), body text, size int GENERATED ALWAYS AS (length(body)) STORED);
        CREATE UNIQUE INDEX ON t (md5(n::text))",
    );
    run(client, SMALL_MEMORY);

    for (last, code) in [(0, "23514"), (1, "23505")] {
        assert_eq!(state(&copy(client, COPY, LARGE.chain([last])).expect_err(code)), code);
    }
    assert_eq!(copy(client, COPY, LARGE).expect("it is loaded"), 4000);
    assert_eq!(run(client, "SELECT count(*), sum(size) FROM t"), "4000 8000000");
}

#[test]
fn only_a_commit_shows_the_rows() {
    let database = PhotonDb::start();
    let [client, other] = &mut [(); 2].map(|()| database.connect());
    run(client, &format!("{TABLE}; CREATE TABLE log (n int)"));
    run(client, SMALL_MEMORY);

    // The last row repeats one that was on the fork.
    let duplicate = copy(client, COPY, LARGE.chain([1])).expect_err("a duplicate");
    assert_eq!(duplicate.as_db_error().and_then(|error| error.constraint()), Some("t_n_key"));
    assert_eq!(run(client, COUNT), "0");

    run(client, "BEGIN; INSERT INTO log VALUES (1); SAVEPOINT empty");
    assert_eq!(state(&copy(client, COPY, LARGE.chain([4000])).expect_err("a duplicate")), "23505");
    assert_eq!(run(client, &format!("ROLLBACK TO empty; {COUNT}")), "0");
    copy(client, COPY, LARGE).expect("it is loaded");
    assert_eq!(run(client, &format!("{COUNT}; ROLLBACK TO empty; {COUNT}")), "4000 0");

    copy(client, COPY, LARGE).expect("it is loaded");
    run(client, "SAVEPOINT loaded");
    copy(client, COPY, 5001..=5100).expect("further rows go to the fork");
    assert_eq!(run(client, &format!("{COUNT}; ROLLBACK TO loaded; DELETE FROM t WHERE n > 3990")), "4100");
    assert_eq!((run(other, COUNT), reql(&database.server, "r.table('t').count()")), ("0".into(), "0".into()));

    run(client, "COMMIT");
    assert_eq!(run(other, &format!("{COUNT}; SELECT n FROM log")), "3990 1");
}

#[test]
fn a_new_or_truncated_table_is_loaded_without_committing_earlier_work() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, SMALL_MEMORY);

    run(client, &format!("BEGIN ISOLATION LEVEL REPEATABLE READ; {TABLE}"));
    copy(client, &format!("{COPY} (FREEZE)"), LARGE).expect("it is loaded");
    assert_loaded(client);
    assert_fails(client, &format!("ROLLBACK; {COUNT}"), "42P01");

    run(client, &format!("{TABLE}; INSERT INTO t (n) VALUES (7)"));
    for (end, count) in [("ROLLBACK", "1"), ("COMMIT", "4000")] {
        run(client, "BEGIN; TRUNCATE t RESTART IDENTITY");
        copy(client, &format!("{COPY} (FREEZE)"), LARGE).expect("it is loaded");
        assert_eq!(run(client, &format!("{end}; {COUNT}")), count);
    }
    assert_loaded(client);
}

#[test]
fn the_rows_of_other_writers_survive() {
    let database = PhotonDb::start();
    let [client, other] = &mut [(); 2].map(|()| database.connect());
    run(client, TABLE);
    run(client, SMALL_MEMORY);
    run(other, "BEGIN; INSERT INTO t (id, n) VALUES (-1, -1)");

    std::thread::scope(|scope| {
        let load = scope.spawn(|| copy(client, COPY, LARGE));
        wait_until(|| run(other, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "1");
        run(other, "COMMIT");
        load.join().expect("no panic").expect("it is loaded");
    });
    assert_eq!(run(other, COUNT), "4001");
}

#[test]
fn other_tables_keep_the_limit_and_say_why() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, SMALL_MEMORY);

    for (preparation, reason) in [
        ("INSERT INTO t (n) VALUES (0)", "is not empty"),
        ("CREATE TABLE child (id int REFERENCES t)", "foreign keys"),
        ("CREATE MATERIALIZED VIEW ids WITH (live = true) AS SELECT id FROM t", "live view"),
    ] {
        run(client, &format!("{TABLE}; {preparation}"));
        assert_limited(client, reason);
        run(client, "DROP TABLE t CASCADE");
    }

    run(client, TABLE);
    let (mut feed, token) = open_feed(&database.server);
    assert_limited(client, "changefeeds");

    // Without the feed, this one would replace the table.
    run(client, "BEGIN; TRUNCATE t");
    copy(client, &format!("{COPY} (FREEZE)"), 1..=200).expect("it is loaded");
    run(client, "COMMIT");
    let mut received = 0;
    while received < 200 {
        feed.send_continue(token).expect("it is sent");
        let response = feed.receive(token, TIMEOUT).expect("changes");
        assert!(!response.is_error(), "{}", response.message());
        received += response.rows.len();
    }
}

#[test]
fn a_kill_leaves_all_rows_or_none() {
    let directory = tempfile::tempdir().expect("a directory");
    let start = || Server::start_with(directory.path(), &options(&PORT)).expect("a server");
    let server = start();
    let client = &mut connect(&server);
    run(client, TABLE);
    run(client, &format!("{SMALL_MEMORY}; BEGIN"));
    copy(client, COPY, LARGE).expect("it is loaded");
    // This makes the private table durable.
    reql(&server, "r.dbCreate('other')");
    server.kill().expect("it ends");

    let server = start();
    assert_eq!(run(&mut connect(&server), COUNT), "0");
    server.stop("TERM").expect("it ends");
    let report = photondb_storage::check(directory.path(), None).expect("a report");
    assert!(report.problem_count == 0 && report.entries < 100, "{report:?}");

    let server = start();
    let client = &mut connect(&server);
    run(client, &format!("{SMALL_MEMORY}; TRUNCATE t RESTART IDENTITY"));
    copy(client, COPY, LARGE).expect("it is loaded");
    server.kill().expect("it ends");
    assert_loaded(&mut connect(&start()));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn followers_load_and_get_all_rows_or_none() {
    let (_cluster, [leader, follower, other]) = start_three();
    let client = &mut connect(&follower);
    run(client, TABLE);
    run(client, SMALL_MEMORY);

    let feed = open_feed(&other);
    assert_limited(client, "changefeeds");
    drop(feed);
    run(client, "DROP TABLE t");
    run(client, TABLE);
    copy(client, COPY, LARGE).expect("it is loaded");
    assert_loaded(&mut connect(&other));

    run(client, "BEGIN; CREATE TABLE lost (n int, body text)");
    copy(client, "COPY lost FROM STDIN", LARGE).expect("it is loaded");
    leader.kill().expect("it ends");
    let client = &mut connect(&other);
    wait_until(|| try_run(client, "DELETE FROM t WHERE n < 0").is_ok());
    assert_loaded(client);
    assert_fails(client, "SELECT * FROM lost", "42P01");

    // A new table has no feeds, so the missing server does not matter.
    run(client, "DROP TABLE t");
    run(client, &format!("{SMALL_MEMORY}; BEGIN; {TABLE}"));
    copy(client, COPY, LARGE).expect("it is loaded");
    run(client, "COMMIT");
    assert_loaded(&mut connect(&follower));
}
