//! A reader that has stopped reading holds up nobody, and loses nothing without a notice.

use serde_json::Value;
use tokio::net::TcpSocket;

use super::{apply, connect, connect_with, member, rows_of, start, write};
use crate::socket::Socket;
use crate::support::Fixture;

/// Together, the rows exceed the 4 MiB that Linux buffers for a socket, and the queue of a restricted user's feed.
const ROWS: u64 = 100;
const ROW_BYTES: usize = 100_000;
const RECEIVE_BUFFER_BYTES: u32 = 32 * 1024;

/// Lets two members of a room open a query, and inserts rows while only one of them reads. Returns the other's socket,
/// and the result that the first has reached.
async fn stall(fixture: &Fixture, query: &str) -> (Socket, Vec<Value>) {
    let (ann, bob) = (member(fixture, "ann").await, member(fixture, "bob").await);
    let narrow = TcpSocket::new_v4().expect("a socket");
    narrow.set_recv_buffer_size(RECEIVE_BUFFER_BYTES).expect("a smaller buffer");
    let mut stalled = connect_with(narrow, &fixture.address(), &ann).await.expect("opens");
    let mut reading = connect(fixture, &bob).await;
    for socket in [&mut stalled, &mut reading] {
        assert_eq!(socket.ask(1, query).await["kind"], "feed");
    }

    // Each row must arrive before the next one is written.
    let text = "x".repeat(ROW_BYTES);
    let mut copy = Vec::<Value>::new();
    for id in 0..ROWS {
        let row = format!("{{id: {id}, room: 0, rank: {id}, text: '{text}'}}");
        write(fixture, &format!("r.table('messages').insert({row})")).await;
        while !copy.iter().any(|row| row["id"] == id) {
            for change in rows_of(&reading.next().await) {
                apply(&mut copy, change).unwrap_or_else(|fault| panic!("at row {id}, {fault}"));
            }
        }
    }
    (stalled, copy)
}

/// The number of changes in whose place a row stands, if it is such a notice.
fn skipped(row: &Value) -> Option<u64> {
    let notice = row["error"].as_str()?;
    let count = notice.split_whitespace().find_map(|word| word.parse().ok()).filter(|count| *count > 0);
    Some(count.unwrap_or_else(|| panic!("no number in: {notice}")))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_feed_gets_each_change_or_the_number_of_skipped_ones() {
    let fixture = start(1).await;
    let (mut stalled, _) = stall(&fixture, "r.table('messages').getAll(0, {index: 'room'}).changes()").await;

    let mut next = 0;
    while next < ROWS {
        for row in rows_of(&stalled.next().await) {
            if let Some(count) = skipped(row) {
                next += count;
            } else {
                assert_eq!(row["new_val"]["id"], next);
                next += 1;
            }
        }
    }
    assert_eq!(next, ROWS);

    write(&fixture, "r.table('messages').insert({id: 'later', room: 0})").await;
    assert_eq!(rows_of(&stalled.next().await)[0]["new_val"]["id"], "later");
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stalled_list_reaches_the_current_rows_or_a_notice() {
    let fixture = start(1).await;
    let list = "r.table('messages').getAll(0, {index: 'room'}).orderBy(r.desc('rank')).limit(2)";
    let (mut stalled, current) = stall(&fixture, &format!("{list}.changes({{includeOffsets: true}})")).await;
    assert!(current.iter().map(|row| &row["id"]).eq(&[ROWS - 1, ROWS - 2]));

    // A list may leave out intermediate states. After a notice, its reader has to open it again.
    let mut copy = Vec::new();
    'reading: while copy != current {
        for row in rows_of(&stalled.next().await) {
            if skipped(row).is_some() {
                break 'reading;
            }
            apply(&mut copy, row).expect("each change fits the rows before it");
        }
    }
    drop(stalled);
    fixture.stop().await;
}
