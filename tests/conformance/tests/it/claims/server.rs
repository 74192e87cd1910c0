//! Claims about the server and its system tables.

use std::net::TcpListener;

use photondb_test_support::{Server, ServerOptions};
use serde_json::json;

use super::{Fixture, wire};

fn system(table: &str) -> String {
    format!("r.db('rethinkdb').table('{table}')")
}

fn arguments(words: &[&str]) -> ServerOptions {
    ServerOptions {
        arguments: words.iter().map(|word| (*word).to_owned()).collect(),
        ..ServerOptions::default()
    }
}

#[test]
fn messages_go_to_the_output_and_to_a_table() {
    let mut fixture = Fixture::start();
    let messages = fixture.value(&format!("{}('message')", system("logs")));
    let first = messages[0].as_str().expect("a message");
    assert!(fixture.server.output().contains(first), "{first}");
}

#[test]
fn concurrent_http_requests_are_limited() {
    // A web server that accepts connections and never answers.
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let request =
        format!("r.http('http://{}/', {{timeout: 300}})", listener.local_addr().expect("an address"));
    let environment = ["no_proxy", "NO_PROXY"].map(|name| (name.to_owned(), "*".to_owned())).to_vec();
    let mut fixture = Fixture::start_with(&ServerOptions { environment, ..ServerOptions::default() });
    let _open: Vec<_> = (0..128)
        .map(|_| {
            let mut connection = fixture.server.connect().expect("a connection");
            connection.send(&wire(&request, "{}")).expect("the query is sent");
            (connection, listener.accept().expect("the request arrives"))
        })
        .collect();
    fixture.assert_refused(&request, "128");
}

#[test]
fn system_tables_can_be_read_and_watched() {
    let mut fixture = Fixture::start();
    let listed = fixture.value("r.db('rethinkdb').tableList()");
    let listed: Vec<&str> =
        listed.as_array().expect("a list").iter().filter_map(|name| name.as_str()).collect();
    let unlisted = [
        "slow_queries",
        "stats_history",
        "audit_log",
        "connections",
        "sync_clients",
        "groups",
        "restore_points",
    ];
    assert!(listed.len() == 12 && unlisted.iter().all(|name| !listed.contains(name)), "{listed:?}");
    for name in listed.iter().chain(&unlisted) {
        assert!(fixture.value(&system(name)).is_array(), "{name}");
        assert!(!fixture.first_response(&format!("{}.changes()", system(name)), "{}").is_error(), "{name}");
    }
}

#[test]
fn system_tables_have_their_documented_fields() {
    let mut fixture = Fixture::start();
    let heartbeat = format!("{}.get('heartbeat')", system("cluster_config"));
    fixture.value(&format!("{heartbeat}.update({{heartbeat_timeout_secs: 77}})"));
    assert_eq!(fixture.value(&format!("{heartbeat}('heartbeat_timeout_secs')")), 77);
    assert_eq!(
        fixture.value(&format!("{}('network')('cluster_port')", system("server_status"))),
        json!([null])
    );

    let table = fixture.value(&format!("{}('storage_engine')('table').nth(0)", system("stats")));
    assert_eq!((&table["documents"], &table["index_entries"]), (&json!(3), &json!(0)));
    assert!(table["document_bytes_estimated"].is_number(), "{table}");
    let job = fixture.value(&format!("{}.filter({{type: 'query'}}).nth(0)", system("jobs")));
    assert!(job["info"]["memory_bytes"].is_number(), "{job}");

    fixture.value(&format!("{}.update({{name: 'renamed'}})", system("server_config")));
    assert_eq!(fixture.value("r.table('t').config()('shards')(0)('primary_replica')"), "renamed");
    assert_eq!(fixture.value("r.table('t').status()('raft_leader')"), "renamed");
}

#[test]
fn only_one_debug_table_exists() {
    let mut fixture = Fixture::start();
    let insert =
        format!("{}.insert(r.range(10001).map(n => ({{id: n}})))('inserted')", system("_debug_scratch"));
    assert_eq!(fixture.value(&insert), 10_000);
    for name in ["_debug_stats", "_debug_table_status"] {
        fixture.assert_refused(&system(name), "does not exist");
    }
}

#[test]
fn the_cache_has_a_minimum_and_follows_the_command_line() {
    let size = format!("{}.nth(0)('process')('cache_size_mb')", system("server_status"));
    let mut fixture = Fixture::start_with(&arguments(&["--cache-size", "17"]));
    assert_eq!(fixture.value(&size), 17);
    let Fixture { server, folder, .. } = fixture;
    server.stop("TERM").expect("the server stops");
    let server = Server::start(&folder.path().join("data")).expect("the server starts");
    let mut fixture = Fixture { connection: server.connect().expect("a connection"), server, folder };
    assert_ne!(fixture.value(&size), 17);
    fixture.value(&format!("{}.update({{cache_size_mb: 1}})", system("server_config")));
    assert_eq!(fixture.value(&size), 16);
}
