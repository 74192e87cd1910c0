//! Transactions and constraints hold while a leader joins the batches of many writers, with all that change logs, views,
//! expiry and flushes add to them.

use std::thread;

use photondb_test_support::{Cluster, Connection, Server};
use serde_json::json;

use super::workload::{Style, TABLES, Workload};
use super::{create_tables, run, until, wait_for_commits};
use crate::reql::{PATIENCE, ask, connect, term_of};

/// Number of pairs of rivals that write at the same time.
const PAIRS: usize = 16;

fn switch_features_on(connection: &mut Connection, table: &str) {
    let view = format!(r#"views: [{{into: '{table}_view', query: "r.table('{table}').pluck('id')"}}]"#);
    let mut settings = vec!["change_log: {}", "cold: {storage: 'local', rows: 20}", &view];
    // A referenced table cannot expire.
    if table != "parents" {
        settings.push("ttl: {field: 'at', seconds: 0}");
    }
    for setting in settings {
        ask(connection, &format!("r.table('{table}').config().update({{{setting}}})"));
    }
}

/// Runs two queries at the same time for each `N` below `count`.
fn race(server: &Server, count: usize, options: &str, rivals: [&str; 2]) {
    thread::scope(|scope| {
        for pair in 0..PAIRS {
            scope.spawn(move || {
                let mut connection = connect(server);
                for number in (pair..count).step_by(PAIRS) {
                    let terms = rivals.map(|rival| term_of(&rival.replace('N', &number.to_string())));
                    let tokens =
                        terms.map(|term| connection.send(&format!("[1,{term},{options}]")).expect("sent"));
                    for token in tokens {
                        connection.receive(token, PATIENCE).expect("an answer");
                    }
                }
            });
        }
    });
}

#[test]
#[ignore = "long run"]
fn transactions_and_constraints_hold_beside_logs_views_expiry_and_cold_rows() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let storage = folder.path().join("cold");
    let arguments = ["--storage-root", storage.to_str().expect("text"), "--cluster-timeout-factor", "3"];
    let cluster = Cluster::start(folder.path(), None, &arguments, create_tables).expect("a cluster");
    let server = cluster.members[cluster.leader().expect("a leader")].server.as_ref().expect("it runs");
    let connection = &mut connect(server);

    let count = photondb_sample::size(96, 1600, "races of each kind");
    ask(
        connection,
        "[r.tableCreate('doctors'), r.tableCreate('parents', {uniqueKeys: [{columns: ['name']}]})]",
    );
    ask(connection, "r.tableCreate('children', {foreignKeys: [{columns: ['parent'], table: 'parents'}]})");
    for table in (0..TABLES)
        .map(|number| format!("t{number}"))
        .chain(["doctors", "parents", "children"].map(String::from))
    {
        switch_features_on(connection, &table);
    }
    ask(connection, &format!("r.table('parents').insert(r.range({count}).map(n => ({{id: n}})))"));
    let doctors = format!("r.range({count}).concatMap(n => [{{id: [n, 0]}}, {{id: [n, 1]}}])");
    ask(
        connection,
        &format!("r.table('doctors').insert({doctors}.merge({{on: true, text: '{}'}}))", "x".repeat(200)),
    );
    until(server, "r.db('rethinkdb').table('cold_status').filter({name: 'doctors'})(0)('cold_rows').gt(0)");
    ask(connection, "r.table('t0').insert(r.range(200).map(n => ({at: r.now().add(n.div(20))})))");

    // Each doctor leaves if the other one of the ward is on duty.
    let leave = |own, other| {
        format!(
            "r.table('doctors').get([N, {other}])('on').and(r.table('doctors').get([N, {own}]).update({{on: false}}))"
        )
    };
    race(server, count, r#"{"read_mode":"serializable"}"#, [&leave(0, 1), &leave(1, 0)]);
    race(
        server,
        count,
        "{}",
        ["r.table('parents').get(N).delete()", "r.table('children').insert({parent: N})"],
    );
    race(server, count, "{}", ["r.table('parents').insert({name: N})"; 2]);
    let outcome = ask(
        connection,
        "r.expr({wards: r.table('doctors').filter({on: true}).map(row => row('id')(0)).distinct().count(),
            orphans: r.table('children').filter(row => r.table('parents').get(row('parent')).eq(null)).count(),
            names: r.table('parents').hasFields('name').count(), left: r.table('doctors').count(row => row('on').not())})",
    );
    assert_eq!(outcome, json!({"wards": count, "left": count, "orphans": 0, "names": count}));

    let workload = Workload::new([server.port()]);
    let styles = [Style::OneQuery, Style::OneQuery, Style::Interactive, Style::Plain].repeat(4);
    run(&workload, &styles, || wait_for_commits(&workload, &styles));
    if let Err(anomaly) = workload.check(server) {
        panic!("{anomaly}");
    }
}
