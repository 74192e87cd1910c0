//! Partitioned tables while their servers come and go.

use std::fs;
use std::process::Command;
use std::time::Duration;

use photondb_base::GroupId;
use photondb_datum::Datum;
use photondb_datum::key::encode_long_primary;
use photondb_table::{PartitionBy, PartitionLayout};
use tempfile::TempDir;

use super::group_tools::command;
use super::shards::{ask, run};
use super::{PATIENCE, PROGRAM, Server, cluster, term, tool, try_request, wait, wait_for_line};

fn wait_until_caught_up(server: &Server) {
    let output = tool(server, &["wait", "--timeout", "120"]);
    assert!(output.status.success(), "{output:?}");
}

fn is_healthy(server: &Server) -> bool {
    let port = wait_for_line(server, "HTTP connections on port ").parse().expect("a port");
    try_request(port, "GET /health/ready", "Accept: */*", "").starts_with("HTTP/1.1 200")
}

fn kill_and_forget_log(server: &mut Server) {
    server.kill();
    fs::remove_file(server.directory.with_extension("log")).expect("removed");
}

#[test]
#[ignore = "long run; needs a cluster"]
fn another_server_may_fail_once_a_replacement_is_ready() {
    let folder = TempDir::new().expect("a folder");
    let [ann, mut bob, mut eve] = cluster(folder.path());
    run(&ann, "r.tableCreate('ticks', {partition: 'key', shards: 2, replicas: 3})");
    run(&ann, "r.table('ticks').wait()");
    let insert = "r.table('ticks').insert(r.range(2000).map(n => ({n: n})))('inserted')";
    run(&ann, insert);

    kill_and_forget_log(&mut eve);
    fs::remove_dir_all(&eve.directory).expect("removed");
    eve.join(&ann);
    wait("any of the probes", || {
        let succeeds = |arguments: &[&str]| tool(&eve, arguments).status.success();
        (is_healthy(&eve) || succeeds(&["ready"]) || succeeds(&["wait", "--timeout", "0"])).then_some(())
    });
    kill_and_forget_log(&mut bob);
    assert_eq!(run(&ann, "r.table('ticks').count()"), "2000");
    assert_eq!(run(&ann, insert), "2000");

    // An outdated read shows what the server has itself.
    let count = run(&ann, "r.table('ticks').count()");
    bob.start(&[]);
    wait("the probe", || is_healthy(&bob).then_some(()));
    assert_eq!(ask(&bob, "r.table('ticks', {readMode: 'outdated'}).count()"), Ok(count));
}

#[test]
#[ignore = "long run; needs a cluster"]
fn group_without_a_quorum_blocks_neither_a_start_nor_the_feeds_of_other_keys() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    let shards =
        "[{primary_replica: 'ann', replicas: ['ann']}, {primary_replica: 'eve', replicas: ['bob', 'eve']}]";
    run(&servers[0], &format!("r.table('scores').config().update({{partition: 'key', shards: {shards}}})"));
    run(&servers[0], "r.table('scores').wait()");

    servers.iter_mut().for_each(Server::kill);
    let [ann, bob, _] = &mut servers;
    ann.start(&[]);
    bob.start(&[]);
    wait_until_caught_up(ann);
    wait_until_caught_up(bob);

    let layout =
        PartitionLayout { by: PartitionBy::Key, first: GroupId(0), count: 2, version: 0, arrival: None };
    let is_at_ann =
        |id: &u32| layout.group_of(&encode_long_primary(&Datum::from(*id)).expect("a key")) == layout.first;
    let id = (0..100).find(is_at_ann).expect("a key of the first group");
    for (points, selection) in (0_u32..).zip(["get", "getAll"]) {
        let mut connection = bob.connect().expect("a connection");
        connection.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        let write = |points| {
            run(ann, &format!("r.table('scores').get({id}).replace({{id: {id}, points: {points}}})"))
        };
        write(points);

        let query = format!(
            "r.table('scores').{selection}({id}).changes({{includeInitial: true}})('new_val')('points')"
        );
        let feed = connection.cursor(&term(&query).start()).expect("a feed");
        write(points + 10);
        let received: Vec<_> = feed.take(2).map(|row| row.expect("a change")).collect();
        assert_eq!(received, [points, points + 10].map(Datum::from));
    }
}

#[test]
#[ignore = "long run; needs a cluster"]
fn rebalance_gives_partitions_to_a_new_server() {
    let folder = TempDir::new().expect("a folder");
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| Server::new(folder.path(), name));
    ann.start(&["--automatic-sharding=false"]);
    for table in ["orders", "items"] {
        run(&ann, &format!("r.tableCreate('{table}', {{partition: 'key', shards: 2, replicas: 1}})"));
        run(&ann, &format!("r.table('{table}').insert(r.range(50).map(id => ({{id: id}})))"));
    }
    let groups = |field: &str| run(&ann, &format!("r.db('rethinkdb').table('groups')('{field}').distinct()"));
    let ids = groups("id");
    let rebalance = || run(&ann, "r.table('orders').rebalance()('rebalanced')");
    assert_eq!(rebalance(), "0");

    bob.join(&ann);
    wait_until_caught_up(&bob);
    assert_eq!(rebalance(), "1");
    wait("a group on each server", || (groups("leader") == r#"["ann","bob"]"#).then_some(()));
    assert_eq!(groups("id"), ids, "no table was copied");
    assert_eq!(run(&bob, "[r.table('orders').count(), r.table('items').count()]"), "[50,50]");
    assert_eq!(rebalance(), "0");

    run(&ann, "r.tableCreate('plain')");
    let warnings = |options: &str| {
        run(&ann, &format!("r.table('plain').reconfigure({{{options}}})('warnings').default([])"))
    };
    assert!(
        warnings("shards: 2, replicas: 1, partition: null").contains("Every server stores the whole table")
    );
    assert_eq!(warnings("shards: 2, replicas: 1"), "[]");
}

#[test]
#[ignore = "needs a cluster"]
fn an_increment_has_a_table_that_was_partitioned_and_dropped_since_the_last_backup() {
    let folder = TempDir::new().expect("a folder");
    let mut ann = Server::new(folder.path(), "ann");
    ann.start(&[]);
    run(&ann, "r.tableCreate('notes')");
    run(&ann, "r.table('notes').insert({})");
    let backup = format!("backup --into {}", folder.path().join("backups").display());
    assert!(command(&ann, &backup).status.success());

    assert!(command(&ann, "table partition notes --shards 2 --replicas 1").status.success());
    run(&ann, "r.table('notes').insert({})");
    std::thread::sleep(Duration::from_millis(5));
    let moment = run(&ann, "r.now().toISO8601()").replace('"', "");
    std::thread::sleep(Duration::from_millis(5));
    run(&ann, "r.tableDrop('notes')");
    assert!(command(&ann, &backup).status.success());

    let offline = |line: &str| {
        let output =
            Command::new(PROGRAM).current_dir(folder.path()).args(line.split(' ')).output().expect("it runs");
        (
            output.status.success(),
            String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned(),
        )
    };
    let between = format!("restore backups --data-dir between --to {moment}");
    for line in [&between, "check between", "restore backups --data-dir latest", "check latest"] {
        let (is_success, text) = offline(line);
        assert!(is_success, "{text}");
    }
    assert_eq!(offline("query --data-dir between r.table('notes').count()").1.trim(), "2");
}
