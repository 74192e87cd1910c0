//! Queues, advisory locks and notifications, also at followers and for restricted users.

use std::thread::scope;
use std::time::Duration;

use photondb_sql::PhotonDb;
use postgres::Client;
use postgres::fallible_iterator::FallibleIterator;

use super::{assert_fails, connect, connect_as, run, try_run, wait_until};

/// Lets workers take jobs until none is left, and checks that each was done once.
fn work_off(jobs: usize, connect: impl Fn(usize) -> Client) {
    let client = &mut connect(0);
    run(
        client,
        &format!(
            "CREATE TABLE jobs (id int PRIMARY KEY); INSERT INTO jobs SELECT generate_series(1, {jobs})"
        ),
    );
    run(client, "CREATE TABLE done (job int)");
    let work = |mut client: Client| loop {
        let id = run(&mut client, "BEGIN; SELECT id FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED");
        if id.is_empty() {
            return;
        }
        run(
            &mut client,
            &format!("INSERT INTO done VALUES ({id}); DELETE FROM jobs WHERE id = {id}; COMMIT"),
        );
    };
    scope(|scope| (0..16).map(&connect).for_each(|client| drop(scope.spawn(move || work(client)))));
    assert_eq!(run(client, "SELECT count(*), count(DISTINCT job) FROM done"), format!("{jobs} {jobs}"));
}

/// The next notification, as its channel and its payload.
fn heard(client: &mut Client) -> String {
    let mut notifications = client.notifications();
    let next = notifications
        .timeout_iter(Duration::from_secs(120))
        .next()
        .expect("no error")
        .expect("a notification");
    format!("{} {}", next.channel(), next.payload())
}

fn check_notifications(listener: &mut Client, sender: &mut Client) {
    run(listener, "LISTEN news");
    run(sender, "BEGIN; NOTIFY news, 'undone'; ROLLBACK; NOTIFY other");
    run(
        sender,
        "BEGIN; NOTIFY news, 'a'; NOTIFY news, 'a'; SAVEPOINT s; NOTIFY news, 'undone'; ROLLBACK TO s",
    );
    run(sender, "SELECT pg_notify('news', 'b'); COMMIT");
    assert_eq!([heard(listener), heard(listener)], ["news a", "news b"]);
    run(listener, "UNLISTEN news; LISTEN last");
    run(sender, "NOTIFY news; NOTIFY last");
    assert_eq!(heard(listener), "last ");
}

#[test]
fn sixteen_workers_do_each_job_once() {
    let database = PhotonDb::start();
    work_off(photondb_sample::size(200, 10_000, "jobs"), |_| database.connect());
}

#[test]
fn notifications_follow_their_commits() {
    let database = PhotonDb::start();
    check_notifications(&mut database.connect(), &mut database.connect());
}

#[test]
fn locks_end_with_their_connection() {
    let database = PhotonDb::start();
    let [mut holder, mut other] = [(); 2].map(|()| database.connect());
    run(&mut holder, "SELECT pg_advisory_lock(1); BEGIN; SELECT pg_advisory_xact_lock(2)");
    assert_fails(&mut other, "SET statement_timeout = 50; SELECT pg_advisory_lock(1)", "57014");
    drop(holder);
    run(&mut other, "SELECT pg_advisory_lock(1), pg_advisory_lock(2)");
    run(&mut other, "DISCARD ALL");
    assert_eq!(run(&mut database.connect(), "SELECT pg_try_advisory_lock(1)"), "t");
}

#[test]
fn restricted_users_hold_up_nobody() {
    let database = PhotonDb::start();
    let admin = &mut database.connect();
    run(admin, "CREATE USER 'ann' WITH PASSWORD 'a long password' ROLE user");
    run(
        admin,
        "CREATE TYPE mood AS ENUM ('sad', 'happy'); CREATE USER TABLE notes (id int PRIMARY KEY, m mood)",
    );
    run(admin, "CREATE TABLE closed (id serial)");
    let ann = &mut connect_as(&database.server, "ann", "a long password");
    for refused in [
        "SELECT pg_advisory_lock(1)",
        "SELECT pg_notify('news', '')",
        "LISTEN news",
        "LOCK TABLE notes; SELECT 1",
        "DO 'BEGIN NULL; END'",
        "CREATE SEQUENCE s",
    ] {
        assert_fails(ann, refused, "42501");
    }
    for hidden in ["TABLE closed_id_seq", "WITH gone AS (DELETE FROM closed RETURNING *) TABLE gone"] {
        assert_fails(ann, hidden, "42P01");
    }
    assert_eq!(
        run(ann, "BEGIN; WITH new AS (INSERT INTO notes VALUES (1, 'happy'::mood) RETURNING m) TABLE new"),
        "happy"
    );
    run(admin, "SET lock_timeout = 1; ALTER TABLE notes ADD extra int");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn followers_share_the_locks_and_close_connections_that_lose_one() {
    let (_cluster, [leader, follower, other]) = super::cluster::start_three();
    work_off(100, |number| connect([&leader, &follower, &other][number % 3]));
    check_notifications(&mut connect(&follower), &mut connect(&other));
    let holder = &mut connect(&follower);
    run(holder, "SELECT pg_advisory_lock(1)");
    assert_eq!(run(holder, "SELECT count(*) > 0 FROM pg_tables"), "t");
    assert_eq!(run(holder, "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'"), "1");
    assert_eq!(run(&mut connect(&other), "SELECT pg_try_advisory_lock(1)"), "f");
    leader.kill().expect("it ends");
    let successor = &mut connect(&other);
    wait_until(|| try_run(successor, "SELECT pg_try_advisory_lock(1)").is_ok_and(|is_taken| is_taken == "t"));
    assert!(
        try_run(holder, "SELECT 1").is_err() && holder.is_closed(),
        "two clients believe that they have the lock"
    );
}
