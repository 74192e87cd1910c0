//! Credentials at the tree ports of a follower and a proxy, while the leader has none.

use std::io::BufRead;

use photondb_test_support::{Cluster, Server, ServerOptions};
use serde_json::{Value, json};

use crate::credentials::{Key, response, run, send_to};

fn rest(server: &Server, route: &str, bearer: Option<&str>, body: Value) -> (u16, Value) {
    response(send_to(server.tree_port().expect("a port for trees"), route, bearer, &body))
}

fn use_credentials(server: &Server, leader: &Server, namespace: &str) {
    let [owner, reader] = ["read_write_delete", "readonly"].map(|scope| Key::create(leader, "admin", scope));
    let ask = |method: &str, path: &str, bearer: Option<&str>, body| {
        rest(server, &format!("{method} {path}?ns={namespace}"), bearer, body)
    };
    let own = json!({".read": "auth.uid == $uid", ".write": "auth.uid == $uid"});
    let rules = json!({"rules": {"users": {"$uid": own}, "public": {".read": "auth == null"}}});
    assert_eq!(ask("PUT", "/.settings/rules.json", None, rules.clone()).0, 401);
    assert_eq!(ask("PUT", "/.settings/rules.json", Some(&owner.text), rules), (200, json!({"status": "ok"})));

    let (status, minted) = ask("POST", "/auth/token", Some(&owner.text), json!({"uid": "ann"}));
    assert_eq!(status, 200, "{minted}");
    let ann = minted["token"].as_str();
    assert_eq!(ask("PUT", "/users/ann.json", ann, json!(1)), (200, json!(1)));
    assert_eq!(ask("GET", "/public.json", None, Value::Null), (200, Value::Null));
    assert_eq!(ask("GET", "/users.json", Some(&reader.text), Value::Null), (200, json!({"ann": 1})));
    for bearer in [None, ann, Some(&reader.text), Some("owner")] {
        assert_eq!(ask("PUT", "/users/bob.json", bearer, json!(2)).0, 401);
    }

    let route = format!("GET /users/.watch?ns={namespace}");
    let stream = send_to(server.tree_port().expect("a port"), &route, Some(&reader.text), &Value::Null);
    let mut events =
        stream.lines().map(|line| line.expect("a line")).filter(|line| line.starts_with("data:"));
    assert_eq!(events.next().as_deref(), Some(r#"data: {"ann":1}"#));
    assert_eq!(ask("PUT", "/users/ann.json", ann, json!(2)).0, 200);
    assert_eq!(events.next().as_deref(), Some(r#"data: {"ann":2}"#));
    run(leader, &reader.deletion());
    assert!(events.all(|event| !event.contains("ann")), "the stream ends");
    assert_eq!(ask("GET", "/users.json", Some(&reader.text), Value::Null).0, 401);
}

#[test]
#[ignore = "long run"]
fn followers_and_proxies_check_credentials_while_the_leader_has_no_tree_port() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start_with_http(folder.path(), |_| {}).expect("a cluster");
    let leader = cluster.leader().expect("a leader");
    let (follower, arguments) = ((leader + 1) % 3, vec!["--tree-port".to_owned(), "0".to_owned()]);
    let member = &mut cluster.members[follower];
    member.server.take().expect("it runs").kill().expect("killed");
    member.arguments.clone_from(&arguments);
    member.start().expect("it starts");
    cluster.wait_until_ready(3).expect("all are ready");
    let options = ServerOptions { arguments, ..ServerOptions::default() };
    let proxy = Server::start_proxy_with(&[cluster.members[leader].address()], options).expect("a proxy");

    let [leader, follower] =
        [leader, follower].map(|number| cluster.members[number].server.as_ref().expect("it runs"));
    use_credentials(follower, leader, "at-follower");
    use_credentials(&proxy, leader, "at-proxy");
}
