//! Sessions at followers and at a proxy, also while the leader is killed.

use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, spawn};

use photondb_test_support::{Cluster, Server};
use postgres::Client;
use postgres::error::ErrorPosition;

use super::{
    ACCOUNTS, CONFLICT, assert_balanced, assert_fails, connect, options, reql, run, state, transfer,
    wait_until,
};

pub(super) const PORT: [&str; 2] = ["--postgres-port", "0"];

/// Starts a cluster, and returns its leader and its followers, with what must outlive them.
pub(super) fn start_three() -> (impl Sized, [Server; 3]) {
    let directory = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::start(directory.path(), None, &PORT, |_| {}).expect("a cluster");
    let position = cluster.leader().expect("a leader");
    let servers =
        [0, 1, 2].map(|step| cluster.members[(position + step) % 3].server.take().expect("it runs"));
    ((cluster, directory), servers)
}

const AUDIT: &str = "CREATE TABLE audit (transfer int);
    CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN INSERT INTO audit VALUES (NEW.id); RETURN NULL; END $$;
    CREATE TRIGGER audit AFTER INSERT ON transfers FOR EACH ROW EXECUTE FUNCTION audit()";

#[test]
#[ignore = "needs a cluster"]
fn sessions_work_everywhere_and_survive_a_failover() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::start(directory.path(), None, &PORT, |_| {}).expect("a cluster");
    let position = cluster.leader().expect("a leader");
    let proxy =
        Server::start_proxy_with(&[cluster.members[position].address()], options(&PORT)).expect("a proxy");
    let [leader, follower, other] =
        [0, 1, 2].map(|step| cluster.members[(position + step) % 3].server.take().expect("it runs"));
    let mut observer = connect(&other);
    for server in [&leader, &follower, &proxy] {
        check_session(connect(server), &mut observer);
        check_positions(&mut connect(server));
        wait_until(|| reql(&leader, "r.db('rethinkdb').table('transactions').count()") == "0");
    }

    check_large_truncation(&mut connect(&proxy));

    run(&mut observer, ACCOUNTS);
    run(&mut observer, AUDIT);
    let mut idle = [&follower, &other, &proxy].map(connect);
    for (id, client) in (5..).zip(&mut idle) {
        run(client, &format!("BEGIN; INSERT INTO accounts VALUES ({id}, 0); SAVEPOINT a"));
    }
    let is_killed = &AtomicBool::new(false);
    let acknowledged = scope(|scope| {
        let threads = [&follower, &proxy]
            .map(connect)
            .map(|client| scope.spawn(|| transfer_through_failover(client, is_killed)));
        let mut watcher = connect(&other);
        let has_begun =
            spawn(move || wait_until(|| run(&mut watcher, "SELECT count(*) > 10 FROM transfers") == "t"))
                .join();
        leader.kill().expect("the leader ends");
        is_killed.store(true, Ordering::Relaxed);
        assert!(has_begun.is_ok());
        threads.map(|thread| thread.join().expect("only expected errors")).concat()
    });
    for client in &mut idle {
        assert_fails(client, "SELECT * FROM accounts", CONFLICT);
        assert_fails(client, "ROLLBACK TO a; COMMIT", CONFLICT);
        assert_balanced(client, &acknowledged);
        let differences = "(SELECT id FROM transfers EXCEPT ALL TABLE audit) UNION (TABLE audit EXCEPT ALL SELECT id FROM transfers)";
        assert_eq!(run(client, differences), "", "the trigger has fired once for each transfer");
    }

    let mut impatient = [&follower, &proxy].map(connect);
    impatient.iter_mut().for_each(|client| drop(run(client, "SET statement_timeout = 500")));
    other.kill().expect("the quorum is lost");
    for client in &mut impatient {
        // The first attempt may still reach a leader.
        wait_until(|| {
            state(&client.batch_execute("DELETE FROM accounts").expect_err("no quorum")) == "57014"
        });
    }
}

/// Ends with an open transaction.
pub(super) fn check_session(mut client: Client, observer: &mut Client) {
    run(&mut client, "DROP TABLE IF EXISTS notes; CREATE TABLE notes (id int PRIMARY KEY, body text)");
    run(&mut client, "SET TIME ZONE 'Asia/Tokyo'");
    client.execute("INSERT INTO notes VALUES ($1, to_timestamp(0)::text)", &[&0]).expect("an insert");
    assert_eq!(run(observer, "SELECT body FROM notes"), "1970-01-01 09:00:00+09");
    let duplicate = client.batch_execute("INSERT INTO notes VALUES (0)").expect_err("a duplicate");
    assert_eq!(duplicate.as_db_error().and_then(|error| error.constraint()), Some("notes_pkey"));
    assert_eq!(
        run(&mut client, "SELECT 'notes'::regclass, set_config('app.name', 'a', false); SHOW app.name"),
        "notes a a"
    );
    assert_fails(&mut client, "SET statement_timeout = 100; SELECT pg_sleep(600)", "57014");

    run(&mut client, "BEGIN");
    let mut copy = client.copy_in("COPY notes FROM STDIN").expect("a copy");
    (1..100).try_for_each(|id| writeln!(copy, "{id}\tx")).expect("rows are sent");
    assert_eq!(copy.finish().expect("rows are stored"), 99);
    assert_fails(&mut client, "SAVEPOINT a; DELETE FROM notes; SELECT 1 / 0", "22012");
    run(&mut client, "ROLLBACK TO a");
    assert_eq!(
        client.query("SELECT repeat(right(body, 1), 15000) FROM notes", &[]).expect("several batches").len(),
        100
    );
    assert_eq!(run(observer, "SELECT count(*) FROM notes"), "1");
    run(&mut client, "COMMIT; BEGIN; DELETE FROM notes");
    assert_eq!(run(observer, "SELECT count(*) FROM notes"), "100");
}

fn check_positions(client: &mut Client) {
    for before in ["SELECT 'é'; DELETE FROM ", "SELECT 1;\n  SELECT * FROM "] {
        let error = client.batch_execute(&format!("{before}absent")).expect_err("no table");
        let expected = ErrorPosition::Original(before.chars().count() as u32 + 1);
        assert_eq!(error.as_db_error().and_then(|error| error.position()), Some(&expected), "{before}");
    }
}

fn check_large_truncation(client: &mut Client) {
    run(client, "CREATE TABLE large AS SELECT repeat('x', 10000) FROM generate_series(1, 200)");
    run(client, "SET photondb.memory_limit = '1MB'");
    assert_fails(client, "TRUNCATE large; SELECT 1 / 0", "22012");
    assert_eq!(run(client, "SELECT count(*) FROM large"), "200");
    run(client, "INSERT INTO large VALUES ('y'); TRUNCATE large");
    assert_eq!(run(client, "TABLE large"), "");
}

fn transfer_through_failover(mut client: Client, is_killed: &AtomicBool) -> Vec<String> {
    let mut acknowledged = Vec::new();
    let mut left = 5;
    while left > 0 {
        match transfer(&mut client) {
            Ok(id) => {
                acknowledged.push(id);
                left -= usize::from(is_killed.load(Ordering::Relaxed));
            }
            Err(error) => {
                assert!([CONFLICT, "08007", "57P03"].contains(&state(&error)), "{error:?}");
                run(&mut client, "ROLLBACK");
            }
        }
    }
    acknowledged
}
