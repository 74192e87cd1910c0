//! The limits of memory and time, and what administrators see of statements.

use std::io::Write;
use std::thread::scope;

use photondb_sql::PhotonDb;

use super::cold_tier::Site;
use super::{ACCOUNTS, assert_fails, connect, options, reql, run, state, wait_until};

const JOBS: &str = "r.db('rethinkdb').table('jobs')";
const OPEN_TRANSACTIONS: &str = "r.db('rethinkdb').table('transactions').count()";

#[test]
fn large_results_stream_and_large_writes_fail_or_commit_in_parts() {
    let server = PhotonDb::start();
    let mut client = server.connect();
    // Its foreign key keeps each `COPY` within the transaction.
    run(
        &mut client,
        "CREATE TABLE books (id int PRIMARY KEY); INSERT INTO books SELECT generate_series(0, 1000)",
    );
    run(
        &mut client,
        "CREATE TABLE pages (id int REFERENCES books, body text); SET photondb.memory_limit = '4MB'",
    );
    let pages = "SELECT n, repeat('x', 5000) || n FROM generate_series(1, 1000) n";
    let count = "SELECT count(*) FROM pages";
    assert_fails(&mut client, &format!("INSERT INTO pages {pages}"), "53200");
    let copy = |client: &mut postgres::Client, statement: &str| {
        let mut copy = client.copy_in(statement)?;
        copy.write_all(format!("1\t{}\n", "x".repeat(5000)).repeat(1000).as_bytes()).expect("rows are sent");
        copy.finish()
    };
    assert_eq!(state(&copy(&mut client, "COPY pages FROM STDIN").expect_err("too many rows")), "53200");
    assert_eq!(run(&mut client, count), "0");

    run(&mut client, "BEGIN; TRUNCATE pages");
    assert_eq!(
        state(&copy(&mut client, "COPY pages FROM STDIN (FREEZE)").expect_err("too many rows")),
        "53200"
    );
    assert_eq!(run(&mut client, &format!("ROLLBACK; {count}")), "0");

    run(&mut client, "SET photondb.atomic = off");
    run(&mut client, "BEGIN; TRUNCATE pages");
    assert_eq!(copy(&mut client, "COPY pages FROM STDIN (FREEZE)").expect("parts are committed"), 1000);
    assert_eq!(run(&mut client, &format!("COMMIT; {count}")), "1000");

    run(&mut client, "TRUNCATE pages");
    run(&mut client, "BEGIN; INSERT INTO pages VALUES (0, 'small'); ROLLBACK");
    run(&mut client, &format!("BEGIN; INSERT INTO pages {pages}; ROLLBACK"));
    assert_eq!(run(&mut client, count), "1000");
    assert_fails(&mut client, "SELECT length(string_agg(body, '')) FROM pages", "53200");
    run(&mut client, "BEGIN ISOLATION LEVEL REPEATABLE READ");
    assert_eq!(client.query("SELECT * FROM pages", &[]).expect("rows").len(), 1000);
}

#[test]
fn statements_are_jobs_that_can_be_stopped() {
    let database = PhotonDb::start();
    let server = &database.server;
    let mut client = database.connect();
    run(&mut client, ACCOUNTS);
    let endless = "UPDATE accounts SET sum = length(pg_sleep(600)::text) WHERE id = 1";
    assert_fails(&mut client, &format!("SET statement_timeout = 150; {endless}"), "57014");
    let sleeping = format!("{JOBS}.filter(job => job('info')('query').match('^UPDATE'))");
    scope(|scope| {
        scope.spawn(|| assert_fails(&mut client, &format!("{endless} AND 'password' <> 'hunter2'"), "57014"));
        wait_until(|| reql(server, &format!("{sleeping}.count()")) == "1");
        let job = reql(server, &sleeping);
        reql(server, &format!("{sleeping}.delete()"));
        assert!(job.contains("pg_sleep(?)") && !job.contains("hunter2"), "{job}");
    });
    assert_eq!(run(&mut client, "SELECT sum(sum) FROM accounts; SELECT pg_sleep(0.11)").trim(), "400");
    assert!(reql(server, "r.db('rethinkdb').table('slow_queries')").contains("SELECT pg_sleep(0.11)"));

    run(&mut client, "BEGIN; DELETE FROM accounts");
    assert_eq!(reql(server, OPEN_TRANSACTIONS), "1");
    drop(client);
    wait_until(|| reql(server, OPEN_TRANSACTIONS) == "0");
    assert_eq!(run(&mut database.connect(), "SELECT count(*) FROM accounts"), "4");
}

#[test]
fn only_transactions_with_a_snapshot_expire() {
    let database = PhotonDb::start_with(options(&["--transaction-idle-timeout", "1"]));
    let [mut reader, mut writer] = [(); 2].map(|()| database.connect());
    run(&mut reader, "CREATE TABLE notes (id int)");
    run(&mut reader, "BEGIN; SELECT * FROM notes");
    run(&mut writer, "BEGIN; INSERT INTO notes VALUES (1)");
    wait_until(|| reql(&database.server, OPEN_TRANSACTIONS) == "0");
    assert_fails(&mut writer, "COMMIT", "25P03");
    assert_eq!(run(&mut reader, "SELECT count(*) FROM notes; COMMIT"), "0");
    assert_eq!(run(&mut writer, "SELECT count(*) FROM notes"), "0");
}

#[test]
fn a_stream_with_a_very_long_ttl_keeps_exactly_its_newest_rows() {
    let site = Site::new();
    let server = site.start("data");
    let client = &mut connect(&server);
    // With this delay, rows that are microseconds apart have the same time of expiry.
    run(client, "CREATE STREAM TABLE t (id int PRIMARY KEY) TTL 3650000d MAX_BUFFER 3");
    for start in [0, 1000, 2000] {
        run(client, &format!("INSERT INTO t SELECT {start} - i FROM generate_series(1, 700) i"));
        wait_until(|| reql(&server, "r.table('t').count().le(3)") == "true");
        let expected = [700, 699, 698].map(|offset| (start - offset).to_string()).join(" ");
        assert_eq!(run(client, "SELECT id FROM t ORDER BY id"), expected);
    }
}
