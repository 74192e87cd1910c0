//! `--follow` while definitions change, and while things go wrong.

use std::sync::atomic::Ordering;

use photondb_test_support::{Cluster, Server};
use serde_json::json;

use super::proxy::queue_size;
use super::{Proxy, Role, Run, SHOP, Site, assert_equal, assert_says};
use crate::reql::{ask, connect, photondb};

#[test]
#[ignore = "long run"]
fn definitions_and_permissions_are_followed() {
    let [old, new] = Site::old_and_new();
    old.ask(SHOP);
    old.ask(
        "r.tableCreate('a')\n r.tableCreate('b')\n r.table('a').insert({id: 'a'})\n r.tableCreate('again')",
    );
    let run = Run::start(&old.proxy, &new.proxy, "--follow --users");
    run.wait_until_current(0);

    old.ask(
        "r.table('keys').update({error: 2})
        r.table('keys').between(r.minval, 0).delete()
        r.db('shop').table('people').between(0, 50).update({name: 'new'})
        r.db('shop').config().update({name: 'store'})
        r.table('a').config().update({name: 'c'})
        r.table('b').config().update({name: 'a'})
        r.table('c').config().update({name: 'b'})
        r.tableDrop('again')
        r.tableCreate('again', {primaryKey: 'other'})
        r.table('again').insert({other: 1})
        r.dbDrop('empty')",
    );
    run.wait_for("store.people: current", 0);

    // These are still under way at the signal.
    old.ask(
        "r.db('store').table('people').indexRename('both', 'pair')
        r.db('store').table('people').indexDrop('tags')
        r.db('store').table('people').indexCreate('name')
        r.db('store').table('people').grant('ann', {write: null})
        r.db('rethinkdb').table('users').get('bob').delete()
        r.table('keys').setWriteHook((context, old, row) => r.error('closed'))
        r.table('keys').get('error').delete({ignoreWriteHook: true})
        r.tableCreate('late')
        r.table('late').insert({id: 1})",
    );
    assert_says(&run.stop(0), &["The copy equals the source."]);
    assert_equal(&old.server, &new.server);
}

#[test]
#[ignore = "long run"]
fn an_overflow_is_mended_and_an_empty_server_is_not_followed() {
    let [mut old, new] = Site::old_and_new();
    old.ask("r.tableCreate('t')\n r.table('t').insert({id: 'doomed'})");
    let run = Run::start(&old.proxy, &new.proxy, "--follow");
    run.wait_until_current(0);

    run.signal("STOP");
    old.ask(&format!(
        "r.table('t').insert({{id: 'first'}})
        r.table('t').get('doomed').delete()
        r.table('t').insert(r.range({}).map(id => ({{id: id}})))",
        2 * queue_size()
    ));
    run.signal("CONT");
    run.wait_until_current(run.wait_for("its changefeed has overflowed", 0));
    assert!(old.proxy.overflows.load(Ordering::Relaxed) > 0);
    assert_equal(&old.server, &new.server);

    old.kill_and_start_with("another");
    assert_says(&run.wait(1), &["another server now answers at the address of the source"]);
    assert_eq!(new.ask("r.table('t').count()"), 2 * queue_size() + 1);
}

#[test]
fn writes_at_the_destination_are_reported_and_kept() {
    let [old, new] = Site::old_and_new();
    old.ask("r.tableCreate('t')\n r.table('t').insert({id: 1})");
    new.ask("r.tableCreate('mine')\n r.table('mine').insert({id: 1})");
    let run = Run::start(&old.proxy, &new.proxy, "--follow");
    run.wait_until_current(0);

    old.ask("r.tableCreate('mine')");
    new.ask("r.table('t').insert([{id: 1, early: true}, {id: 2}], {conflict: 'replace'})");
    assert_says(
        &run.stop(1),
        &["with other content: 1", "only at the destination: 2", "test.mine already exists"],
    );
    assert_eq!(new.ask("[r.table('t').count(), r.table('mine').count()]"), json!([2, 1]));
}

#[test]
fn tables_and_views_of_sql_are_followed() {
    let [source, destination] = [Role::PhotonDb; 2].map(Site::start);
    let sql = |site: &Site, text: &str| photondb(site.folder.path(), &site.server, &["query", text]);
    sql(
        &source,
        "CREATE TABLE people (id serial PRIMARY KEY, city text, at timestamptz DEFAULT now());
        CREATE TABLE bills (id int PRIMARY KEY, person int REFERENCES people);
        CREATE VIEW cities AS SELECT city FROM people;
        INSERT INTO people (city) VALUES ('Oslo')",
    );
    let run = Run::start(&source.proxy, &destination.proxy, "--follow");
    run.wait_until_current(0);

    // The bill is copied first, and has to wait for its person.
    sql(&source, "INSERT INTO people (city) VALUES ('Rome'); INSERT INTO bills VALUES (1, 2)");
    sql(
        &source,
        "CREATE MATERIALIZED VIEW sizes WITH (live = true) AS SELECT city, count(*) FROM people GROUP BY city",
    );
    run.stop(0);
    source.migrate(&destination, "--verify", 0);
    assert_eq!(destination.ask("[r.table('bills').count(), r.table('sizes').count()]"), json!([1, 2]));
    sql(&destination, "INSERT INTO people (city) VALUES ('Bern')");
}

#[test]
#[ignore = "long run"]
fn a_follower_is_either_end_while_its_leader_is_killed() {
    fn write(server: &Server, round: u32) {
        let rows = format!("r.range(500).map(n => ({{id: n.mul({round}), round: {round}}}))");
        ask(&mut connect(server), &format!("r.table('t').insert({rows}, {{conflict: 'replace'}})"));
        ask(&mut connect(server), &format!("r.table('t').get({round}).delete()"));
    }

    let old = Site::start(Role::RethinkDb);
    old.ask("r.tableCreate('t')");
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("a cluster");

    for (round, is_way_back) in [(1, false), (3, true)] {
        let position = cluster.leader().expect("a leader");
        let leader = cluster.members[position].server.take().expect("it runs");
        let follower = cluster.members[(position + 1) % 3].server.as_ref().expect("it runs");
        let [at_leader, at_follower] =
            [&leader, follower].map(|server| Proxy::start(server.port(), Role::PhotonDb));
        assert_says(
            &Run::start(&at_leader, &at_follower, "--delete").wait(2),
            &["the same server or cluster"],
        );

        let (source, from, to) = if is_way_back {
            (follower, &at_follower, &old.proxy)
        } else {
            (&old.server, &old.proxy, &at_follower)
        };
        let run = Run::start(from, to, "--follow --delete");
        run.wait_until_current(0);
        write(source, round);
        leader.kill().expect("it ends");
        write(source, round + 1);

        ask(&mut connect(follower), "r.table('t').sync()");
        run.stop(0);
        assert_equal(&old.server, follower);
        cluster.members[position].start().expect("it starts");
        cluster.wait_until_ready(3).expect("a whole cluster");
    }
}
