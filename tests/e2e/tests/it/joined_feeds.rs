//! Thousands of changefeeds that continue with a join.

use photondb_test_support::{Server, ServerOptions};
use serde_json::json;

use crate::reql::{PATIENCE, ask, connect, term_of};

#[test]
#[ignore = "long run"]
fn joined_feeds_are_limited_by_memory() {
    let folder = tempfile::tempdir().expect("a folder");
    let arguments = ["--query-memory-max=32", "--total-query-memory-max=32"].map(String::from).to_vec();
    let server = Server::start_with(folder.path(), &ServerOptions { arguments, ..ServerOptions::default() })
        .expect("it starts");
    let connection = &mut connect(&server);
    ask(connection, "[r.tableCreate('orders'), r.tableCreate('users')]");
    ask(connection, "r.table('users').insert(r.range(2000).map(n => ({id: n, score: n.mul(2)})))");

    let mut tokens = Vec::new();
    let refusal = loop {
        let feed = format!(
            "r.table('orders').get({}).changes()('new_val').eqJoin('id', r.table('users'))('right')('score')",
            tokens.len()
        );
        let token = connection.send(&format!("[1,{}]", term_of(&feed))).expect("sent");
        let response = connection.receive(token, PATIENCE).expect("an answer");
        if response.is_error() || tokens.len() > 2048 {
            break response;
        }
        tokens.push(token);
    };
    assert!(refusal.message().contains("16 KiB more are needed for a changefeed"), "{refusal:?}");
    assert_eq!(tokens.len(), 2048);

    // The write needs some of their memory.
    for token in tokens.split_off(2000) {
        connection.send_stop(token).expect("sent");
        connection.receive(token, PATIENCE).expect("an answer");
    }
    for token in &tokens {
        connection.send_continue(*token).expect("sent");
    }
    ask(connection, "r.table('orders').insert(r.range(2000).map(n => ({id: n})))");
    for (user, token) in tokens.into_iter().enumerate() {
        assert_eq!(connection.receive(token, PATIENCE).expect("a change").rows, [json!(2 * user)]);
    }
}
