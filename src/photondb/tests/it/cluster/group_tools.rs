//! The commands and metrics for partitioned tables.

use std::fs;
use std::process::{Command, Output};
use std::thread;

use tempfile::TempDir;

use super::shards::{create, run};
use super::{PROGRAM, Server, cluster, request, wait, wait_for_line};

pub(super) fn command(server: &Server, line: &str) -> Output {
    let address = format!("127.0.0.1:{}", server.driver_port);
    Command::new(PROGRAM).args(line.split(' ')).args(["-c", &address]).output().expect("it runs")
}

/// Repeats a command until it succeeds and prints a text. Returns its output with single spaces.
fn prints(server: &Server, line: &str, expected: &str) -> String {
    wait(&format!("`{expected}` from `{line}`"), || {
        let output = command(server, line);
        let text = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
        (output.status.success() && text.contains(expected)).then_some(text)
    })
}

fn wait_for_metrics(server: &Server, expected: &[&str]) {
    let port = wait_for_line(server, "HTTP connections on port ").parse().expect("a port");
    wait(&expected.join(", "), || {
        let metrics = request(port, "GET /_metrics", "Accept: text/plain", "");
        expected.iter().all(|expected| metrics.lines().any(|line| line == *expected)).then_some(())
    });
}

fn place_on_eve(server: &Server, table: &str) {
    let settings = "{partition: 'key', shards: [{primary_replica: 'eve', replicas: ['eve']}]}";
    assert_eq!(run(server, &format!("r.table('{table}').config().update({settings})('errors')")), "0");
}

const CACHE_MB: &str = "r.db('rethinkdb').table('server_status')('process')('cache_size_mb').min()";

/// Writes 2 MB into `scores`, which is partitioned, and deletes them again.
fn statistics_include_groups(server: &Server, cache_mb: &str) {
    let text = "r.range(600).map(_ => r.uuid()).reduce((left, right) => left.add(right))";
    let rows = format!("r.range(100).map(n => ({{id: ['large', n], text: {text}}}))");
    assert_eq!(run(server, &format!("r.table('scores').insert({rows})('inserted')")), "100");

    let usage = "r.db('rethinkdb').table('stats').hasFields('storage_engine')('storage_engine')('disk')('space_usage')";
    let is_counted =
        format!("{usage}.map(bytes => bytes('data_bytes').add(bytes('metadata_bytes'))).min().gt(1e6)");
    wait("the files of the groups in `stats`", || (run(server, &is_counted) == "true").then_some(()));
    assert_eq!(run(server, CACHE_MB), cache_mb);

    assert_eq!(
        run(server, "r.table('scores').between(['large'], ['large', r.maxval]).delete()('deleted')"),
        "100"
    );
}

#[test]
#[ignore = "long run"]
fn reads_of_partitions_are_counted() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, _eve] = cluster(folder.path());
    create(&ann, "notes");
    prints(&ann, "table partition notes --shards 2", "is in 2 groups");

    let total = || {
        let servers = "r.db('rethinkdb').table('stats').filter(row => row('id')(0).eq('server'))";
        run(&ann, &format!("{servers}('query_engine')('read_docs_total').sum()"))
            .parse::<u32>()
            .expect("a number")
    };
    for (read, rows_min) in [("getAll(1, 2, 3)", 3), ("limit(10)", 10), ("filter({text: 'none'})", 600)] {
        let before = total();
        run(&bob, &format!("r.table('notes').{read}.coerceTo('array')"));
        wait(&format!("the rows of {read}"), || (total() >= before + rows_min).then_some(()));
    }
}

#[test]
#[ignore = "long run"]
fn table_is_partitioned_listed_and_returned() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, _eve] = cluster(folder.path());
    let cache_mb = run(&bob, CACHE_MB);
    prints(&bob, "table partition scores --shards 2 --by prefix", "Table test.scores is in 2 groups");
    assert_eq!(run(&bob, "r.db('rethinkdb').table('groups')('state').count(s => s.ne('filling'))"), "2");
    prints(&bob, "table partition scores --shards 2 --no-wait -o ndjson", r#""partition":"prefix""#);
    prints(&bob, "groups -o ndjson", r#""ready_replicas":["ann","bob","eve"]"#);
    prints(&bob, "groups -o csv", ",ready,");
    prints(&bob, "status -o table", "groups 2");
    prints(&bob, "top --once", "3/3 1 test.scores");
    wait_for_metrics(&ann, &[r#"photondb_groups{state="ready"} 2"#, "photondb_table_moves 0"]);
    statistics_include_groups(&bob, &cache_mb);
    prints(&bob, "table unpartition scores", "is in the root group");
    assert_eq!(run(&bob, "[r.db('rethinkdb').table('groups').count(), r.table('scores').count()]"), "[0,1]");
}

#[test]
#[ignore = "long run"]
fn unavailable_group_is_reported_and_its_files_are_checked() {
    let folder = TempDir::new().expect("a folder");
    let [ann, bob, mut eve] = cluster(folder.path());
    create(&ann, "notes");
    prints(&ann, "index create notes words --text text", "words");
    place_on_eve(&ann, "notes");
    run(&ann, "r.table('notes').wait()");
    let group = run(&ann, "r.db('rethinkdb').table('groups')(0)('id')");
    let metric =
        |name: &str, value: u32| format!(r#"photondb_group_{name}{{db="test",group="{group}"}} {value}"#);
    wait_for_metrics(&eve, &[&metric("leader", 1), &metric("unavailable", 0), &metric("rows", 600)]);
    wait_for_metrics(&ann, &[&metric("leader", 0), &metric("replicas", 1), &metric("ready_replicas", 1)]);
    eve.stop();
    wait_for_metrics(&ann, &[&metric("unavailable", 1)]);
    prints(&bob, "status -o ndjson", r#""state":"unavailable""#);

    // This move cannot end, because its source is unavailable.
    let id = run(&ann, "r.table('notes').config()('id')").replace('"', "");
    thread::scope(|scope| {
        let waiting = scope.spawn(|| command(&bob, "table unpartition notes"));
        prints(&bob, "groups moves -o csv", &format!("{id},test,notes,"));
        prints(&bob, &format!("jobs kill {id}"), "Stopped move");
        let output = waiting.join().expect("it ends");
        assert!(String::from_utf8_lossy(&output.stderr).contains("was cancelled"), "{output:?}");
    });

    prints(&bob, "table drop notes --yes", "Dropped");

    let check = |is_sound: bool| {
        let output = Command::new(PROGRAM).arg("check").arg(&eve.directory).output().expect("it runs");
        assert_eq!(output.status.success(), is_sound, "{output:?}");
        assert!(String::from_utf8_lossy(&output.stdout).contains(&format!("groups/{group}/data: ")));
    };
    check(true);
    let file = eve.directory.join(format!("groups/{group}/data/data"));
    let mut bytes = fs::read(&file).expect("the data file");
    let superblocks_end = 2 * 4096;
    bytes[superblocks_end..].fill(0xff);
    fs::write(file, bytes).expect("written");
    check(false);
}

#[test]
fn single_server_has_no_groups() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Server::new(folder.path(), "ann");
    server.start_alone();
    run(&server, "r.tableCreate('notes', {shards: 2})");
    let output = command(&server, "table partition notes --shards 2 --replicas 1");
    assert!(String::from_utf8_lossy(&output.stderr).contains("only a cluster has groups"), "{output:?}");
    prints(&server, "table unpartition notes", "is in the root group");
    assert_eq!(run(&server, "r.table('notes').config()('shards').count()"), "1");
}
