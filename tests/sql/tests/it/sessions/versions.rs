//! Sessions whose leader has another version, as during an upgrade.

use std::path::Path;

use photondb_test_support::{Server, ServerOptions};
use postgres::Client;

use super::cluster::{PORT, check_session};
use super::{CONFLICT, assert_fails, connect, connect_as, options, reql, run, term, wait_until};

#[test]
#[ignore = "long run; needs the last release"]
fn sessions_work_with_an_earlier_leader() {
    let directory = tempfile::tempdir().expect("a directory");
    let (leader, address) =
        Server::found_cluster(&directory.path().join("leader"), &earlier()).expect("a leader");
    join_and_check(&leader, address, directory.path(), options(&PORT));
}

#[test]
#[ignore = "long run; needs the last release"]
fn earlier_sessions_work_with_this_leader() {
    let directory = tempfile::tempdir().expect("a directory");
    let path = directory.path().join("leader");
    let (founder, _) = Server::found_cluster(&path, &earlier()).expect("a cluster with the earlier format");
    founder.stop("TERM").expect("it stops");
    let (leader, address) = Server::found_cluster(&path, &options(&PORT)).expect("a leader");
    join_and_check(&leader, address, directory.path(), earlier());
}

/// No level keeps the proxies of an earlier version out.
#[test]
#[ignore = "long run; needs the last release"]
fn earlier_proxy_works_after_the_upgrade() {
    let directory = tempfile::tempdir().expect("a directory");
    let (leader, address) = Server::found_cluster(directory.path(), &options(&PORT)).expect("a leader");
    let proxy = Server::start_proxy_with(&[address], earlier()).expect("a proxy");
    check_session(connect(&proxy), &mut connect(&leader));

    // This takes longer than a lease lasts without a renewal.
    let client = &mut connect(&proxy);
    run(client, "BEGIN; DELETE FROM notes; SELECT pg_sleep(17); COMMIT");
    assert_eq!(run(client, "SELECT count(*) FROM notes"), "0");
}

fn earlier() -> ServerOptions {
    let program =
        std::env::var_os("PHOTONDB_EARLIER_BIN").expect("`.ci/run long upgrade` sets PHOTONDB_EARLIER_BIN");
    ServerOptions { program: Some(program.into()), ..options(&PORT) }
}

/// Adds a follower and a proxy, and runs sessions at both.
fn join_and_check(leader: &Server, address: String, directory: &Path, mut options: ServerOptions) {
    let proxy = Server::start_proxy_with(std::slice::from_ref(&address), options.clone()).expect("a proxy");
    options.arguments.extend(["--join".to_owned(), address]);
    let (follower, _) = Server::found_cluster(&directory.join("follower"), &options).expect("a follower");
    let observer = &mut connect(leader);
    for (server, user) in [(&follower, "ann"), (&proxy, "bob")] {
        check_session(connect(server), observer);
        check_definitions(&mut connect(server), observer);
        check_cursor(server, user);
        wait_until(|| reql(leader, "r.db('rethinkdb').table('transactions').count()") == "0");
        wait_until(|| {
            reql(leader, "r.db('rethinkdb').table('table_config').filter({name: 'own'}).count()") == "0"
        });
    }
}

fn check_definitions(client: &mut Client, observer: &mut Client) {
    run(client, "CREATE TABLE t (id serial PRIMARY KEY, n int); CREATE TEMP TABLE own AS SELECT 7 AS n");
    run(client, "BEGIN; INSERT INTO t (n) TABLE own; SAVEPOINT a; ALTER TABLE t ADD m int");
    assert_eq!(run(client, "INSERT INTO t (n) VALUES (8); ROLLBACK TO a; COMMIT; TABLE t"), "1 7");
    run(client, "BEGIN; TRUNCATE t RESTART IDENTITY; INSERT INTO t (n) VALUES (9); COMMIT");
    assert_eq!(run(client, "SELECT currval('t_id_seq'); TABLE t"), "1 1 9");

    run(client, "BEGIN ISOLATION LEVEL SERIALIZABLE; TABLE t");
    run(observer, "UPDATE t SET n = 0");
    assert_fails(client, "UPDATE t SET n = n + 1; COMMIT", CONFLICT);
    assert_eq!(run(client, "ROLLBACK; SELECT n FROM t"), "0");

    run(
        client,
        "CREATE TABLE pages (body text); SET photondb.memory_limit = '4MB'; SET photondb.atomic = off",
    );
    run(
        client,
        "BEGIN; INSERT INTO pages SELECT repeat('x', 5000) || n FROM generate_series(1, 1000) n; COMMIT",
    );
    assert_eq!(run(observer, "SELECT count(*) FROM pages"), "1000");
    run(client, "DROP TABLE t, pages");
}

/// Unlike those of `admin`, the results of other users name the permissions that they need.
fn check_cursor(server: &Server, user: &str) {
    let admin = &mut connect(server);
    run(admin, &format!("CREATE USER {user} WITH PASSWORD 'a long secret' ROLE service"));
    run(admin, &format!("UPDATE system.users SET email = '{user}@example.com' WHERE user_id = '{user}'"));
    let client = &mut connect_as(server, user, "a long secret");
    run(client, "BEGIN ISOLATION LEVEL SERIALIZABLE");
    run(client, "DECLARE c CURSOR FOR SELECT id, repeat('x', 15000) FROM notes ORDER BY id");
    assert!(run(client, "MOVE 99 c; FETCH 1 c").starts_with("99 x"));
}

#[test]
#[ignore = "long run; needs the last release"]
fn no_index_converts_values_that_the_last_release_would_leave() {
    let directory = tempfile::tempdir().expect("a directory");
    let (founder, _) =
        Server::found_cluster(directory.path(), &earlier()).expect("a cluster with the earlier format");
    founder.stop("TERM").expect("it stops");
    let (server, _) = Server::found_cluster(directory.path(), &options(&PORT)).expect("a leader");
    run(&mut connect(&server), "CREATE TABLE t (id int PRIMARY KEY, day date, wanted text)");

    reql(&server, "r.table('t').indexCreate('fixed', row => row('day').eq('2030-01-31'))");
    let query = term("r.table('t').indexCreate('computed', row => row('day').eq(row('wanted')))");
    let answer = format!("{:?}", server.connect().expect("it connects").value(&query));
    assert!(answer.contains("until the upgrade"), "{answer}");
}
