//! Declarations of servers that are killed, in a cluster, and in dumps and backups.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use photondb_test_support::{Cluster, Connection, Server};
use serde_json::{Value, json};

use crate::reql::{Ask, PATIENCE, ask, connect, photondb, term_of};

fn create(server: &Server) {
    let connection = &mut connect(server);
    ask(connection, "r.tableCreate('users', {uniqueKeys: [{columns: ['name']}]})");
    ask(
        connection,
        "r.tableCreate('posts', {columns: [{name: 'id', type: 'serial'}, {name: 'state', type: 'text', default: 'new'}],
            checks: [{name: 'short', function: 'row => row(\"state\").count().lt(9)'}],
            foreignKeys: [{columns: ['user'], table: 'users', references: ['name'], on_delete: 'cascade'}]})",
    );
    ask(connection, "r.table('users').insert([{id: 1, name: 'ann'}, {id: 2, name: 'bob'}])");
    ask(connection, "r.table('posts').insert([{user: 'ann'}, {user: 'bob'}, {user: 'bob'}])");
    ask(connection, "r.table('posts').get(1).update({state: r.literal()})");
}

fn first_error(connection: &mut Connection, query: &str) -> String {
    connection.ask(query).expect(query)["first_error"].as_str().unwrap_or_default().to_owned()
}

/// Checks the declarations of [`create`], and deletes the user `bob`.
fn assert_enforced(connection: &mut Connection) {
    for (query, words) in [
        ("r.table('posts').insert({user: 'eve'})", "refers to a missing document"),
        ("r.table('posts').insert({state: 1})", "has the type text"),
        ("r.table('posts').insert({state: 'much too long'})", "fails the check"),
        ("r.table('users').insert({name: 'ann'})", "Duplicate value"),
    ] {
        let error = first_error(connection, query);
        assert!(error.contains(words), "{query}: {error}");
    }
    assert!(new_id(connection) > 3);
    ask(connection, "r.table('users').get(2).delete()");
    assert_eq!(ask(connection, "r.table('posts')('user').distinct()"), json!(["ann"]));
}

fn new_id(connection: &mut Connection) -> u64 {
    ask(connection, "r.table('posts').insert({user: 'ann'})")["generated_keys"][0].as_u64().expect("a number")
}

#[test]
fn dumps_and_backups_carry_declarations() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let folder = folder.path();
    let [first, second] =
        ["first", "second"].map(|name| Server::start(&folder.join(name)).expect("it starts"));
    create(&first);
    photondb(folder, &first, &["dump", "-f", "dump.tar.gz"]);
    photondb(folder, &second, &["restore", "dump.tar.gz"]);
    photondb(folder, &first, &["backup", "--into", "backups"]);
    photondb(folder, &first, &["restore", "backups", "--data-dir", "third"]);
    photondb(folder, &first, &["check", "third"]);
    let third = Server::start(&folder.join("third")).expect("it starts");
    let contents = |server: &Server| -> Value {
        let settings = "'columns', 'checks', 'unique_keys', 'foreign_keys', 'indexes'";
        let table = |name| {
            format!("r.table('{name}').config().pluck({settings}), r.table('{name}').coerceTo('array')")
        };
        ask(&mut connect(server), &format!("[{}, {}]", table("users"), table("posts")))
    };
    for restored in [second, third] {
        assert_eq!(contents(&restored), contents(&first));
        assert_enforced(&mut connect(&restored));
    }
}

#[test]
fn a_kill_withdraws_an_unverified_change_and_repeats_no_number() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut server = Server::start(folder.path()).expect("it starts");
    create(&server);
    let mut connection = connect(&server);
    let deleted = new_id(&mut connection);
    ask(&mut connection, &format!("r.table('posts').get({deleted}).delete()"));
    // The first document keeps the verification busy.
    let endless = "row => r.branch(row(\"id\").eq(1), r.range(1e15).filter(n => n.lt(0)).isEmpty(), false)";
    let change = format!(
        "r.table('users').config().update({{checks: [{{name: 'slow', function: '{endless}'}}], \
         unique_keys: [{{columns: ['name']}}, {{columns: ['mail']}}]}})"
    );
    let mut changer = connect(&server);
    changer.send(&format!("[1,{}]", term_of(&change))).expect("sent");
    let touch = "r.table('users').get(2).update(user => ({n: user('n').default(0).add(1)}))";
    let end = Instant::now() + PATIENCE;
    while !first_error(&mut connection, touch).contains("fails the check `slow`") {
        assert!(Instant::now() < end, "the proposal does not apply to writes");
        std::thread::sleep(Duration::from_millis(10));
    }
    server.kill().expect("killed");

    server = Server::start(folder.path()).expect("it starts");
    let connection = &mut connect(&server);
    assert_eq!(first_error(connection, touch), "");
    assert_eq!(ask(connection, "r.table('users').indexList()"), json!(["name"]));
    assert!(new_id(connection) > deleted);
    assert_enforced(connection);
}

#[test]
#[ignore = "long run"]
fn followers_enforce_declarations_across_a_failover() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut cluster = Cluster::start(folder.path(), None, &[], create).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let connection = &mut connect(cluster.members[(leader + 1) % 3].server.as_ref().expect("it runs"));
    let change = |columns| format!("r.table('users').config().update({{columns: [{columns}]}})");
    assert!(first_error(connection, &change("{name: 'name', type: 'int'}")).contains("were not changed"));
    ask(connection, &change("{name: 'name', type: 'text', nullable: false}"));
    let before: Vec<u64> = (0..20).map(|_| new_id(connection)).collect();
    assert!(before.windows(2).all(|pair| pair[1] == pair[0] + 1), "{before:?}");
    ask(connection, "r.table('posts').between(4, r.maxval).delete()");

    cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
    let after: BTreeSet<u64> = (0..20).map(|_| new_id(connection)).collect();
    assert!(after.len() == 20 && after.first() > before.last(), "{after:?}");
    assert!(first_error(connection, "r.table('users').insert({})").contains("must have a value"));
    assert_enforced(connection);
}
