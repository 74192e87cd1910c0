//! The tables of a tree, in ReQL and in dumps.

use std::process::Command;

use photondb_test_support::{Server, ServerOptions, server_binary};
use serde_json::{Value, json};

use super::{OWNER, PATIENCE, PROXY, Servers, options, rest, succeed, wait_for_value};
use crate::cluster_turn;
use crate::credentials::{Key, run, term};

const LEAVES: &str = "r.db('tree').table('default')";

#[test]
#[ignore = "long run"]
fn reql_reads_and_watches_the_leaves_at_any_server() {
    let (_turn, folder) = (cluster_turn(), tempfile::tempdir().expect("a folder"));
    let servers = Servers::start(folder.path(), &json!({".read": true, ".write": true}));
    let (follower, proxy) = (servers.get((servers.leader() + 1) % 3), servers.get(PROXY));
    let users = json!({"ann": {"age": 30, "tags": ["a", "b"]}, "bob": {"age": 4}});
    succeed(proxy, "PUT /users.json", None, &users);
    wait_for_value(follower, "/users", &users);

    let ann = format!("{LEAVES}.between(['users', 'ann'], ['users', 'ann', r.maxval])");
    let leaves = json!([
        {"id": ["users", "ann", "age"], "value": 30},
        {"id": ["users", "ann", "tags", 0], "value": "a"},
        {"id": ["users", "ann", "tags", 1], "value": "b"},
    ]);
    let feeds = [follower, proxy].map(|server| {
        assert_eq!(run(server, &format!("{ann}.orderBy({{index: 'id'}})")), leaves);
        let mut connection = server.connect().expect("a connection");
        let token =
            connection.send(&format!("[1,{},{{}}]", term(&format!("{ann}.changes()")))).expect("sent");
        assert!(!connection.receive(token, PATIENCE).expect("the feed opens").is_error());
        (connection, token)
    });

    succeed(follower, "PUT /users/bob/age.json", OWNER, &json!(5));
    succeed(follower, "PUT /users/ann.json", OWNER, &json!({"age": 31, "tags": ["a", "b"]}));
    succeed(follower, "DELETE /users/ann/tags/1.json", OWNER, &Value::Null);
    // Leaves that a write leaves as they were are no changes.
    let expected = [
        json!({"old_val": leaves[0], "new_val": {"id": ["users", "ann", "age"], "value": 31}}),
        json!({"old_val": leaves[2], "new_val": null}),
    ];
    for (mut connection, token) in feeds {
        let mut changes = Vec::new();
        while changes.len() < expected.len() {
            connection.send_continue(token).expect("sent");
            let response = connection.receive(token, PATIENCE).expect("changes");
            assert!(!response.is_error(), "{response:?}");
            changes.extend(response.rows);
        }
        assert_eq!(changes, expected);
    }
}

const RULES: &str = r#"{
  // Comments are kept.
  "rules": {"scores": {".read": true, ".indexOn": "points", "$name": {".write": true, ".validate": "newData.hasChild('points')"}}}
}"#;

#[test]
fn a_dump_keeps_a_tree_with_its_rules_and_indexes() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = |name: &str| {
        let options = ServerOptions { http: true, ..options(&["--tree-port", "0"]) };
        Server::start_with(&folder.path().join(name), &options).expect("it starts")
    };
    let tool = |server: &Server, arguments: &[&str]| {
        let mut command = Command::new(server_binary());
        command
            .current_dir(folder.path())
            .args(arguments)
            .args(["-c", &format!("127.0.0.1:{}", server.port())]);
        let output = command.output().expect("it runs");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
    };
    // Priorities, integers with and without padding, a key beyond the usual limit, and text outside of ASCII.
    let tree = json!({
        "scores": {"ann": {"points": 7, ".priority": 2}, "bob": {"points": 9}, "9": {"points": 1}, "009": {"points": 2}},
        "secret": {"k".repeat(700): {".value": "ü\u{1F332}", ".priority": "p"}, "\u{FFFD}": 0.1, "\u{1F332}": false},
    });
    let first = start("first");
    let key = Key::create(&first, "admin", "read_write_delete").text;
    assert_eq!(rest(&first, "PUT /.settings/rules.json", Some(&key), RULES).0, 200);
    succeed(&first, "PUT /.json", Some(&key), &tree);
    tool(&first, &["dump", "-f", "dump.tar.gz"]);

    let second = start("second");
    assert_eq!(rest(&second, "GET /scores.json", None, "").0, 404);
    tool(&second, &["restore", "dump.tar.gz"]);
    assert_eq!(succeed(&second, "GET /.json?format=export", Some(&key), &Value::Null), tree);
    assert_eq!(rest(&second, "GET /.settings/rules.json", Some(&key), ""), (200, RULES.to_owned()));
    assert_eq!(rest(&second, "GET /secret.json", None, "").0, 401);
    assert_eq!(rest(&second, "PUT /scores/eve.json", None, r#"{"name": "Eve"}"#).0, 401);
    succeed(&second, "PUT /scores/eve.json", None, &json!({"points": 8}));
    let best = succeed(&second, "GET /scores.json?orderBy=%22points%22&limitToLast=3", None, &Value::Null);
    assert_eq!(best, json!({"ann": {"points": 7}, "eve": {"points": 8}, "bob": {"points": 9}}));
}
