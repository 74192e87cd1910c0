//! The `onDisconnect` operations of clients whose server is killed.

use photondb_test_support::Server;
use serde_json::{Value, json};

use super::clients::Clients;
use super::{EMULATOR, OWNER, PROXY, Servers, options, set_rules, succeed, wait_for_value};
use crate::cluster_turn;

/// The operations only pass if they run as the user who has registered them.
fn rules() -> Value {
    json!({"users": {"$uid": {".write": "auth != null && auth.uid == $uid"}}})
}

/// The node of a user after the operations of `register` have run once.
fn departed() -> Value {
    json!({"status": "offline", "departures": 1, "kept": true})
}

#[test]
#[ignore = "long run"]
fn the_cluster_runs_the_operations_of_a_killed_leader_follower_and_proxy() {
    let (_turn, folder) = (cluster_turn(), tempfile::tempdir().expect("a folder"));
    let mut servers = Servers::start(folder.path(), &rules());
    let mut clients = Clients::start("presence", &servers.all());
    let leader = servers.leader();
    let [follower, survivor] = [1, 2].map(|distance| (leader + distance) % 3);
    clients.run(&json!(["join", survivor, "survivor"]));
    let mut users = json!({"survivor": {"status": "online"}});

    // The proxy and the follower go together, which saves waiting for a timeout.
    for victims in [&[(PROXY, "proxy"), (follower, "follower")][..], &[(leader, "leader")]] {
        for (number, uid) in victims {
            clients.run(&json!(["register", number, uid]));
            users[uid] = departed();
        }
        victims.iter().for_each(|(number, _)| servers.kill(*number));
        wait_for_value(servers.get(survivor), "/users", &users);
        victims.iter().for_each(|(number, _)| servers.restart(*number));
    }
    // The servers that have returned do not run them again.
    servers.all().into_iter().for_each(|server| wait_for_value(server, "/users", &users));
}

#[test]
#[ignore = "long run"]
fn a_single_server_runs_the_operations_when_it_starts_again() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || Server::start_with(&folder.path().join("data"), &options(&EMULATOR)).expect("it starts");
    let server = start();
    set_rules(&server, OWNER, &rules());
    let mut clients = Clients::start("presence", &[&server]);
    for uid in ["ann", "bob"] {
        clients.run(&json!(["register", 0, uid]));
    }
    let online = json!({"status": "online", "typing": true, "kept": true});
    assert_eq!(succeed(&server, "GET /users/ann.json", OWNER, &Value::Null), online);
    // The rules are checked again when an operation runs.
    set_rules(&server, OWNER, &json!({"users": {"$uid": {".write": "auth.uid == $uid && $uid != 'bob'"}}}));
    server.kill().expect("killed");

    for _ in 0..2 {
        let server = start();
        wait_for_value(&server, "/users", &json!({"ann": departed(), "bob": online}));
        server.kill().expect("killed");
    }
}
