//! On a connection with a waiting feed, the changes of a write arrive before its result.

use std::time::Duration;

use photondb_test_support::{Cluster, Connection, Server};

use crate::reql::{Ask, term_of};

const PATIENCE: Duration = Duration::from_secs(180);
const WRITES: usize = 12;

fn start(connection: &mut Connection, query: &str) -> u64 {
    connection.send(&format!("[1,{},{{}}]", term_of(query))).expect("sent")
}

fn open_feed(connection: &mut Connection, query: &str) -> u64 {
    let token = start(connection, query);
    assert!(!connection.receive(token, PATIENCE).expect("a response").is_error(), "{query}");
    token
}

/// Returns how many results have overtaken a change.
fn early_results(server: &Server, table: &str, idle_feeds: usize) -> usize {
    let [connection, other] = &mut [(); 2].map(|()| server.connect().expect("a connection"));
    connection.timeout = PATIENCE;
    connection.ask(&format!("r.tableCreate('{table}')")).expect("created");
    let table = format!("r.table('{table}')");
    // These have nothing to send, and must not hold up the results.
    let silent = [".changes().filter(change => false)".to_owned(), ".changes({squash: 1000})".to_owned()];
    for feed in silent.into_iter().chain((0..idle_feeds).map(|key| format!(".get('{key}').changes()"))) {
        let token = open_feed(connection, &format!("{table}{feed}"));
        connection.send_continue(token).expect("sent");
    }
    // The reader of another connection shares the evaluation of the first feed.
    let shared = open_feed(other, &format!("{table}.changes()"));
    let first = if idle_feeds == 0 { ".changes()" } else { ".between(0, 100).changes()" };
    let feeds = [first, ".orderBy({index: r.desc('id')}).limit(1).changes()"]
        .map(|feed| open_feed(connection, &format!("{table}{feed}")));
    let is_early = |id: &usize| {
        feeds.iter().for_each(|feed| connection.send_continue(*feed).expect("sent"));
        other.send_continue(shared).expect("sent");
        let write = match id % 3 {
            0 => format!("{table}.insert({{id: {id}}})"),
            1 => format!("{table}.insert({{id: {id}}}, {{durability: 'soft'}})"),
            _ => format!("r.expr([{id}]).forEach(id => {table}.insert({{id: id}}))"),
        };
        let write = start(connection, &write);
        let tokens = [(); 3].map(|()| connection.receive_next(PATIENCE).expect("a response").0);
        other.receive(shared, PATIENCE).expect("a change");
        tokens[2] != write
    };
    (0..WRITES).filter(is_early).count()
}

#[test]
fn changes_precede_results_at_a_single_server() {
    let folder = tempfile::tempdir().expect("a folder");
    let server = Server::start(folder.path()).expect("it starts");
    // Above 256 feeds, only those that were woken are read before a result.
    assert_eq!([("few", 0), ("many", 300)].map(|(table, idle)| early_results(&server, table, idle)), [0, 0]);
}

#[test]
fn changes_precede_results_at_members_and_proxies() {
    let _turn = crate::cluster_turn();
    let folder = tempfile::tempdir().expect("a folder");
    let cluster = Cluster::start(folder.path(), None, &[], |_| {}).expect("a cluster");
    let proxy = cluster.proxy(0).expect("a proxy");
    let members = cluster.members.iter().filter_map(|member| member.server.as_ref());
    for (number, server) in members.chain([&proxy]).enumerate() {
        // A result does not wait for a server that a busy machine has stalled.
        let early = early_results(server, &format!("t{number}"), 0);
        assert!(early <= 1, "{early} results of server {number} have overtaken their changes");
    }
}
