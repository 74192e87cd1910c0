//! Servers that restart: under open cursors, and from old snapshots of their directories.

use std::fs;
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{Connection, kind};
use serde_json::{Value, json};

use super::{Site, refusal, run};
use crate::reql::{ask, connect, eventually, term_of};

const PATIENCE: Duration = Duration::from_secs(60);
/// Each has one row of each document. The groups have more than their first pages.
const READS: [&str; 5] = [
    "r.table('t').orderBy({index: 'id'})('id')",
    "r.table('t').orderBy({index: r.desc('id')})('id')",
    "r.table('t').orderBy({index: r.desc('n')})('id')",
    "r.table('t').getAll(r.args(r.range(10).coerceTo('array')), {index: 'n'})('id')",
    "r.table('t', {readMode: 'outdated'})('id')",
];

fn restart(site: &mut Site, number: usize, while_stopped: impl FnOnce(&Site)) {
    site.cluster.members[number].server.take().expect("it runs").stop("TERM").expect("it stops");
    while_stopped(site);
    site.cluster.members[number].start().expect("it starts");
}

/// Returns the token of a cursor, and its first rows.
fn open_cursor(connection: &mut Connection, read: &str) -> (u64, Vec<Value>) {
    let token = connection.send(&format!(r#"[1,{},{{"max_batch_rows":20}}]"#, term_of(read))).expect("sent");
    let response = connection.receive(token, PATIENCE).expect("an answer");
    assert_eq!(response.kind, kind::PARTIAL, "{read}: {response:?}");
    (token, response.rows)
}

#[test]
#[ignore = "long run"]
fn cursors_continue_when_another_server_restarts() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(3);
    run(site.server(0), "r.table('t').insert(r.range(300, 900).map(n => ({id: n, n: n.mod(10)})))");
    run(site.server(0), "r.table('t').indexCreate('n').do(_ => r.table('t').indexWait())");

    // A cursor ends with the server that runs its query.
    let own = site.cluster.leader().expect("a leader");
    let other = eventually(|| {
        let leaders = run(site.server(own), "r.db('rethinkdb').table('groups')('leader')");
        let names = leaders.as_array().expect("names");
        let leads = |number: usize| names.contains(&json!(site.cluster.members[number].name));
        (0..3).find(|number| *number != own && leads(*number)).ok_or_else(|| leaders.to_string())
    });

    let expected = READS.map(|read| run(site.server(own), read));
    let mut connection = connect(site.server(own));
    let cursors = READS.map(|read| open_cursor(&mut connection, read));
    restart(&mut site, other, |_| ());

    for ((token, mut rows), expected) in cursors.into_iter().zip(expected) {
        loop {
            connection.send_continue(token).expect("sent");
            let response = connection.receive(token, PATIENCE).expect("an answer");
            assert!(!response.is_error(), "{}", response.message());
            rows.extend(response.rows);
            if response.kind != kind::PARTIAL {
                break;
            }
        }
        assert_eq!(Value::Array(rows), expected);
    }
}

#[test]
#[ignore = "long run"]
fn the_only_replica_does_not_serve_an_old_snapshot_before_a_repair() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(1);
    let directory = site.cluster.members[2].directory.clone();
    let snapshot = site.folder.path().join("snapshot");
    restart(&mut site, 2, |_| {
        let copied = Command::new("cp").arg("-a").args([&directory, &snapshot]).status();
        assert!(copied.expect("it runs").success());
    });
    ask(&mut connect(site.server(1)), "r.table('t').wait()");
    run(site.server(1), "r.table('t').insert(r.range(300, 600).map(n => ({id: n})))");

    // The witnesses restart, too.
    for member in site.cluster.members.iter_mut().rev() {
        member.server.take().expect("it runs").stop("TERM").expect("it stops");
    }
    fs::remove_dir_all(&directory).expect("removed");
    fs::rename(&snapshot, &directory).expect("renamed");
    site.cluster.members.iter_mut().for_each(|member| member.start().expect("it starts"));
    let halted = "r.db('rethinkdb').table('current_issues').filter({type: 'restored_replica'}).count()";
    let wait_for_issues = |count: u64| {
        eventually(|| {
            let found = ask(&mut connect(site.server(1)), halted);
            if found == count { Ok(()) } else { Err(format!("{found} issues instead of {count}")) }
        })
    };
    wait_for_issues(1);
    assert!(
        refusal(site.server(2), "r.table('t', {readMode: 'outdated'}).count()").contains("not available")
    );

    run(site.server(1), "r.table('t').reconfigure({emergencyRepair: 'unsafe_rollback'})");
    assert_eq!(ask(&mut connect(site.server(1)), "r.table('t').between(0, 300).count()"), 300);
    wait_for_issues(0);
}
