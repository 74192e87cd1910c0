//! Changefeeds that are only kept for resuming give way to new ones of their user.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::{connect, has_error, member, rows_of, start, write};
use crate::events::Events;
use crate::socket::{Socket, WAIT_MAX};
use crate::support::Fixture;

const QUERY: &str = "r.table('messages').changes()";

#[derive(Clone, Copy, Debug)]
enum Transport {
    Socket,
    Events,
}

/// A connection with one changefeed. Dropping it loses the connection.
enum Reader {
    Socket(Box<Socket>),
    Events(Box<Events>),
}

impl Transport {
    /// Opens or resumes a feed. Returns its reader and its first token, or the answer that refuses it.
    async fn open(
        self,
        fixture: &Fixture,
        key: &str,
        token: Option<&str>,
    ) -> Result<(Reader, String), Value> {
        match self {
            Self::Socket => {
                let mut socket = connect(fixture, key).await;
                socket.send(json!({ "id": 1, "type": "query", "query": QUERY, "resume": token })).await;
                let answer = socket.next().await;
                match answer["resume"].as_str() {
                    Some(token) => Ok((Reader::Socket(Box::new(socket)), token.to_owned())),
                    None => Err(answer),
                }
            }
            Self::Events => {
                let request = fixture.request(Method::GET, "/api/changes").bearer_auth(key);
                let request = request.query(&[("query", Some(QUERY)), ("resume", token)]);
                let response = request.send().await.expect("an answer");
                if !response.status().is_success() {
                    return Err(response.json().await.expect("JSON"));
                }
                let mut events = Events { response, text: String::new() };
                let (_, token, _) = events.next().await;
                Ok((Reader::Events(Box::new(events)), token))
            }
        }
    }
}

impl Reader {
    async fn next_change(&mut self) -> Value {
        match self {
            Self::Socket(socket) => rows_of(&socket.next().await)[0].clone(),
            Self::Events(events) => events.next().await.2,
        }
    }
}

/// Waits until the server keeps exactly this many feeds without a connection.
async fn until_lost(fixture: &Fixture, count: usize) {
    let line = format!("\nphotondb_http_feeds_lost {count}\n");
    let waiting = async {
        while !fixture.get("/_metrics").await.text.contains(&line) {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(WAIT_MAX, waiting).await.unwrap_or_else(|_| panic!("the server does not keep {count} feeds"));
}

async fn check_giving_way(earlier: Transport, later: Transport) {
    let fixture = start(3).await;
    let (ann, bob) = (member(&fixture, "ann").await, member(&fixture, "bob").await);

    // The oldest of all lost feeds is Bob's.
    let mut tokens = Vec::new();
    for key in [&bob, &ann, &ann, &ann] {
        let (reader, token) = earlier.open(&fixture, key, None).await.expect("within the limit");
        drop(reader);
        tokens.push(token);
        until_lost(&fixture, tokens.len()).await;
    }

    let mut readers = Vec::new();
    for token in &tokens[1..3] {
        readers.push(later.open(&fixture, &ann, None).await.expect("a lost feed gives way").0);
        let refusal = earlier.open(&fixture, &ann, Some(token)).await.err().expect("the oldest is gone");
        assert_eq!(refusal["error"]["kind"], "ResumeTooOld", "{refusal}");
    }

    write(&fixture, "r.table('messages').insert({id: 1, room: 0})").await;
    for (key, token) in [(&ann, &tokens[3]), (&bob, &tokens[0])] {
        readers.push(earlier.open(&fixture, key, Some(token)).await.expect("the others are kept").0);
    }

    // Now all three feeds of Ann have a connection.
    let refusal = later.open(&fixture, &ann, None).await.err().expect("open feeds do not give way");
    assert!(has_error(&refusal, "Limit reached: a user may have at most 3 open changefeeds"), "{refusal}");
    for mut reader in readers {
        assert_eq!(reader.next_change().await["new_val"]["id"], 1);
    }
    fixture.stop().await;
}

#[tokio::test]
async fn the_oldest_lost_feed_of_a_socket_gives_way() {
    check_giving_way(Transport::Socket, Transport::Socket).await;
    check_giving_way(Transport::Socket, Transport::Events).await;
}

#[tokio::test]
async fn the_oldest_lost_event_stream_gives_way() {
    check_giving_way(Transport::Events, Transport::Events).await;
    check_giving_way(Transport::Events, Transport::Socket).await;
}

#[tokio::test]
async fn killed_pages_do_not_lock_their_user_out() {
    const FEEDS_MAX: usize = 100;
    const FEEDS_PER_PAGE: usize = 40;
    let fixture = start(FEEDS_MAX).await;
    let ann = member(&fixture, "ann").await;

    for page in 1..=4 {
        let mut socket = connect(&fixture, &ann).await;
        for id in 0..FEEDS_PER_PAGE {
            let query = format!("r.table('messages').get({id}).changes()");
            socket.send(json!({ "id": id, "type": "query", "query": query })).await;
        }
        for _ in 0..FEEDS_PER_PAGE {
            let answer = socket.next().await;
            assert_eq!(answer["kind"], "feed", "page {page}: {answer}");
        }
        drop(socket);
        until_lost(&fixture, FEEDS_MAX.min(page * FEEDS_PER_PAGE)).await;
    }
    fixture.stop().await;
}
