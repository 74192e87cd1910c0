//! Messages are answered however they are divided into frames and packets.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::StreamExt;
use serde_json::{Value, json};
use tokio::io::AsyncWriteExt;
use tokio::time::{sleep, timeout};
use tokio_tungstenite::tungstenite::Message;

use super::{connect, key_of, rows_of};
use crate::socket::{Socket, WAIT_MAX};
use crate::support::Fixture;

const FINAL: u8 = 0x80;
const CONTINUATION: u8 = 0;
const TEXT: u8 = 1;
const PING: u8 = 9;

fn frame(first_byte: u8, payload: &[u8]) -> Vec<u8> {
    const MASKED: u8 = 0x80;
    const MASK: [u8; 4] = [0x17, 0xa2, 0x5c, 0xe9];

    let mut frame = vec![first_byte];
    match payload.len() {
        length @ ..126 => frame.push(MASKED | length as u8),
        length @ 126..65_536 => {
            frame.push(MASKED | 126);
            frame.extend((length as u16).to_be_bytes());
        }
        length => {
            frame.push(MASKED | 127);
            frame.extend((length as u64).to_be_bytes());
        }
    }
    frame.extend(MASK);
    frame.extend(payload.iter().zip(MASK.iter().cycle()).map(|(byte, mask)| byte ^ mask));
    frame
}

/// A query for the number of characters in a text.
fn count(id: u64, text: &str) -> Vec<u8> {
    json!({ "id": id, "type": "query", "query": format!("r.expr('{text}').count()") }).to_string().into()
}

async fn open() -> (Fixture, Socket) {
    let fixture = super::start(1).await;
    let socket = connect(&fixture, &key_of(&fixture, "ann").await).await;
    (fixture, socket)
}

async fn send_bytes(socket: &mut Socket, bytes: &[u8]) {
    socket.0.get_mut().write_all(bytes).await.expect("sends");
}

/// Waits until this many queries are done, and returns their values in the order of their ids.
async fn answers(socket: &mut Socket, queries: usize) -> Vec<Value> {
    let mut values = BTreeMap::new();
    let mut done = 0;
    while done < queries {
        let message = socket.next().await;
        if message["type"] == "done" {
            done += 1;
        } else {
            let earlier = values.insert(message["id"].as_u64(), rows_of(&message)[0].clone());
            assert_eq!(earlier, None, "{message} is repeated");
        }
    }
    values.into_values().collect()
}

#[tokio::test]
async fn a_ping_is_answered_between_the_fragments_of_a_query() {
    let (fixture, mut socket) = open().await;
    let query = count(1, "größer");

    // The first fragment ends within a character, so it is not UTF-8 by itself.
    let middle = query.iter().position(|byte| !byte.is_ascii()).expect("a long character") + 1;
    let (first, rest) = query.split_at(middle);
    send_bytes(&mut socket, &[frame(TEXT, first), frame(FINAL | PING, b"there?")].concat()).await;
    let pong = timeout(WAIT_MAX, socket.0.next()).await.expect("in time").expect("a message");
    assert_eq!(pong.expect("a whole message"), Message::Pong("there?".into()));

    let frames =
        [frame(CONTINUATION, b""), frame(FINAL | CONTINUATION, rest), frame(FINAL | TEXT, &count(2, "next"))];
    send_bytes(&mut socket, &frames.concat()).await;
    assert_eq!(answers(&mut socket, 2).await, [6, 4]);
    fixture.stop().await;
}

#[tokio::test]
async fn small_messages_right_after_a_large_one_are_answered() {
    let (fixture, mut socket) = open().await;
    let lengths = [1_000_000, 1, 200, 3];

    // The second round meets whatever the first has left of the server's buffer.
    for _ in 0..2 {
        let queries = (0..).zip(lengths).map(|(id, length)| count(id, &"x".repeat(length)));
        let bytes: Vec<u8> = queries.flat_map(|query| frame(FINAL | TEXT, &query)).collect();
        send_bytes(&mut socket, &bytes).await;
        assert_eq!(answers(&mut socket, lengths.len()).await, lengths);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn messages_that_arrive_byte_by_byte_are_answered() {
    let (fixture, mut socket) = open().await;
    let fragmented = count(2, "größer");
    let frames = [
        frame(FINAL | TEXT, &count(1, &"x".repeat(130))),
        frame(TEXT, &fragmented[..9]),
        frame(FINAL | PING, b"there?"),
        frame(FINAL | CONTINUATION, &fragmented[9..]),
    ];

    for byte in frames.concat() {
        send_bytes(&mut socket, &[byte]).await;

        // Lets the server read each byte by itself.
        sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(answers(&mut socket, 2).await, [130, 6]);
    fixture.stop().await;
}
