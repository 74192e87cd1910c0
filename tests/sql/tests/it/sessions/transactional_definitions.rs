//! A migration takes effect together with its row in the table of versions, or not at all.

use std::thread::scope;

use photondb_sql::PhotonDb;
use photondb_test_support::Server;
use postgres::Client;

use super::{connect, options, reql, run, try_run, wait_until};

const TABLES: &str = "CREATE TABLE versions (n int PRIMARY KEY); INSERT INTO versions VALUES (0);
    CREATE TABLE t (id int PRIMARY KEY, c0 int, steps int DEFAULT 0); INSERT INTO t SELECT n, n FROM generate_series(1, 50) n;
    CREATE TABLE log0 (n int REFERENCES t); CREATE TYPE step AS ENUM ('0')";

/// Changes tables in place and by a copy, and creates and drops one.
fn migration(to: usize) -> String {
    let from = to - 1;
    format!(
        "BEGIN; ALTER TABLE t RENAME c{from} TO c{to}; CREATE TABLE log{to} (n int REFERENCES t); INSERT INTO log{to} VALUES (1);
        DROP TABLE log{from}; ALTER TABLE t ALTER steps TYPE int USING steps + 1; CREATE INDEX i{to} ON t (c{to});
        DROP INDEX IF EXISTS i{from}; ALTER TYPE step ADD VALUE '{to}'; INSERT INTO versions VALUES ({to})"
    )
}

/// Checks that everything belongs to the newest version, and returns that.
#[track_caller]
fn whole_version(client: &mut Client) -> usize {
    let version: usize = run(client, "SELECT max(n) FROM versions").parse().expect("a number");
    let facts = format!(
        "SELECT sum(c{version}), min(steps), max(steps), enum_last(NULL::step) FROM t;
        SELECT tablename FROM pg_tables WHERE tablename LIKE 'log%'"
    );
    assert_eq!(run(client, &facts), format!("1275 {version} {version} {version} log{version}"));
    version
}

/// Migrates from a version on until the server is gone, and returns the last one that it has acknowledged.
fn migrate(mut client: Client, version: usize) -> usize {
    let fails = |next: &usize| try_run(&mut client, &format!("{}; COMMIT", migration(*next))).is_err();
    (version + 1..).find(fails).expect("an error") - 1
}

/// Kills a server at a random moment of the migrations that a client runs.
fn interrupt(client: Client, observer: &mut Client, server: Server) -> usize {
    let version = whole_version(observer);
    scope(|scope| {
        let migrations = scope.spawn(move || migrate(client, version));
        wait_until(|| run(observer, "SELECT max(n) FROM versions") != version.to_string());
        std::thread::sleep(std::time::Duration::from_millis(fastrand::u64(..150)));
        server.kill().expect("it ends");
        migrations.join().expect("no panic")
    })
}

#[test]
fn others_see_nothing_before_the_commit() {
    let database = PhotonDb::start();
    let [mut client, mut other] = [(); 2].map(|()| database.connect());
    run(&mut client, TABLES);
    let tables = || {
        reql(
            &database.server,
            "r.db('rethinkdb').table('table_config').orderBy('name')('name').coerceTo('array')",
        )
    };
    let before = tables();
    for end in ["ROLLBACK", "COMMIT"] {
        run(&mut client, &migration(1));
        assert_eq!((whole_version(&mut client), whole_version(&mut other)), (1, 0));
        assert_eq!(tables(), before);
        run(&mut client, end);
    }
    assert_eq!(whole_version(&mut other), 1);
}

#[test]
fn a_kill_leaves_a_whole_version() {
    let directory = tempfile::tempdir().expect("a directory");
    let start =
        || Server::start_with(directory.path(), &options(&["--postgres-port", "0"])).expect("a server");
    let mut server = start();
    run(&mut connect(&server), TABLES);
    for _ in 0..photondb_sample::size(4, 100, "kills") {
        let acknowledged = interrupt(connect(&server), &mut connect(&server), server);
        server = start();
        assert!((acknowledged..=acknowledged + 1).contains(&whole_version(&mut connect(&server))));
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_failover_leaves_a_whole_version() {
    let (_cluster, [leader, follower, other]) = super::cluster::start_three();
    run(&mut connect(&follower), TABLES);
    let acknowledged = interrupt(connect(&follower), &mut connect(&leader), leader);
    let client = &mut connect(&other);
    wait_until(|| try_run(client, "DELETE FROM versions WHERE n < 0").is_ok());
    let version = whole_version(client);
    assert!(version >= acknowledged);
    run(client, &format!("{}; COMMIT", migration(version + 1)));
    assert_eq!(whole_version(&mut connect(&follower)), version + 1);
}
