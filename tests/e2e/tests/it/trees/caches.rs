//! Clients at all servers write at random and listen, while leaders are killed.

use serde_json::{Value, json};

use super::clients::Clients;
use super::{OWNER, Servers, succeed, tree_port};
use crate::cluster_turn;

const ROUNDS_PER_KILL: u64 = 3;

#[test]
#[ignore = "long run"]
fn caches_equal_the_tree_and_no_transaction_is_lost_when_leaders_are_killed() {
    let (_turn, folder) = (cluster_turn(), tempfile::tempdir().expect("a folder"));
    let rules = json!({".read": true, ".write": true, "items": {".indexOn": "score"}});
    let mut servers = Servers::start(folder.path(), &rules);
    let mut clients = Clients::start("writers", &servers.all());
    clients.run(&json!(["listen"]));
    let first_seed = photondb_sample::seed() % 1_000_000;
    // Most rounds have no failure, after which clients would read everything again and hide a lost push.
    for round in 1..=photondb_sample::size(2, 10, "killed leaders") * ROUNDS_PER_KILL {
        clients.run(&json!(["write", first_seed + round]));
        clients.run(&json!(["step"]));
        if round % ROUNDS_PER_KILL == 0 {
            let leader = servers.leader();
            servers.kill(leader);
            clients.run(&json!(["step", leader]));
            servers.restart(leader);
            clients.run(&json!(["move", leader, tree_port(servers.get(leader))]));
            clients.run(&json!(["step"]));
        }
        let transactions = clients.run(&json!(["pause"]));
        assert!(transactions.as_u64() > Some(0), "{transactions}");
    }

    // A query of REST needs the index, and has no cache that could correct it.
    let server = servers.get(0);
    succeed(server, "PUT /items/top.json", OWNER, &json!({"score": 1e9}));
    let indexed =
        succeed(server, "GET /items.json?orderBy=%22score%22&limitToFirst=100", OWNER, &Value::Null);
    assert_eq!(indexed, succeed(server, "GET /items.json", OWNER, &Value::Null));
}
