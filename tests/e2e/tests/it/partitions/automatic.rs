//! Automatic sharding: the setting, and a cluster that heals and balances without a command.

use std::time::Duration;

use photondb_test_support::{Cluster, Connection, Server};
use serde_json::{Value, json};

use super::{Site, refusal, run};
use crate::reql::{Ask, ask, connect, eventually};

const SETTING: &str = "r.db('rethinkdb').table('cluster_config').get('sharding')";

fn wait_for(server: &Server, query: &str, expected: &Value) {
    eventually(|| {
        let found = ask(&mut connect(server), query);
        if found == *expected { Ok(()) } else { Err(format!("{query}: {found}")) }
    });
}

fn check_setting(site: &Site) {
    let server = site.server(1);
    assert_eq!(
        run(server, SETTING),
        json!({"id": "sharding", "default_shards": null, "heal_after_secs": 300, "split_above_mb": 8192})
    );
    for (change, expected) in [
        ("heal_after_secs: 1", "at least 5"),
        ("default_shards: 0", "whole number"),
        ("default_shards: 65", "from 1 to 64"),
        ("split_above_mb: 0", "positive number"),
        ("heal: 1", "`heal`"),
    ] {
        let error = refusal(server, &format!("{SETTING}.update({{{change}}})"));
        assert!(error.contains(expected), "{error}");
    }

    run(server, "r.tableCreate('named', {shards: 3})");
    run(server, "r.tableCreate('small')");
    site.sql(1)
        .batch_execute("CREATE TABLE named_sql (id int PRIMARY KEY) WITH (shards = 3)")
        .expect("a table");
    run(server, &format!("{SETTING}.update({{default_shards: 3}})"));
    run(server, "r.tableCreate('usual')");
    run(server, "r.tableCreate('kept', {partition: null})");
    site.sql(1).batch_execute("CREATE TABLE usual_sql (id int PRIMARY KEY)").expect("a table");

    let partitioned =
        "r.db('rethinkdb').table('table_config').filter({partition: 'key'})('name').orderBy(name => name)";
    assert_eq!(run(server, partitioned), json!(["named", "named_sql", "t", "usual", "usual_sql"]));
    assert_eq!(
        run(server, "r.db('rethinkdb').table('groups').map(group => group('replicas').count())"),
        json!([3, 3, 3])
    );
}

fn check_creation_without_a_server(site: &mut Site) {
    site.kill(2);
    let connected = "r.db('rethinkdb').table('server_status').count()";
    wait_for(site.server(1), connected, &json!(2));
    run(site.server(1), "r.dbCreate('late').do(_ => r.db('late').tableCreate('t', {shards: 2}))");
    run(site.server(1), "r.db('late').table('t').insert(r.range(10).map(id => ({id: id})))");

    site.cluster.members[2].start().expect("it starts");
    let replicas = "r.db('rethinkdb').table('groups').filter({db: 'late'}).map(group => group('ready_replicas').count())";
    wait_for(site.server(1), replicas, &json!([3, 3]));
    run(site.server(1), "r.dbDrop('late')");
}

#[test]
#[ignore = "long run"]
fn a_lost_server_is_replaced_and_a_new_one_gets_its_share() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(3);
    check_setting(&site);
    check_creation_without_a_server(&mut site);

    let fourth = site.cluster.add(site.folder.path(), "joe").expect("it joins");
    let loads =
        "r.db('rethinkdb').table('groups').filter({state: 'ready'}).concatMap(group => group('replicas'))
        .group(server => server).count().ungroup()('reduction').orderBy(count => count)";
    wait_for(site.server(1), loads, &json!([2, 2, 2, 3]));

    run(site.server(1), &format!("{SETTING}.update({{heal_after_secs: 5}})"));
    site.kill(0);
    wait_for(site.server(1), loads, &json!([3, 3, 3]));
    wait_for(
        site.server(1),
        "r.db('rethinkdb').table('jobs').filter({type: 'replica_move'}).count()",
        &json!(0),
    );

    // Three voters survive another failure, which four with a lost one would not.
    wait_for(
        site.server(1),
        "r.db('rethinkdb').table('replication').filter({votes: true}).count()",
        &json!(3),
    );

    // The settings of unpartitioned tables may have named the lost server, too.
    let unready =
        "r.db('rethinkdb').table('table_status').count(table => table('status')('all_replicas_ready').not())";
    wait_for(site.server(1), unready, &json!(0));

    // Each server now has all rows.
    let server = fourth.server.as_ref().expect("it runs");
    assert_eq!(ask(&mut connect(server), "r.table('t', {readMode: 'outdated'}).sum('n')"), 1350);
    assert_eq!(run(server, "r.table('t').rebalance()('rebalanced')"), 1);
}

#[test]
#[ignore = "long run"]
fn a_table_from_before_the_other_servers_gets_three_replicas() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &[], |first| {
        run(first, "r.tableCreate('early', {shards: 2})");
        run(
            first,
            "r.table('early').insert(r.range(3000).map(id => ({id: id, owner: r.branch(id.lt(2000), 'ida', 'max')})))",
        );
    });
    let mut site = Site { cluster: cluster.expect("a cluster"), folder };

    let replicas = "r.db('rethinkdb').table('groups').map(group => group('ready_replicas').count())";
    wait_for(site.server(1), replicas, &json!([3, 3]));
    check_references(site.server(1));

    site.kill(0);
    wait_for(site.server(1), "r.table('early').count()", &json!(3000));
}

/// A round trip for each row would exceed the time limit of the user.
fn check_references(server: &Server) {
    for query in [
        "r.db('rethinkdb').table('users').insert({id: 'ida', password: 'secret', role: 'user'})",
        "r.table('early').config().update({rules: {owner: 'owner'}})",
        "r.tableCreate('replies')",
        "r.table('replies').config().update({rules: {read: [{field: 'to', references: 'early'}]}})",
        "r.table('replies').insert(r.range(4000).map(id => ({id: id, to: id})))",
    ] {
        run(server, query);
    }

    let mut user =
        Connection::open(server.port(), "ida", "secret", Duration::from_secs(60)).expect("a login");
    assert_eq!(ask(&mut user, "r.table('replies').count()"), 2000);
    run(server, "r.table('early').get(7).update({owner: 'max'})");
    assert_eq!(user.ask("r.table('replies').between(0, 200).count()").expect("a count"), 199);
}
