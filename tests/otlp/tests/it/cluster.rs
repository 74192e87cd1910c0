//! Traces that cross servers.

use std::path::{Path, PathBuf};
use std::process::Command;

use photondb_test_support::{RespClient, Script, Server, ServerOptions, server_binary, workspace_root};
use serde_json::json;

use crate::clients::{SECRET, create_orders, http, insert, insert_in_trace, parent, reql, sql};
use crate::collector::Collector;
use crate::{PATIENCE, exporting};

/// Starts the server `name`, and returns it with its address. Without `leader`, it founds a cluster and leads it.
fn member(folder: &Path, name: &str, mut options: ServerOptions, leader: Option<&str>) -> (Server, String) {
    options.arguments.push(format!("--server-name={name}"));
    options.arguments.push("--cluster-timeout-factor=10".to_owned());
    options.arguments.extend(leader.map(|address| format!("--join={address}")));
    Server::found_cluster(&folder.join(name), &options).expect("a member")
}

#[test]
fn a_write_at_a_follower_or_a_proxy_is_one_trace() {
    let folder = tempfile::tempdir().expect("a folder");
    let collector = Collector::start(None);
    let options = exporting(&collector.endpoint(), &[]);
    let (leader, address) = member(folder.path(), "ann", options.clone(), None);
    create_orders(&leader);
    let (follower, _) = member(folder.path(), "bob", options, Some(&address));
    let options = exporting(&collector.endpoint(), &[("RESOURCE_ATTRIBUTES", "service.instance.id=proxy")]);
    let proxy = Server::start_proxy_with(&[address], options).expect("a proxy");

    for (server, name, first_trace) in [(&follower, "bob", 100), (&proxy, "proxy", 200)] {
        write_with_a_driver(&collector, server, name, first_trace);
        write_with_sql(&collector, server, name, first_trace + 10);
        write_with_redis(&collector, server, name);
    }
    write_with_http(&collector, &follower, &proxy);
    run_the_example_of_the_guide(&collector, &follower);

    // A request that stays on its server has one span, although it passes a gateway.
    insert_in_trace(&leader, 1);
    assert_eq!(
        reql(&follower, &json!([43, [[15, ["orders"]]]]), &json!({ "traceparent": parent(2) })).rows.len(),
        1
    );

    // The leader must not begin a trace for a request that the client has left out of its sample.
    let unsampled = parent(3).replace("-01", "-00");
    assert!(
        !reql(&follower, &json!([54, [[15, ["orders"]]]]), &json!({ "traceparent": unsampled })).is_error()
    );

    // They send their last spans when they stop.
    for server in [proxy, follower, leader] {
        assert!(server.stop("TERM").expect("an end").success());
    }
    collector.expect_trace(1, &["ann: insert orders"]);
    collector.find(|span| span.trace() == 2 && span.span.name == "count orders");
    assert!(collector.spans().iter().all(|span| span.span.name != "delete orders"));
    collector.assert_no_values();
}

fn write_with_a_driver(collector: &Collector, server: &Server, name: &str, trace: u128) {
    let expected = [&format!("{name}: insert orders"), "  ann: insert orders"];
    insert_in_trace(server, trace);
    collector.expect_trace(trace, &expected);

    let mut connection = server.connect().expect("a connection");
    let query = json!([1, insert(trace + 1), { "noreply": true, "traceparent": parent(trace + 1) }]);
    connection.send(&query.to_string()).expect("sent");
    assert!(!connection.noreply_wait(PATIENCE).expect("an answer").is_error());
    collector.expect_trace(trace + 1, &expected);

    // Without a parent, the first server begins the trace.
    let update = json!([53, [[16, [[15, ["orders"]], format!("{SECRET}-{trace}")]], { "note": null }]]);
    assert_eq!(reql(server, &update, &json!({})).rows[0]["replaced"], 1);
    let first = collector
        .find(|span| span.span.name == "update orders" && span.resource["service.instance.id"] == name);
    collector.expect_trace(first.trace(), &[&format!("{name}: update orders"), "  ann: update orders"]);
}

fn write_with_sql(collector: &Collector, server: &Server, name: &str, trace: u128) {
    let expected = [&format!("{name}: INSERT orders"), "  ann: CALL sql2"];
    let comment = |trace| format!("/*route='%2F{SECRET}',traceparent='{}'*/", parent(trace));
    let mut client = sql(server);

    let statement = format!("INSERT INTO orders VALUES ('{SECRET}-{trace}', '{SECRET}'); {}", comment(trace));
    client.batch_execute(&statement).expect("inserted");
    collector.expect_trace(trace, &expected);

    let statement = format!("INSERT INTO orders VALUES ($1, $2) {}", comment(trace + 1));
    client.execute(&statement, &[&format!("{SECRET}-{}", trace + 1), &SECRET]).expect("inserted");
    collector.expect_trace(trace + 1, &expected);

    // The command line sends its SQL to the port for drivers.
    let statement =
        format!("UPDATE orders SET note = '{SECRET}' WHERE id = '{SECRET}-{trace}' {}", comment(trace + 2));
    let mut command = Command::new(server_binary());
    command.args(["query", "--connect", &format!("127.0.0.1:{}", server.port()), &statement]);
    let output = Script::new(command, PATIENCE).run().expect("the program runs");
    assert!(output.success, "{}", output.stderr);
    collector.expect_trace(trace + 2, &["ann: UPDATE orders"]);
}

fn write_with_redis(collector: &Collector, server: &Server, name: &str) {
    let mut client = RespClient::connect(server.resp_port().expect("a port")).expect("a connection");
    assert_eq!(client.ask(&format!("SET {SECRET} {SECRET}")), "+OK");

    let first = collector
        .find(|span| span.span.name.starts_with("redis SET") && span.resource["service.instance.id"] == name);
    collector.expect_trace(first.trace(), &[&format!("{name}: {}", first.span.name), "  ann: CALL resp"]);
}

fn write_with_http(collector: &Collector, follower: &Server, proxy: &Server) {
    let statement = json!({ "sql": format!("INSERT INTO orders VALUES ('{SECRET}-300', '{SECRET}')") });
    assert_eq!(http(follower, "POST /api/sql", &parent(300), &statement), 200);
    collector.expect_trace(300, &["bob: POST /api/sql", "  bob: INSERT orders", "    ann: CALL sql2"]);

    // A proxy passes the request to a follower.
    let path = format!("PUT /api/tables/orders/documents/{SECRET}");
    assert_eq!(http(proxy, &path, &parent(301), &json!({ "note": SECRET })), 201);
    collector.expect_trace(
        301,
        &[
            "proxy: PUT /api/tables/{table}/documents/{id}",
            "  bob: PUT /api/tables/{table}/documents/{id}",
            "    bob: insert orders",
            "      ann: insert orders",
        ],
    );
}

fn run_the_example_of_the_guide(collector: &Collector, follower: &Server) {
    let guide = std::fs::read_to_string(workspace_root().join("docs/guide/traces.md")).expect("the guide");
    let block =
        |start: &str| guide.split("```").find(|block| block.starts_with(start)).expect(start).to_owned();
    let address = format!("127.0.0.1:{}", follower.http_port().expect("a port"));
    let example = block("sh\ncurl").replacen("sh\n", "", 1).replace("localhost:8080", &address);

    let mut command = Command::new("bash");
    command.args(["-e", "-c", &example]).env("no_proxy", "*");
    assert!(
        Script::new(command, PATIENCE).run().expect("the example runs").stdout.contains(r#""inserted":1"#)
    );

    let trace = example.split_once("traceparent: 00-").expect("a header").1;
    let trace = u128::from_str_radix(&trace[..32], 16).expect("an id");
    collector.expect_trace(trace, &block("text\n").lines().skip(1).collect::<Vec<_>>());
}

#[test]
fn servers_that_export_work_with_one_that_does_not() {
    work_with_a_silent_server(None);
}

#[test]
#[ignore = "long run; needs the last release"]
fn servers_that_export_work_with_the_last_release() {
    let program =
        std::env::var_os("PHOTONDB_EARLIER_BIN").expect("`.ci/run long upgrade` builds the last release");
    work_with_a_silent_server(Some(program.into()));
}

/// A leader and a proxy export nothing, each in front of or behind a server that does.
fn work_with_a_silent_server(program: Option<PathBuf>) {
    let folder = tempfile::tempdir().expect("a folder");
    let collector = Collector::start(None);
    let options = exporting(&collector.endpoint(), &[]);
    let silent = ServerOptions { environment: Vec::new(), program, ..options.clone() };
    let (leader, address) = member(folder.path(), "ann", silent.clone(), None);
    create_orders(&leader);

    let (follower, _) = member(folder.path(), "bob", options.clone(), Some(&address));
    insert_in_trace(&follower, 1);
    collector.expect_trace(1, &["bob: insert orders"]);
    assert_eq!(http(&follower, "POST /api/query", &parent(2), &json!({ "query": insert(2) })), 200);
    collector.expect_trace(2, &["bob: POST /api/query", "  bob: insert orders"]);
    let statement = format!("INSERT INTO orders VALUES ('{SECRET}', NULL) /*traceparent='{}'*/", parent(3));
    sql(&follower).batch_execute(&statement).expect("inserted");
    collector.expect_trace(3, &["bob: INSERT orders"]);

    let proxy = Server::start_proxy_with(&[address], options.clone()).expect("a proxy");
    insert_in_trace(&proxy, 4);
    collector.find(|span| span.trace() == 4);
    drop((proxy, follower, leader));

    let (leader, address) = member(folder.path(), "eve", options, None);
    create_orders(&leader);
    let proxy = Server::start_proxy_with(&[address], silent).expect("a proxy");
    assert_eq!(reql(&proxy, &insert(5), &json!({})).rows[0]["inserted"], 1);

    let response = reql(&proxy, &insert(6), &json!({ "traceparent": parent(6) }));
    assert!(!response.is_error(), "{response:?}");
    collector.assert_no_values();
}
