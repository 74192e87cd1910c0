//! The backups that the servers of a cluster take themselves.

use serde_json::{Value, json};
use tempfile::TempDir;

use super::group_tools::command;
use super::shards::{create, run};
use super::{Server, cluster, leader, try_request, wait, wait_for_line, wait_until_ready};

fn send(server: &Server, method_and_path: &str, body: &str) -> Value {
    let port = wait_for_line(server, "HTTP connections on port ").parse().expect("a port");
    let response = try_request(port, method_and_path, "Content-Type: application/json", body);
    serde_json::from_str(response.split_once("\r\n\r\n").expect("a head").1).expect("JSON")
}

/// Waits until the state of the backups is accepted.
fn backups(server: &Server, is_accepted: impl Fn(&Value) -> bool) -> Value {
    wait("the state of the backups", || Some(send(server, "GET /api/backups", "")).filter(&is_accepted))
}

/// Runs a task to its end.
fn task(server: &Server, path: &str, body: &Value) -> Value {
    let begun = send(server, &format!("POST /api/backups{path}"), &body.to_string());
    assert!(begun["error"].is_null(), "{begun}");
    let found = backups(server, |found| found["last"]["started_ms"] == begun["started_ms"]);
    assert_eq!(found["last"]["outcome"], "done", "{found}");
    found
}

#[test]
fn a_partitioned_table_is_restored_with_its_replicas() {
    let folder = TempDir::new().expect("a folder");
    let [ann, _bob, _eve] = cluster(folder.path());
    create(&ann, "notes");
    let partitioned = command(&ann, "table partition notes --shards 2");
    assert!(partitioned.status.success(), "{partitioned:?}");
    let found = task(&ann, "", &json!({}));
    let set = found["sets"][0]["name"].as_str().expect("a name");

    let found =
        task(&ann, &format!("/sets/{set}/restore"), &json!({ "table": "test.notes", "into": "test.old" }));
    assert_eq!(found["last"]["notes"], json!([]));
    let placement =
        |table: &str| run(&ann, &format!("r.table('{table}').config().pluck('partition', 'shards')"));
    assert_eq!(placement("old"), placement("notes"));
    assert_eq!(
        run(&ann, "r.table('old').config()('shards').map(shard => shard('replicas').count())"),
        "[3,3]"
    );
    assert_eq!(run(&ann, "r.table('old').count()"), "600");
}

#[test]
#[ignore = "long run"]
fn the_sets_of_an_earlier_leader_are_listed() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = cluster(folder.path());
    let first = leader(&servers);
    let (name, other) = (servers[first].name.clone(), (first + 1) % servers.len());
    let taken = task(&servers[first], "", &json!({}));
    assert_eq!((&taken["server"], &taken["elsewhere"]), (&json!(name), &json!([])));

    servers[first].stop();
    let found = backups(&servers[other], |found| found["unanswered"] == json!([name]));
    assert_eq!(found["sets"], json!([]));

    servers[first].start(&[]);
    wait_until_ready(&servers[other], servers.len());
    let found = backups(&servers[other], |found| found["unanswered"] == json!([]));
    // It may have been elected again.
    let holder = if found["server"] == json!(name) { &found } else { &found["elsewhere"][0] };
    assert_eq!((&holder["server"], &holder["sets"]), (&json!(name), &taken["sets"]));
}
