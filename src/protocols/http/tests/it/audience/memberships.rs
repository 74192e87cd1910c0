//! A change of a membership concerns all changefeeds of its user, and no others.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{RULES_CHANGED, TABLES, connect, has_error, join, leave, member, rows_of, start, write};
use crate::socket::Socket;

const QUERIES: [&str; 4] = [
    "r.table('messages').get(1).changes()",
    "r.table('messages').getAll(0, {index: 'room'}).changes()",
    "r.table('files').changes()",
    "r.table('files').orderBy({index: 'id'}).limit(5).changes()",
];

/// Receives one message for each of the queries, in any order.
async fn one_of_each(socket: &mut Socket) -> Vec<Value> {
    let mut messages = Vec::new();
    for _ in QUERIES {
        messages.push(socket.next().await);
    }
    let ids: BTreeSet<_> = messages.iter().filter_map(|message| message["id"].as_u64()).collect();
    assert_eq!(ids.len(), QUERIES.len(), "{messages:?}");
    messages
}

async fn open_all(socket: &mut Socket) {
    for (id, query) in (0..).zip(QUERIES) {
        let answer = socket.ask(id, query).await;
        assert_eq!(answer["kind"], "feed", "{answer}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_feeds_of_that_user_end_on_all_their_sockets() {
    for change in [leave("ann", 0), join("ann", 1)] {
        let fixture = start(100).await;
        let (ann, bob) = (member(&fixture, "ann").await, member(&fixture, "bob").await);
        let mut of_ann = [connect(&fixture, &ann).await, connect(&fixture, &ann).await];
        let mut of_bob = [connect(&fixture, &bob).await, connect(&fixture, &bob).await];
        for socket in of_ann.iter_mut().chain(&mut of_bob) {
            open_all(socket).await;
        }

        // They end without waiting for a write to their tables.
        write(&fixture, &change).await;
        for socket in &mut of_ann {
            for message in one_of_each(socket).await {
                assert!(has_error(&message, RULES_CHANGED), "after {change}: {message}");
            }
        }

        for table in TABLES {
            write(&fixture, &format!("r.table('{table}').insert({{id: 1, room: 0}})")).await;
        }
        for socket in &mut of_bob {
            for message in one_of_each(socket).await {
                assert_eq!(rows_of(&message)[0]["new_val"]["id"], 1, "after {change}: {message}");
            }
        }
        fixture.stop().await;
    }
}

/// Opens a feed of a table, and returns the rooms of its initial rows. The ends of earlier feeds are passed over.
async fn initial_rooms(socket: &mut Socket, id: u64, table: &str) -> Vec<Value> {
    let query = format!("r.table('{table}').changes({{includeInitial: true, includeStates: true}})");
    socket.send(json!({ "id": id, "type": "query", "query": query })).await;

    let mut rooms = Vec::new();
    loop {
        let message = socket.next().await;
        if message["id"] != id {
            assert!(has_error(&message, RULES_CHANGED), "{message}");
            continue;
        }
        for row in rows_of(&message) {
            if row["state"] == "ready" {
                return rooms;
            }
            rooms.extend(row["new_val"].get("room").cloned());
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_feed_that_is_opened_right_afterwards_has_the_new_rights() {
    const MOVES: u64 = 30;
    let fixture = start(100).await;
    let ann = member(&fixture, "ann").await;
    for table in TABLES {
        write(&fixture, &format!("r.table('{table}').insert(r.range(3).map(room => ({{room: room}})))"))
            .await;
    }
    let mut sockets = [connect(&fixture, &ann).await, connect(&fixture, &ann).await];

    // Each feed is still open at the next move, so the server has the former rooms at hand.
    for step in 1..=MOVES {
        let room = step % 3;
        write(&fixture, &format!("r.table('members').update({{room: {room}}})")).await;
        for (socket, table) in sockets.iter_mut().zip(TABLES) {
            assert_eq!(initial_rooms(socket, step, table).await, [room], "{table} after move {step}");
        }
    }
    fixture.stop().await;
}
