//! Partitioned tables with the other features, and when their groups are missing. `failures` and `transactions` have the trials under load.

mod automatic;
mod backups;
mod claims;
mod comparison;
mod definitions;
mod derived;
mod feeds;
mod growth;
mod isolation;
mod restarts;
mod restoring;
mod single_writes;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use photondb_test_support::{Cluster, Server};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::reql::{Ask, ask, connect, eventually, photondb};

const FILL: &str = "r.table('t').insert(r.range(300).map(n => ({id: n, n: n.mod(10), at: [n, 1], text: n.mod(100).eq(7).branch('red fox', 'dog')})))";

struct Site {
    cluster: Cluster,
    folder: TempDir,
}

impl Site {
    /// Three servers, and a table `t` with 300 rows in three groups.
    fn start(replicas: usize) -> Self {
        Self::start_in(tempfile::tempdir().expect("a folder"), replicas, &[])
    }

    /// The same with further flags.
    fn start_in(folder: TempDir, replicas: usize, flags: &[&str]) -> Self {
        let flags = [&["--postgres-port=0", "--cluster-timeout-factor=3"], flags].concat();
        let cluster = Cluster::start(folder.path(), None, &flags, |_| {}).expect("a cluster");
        let site = Self { cluster, folder };
        run(
            site.server(1),
            &format!("r.tableCreate('t', {{shards: 3, replicas: {replicas}, partition: 'key'}})"),
        );
        run(site.server(2), FILL);
        site
    }

    fn server(&self, number: usize) -> &Server {
        self.cluster.members[number].server.as_ref().expect("it runs")
    }

    fn kill(&mut self, number: usize) {
        self.cluster.members[number].server.take().expect("it runs").kill().expect("killed");
    }

    fn sql(&self, number: usize) -> postgres::Client {
        let port = self.server(number).postgres_port().expect("SQL is on");
        postgres::Client::connect(
            &format!("host=127.0.0.1 port={port} user=admin dbname=test"),
            postgres::NoTls,
        )
        .expect("it connects")
    }

    /// A single server with a new backup.
    fn restored(&self, name: &str) -> Server {
        let backup = format!("{name}-backup");
        for command in
            [&["backup", "--into", &backup][..], &["restore", "--data-dir", name, &backup], &["check", name]]
        {
            photondb(self.folder.path(), self.server(1), command);
        }
        Server::start(&self.folder.path().join(name)).expect("it starts")
    }
}

/// Runs a query once, and waits as long as founding groups may take.
fn run(server: &Server, query: &str) -> Value {
    let value = connect(server).ask(query).expect(query);
    assert!(value["first_error"].is_null(), "{query}: {value}");
    value
}

/// The error of a query, or the first one of a write.
fn refusal(server: &Server, query: &str) -> String {
    connect(server).ask(query).map_or_else(
        |error| error.to_string(),
        |summary| summary["first_error"].as_str().unwrap_or_else(|| panic!("{query}: {summary}")).to_owned(),
    )
}

fn check_indexes(server: &Server) {
    run(server, "r.table('t').indexWait()");
    for (query, expected) in [
        ("count()", json!(300)),
        ("orderBy({index: r.desc('n')}).limit(3)('id')", json!([299, 289, 279])),
        ("getAll('fox', {index: 'words'})('id').orderBy(id => id)", json!([7, 107, 207])),
        ("getNearest([50.2, 1], {index: 'at', maxResults: 3})('doc')('id')", json!([50, 51, 49])),
    ] {
        assert_eq!(run(server, &format!("r.table('t').{query}")), expected, "{query}");
    }
}

#[test]
#[ignore = "long run"]
fn indexes_survive_moves_restarts_backups_and_dumps() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(1);
    for index in [
        "'n'",
        "'words', row => ({text: row('text')})",
        "'at', row => ({vector: row('at'), dimensions: 2, metric: 'l2'})",
    ] {
        run(site.server(2), &format!("r.table('t').indexCreate({index})"));
    }
    check_indexes(site.server(1));
    run(site.server(1), "r.table('t').reconfigure({shards: 2, replicas: 3}).do(_ => r.table('t').wait())");
    (0..3).for_each(|number| site.kill(number));
    site.cluster.members.iter_mut().for_each(|member| member.start().expect("it starts"));
    ask(&mut connect(site.server(1)), "r.table('t').wait()");
    check_indexes(site.server(2));
    check_indexes(&site.restored("single"));
    photondb(site.folder.path(), site.server(1), &["dump", "-f", "t.tar.gz"]);
    run(site.server(1), "r.tableDrop('t')");
    // The groups would wait some minutes for this increment.
    photondb(site.folder.path(), site.server(1), &["backup", "--into", "single-backup"]);
    let folders = |member: usize| {
        site.cluster.members[member].directory.join("groups").read_dir().map_or(0, Iterator::count)
    };
    eventually(|| (0..3).all(|member| folders(member) == 0).then_some(()).ok_or("the files stay".to_owned()));
    photondb(site.folder.path(), site.server(1), &["restore", "t.tar.gz"]);
    check_indexes(site.server(0));
    assert_eq!(run(site.server(0), "r.db('rethinkdb').table('groups').count()"), 2);
}

#[test]
#[ignore = "long run"]
fn a_missing_group_is_an_error_until_it_returns_or_is_given_up() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(1);
    // The hash is a part of the stored format.
    eventually(|| {
        let rows = run(site.server(1), "r.db('rethinkdb').table('groups').orderBy('shard')('rows')");
        if rows == json!([106, 91, 103]) { Ok(()) } else { Err(rows.to_string()) }
    });
    site.kill(2);
    for query in [
        "r.table('t').count()",
        "r.table('t')",
        "r.table('t', {readMode: 'outdated'}).sum('n')",
        "r.table('t').orderBy({index: 'id'}).limit(1)",
        "r.table('t').getAll(r.args(r.range(30).coerceTo('array')))",
        "r.table('t').changes()",
        "r.table('t').delete()",
    ] {
        let error = refusal(site.server(1), query);
        assert!(error.contains("not available"), "{query}: {error}");
    }
    assert!(site.sql(1).simple_query("SELECT count(*) FROM t").is_err());
    assert!((0..30).any(|id| connect(site.server(1)).ask(&format!("r.table('t').get({id})('id')")).is_ok()));
    site.cluster.members[2].start().expect("it starts");
    assert_eq!(ask(&mut connect(site.server(1)), "r.table('t').count()"), 300);

    site.kill(2);
    let repair = |mode| format!("r.table('t').reconfigure({{emergencyRepair: '{mode}'}})('repaired')");
    assert!(refusal(site.server(1), &repair("unsafe_rollback")).contains("no available replicas"));
    assert_eq!(ask(&mut connect(site.server(1)), &repair("unsafe_rollback_or_erase")), 1);
    let left = ask(&mut connect(site.server(1)), "r.table('t').count()");
    assert!((150..250).contains(&left.as_u64().expect("a count")), "{left}");

    // The server that returns has the only copy of the rows that were given up.
    site.cluster.members[2].start().expect("it starts");
    let kept = site.cluster.members[2].directory.join("groups/set-aside");
    eventually(|| {
        let mut folders = kept.read_dir().into_iter().flatten().flatten();
        let is_kept = folders.any(|folder| folder.path().join("data/data").exists());
        if is_kept { Ok(()) } else { Err("its replica is not set aside".to_owned()) }
    });
}

#[test]
fn transfers_keep_their_total_in_reads_backups_and_moves() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    let is_over = AtomicBool::new(false);
    let total = |server: &Server| ask(&mut connect(server), "r.table('t').sum('n')");
    let transfer = |server| {
        let mut client = site.sql(server);
        let mut commits = 0;
        while !is_over.load(Ordering::Relaxed) {
            let [from, to] = [0..20, 20..40].map(fastrand::u8);
            match client.batch_execute(&format!(
                "UPDATE t SET n = n - 1 WHERE id = {from}; UPDATE t SET n = n + 1 WHERE id = {to}"
            )) {
                Ok(()) => commits += 1,
                Err(error) => assert_eq!(error.code().map(|code| code.code()), Some("40001"), "{error:?}"),
            }
        }
        commits
    };
    let commits: u64 = thread::scope(|scope| {
        let clients = [0, 1, 2].map(|server| scope.spawn(move || transfer(server)));
        let checked = scope
            .spawn(|| {
                for shards in [2, 4] {
                    (0..60).for_each(|round| assert_eq!(total(site.server(round % 3)), 1350));
                    run(
                        site.server(0),
                        &format!("r.table('t').reconfigure({{shards: {shards}, replicas: 3}})"),
                    );
                    assert_eq!(total(&site.restored(&format!("with-{shards}"))), 1350);
                    ask(&mut connect(site.server(0)), "r.table('t').wait()");
                }
            })
            .join();
        is_over.store(true, Ordering::Relaxed);
        checked.expect("the total is kept");
        clients.into_iter().map(|client| client.join().expect("a client")).sum()
    });
    assert!(commits > 0);
    assert_eq!(run(site.server(1), "r.table('t').between(20, 40).sum('n')"), 90 + commits);
}

#[test]
#[ignore = "long run"]
fn what_needs_one_log_is_refused_and_changes_nothing() {
    let _turn = crate::cluster_turn();
    let site = Site::start(1);
    run(site.server(1), "r.tableCreate('expiring', {ttl: {field: 'at', seconds: 60}})");
    run(site.server(1), "r.table('expiring').config().update({change_log: {}})");
    let configs =
        || -> Value { run(site.server(1), "r.db('rethinkdb').table('table_config').orderBy('name')") };
    let before = configs();

    let statement =
        "CREATE TABLE events (id int PRIMARY KEY) WITH (type = 'stream', ttl_seconds = 5, partition = 'key')";
    let error = site.sql(1).batch_execute(statement).expect_err(statement);
    let error = error.as_db_error().expect(statement);
    assert!(error.code().code() == "0A000" && error.message().contains("across partitions"), "{error}");

    for query in [
        "r.table('expiring').reconfigure({shards: 2, replicas: 1, partition: 'key'})",
        "r.table('t').config().update({ttl: {field: 'expires'}, rollups: [{into: 'minutes', time: 'n', every: 60, fields: ['value']}]})",
    ] {
        let error = refusal(site.server(2), query);
        assert!(error.contains("across partitions"), "{query}: {error}");
    }
    assert_eq!(configs(), before);
}

#[test]
#[ignore = "long run"]
fn tags_keep_rows_off_other_servers() {
    let _turn = crate::cluster_turn();
    let site = Site::start(2);
    let server = site.server(1);
    run(
        server,
        "r.db('rethinkdb').table('server_config').update(s => ({tags: ['default', s('name').eq('ann').branch('us', 'eu')]}))",
    );
    let mut client = site.sql(1);
    client.batch_execute("CREATE USER TABLE notes (id int PRIMARY KEY, title text UNIQUE) WITH (partition = 'prefix', shards = 3, replicas = 2)").expect("a table");
    let groups = "r.db('rethinkdb').table('groups')";
    assert_eq!(run(server, &format!("{groups}.map(g => g('tables').count())")), json!([3, 3, 3]));
    run(server, "r.tableDrop('t')");
    run(server, "r.table('notes').reconfigure({shards: 3, replicas: {eu: 1}, primaryReplicaTag: 'eu'})");
    client.batch_execute("ALTER TABLE notes SET (shards = 2)").expect("it moves");
    let check = || {
        run(server, "r.db('test').wait()");
        let placed =
            run(server, &format!("{groups}.map(g => [g('replicas'), g('tables').count()]).orderBy(g => g)"));
        assert_eq!(placed, json!([[["bob"], 2], [["eve"], 2]]));
    };
    check();
    client
        .batch_execute("INSERT INTO notes VALUES (1, 'a'), (2, 'b'); DELETE FROM notes WHERE id = 2")
        .expect("written");
    let dumped = photondb(site.folder.path(), server, &["dump", "-f", "notes.tar.gz"]);
    client.batch_execute("DROP TABLE notes").expect("dropped");
    let restored = photondb(site.folder.path(), server, &["restore", "notes.tar.gz"]);
    let (counts, _) = dumped.trim_start_matches("Dumped").split_once(" to ").expect("a summary");
    assert!(restored.contains(counts), "{dumped}{restored}");
    check();
    assert_eq!(run(server, "r.table('notes-deleted-rows')('title')"), json!(["b"]));
    let duplicate = client.batch_execute("INSERT INTO notes VALUES (3, 'a')").expect_err("it is unique");
    assert_eq!(duplicate.code().map(|code| code.code()), Some("23505"));
    run(server, "r.table('notes').reconfigure({shards: 2, replicas: {eu: 2}, primaryReplicaTag: 'eu'})");
    let left = site.cluster.members[2].command(&["leave", "--yes"]).expect("it runs");
    assert!(String::from_utf8_lossy(&left.stderr).contains("No other server with the tags"), "{left:?}");
}
