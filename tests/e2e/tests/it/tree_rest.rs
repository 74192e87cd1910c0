//! Firebase's REST interface in a cluster, with and without a leader.

use std::io::Read;

use photondb_test_support::{Cluster, Server, ServerOptions};
use serde_json::{Value, json};

use crate::credentials::{response, send_to};

const EMULATOR: [&str; 3] = ["--tree-port", "0", "--tree-emulator"];

fn rest(server: &Server, route: &str, body: &Value) -> (u16, Value) {
    response(send_to(server.tree_port().expect("a port for trees"), route, None, body))
}

#[test]
#[ignore = "long run"]
fn every_server_answers_and_a_write_without_a_leader_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::start(folder.path(), None, &EMULATOR, |_| {}).expect("a cluster");
    let options = ServerOptions {
        arguments: EMULATOR.map(str::to_owned).into(),
        http: true,
        ..ServerOptions::default()
    };
    let proxy = Server::start_proxy_with(&[cluster.members[0].address()], options).expect("a proxy");
    let increment = json!({".sv": {"increment": 1}});
    let members = cluster.members.iter().filter_map(|member| member.server.as_ref());
    for (count, server) in (1..).zip(members.chain([&proxy])) {
        assert_eq!(rest(server, "PUT /count.json", &increment), (200, json!(count)));
        assert_eq!(rest(server, "GET /count.json", &Value::Null), (200, json!(count)));
    }
    let mut link = String::new();
    let mut stream = send_to(proxy.tree_port().expect("a port"), "GET /index.html", None, &Value::Null);
    stream.read_to_string(&mut link).expect("a response");
    assert!(link.contains(&format!("localhost:{}/_admin/", proxy.http_port().expect("a port"))), "{link}");

    if photondb_sample::omits("the writes that wait for a leader, which take 10 s each") {
        return;
    }
    let leader = cluster.leader().expect("a leader");
    for number in [leader, (leader + 1) % 3] {
        cluster.members[number].server.take().expect("it runs").kill().expect("killed");
    }
    let survivor = cluster.members[(leader + 2) % 3].server.as_ref().expect("it runs");
    // Until the survivor has noticed the loss, it cannot know what became of a write.
    let mut answers = (0..100).map(|_| rest(survivor, "PUT /count.json", &increment));
    let (status, answer) = answers.find(|(status, _)| *status != 502).expect("a definite answer");
    assert!(status == 503 && answer["error"].is_string(), "{status} {answer}");
}
