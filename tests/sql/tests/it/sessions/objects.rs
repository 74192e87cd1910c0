//! Sequences, temporary tables and emptied tables: with other users, with ReQL, after crashes and in a cluster.

use std::io::Write;
use std::time::Duration;

use photondb_sql::PhotonDb;
use photondb_test_support::{Cluster, Server};

use super::{ACCOUNTS, assert_fails, connect, connect_as, options, reql, run, wait_until};

const PORT: [&str; 2] = ["--postgres-port", "0"];
const TEMPORARY_SCHEMAS: &str =
    "r.db('rethinkdb').table('db_config').count(row => row('name').match('^pg_temp').ne(null))";

#[test]
fn a_crash_keeps_sequences_and_drops_temporary_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let start = || Server::start_with(&directory.path().join("data"), &options(&PORT)).expect("a server");
    let server = start();
    let mut client = connect(&server);
    run(
        &mut client,
        "CREATE TEMP TABLE notes (id int); CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY (START 5000))",
    );
    assert_eq!(run(&mut client, "SELECT nextval('t_id_seq'), setval('t_id_seq', 7)"), "5000 7");
    assert_eq!(reql(&server, TEMPORARY_SCHEMAS), "1");
    server.kill().expect("it ends");
    let server = start();
    assert_eq!(reql(&server, TEMPORARY_SCHEMAS), "0");
    reql(&server, "r.table('t').insert({})");
    assert_eq!(run(&mut connect(&server), "SELECT id, nextval('t_id_seq') FROM t"), "8 9");
}

#[test]
fn sequences_and_temporary_tables_need_permissions() {
    let database =
        PhotonDb::start_with(options(&["--restricted-cursors", "1", "--restricted-time-ms", "120000"]));
    let server = &database.server;
    let admin = &mut database.connect();
    run(admin, ACCOUNTS);
    reql(server, "r.db('rethinkdb').table('users').insert({id: 'ann', password: false})");
    reql(server, "r.grant('ann', {read: true})");
    reql(
        server,
        "r.db('rethinkdb').table('users').insert({id: 'bob', password: 'a long secret', role: 'user'})",
    );
    reql(server, "r.table('transfers').config().update({rules: {owner: 'owner'}})");
    let mut ann = connect_as(server, "ann", "");
    let [mut bob, mut bob_again] = [(); 2].map(|()| connect_as(server, "bob", "a long secret"));
    for statement in [
        "SELECT nextval('transfers_id_seq')",
        "SELECT setval('transfers_id_seq', 9)",
        "CREATE TEMP TABLE notes AS SELECT 1",
    ] {
        assert_fails(&mut ann, statement, "42501");
        assert_fails(&mut bob, statement, "42501");
    }
    let open = "BEGIN; INSERT INTO transfers (source) VALUES (1)";
    run(&mut bob, open);
    assert!(format!("{:?}", bob_again.batch_execute(open)).contains("at most 1 open cursors"));

    reql(server, "r.db('test').grant('ann', {write: true})");
    assert_eq!(run(&mut ann, "SELECT setval('transfers_id_seq', 9)"), "9");
    assert_fails(&mut ann, "ALTER SEQUENCE transfers_id_seq RESTART", "42501");
    assert_eq!(run(&mut ann, "CREATE TEMP TABLE notes AS SELECT 1; TABLE notes"), "1");
    let schema = run(&mut ann, "SELECT pg_my_temp_schema()::regnamespace");
    assert_fails(admin, &format!("TABLE {schema}.notes"), "42P01");
    assert_fails(admin, &format!("DROP TABLE {schema}.notes"), "42501");
    assert_eq!(run(admin, "SELECT * FROM pg_tables WHERE tablename = 'notes'"), "");
    assert_eq!(reql(server, "r.dbList()"), r#"["rethinkdb","test"]"#);
    drop(ann);
    wait_until(|| reql(server, TEMPORARY_SCHEMAS) == "0");
}

#[test]
fn feeds_see_the_rows_that_truncate_deletes() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TABLE t (id int PRIMARY KEY, body text); CREATE TABLE u (id int REFERENCES t)");
    run(client, "INSERT INTO t VALUES (1); INSERT INTO u VALUES (1)");
    let timeout = Duration::from_secs(120);
    let mut feed = database.server.connect().expect("a connection");
    let token = feed.send(r#"[1,[152,[[15,["t"]]]],{}]"#).expect("a query");
    feed.receive(token, timeout).expect("a feed");
    run(client, "TRUNCATE t CASCADE");
    feed.send_continue(token).expect("a request");
    let change = &feed.receive(token, timeout).expect("a change").rows[0];
    assert!(change["old_val"]["id"] == 1 && change["new_val"].is_null(), "{change}");
    assert_eq!(run(client, "TABLE t; TABLE u"), "");

    let id = || reql(&database.server, "r.table('t').config()('id')");
    let before = id();
    run(client, "INSERT INTO t SELECT n, repeat('x', 10000) FROM generate_series(1, 2000) n");
    run(client, "SET photondb.memory_limit = '1MB'; TRUNCATE t, u");
    assert_eq!(run(client, "TABLE t"), "");
    assert_ne!(id(), before, "a table that exceeds a transaction is replaced");
}

#[test]
fn copies_use_the_zone_and_incomplete_views_fail() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TABLE t (id serial, kind int, n numeric(12,2), at timestamp DEFAULT now())");
    run(client, "SET TIME ZONE 'Asia/Tokyo'; BEGIN");
    let mut copy = client.copy_in("COPY t (kind) FROM STDIN").expect("a copy");
    copy.write_all(b"1\n").expect("a row");
    copy.finish().expect("its end");
    assert_eq!(run(client, "SELECT at = localtimestamp, lastval() FROM t; COMMIT"), "t 1");

    run(client, "CREATE MATERIALIZED VIEW m WITH (live = true) AS SELECT kind, sum(n) FROM t GROUP BY kind");
    run(client, "INSERT INTO t (kind, n) SELECT 2, 9999999999 FROM generate_series(1, 1001)");
    for statement in ["REFRESH MATERIALIZED VIEW m", "TABLE m", "CREATE TABLE u AS SELECT * FROM m"] {
        assert_fails(client, statement, "22003");
    }
    assert_eq!(run(client, "DELETE FROM t WHERE kind = 2; REFRESH MATERIALIZED VIEW m; TABLE m"), "1 NULL");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn a_follower_rewrites_shards_and_uses_sequences_and_temporary_tables() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut cluster = Cluster::start(directory.path(), None, &PORT, |_| {}).expect("a cluster");
    let position = cluster.leader().expect("a leader");
    let [leader, follower, other] =
        [0, 1, 2].map(|step| cluster.members[(position + step) % 3].server.take().expect("it runs"));
    let client = &mut connect(&follower);
    run(client, "CREATE TABLE t (id serial PRIMARY KEY, code int UNIQUE, filler text)");
    run(client, "INSERT INTO t SELECT n, -n, repeat('x', 200) FROM generate_series(1, 600) n");
    assert_eq!(run(client, "SELECT setval('t_id_seq', max(id)) FROM t"), "600");
    reql(&leader, "r.table('t').reconfigure({shards: 3, replicas: 1}).do(_ => r.table('t').wait())");
    let is_spread = || reql(&leader, "r.db('rethinkdb').table('replication').sum('shards')") == "3";
    wait_until(is_spread);
    run(client, "ALTER TABLE t ADD n int DEFAULT 2, ALTER code TYPE text");
    assert_eq!(reql(&leader, "r.table('t').info()('doc_count_estimates').count(rows => rows.gt(100))"), "3");
    wait_until(is_spread);
    for server in [&leader, &follower, &other] {
        let query = "SELECT sum(n), sum(length(filler)) FROM t; SELECT id FROM t WHERE code = '-599'";
        assert_eq!(run(&mut connect(server), query), "1200 120000 599");
    }
    run(client, "INSERT INTO t DEFAULT VALUES");
    assert_eq!(run(client, "SELECT lastval()"), "601");
    assert_fails(client, "BEGIN; TRUNCATE t; DROP TABLE absent", "42P01");
    assert_eq!(run(client, "ROLLBACK; SELECT count(*) FROM t"), "601");
    run(client, "BEGIN; DELETE FROM t WHERE id = 1; CREATE TEMP TABLE t (id int); INSERT INTO t VALUES (1)");
    assert_eq!(run(client, "CREATE INDEX ON t (id); DISCARD TEMP; ROLLBACK; SELECT count(*) FROM t"), "601");
    run(client, "DISCARD TEMP");
    assert_eq!(run(client, "TRUNCATE t; TABLE t"), "");

    assert_eq!(run(&mut connect(&other), "SELECT 1 INTO TEMP t; TABLE t"), "1");
    wait_until(|| reql(&leader, TEMPORARY_SCHEMAS) == "0");
    run(
        client,
        "CREATE MATERIALIZED VIEW m WITH (live = true) AS SELECT n, count(*) FROM t GROUP BY n; TABLE m",
    );
    run(client, "DROP TABLE t CASCADE; CREATE TABLE t (id serial); SELECT setval('t_id_seq', 70)");
    run(client, "CREATE TEMP TABLE t (id int)");
    let mut observer = connect(&other);
    leader.kill().expect("the leader ends");
    wait_until(|| observer.batch_execute("CREATE TABLE IF NOT EXISTS u (id int)").is_ok());
    assert_fails(client, "DELETE FROM t", "55000");
    assert_eq!(run(client, "SELECT nextval('t_id_seq')"), "71");
}
