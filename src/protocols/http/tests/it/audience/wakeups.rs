//! Each change wakes its readers, whatever else they or the other readers of the same query are doing.

use serde_json::json;
use tokio::net::TcpSocket;

use super::{connect, connect_with, member, rows_of, start, write};
use crate::support::Fixture;

async fn commit(fixture: &Fixture, queries: &str) {
    let request = json!({ "query": format!("[{queries}]"), "options": { "read_mode": "serializable" } });
    let reply = fixture.post("/api/query", &request).await;
    assert_eq!(reply.status, 200, "{}", reply.json());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_row_arrives_while_the_key_that_it_refers_to_is_verified() {
    let fixture = start(1).await;
    let rules = "{read: [{field: 'message', references: 'messages'}]}";
    write(&fixture, &format!("r.table('files').config().update({{rules: {rules}}})")).await;
    let builds = "r.db('rethinkdb').table('jobs').filter({type: 'index_construction'})";
    while fixture.result(builds).await != json!([]) {}

    let mut socket = connect(&fixture, &member(&fixture, "ann").await).await;
    assert_eq!(socket.ask(1, "r.table('files').changes()").await["kind"], "feed");
    for id in 0..100 {
        let message = format!("r.table('messages').insert({{id: {id}, room: 0}})");
        write(&fixture, &format!("{message}.do(_ => r.table('files').insert({{id: {id}, message: {id}}}))"))
            .await;
        assert_eq!(rows_of(&socket.next().await)[0]["new_val"]["id"], id);
    }
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reader_that_stalls_within_a_union_holds_up_no_other() {
    let fixture = start(2).await;
    let narrow = TcpSocket::new_v4().expect("a socket");
    narrow.set_recv_buffer_size(32 * 1024).expect("a smaller buffer");
    let mut reading = connect(&fixture, &member(&fixture, "bob").await).await;
    let mut stalled =
        connect_with(narrow, &fixture.address(), &member(&fixture, "ann").await).await.expect("opens");
    let union = "r.table('messages').changes().union(r.table('files').changes())";
    for socket in [&mut reading, &mut stalled] {
        socket.send(json!({ "id": 1, "type": "query", "query": union, "batch_rows": 1 })).await;
        assert_eq!(socket.next().await["kind"], "feed");
    }

    // Together, the rows exceed the 4 MiB that Linux buffers for a socket.
    let row = format!("{{room: 0, text: '{}'}}", "x".repeat(200_000));
    for _ in 0..15 {
        commit(&fixture, &format!("r.table('messages').insert({row}), r.table('files').insert({row})")).await;
        for _ in 0..2 {
            assert_eq!(rows_of(&reading.next().await).len(), 1);
        }
    }
    drop(stalled);
    fixture.stop().await;
}
