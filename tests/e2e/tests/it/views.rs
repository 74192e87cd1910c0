//! Views of servers that are killed while they write, alone and in a cluster.

use std::time::Duration;

use photondb_base::{Random, SeededRandom};
use photondb_test_support::{Cluster, Connection, Server};
use serde_json::json;

use crate::reql::{Ask, PATIENCE, ask, connect, photondb, term_of};

const TOTALS: &str = "r.table('orders').eqJoin('customer', r.table('customers')).zip().group('city')
    .do(rows => ({n: rows.count(), sum: rows.sum('total'), top: rows.max('total')('total')}))";
const BUYERS: &str = "r.table('orders').merge(o => ({buyer: r.table('customers').get(o('customer'))}))";

fn create(server: &Server) {
    let connection = &mut connect(server);
    ask(connection, "[r.tableCreate('orders'), r.tableCreate('customers')]");
    write(connection, &SeededRandom::new(0), 30);
    let views = json!([{"into": "totals", "query": TOTALS}, {"into": "buyers", "query": BUYERS}]);
    ask(connection, &format!("r.table('orders').config().update({{views: {views}}})"));
}

fn write(connection: &mut Connection, random: &SeededRandom, count: u64) {
    for _ in 0..count {
        let (id, customer) = (random.below(300), random.below(12));
        let order =
            |id: u64| format!("{{id: {id}, customer: {}, total: {}}}", random.below(12), random.below(100));
        let text = match random.below(8) {
            0 => format!("r.table('orders').between({id}, {}).delete()", id + 5),
            1 => format!("r.table('customers').get({customer}).delete()"),
            2..=4 => format!(
                "r.table('customers').insert({{id: {customer}, city: {}}}, {{conflict: 'replace'}})",
                id % 5
            ),
            _ => {
                let orders: Vec<String> = (id..id + 20).map(order).collect();
                format!("r.table('orders').insert([{}], {{conflict: 'replace'}})", orders.join(","))
            }
        };
        ask(connection, &text);
    }
}

fn assert_equal(connection: &mut Connection) {
    ask(connection, "[r.table('totals').sync(), r.table('buyers').sync()]");
    let totals = ask(connection, "r.table('totals').orderBy('id').without('id')");
    assert_eq!(totals, ask(connection, &format!("{TOTALS}.ungroup()")));
    let buyers = ask(connection, "r.table('buyers').orderBy('id').without('_key')");
    assert_eq!(buyers, ask(connection, &format!("{BUYERS}.orderBy('id')")));
}

#[test]
#[ignore = "long run"]
fn every_change_counts_once_after_kills_and_in_backups() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (folder, random) = (folder.path(), SeededRandom::new(3));
    let mut server = Server::start(&folder.join("data")).expect("the server starts");
    create(&server);
    for round in 0..6 {
        let mut connection = connect(&server);
        if round % 2 == 1 {
            assert_equal(&mut connection);
        }
        write(&mut connection, &random, 20 + random.below(60));
        // The server is killed during an update, or soon after it.
        connection.send(&format!("[1,{}]", term_of("r.table('totals').sync()"))).expect("sent");
        std::thread::sleep(Duration::from_micros(random.below(5000)));
        server.kill().expect("killed");
        server = Server::start(&folder.join("data")).expect("the server starts");
    }
    write(&mut connect(&server), &random, 10);
    photondb(folder, &server, &["backup", "--into", "backups"]);
    photondb(folder, &server, &["restore", "backups", "--data-dir", "restored"]);
    photondb(folder, &server, &["check", "restored"]);
    let restored = Server::start(&folder.join("restored")).expect("the server starts");
    write(&mut connect(&restored), &random, 10);
    assert_equal(&mut connect(&restored));
}

#[test]
fn views_are_live_after_a_dump() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let [first, second] =
        ["first", "second"].map(|name| Server::start(&folder.path().join(name)).expect("it starts"));
    create(&first);
    assert_equal(&mut connect(&first));
    photondb(folder.path(), &first, &["dump", "-f", "dump.tar.gz"]);
    photondb(folder.path(), &second, &["restore", "dump.tar.gz"]);
    let connection = &mut connect(&second);
    assert_equal(connection);
    write(connection, &SeededRandom::new(5), 10);
    assert_equal(connection);
}

#[test]
#[ignore = "long run"]
fn followers_serve_views_while_the_leader_is_replaced() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let random = SeededRandom::new(4);
    let mut cluster = Cluster::start(folder.path(), None, &[], create).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let follower = cluster.members[(leader + 1) % 3].server.as_ref().expect("it runs");
    let (mut connection, mut feed) = (connect(follower), connect(follower));
    write(&mut connection, &random, 40);
    assert_equal(&mut connection);
    let refused = connection.ask("r.table('totals').insert({})").expect_err("a view is read-only");
    assert!(refused.to_string().contains("Cannot write to a view"), "{refused}");
    let changes = term_of("r.table('totals').get('new').changes()('new_val')('reduction')('sum')");
    let token = feed.send(&format!("[1,{changes}]")).expect("sent");
    feed.receive(token, PATIENCE).expect("the feed opens");

    write(&mut connection, &random, 40);
    cluster.members[leader].server.take().expect("it runs").kill().expect("killed");
    write(&mut connection, &random, 20);
    assert_equal(&mut connection);
    ask(&mut connection, "r.table('customers').get('new').replace({id: 'new', city: 'new'})");
    ask(&mut connection, "r.table('orders').get('new').replace({id: 'new', customer: 'new', total: 7})");
    let rows = loop {
        feed.send_continue(token).expect("sent");
        let response = feed.receive(token, PATIENCE).expect("a response");
        assert!(!response.is_error(), "{response:?}");
        if !response.rows.is_empty() {
            break response.rows;
        }
    };
    assert_eq!(rows, [json!(7)]);
}
