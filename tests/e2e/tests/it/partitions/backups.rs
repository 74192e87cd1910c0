//! A continuous backup of a cluster with partitions, restored to moments between its writes.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

use photondb_test_support::Server;
use serde_json::{Value, json};

use super::{Site, refusal, run};
use crate::reql::{ask, connect, photondb};

/// Commits are stamped to the millisecond, by the same clock on all servers here.
const MARGIN: Duration = Duration::from_millis(20);

/// The rows that only the test itself writes.
const MARKS: &str = "r.table('t').between(1000, r.maxval).orderBy('id')";

/// A moment, and the marks that were stored then.
fn moment(server: &Server) -> (String, Value) {
    let marks = ask(&mut connect(server), MARKS);
    thread::sleep(MARGIN);
    let time = ask(&mut connect(server), "r.now().toISO8601()");
    thread::sleep(MARGIN);
    (time.as_str().expect("a time").to_owned(), marks)
}

fn mark(server: &Server, id: u32) {
    ask(
        &mut connect(server),
        &format!("r.table('t').insert({{id: {id}, n: 0, code: {id}}}, {{conflict: 'replace'}})"),
    );
}

fn transfer(mut client: postgres::Client, is_over: &AtomicBool) {
    while !is_over.load(Ordering::Relaxed) {
        let [from, to] = [0..20, 20..40].map(fastrand::u8);
        let statements = format!(
            "UPDATE t SET n = n - 2 WHERE id = {from}; UPDATE t SET n = n + 1 WHERE id = {to}; UPDATE vault SET n = n + 1"
        );
        // Moves and the failover may fail it. The total must hold in any case.
        drop(client.batch_execute(&statements));
    }
}

#[test]
#[ignore = "long run"]
fn any_moment_is_restored_without_half_a_transaction() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let flag = format!("--backup-to={}", folder.path().join("backups").display());
    let mut site = Site::start_in(folder, 3, &[&flag]);
    mark(site.server(1), 999);
    for statement in [
        "CREATE TABLE vault (id int PRIMARY KEY, n int)",
        "INSERT INTO vault VALUES (1, 0)",
        "CREATE UNIQUE INDEX ON t (code)",
    ] {
        site.sql(1).batch_execute(statement).expect(statement);
    }

    let leader = site.cluster.leader().expect("a leader");
    let other = (leader + 1) % 3;
    let is_over = AtomicBool::new(false);
    let client = site.sql(other);
    let mut moments = Vec::new();
    thread::scope(|scope| {
        scope.spawn(|| transfer(client, &is_over));
        mark(site.server(other), 1000);
        moments.push(moment(site.server(other)));

        run(site.server(other), "r.table('t').reconfigure({shards: 2, replicas: 3})");
        mark(site.server(other), 1001);
        moments.push(moment(site.server(other)));

        ask(&mut connect(site.server(other)), "r.table('t').wait()");
        site.kill(leader);
        mark(site.server(other), 1002);
        moments.push(moment(site.server(other)));
        is_over.store(true, Ordering::Relaxed);
    });

    // The usual reason for a restore.
    ask(&mut connect(site.server(other)), "r.tableDrop('t')");
    photondb(site.folder.path(), site.server(other), &["backup", "mark", "dropped"]);

    for (number, (time, marks)) in moments.iter().enumerate() {
        let name = format!("restored{number}");
        for command in [&["restore", "backups", "--data-dir", &name, "--to", time][..], &["check", &name]] {
            photondb(site.folder.path(), site.server(other), command);
        }

        let restored = Server::start(&site.folder.path().join(name)).expect("it starts");
        assert_eq!(run(&restored, "r.table('t').indexStatus()('ready')"), json!([true]));
        assert_eq!(&run(&restored, MARKS), marks, "at {time}");
        assert_eq!(run(&restored, "r.table('t').sum('n').add(r.table('vault').sum('n'))"), 1350, "at {time}");
        assert!(refusal(&restored, "r.table('t').insert({id: 5000, code: 1000})").contains("nique"));
    }
}
