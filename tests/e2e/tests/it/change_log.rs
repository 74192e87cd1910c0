//! Readers of a change log receive each change once, or an error.

use std::process::Command;
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Process, Server, server_binary};
use serde_json::{Value, json};

use crate::reql::{Ask, ask, connect, term_of};

const PATIENCE: Duration = Duration::from_secs(180);
const TABLE: &str = "r.table('t')";

fn create(server: &Server) -> Connection {
    let mut connection = connect(server);
    ask(&mut connection, "r.tableCreate('t')");
    ask(&mut connection, "r.table('t').config().update({change_log: {}})");
    connection
}

/// Reads until the feed has caught up. Returns the changes and the position, or the error.
fn read(server: &Server, source: &str, since: &str) -> Result<(Vec<Value>, String), String> {
    let mut connection = connect(server);
    let feed = term_of(&format!("{source}.changes({{includeInitial: {{since: '{since}'}}}})"));
    let token = connection.send(&format!("[1,{feed},{{}}]")).expect("sent");
    let mut rows = Vec::new();
    loop {
        let response = connection.receive(token, PATIENCE).expect("a response");
        if response.is_error() {
            return Err(response.message().to_owned());
        }
        rows.extend(response.rows);
        if let Some(ready) = rows.pop_if(|row| row["state"] == "ready") {
            assert_eq!(rows.remove(0), json!({"state": "log"}));
            return Ok((rows, ready["position"].as_str().expect("a position").to_owned()));
        }
        connection.send_continue(token).expect("sent");
    }
}

fn wait_until(what: &str, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < end, "{what}");
        sleep(Duration::from_millis(50));
    }
}

/// Eight clients insert rows and increment one counter until the server is killed. Returns how many increments were acknowledged.
fn write_until_killed(server: Server) -> usize {
    let count =
        |connection: &mut Connection| ask(connection, "r.table('t').get(0)('n')").as_u64().expect("a number");
    let mut observer = connect(&server);
    let goal = count(&mut observer) + 100;
    scope(|threads| {
        let writers = [(); 8].map(|()| {
            let mut connection = connect(&server);
            let increment = "r.table('t').insert({}).do(_ => r.table('t').get(0).update(row => ({n: row('n').add(1)})))('replaced')";
            threads.spawn(move || {
                std::iter::from_fn(|| connection.ask(increment).ok()).filter(|done| *done == 1).count()
            })
        });
        wait_until("the writes proceed", || {
            count(&mut observer) >= goal || writers.iter().all(|writer| writer.is_finished())
        });
        server.kill().expect("it is killed");
        writers.into_iter().map(|writer| writer.join().expect("a writer")).sum()
    })
}

fn assert_counts_up(changes: &[Value], server: &Server, acknowledged: usize) {
    let last = ask(&mut connect(server), "r.table('t').get(0)('n')").as_u64().expect("a number");
    let seen: Vec<_> = changes.iter().filter_map(|change| change["new_val"]["n"].as_u64()).collect();
    assert_eq!(seen, (0..=last).collect::<Vec<_>>());
    let inserts = changes.iter().filter(|change| change["old_val"].is_null()).count();
    assert_eq!(ask(&mut connect(server), "r.table('t').count()"), inserts);
    assert!(last >= acknowledged as u64);
}

#[test]
fn a_reader_resumes_after_crashes() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut server = Server::start(folder.path()).expect("it starts");
    ask(&mut create(&server), "r.table('t').insert({id: 0, n: 0})");
    let (mut changes, mut position) = read(&server, TABLE, "snapshot").expect("a snapshot");
    let mut acknowledged = 0;
    for _ in 0..3 {
        acknowledged += write_until_killed(server);
        server = Server::start(folder.path()).expect("it starts");
        let (more, next) = read(&server, TABLE, &position).expect("it resumes");
        changes.extend(more);
        position = next;
        assert_counts_up(&changes, &server, acknowledged);
    }
}

#[test]
#[ignore = "long run"]
fn the_command_prints_each_change_once_through_a_failover() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("a cluster");
    let first = cluster.leader().expect("a leader");
    let [leader, follower, other] =
        [0, 1, 2].map(|step| cluster.members[(first + step) % 3].server.take().expect("it runs"));
    ask(&mut create(&follower), "r.table('t').insert({id: 0, n: 0})");
    let (_, position) = read(&leader, TABLE, "now").expect("a position");
    let path = folder.path().join("printed");
    let mut command = Command::new(server_binary());
    command.args([
        "changes",
        "test.t",
        "--since",
        "earliest",
        "-c",
        &format!("localhost:{}", follower.port()),
    ]);
    let _reader =
        Process::spawn(command.stdout(std::fs::File::create(&path).expect("a file"))).expect("it starts");
    let acknowledged = write_until_killed(leader);
    ask(&mut connect(&other), "r.table('t').insert({id: 'end'}, {conflict: 'replace'})");
    let printed = || std::fs::read_to_string(&path).expect("the output");
    wait_until("the last change is printed", || printed().contains("\"end\"") && printed().ends_with('\n'));
    let changes: Vec<Value> = printed().lines().map(|line| line.parse().expect("JSON")).collect();
    assert_counts_up(&changes, &other, acknowledged);
    assert_eq!(read(&other, TABLE, &position).expect("it resumes at another server").0, changes[1..]);
}

#[test]
fn selections_receive_their_part_of_each_commit() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    let mut connection = create(&server);
    for step in [
        "indexCreate('k')",
        "indexWait()",
        "insert([{id: 1, k: 1}, {id: 2, k: 1}, {id: 3, k: 2}])",
        "get(1).update({k: 2})",
    ] {
        ask(&mut connection, &format!("{TABLE}.{step}"));
    }
    let leaves = json!([[null, 1, false], [null, 2, true], [1, null, true]]);
    for (selection, expected) in [
        ("get(1)", &json!([[null, 1, true], [1, 1, true]])),
        ("between(2, 4)", &json!([[null, 2, false], [null, 3, true]])),
        ("getAll(1, {index: 'k'})", &leaves),
        ("filter({k: 1})", &leaves),
    ] {
        let (changes, _) = read(&server, &format!("{TABLE}.{selection}"), "earliest").expect("changes");
        let keys = changes.iter().map(|row| json!([row["old_val"]["id"], row["new_val"]["id"], row["last"]]));
        assert_eq!(&keys.collect::<Value>(), expected, "{selection}");
    }
    for source in [
        "r.table('t').orderBy({index: 'id'}).limit(1)",
        "r.table('t').count()",
        "r.db('rethinkdb').table('jobs')",
    ] {
        assert!(read(&server, source, "now").is_err(), "{source}");
    }
    assert!(read(&server, TABLE, "yesterday").expect_err("no start").contains("since"));
}

#[test]
fn a_position_that_has_left_the_log_is_an_error() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    let mut connection = create(&server);
    let now = || read(&server, TABLE, "now").expect("a position").1;
    let is_lost = |since: &str| {
        read(&server, TABLE, since).is_err_and(|error| error.starts_with("The position is lost"))
    };
    for limit in ["keep_bytes: 500", "keep_seconds: 0.1"] {
        let before = now();
        ask(&mut connection, "r.table('t').insert(r.range(100).map(n => ({n: n})))");
        let after = now();
        ask(&mut connection, &format!("{TABLE}.config().update({{change_log: r.literal({{{limit}}})}})"));
        wait_until(limit, || is_lost(&before));
        // A reader that has caught up stays valid, however long the table is idle.
        assert_eq!(read(&server, TABLE, &after), Ok((Vec::new(), after)));
        ask(&mut connection, "r.table('t').config().update({change_log: r.literal({})})");
    }
    let before = now();
    for setting in ["null", "{}"] {
        ask(&mut connection, &format!("{TABLE}.config().update({{change_log: {setting}}})"));
        assert!(is_lost(&before), "{setting}");
    }
}
