//! Concurrent transactions, and a killed server.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::scope;

use photondb_sql::PhotonDb;
use photondb_test_support::Server;
use postgres::Client;

use super::{
    ACCOUNTS, CONFLICT, assert_balanced, assert_fails, connect, options, reql, run, transfer, try_run,
    wait_until,
};

fn bank() -> (PhotonDb, Client, Client) {
    let server = PhotonDb::start();
    let [mut first, second] = [(); 2].map(|()| server.connect());
    run(&mut first, ACCOUNTS);
    (server, first, second)
}

/// Changes the first account in ReQL, which waits for no lock.
fn add(database: &PhotonDb, amount: i32) {
    reql(
        &database.server,
        &format!("r.table('accounts').get(1).update(row => ({{sum: row('sum').add({amount})}}))"),
    );
}

#[test]
fn a_replay_keeps_savepoints_identities_and_chance() {
    let (server, mut first, mut second) = bank();
    run(
        &mut first,
        "BEGIN ISOLATION LEVEL REPEATABLE READ; UPDATE accounts SET sum = sum + 1 WHERE id = 1; SAVEPOINT a",
    );
    run(&mut first, "INSERT INTO transfers (source) VALUES (7); UPDATE accounts SET sum = 0 WHERE id = 2");
    assert_fails(&mut first, "INSERT INTO accounts VALUES (1, 0)", "23505");
    run(&mut first, "ROLLBACK TO a");
    let inserted = run(
        &mut first,
        "INSERT INTO transfers (source, target) VALUES (random() * 1e9, extract(microseconds FROM now())) RETURNING *",
    );
    add(&server, 10);
    run(&mut second, "INSERT INTO transfers DEFAULT VALUES");
    run(&mut first, "COMMIT");
    assert_eq!(run(&mut second, "SELECT sum FROM accounts ORDER BY id"), "111 100 100 100");
    assert_eq!(run(&mut second, "SELECT * FROM transfers WHERE source IS NOT NULL"), inserted);
}

#[test]
fn a_changed_answer_is_a_conflict() {
    let (server, mut first, _) = bank();
    for beginning in [
        "BEGIN; SELECT sum FROM accounts WHERE id = 1 FOR UPDATE",
        "BEGIN; UPDATE accounts SET sum = sum - 1 WHERE id = 1 RETURNING sum",
        "BEGIN; UPDATE accounts SET sum = sum - 1 WHERE id = 1",
        "BEGIN ISOLATION LEVEL REPEATABLE READ; INSERT INTO transfers DEFAULT VALUES; SELECT sum FROM accounts WHERE id = 1",
        "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT sum(sum) FROM accounts",
        "BEGIN ISOLATION LEVEL SERIALIZABLE; DECLARE c CURSOR FOR SELECT sum FROM accounts, generate_series(1, 4000); MOVE ALL c",
    ] {
        run(&mut first, beginning);
        add(&server, 1);
        assert_fails(&mut first, "UPDATE accounts SET sum = 0 WHERE id = 2; COMMIT", CONFLICT);
        run(&mut first, "ROLLBACK");
    }
    assert_eq!(run(&mut first, "SELECT sum FROM accounts ORDER BY id"), "106 100 100 100");

    run(&mut first, "BEGIN; INSERT INTO accounts VALUES (5, 1)");
    reql(&server.server, "r.table('accounts').insert({id: 5, sum: 2})");
    assert_fails(&mut first, "COMMIT", CONFLICT);
    assert_eq!(run(&mut first, "SELECT sum FROM accounts WHERE id = 5"), "2");
}

#[test]
fn a_statement_that_commits_in_parts_does_not_starve() {
    let (server, mut first, mut second) = bank();
    run(&mut first, "INSERT INTO accounts SELECT n, 100 FROM generate_series(5, 2000) n");
    run(&mut first, "SET photondb.atomic = off");
    let mut connection = server.server.connect().expect("a connection");
    let is_over = AtomicBool::new(false);
    let (updated, added) = scope(|scope| {
        let rival = scope.spawn(|| {
            let add =
                "r.table('accounts').getAll(r.args(r.range(20).map(n => n.mul(100).add(1)).coerceTo('array')))
                .update(row => ({sum: row('sum').add(1)}), {durability: 'soft'})";
            let ast = photondb_reql::text::TextQuery::parse(add).expect("ReQL").ast;
            let term = String::from_utf8(photondb_reql::encode(&ast, ast.root())).expect("JSON");
            let mut added = 0;
            while !is_over.load(Ordering::Relaxed) {
                connection.value(&term).expect("a write");
                added += 20;
            }
            added
        });
        let upsert = "INSERT INTO accounts SELECT n, 0 FROM generate_series(1, 2000) n
            ON CONFLICT (id) DO UPDATE SET sum = accounts.sum + 1";
        let updated = (0..2).try_for_each(|_| first.batch_execute(upsert));
        is_over.store(true, Ordering::Relaxed);
        (updated, rival.join().expect("no panic"))
    });

    updated.expect("no conflict");
    assert_eq!(run(&mut second, "SELECT sum(sum) FROM accounts"), (2000 * 102 + added).to_string());
}

#[test]
fn a_definition_waits_for_the_writers_of_its_table() {
    let (_server, mut first, mut second) = bank();
    run(&mut first, "BEGIN; UPDATE accounts SET sum = sum + 1 WHERE id = 1");
    assert_fails(
        &mut second,
        "SET lock_timeout = 20; ALTER TABLE accounts ADD note text DEFAULT 'new'",
        "55P03",
    );
    // An index is built beside the writers.
    run(&mut second, "CREATE INDEX ON accounts (sum)");
    run(&mut first, "COMMIT");
    run(&mut second, "ALTER TABLE accounts ADD note text DEFAULT 'new'");
    assert_eq!(run(&mut second, "SELECT * FROM accounts WHERE sum = 101"), "1 101 new");
}

#[test]
fn increments_with_for_update_are_never_lost() {
    let (server, mut first, _) = bank();
    let rounds = photondb_sample::size(15, 1000, "increments");
    let increment = |client: &mut Client| {
        let sum = try_run(client, "BEGIN; SELECT sum FROM accounts WHERE id = 1 FOR UPDATE")?;
        client.batch_execute(&format!("UPDATE accounts SET sum = {sum} + 1 WHERE id = 1; COMMIT"))
    };
    scope(|scope| {
        for mut client in [(); 4].map(|()| server.connect()) {
            scope.spawn(move || {
                (0..rounds).for_each(|_| increment(&mut client).expect("the clients take turns"))
            });
        }
    });
    assert_eq!(run(&mut first, "SELECT sum - 100 FROM accounts WHERE id = 1"), (4 * rounds).to_string());
}

#[test]
fn concurrent_transfers_never_fail_and_survive_a_kill() {
    let directory = tempfile::tempdir().expect("a directory");
    let start =
        || Server::start_with(directory.path(), &options(&["--postgres-port", "0"])).expect("a server");
    let server = start();
    let mut observer = connect(&server);
    run(&mut observer, ACCOUNTS);
    let transfers = photondb_sample::size(100, 10_000, "transfers");
    let work = |mut client| {
        let mut acknowledged = Vec::new();
        loop {
            match transfer(&mut client) {
                Ok(id) => acknowledged.push(id),
                Err(error) if error.code().is_none() => return acknowledged,
                Err(error) => panic!("{error:?}"),
            }
        }
    };
    let acknowledged = scope(|scope| {
        let threads = [(); 4].map(|()| connect(&server)).map(|client| scope.spawn(move || work(client)));
        // Each step has its own deadline, so that a slow machine only takes longer.
        for count in (100..=transfers).step_by(100) {
            wait_until(|| {
                assert_balanced(&mut observer, &[]);
                run(&mut observer, &format!("SELECT count(*) >= {count} FROM transfers")) == "t"
            });
        }
        server.kill().expect("the server ends");
        threads.map(|thread| thread.join().expect("no transfer fails")).concat()
    });
    assert_balanced(&mut connect(&start()), &acknowledged);
}
