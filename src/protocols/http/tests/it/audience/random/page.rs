//! A page of an application: one socket with several live queries, which it keeps open as the SDK does.

use std::collections::VecDeque;
use std::sync::Arc;

use futures_util::{SinkExt, StreamExt};
use parking_lot::Mutex;
use reqwest::StatusCode;
use serde_json::{Value, json};
use tokio::net::TcpSocket;
use tokio::sync::mpsc::UnboundedReceiver;
use tokio::sync::oneshot;
use tokio::time::{Instant, sleep_until};
use tokio_tungstenite::tungstenite::{Error, Message};

use super::history::History;
use crate::audience::{RULES_CHANGED, apply, connect_with, has_error, rows_of};
use crate::socket::{Socket, WAIT_MAX};

/// The close code for a login that has ended.
const UNAUTHORIZED: u16 = 4401;

pub(super) enum Order {
    /// Drop the connection, and resume the feeds on a new one.
    Cut,
    /// Log in with the newest key.
    Renew,
    /// Report when the live queries have these results.
    Reach(Vec<Vec<Value>>, oneshot::Sender<()>),
}

#[derive(Clone, Debug)]
pub(super) struct Query {
    pub(super) table: usize,
    /// Without `changes`.
    pub(super) text: String,
    pub(super) is_list: bool,
}

struct LiveQuery {
    query: Query,
    copy: Vec<Value>,
    token: Option<String>,
    state: State,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    Opening,
    Resuming,
    Open,
}

/// How often the events have occurred that the test is about.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Counts {
    pub(super) rows: usize,
    pub(super) reopened: usize,
    pub(super) resumed: usize,
}

pub(super) struct Page {
    /// Begins the messages of failures.
    name: String,
    number: usize,
    user: &'static str,
    history: Arc<Mutex<History>>,
    queries: Vec<LiveQuery>,
    /// The key of the socket, followed by those that the server has not confirmed yet.
    keys: VecDeque<String>,
    counts: Counts,
}

impl Page {
    pub(super) fn new(
        seed: u64,
        number: usize,
        user: &'static str,
        queries: &[Query],
        history: Arc<Mutex<History>>,
    ) -> Self {
        let live = |query| LiveQuery { query, copy: Vec::new(), token: None, state: State::Opening };
        Self {
            name: format!("seed {seed}, page {number} of {user}"),
            number,
            user,
            history,
            queries: queries.iter().cloned().map(live).collect(),
            keys: VecDeque::new(),
            counts: Counts::default(),
        }
    }

    /// Reads and checks rows until there are no more orders.
    pub(super) async fn run(mut self, address: String, mut orders: UnboundedReceiver<Order>) -> Counts {
        let mut socket = self.connect(&address).await;
        let (mut results, mut report) = (Vec::new(), None::<oneshot::Sender<()>>);
        let mut deadline = Instant::now();
        loop {
            if let Some(report) = report.take_if(|_| self.difference(&results).is_none()) {
                report.send(()).expect("the writer waits");
            }

            tokio::select! {
                order = orders.recv() => match order {
                    None => return self.counts,
                    Some(Order::Cut) => {
                        drop(socket);
                        socket = self.connect(&address).await;
                    }
                    Some(Order::Renew) => {
                        let key = self.newest_key();
                        send(&mut socket, json!({ "type": "auth", "token": key })).await;
                        self.keys.push_back(key);
                    }
                    Some(Order::Reach(expected, sender)) => {
                        (results, report, deadline) = (expected, Some(sender), Instant::now() + WAIT_MAX);
                    }
                },
                received = socket.0.next() => match received {
                    Some(Ok(Message::Text(text))) => {
                        self.receive(&mut socket, &serde_json::from_str(&text).expect("JSON")).await;
                    }
                    Some(Ok(Message::Ping(_))) => {}
                    Some(Ok(Message::Close(Some(frame))))
                        if u16::from(frame.code) == UNAUTHORIZED && self.has_revoked_key() =>
                    {
                        drop(socket);
                        socket = self.connect(&address).await;
                    }
                    other => panic!("{}: {other:?}", self.name),
                },
                () = sleep_until(deadline), if report.is_some() => {
                    panic!("{}: {}", self.name, self.difference(&results).unwrap_or_default());
                }
            }
        }
    }

    fn newest_key(&self) -> String {
        self.history.lock().keys[self.number].clone()
    }

    fn has_revoked_key(&self) -> bool {
        let history = self.history.lock();
        self.keys.iter().any(|key| history.revoked.contains_key(key))
    }

    async fn connect(&mut self, address: &str) -> Socket {
        let mut socket = loop {
            self.keys = VecDeque::from([self.newest_key()]);
            match connect_with(TcpSocket::new_v4().expect("a socket"), address, &self.keys[0]).await {
                Ok(socket) => break socket,
                // The writer may have revoked the key in the meantime.
                Err(Error::Http(answer))
                    if answer.status() == StatusCode::UNAUTHORIZED && self.has_revoked_key() => {}
                Err(error) => panic!("{}: {error}", self.name),
            }
        };
        for id in 0..self.queries.len() {
            self.open(&mut socket, id).await;
        }
        socket
    }

    /// Resumes a live query if it has a token, and otherwise begins it anew.
    async fn open(&mut self, socket: &mut Socket, id: usize) {
        let live = &mut self.queries[id];
        if live.token.is_some() {
            live.state = State::Resuming;
        } else {
            live.state = State::Opening;
            live.copy.clear();
        }
        let Query { text, is_list, .. } = &live.query;
        let query = format!("{text}.changes({{includeInitial: true, includeOffsets: {is_list}}})");
        send(socket, json!({ "id": id, "type": "query", "query": query, "resume": live.token })).await;
    }

    async fn receive(&mut self, socket: &mut Socket, message: &Value) {
        if message["type"] == "authenticated" {
            self.keys.pop_front();
            return;
        }
        let id = message["id"].as_u64().unwrap_or_else(|| panic!("{}: {message}", self.name)) as usize;
        if message["type"] != "error" {
            return self.take_rows(id, message);
        }

        let live = &mut self.queries[id];
        let is_expected = match message["error"]["kind"].as_str() {
            // The feed may have ended while the page was away.
            Some("ResumeTooOld") => live.state == State::Resuming,
            // The server may get to the request of a connection that was cut only after that of its successor.
            Some("ResumedElsewhere") => true,
            _ => has_error(message, RULES_CHANGED),
        };
        assert!(is_expected, "{}, {}: {message}", self.name, live.query.text);
        live.token = None;
        self.counts.reopened += 1;
        self.open(socket, id).await;
    }

    fn take_rows(&mut self, id: usize, message: &Value) {
        let live = &mut self.queries[id];
        self.counts.resumed += usize::from(live.state == State::Resuming);
        live.state = State::Open;
        live.token = Some(message["resume"].as_str().expect("a token").to_owned());

        let history = self.history.lock();
        for change in rows_of(message) {
            let place = format!("{}, step {}, {}", self.name, history.steps.len() - 1, live.query.text);
            for row in [&change["old_val"], &change["new_val"]].into_iter().filter(|row| !row.is_null()) {
                assert!(history.has_shown(self.user, live.query.table, row), "{place}: {row} is hidden");
                let is_too_late = self.keys.iter().all(|key| history.is_too_late(key, row));
                assert!(!is_too_late, "{place}: {row} was written after the key had been revoked");
            }
            if let Err(fault) = apply(&mut live.copy, change) {
                panic!("{place}: {fault}: {change} for {}", json!(live.copy));
            }
            self.counts.rows += 1;
        }
    }

    /// Describes the first live query that does not have its result yet.
    fn difference(&self, results: &[Vec<Value>]) -> Option<String> {
        self.queries.iter().zip(results).find_map(|(LiveQuery { query, copy, state, .. }, result)| {
            let has_same_rows = copy.len() == result.len() && result.iter().all(|row| copy.contains(row));
            if *state != State::Open {
                Some(format!("{} is not answered", query.text))
            } else if !has_same_rows || (query.is_list && copy != result) {
                Some(format!("{} has {} instead of {}", query.text, json!(copy), json!(result)))
            } else {
                None
            }
        })
    }
}

/// Sending fails if the server is closing the socket, and the next read then says why.
async fn send(socket: &mut Socket, message: Value) {
    drop(socket.0.send(Message::Text(message.to_string().into())).await);
}
