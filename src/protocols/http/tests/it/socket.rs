//! Queries and feeds over a WebSocket.

use std::time::Duration;

use crate::support::{Fixture, ONE_DOCUMENT, assert_lost_with_its_server};
use futures_util::{SinkExt, StreamExt};
use photondb::HttpOptions;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::client::IntoClientRequest;
use tokio_tungstenite::tungstenite::{Error, Message};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async};

use crate::support;

/// Long enough for slow machines.
pub const WAIT_MAX: Duration = Duration::from_secs(60);

pub struct Socket(pub WebSocketStream<MaybeTlsStream<TcpStream>>);

impl Socket {
    async fn open(fixture: &Fixture) -> Self {
        Self::open_with(fixture, &[]).await.expect("opens")
    }

    async fn open_with(fixture: &Fixture, headers: &[(&'static str, String)]) -> Result<Self, Error> {
        let url = format!("ws://{}/api/ws", fixture.address());
        let mut request = url.into_client_request().expect("a request");
        for (name, value) in headers {
            request.headers_mut().insert(*name, value.parse().expect("a value"));
        }
        Ok(Self(connect_async(request).await?.0))
    }

    pub async fn send(&mut self, message: Value) {
        self.0.send(Message::Text(message.to_string().into())).await.expect("sends");
    }

    /// Returns the next text message.
    pub async fn next(&mut self) -> Value {
        loop {
            let message = timeout(WAIT_MAX, self.0.next()).await.expect("a message in time");
            match message.expect("a message").expect("a whole message") {
                Message::Text(text) => return serde_json::from_str(text.as_str()).expect("JSON"),
                Message::Ping(_) | Message::Pong(_) => {}
                other => panic!("{other:?}"),
            }
        }
    }

    /// Sends a query and returns its first message.
    pub async fn ask(&mut self, id: u64, query: &str) -> Value {
        self.send(json!({ "id": id, "type": "query", "query": query })).await;
        self.next().await
    }

    /// Receives rows of a feed until there are `count`. Returns them with the last token.
    async fn rows(&mut self, count: usize) -> (Vec<Value>, String) {
        let (mut rows, mut token) = (Vec::new(), String::new());
        while rows.len() < count {
            let message = self.next().await;
            assert_eq!(message["type"], "rows", "{message}");
            rows.extend(message["rows"].as_array().expect("rows").iter().cloned());
            token = message["resume"].as_str().expect("a token").to_owned();
        }
        (rows, token)
    }

    /// Drops the connection without closing it, like a network failure.
    fn tear(self) {
        drop(self.0.into_inner());
    }
}

fn new_ids(rows: &[Value]) -> Vec<i64> {
    rows.iter().map(|row| row["new_val"]["id"].as_i64().expect("an id")).collect()
}

async fn with_table() -> Fixture {
    let fixture = Fixture::start().await;
    fixture.result("r.tableCreate('t')").await;
    fixture
}

#[tokio::test]
async fn several_queries_share_a_socket() {
    let fixture = with_table().await;
    let mut socket = Socket::open(&fixture).await;
    socket.send(json!({ "type": "ping" })).await;
    assert_eq!(socket.next().await, json!({ "type": "pong" }));
    let atom = socket.ask(1, "r.expr(1).add(1)").await;
    assert_eq!((&atom["kind"], &atom["rows"], &atom["more"]), (&json!("atom"), &json!([2]), &json!(false)));
    assert_eq!(socket.next().await, json!({ "id": 1, "type": "done" }));
    socket.send(json!({ "id": 2, "type": "query", "query": "r.range(5)", "batch_rows": 2 })).await;
    let first = socket.next().await;
    assert_eq!((&first["rows"], &first["more"]), (&json!([0, 1]), &json!(true)));
    // The first query waits for a request for more rows; the second one completes meanwhile.
    assert_eq!(socket.ask(3, "r.expr('x')").await["rows"], json!(["x"]));
    assert_eq!(socket.next().await["type"], "done");
    let mut rows = Vec::new();
    loop {
        socket.send(json!({ "id": 2, "type": "more" })).await;
        let batch = socket.next().await;
        rows.extend(batch["rows"].as_array().expect("rows").clone());
        if batch["more"] == json!(false) {
            break;
        }
    }
    assert_eq!(rows, [2, 3, 4].map(Value::from));
    assert_eq!(socket.next().await, json!({ "id": 2, "type": "done" }));
    fixture.stop().await;
}

#[tokio::test]
async fn errors_end_their_query_alone() {
    let fixture = with_table().await;
    let mut socket = Socket::open(&fixture).await;
    let error = socket.ask(7, "r.table('nowhere')").await;
    assert_eq!((&error["id"], &error["error"]["kind"]), (&json!(7), &json!("ReqlOpFailedError")));
    let typo = socket.ask(7, "r.tabel('t')").await;
    assert_eq!(typo["error"]["kind"], json!("ReqlTextError"));
    for nonsense in ["", "{", "[]", "{\"type\":\"dance\"}", "{\"type\":\"query\",\"id\":-1}"] {
        socket.0.send(Message::Text(nonsense.into())).await.expect("sends");
        assert_eq!(socket.next().await["error"]["kind"], json!("BadRequest"), "{nonsense}");
    }
    socket.send(json!({ "id": 8, "type": "query", "query": "r.range()", "batch_rows": 1 })).await;
    assert_eq!(socket.next().await["more"], json!(true));
    assert_eq!(socket.ask(8, "r.expr(1)").await["error"]["kind"], json!("BadRequest"), "the id is in use");
    socket.send(json!({ "id": 8, "type": "cancel" })).await;
    assert_eq!(socket.next().await, json!({ "id": 8, "type": "done" }));
    assert_eq!(socket.ask(8, "r.expr(1)").await["rows"], json!([1]));
    fixture.stop().await;
}

#[tokio::test]
async fn changes_are_sent_immediately() {
    let fixture = with_table().await;
    let mut socket = Socket::open(&fixture).await;
    let opened = socket.ask(1, "r.table('t').changes()").await;
    assert_eq!((&opened["kind"], &opened["rows"]), (&json!("feed"), &json!([])));
    assert_eq!(socket.ask(2, "r.table('t').get(1).changes({includeInitial: true})").await["kind"], "feed");
    assert_eq!(socket.rows(1).await.0, [json!({ "new_val": null })]);
    fixture.result("r.table('t').insert({id: 1})").await;
    let mut changes = [socket.next().await, socket.next().await];
    changes.sort_by_key(|message| message["id"].as_u64());
    assert_eq!(changes[0]["rows"], json!([{ "old_val": null, "new_val": { "id": 1 } }]));
    assert_eq!(changes[1]["rows"], changes[0]["rows"]);
    socket.send(json!({ "id": 1, "type": "cancel" })).await;
    assert_eq!(socket.next().await, json!({ "id": 1, "type": "done" }));
    let limited = socket.ask(3, "r.table('t').changes().limit(1)").await;
    assert_eq!(limited["more"], json!(true));
    fixture.result("r.table('t').insert({id: 2})").await;
    assert_eq!(socket.next().await["more"], json!(false));
    assert_eq!(socket.next().await, json!({ "id": 3, "type": "done" }));
    fixture.stop().await;
}

#[tokio::test]
async fn feeds_are_resumed_after_a_lost_connection() {
    let fixture = with_table().await;
    let query = "r.table('t').changes()";
    let mut socket = Socket::open(&fixture).await;
    let opened = socket.ask(1, query).await;
    let beginning = opened["resume"].as_str().expect("a token").to_owned();
    fixture.result("r.table('t').insert([{id: 1}, {id: 2}])").await;
    let (rows, token) = socket.rows(2).await;
    let mut seen = new_ids(&rows);
    socket.tear();
    fixture.result("r.table('t').insert({id: 3})").await;
    let resume = |token: &str| json!({ "id": 5, "type": "query", "query": query, "resume": token });
    let mut socket = Socket::open(&fixture).await;
    socket.send(resume(&token)).await;
    let (rows, _) = socket.rows(1).await;
    seen.extend(new_ids(&rows));
    seen.sort_unstable();
    assert_eq!(seen, [1, 2, 3], "no row is missing or repeated");
    // Rows that were sent but lost are sent again. The other connection loses the feed.
    let mut other_socket = Socket::open(&fixture).await;
    other_socket.send(resume(&beginning)).await;
    let mut all = new_ids(&other_socket.rows(3).await.0);
    all.sort_unstable();
    assert_eq!(all, [1, 2, 3]);
    assert_eq!(socket.next().await["error"]["kind"], json!("ResumedElsewhere"));
    fixture.stop().await;
}

#[tokio::test]
async fn invalid_resume_tokens_are_refused() {
    let fixture = with_table().await;
    let query = "r.table('t').changes({includeInitial: true})";
    let mut socket = Socket::open(&fixture).await;
    let token = socket.ask(1, query).await["resume"].as_str().expect("a token").to_owned();
    let mut parts: Vec<&str> = token.split('.').collect();
    let run = "0".repeat(32);
    parts[0] = &run;
    let old = parts.join(".");
    let ask = |query: &str, token: &str, restart: bool| json!({ "id": 2, "type": "query", "query": query, "resume": token, "restart": restart });
    socket.send(ask(query, &old, false)).await;
    assert_eq!(socket.next().await["error"]["kind"], json!("ResumeTooOld"));
    socket.send(ask(query, "nonsense", false)).await;
    assert_eq!(socket.next().await["error"]["kind"], json!("BadRequest"));
    socket.send(ask("r.table('t').get(1).changes()", &token, false)).await;
    assert_eq!(socket.next().await["error"]["kind"], json!("BadRequest"), "it is another query's");
    fixture.result("r.table('t').insert({id: 1})").await;
    assert_eq!(new_ids(&socket.rows(1).await.0), [1]);
    socket.send(ask(query, &old, true)).await;
    let restarted = socket.next().await;
    assert_eq!((&restarted["restarted"], &restarted["rows"]), (&json!(true), &json!([])));
    assert_eq!(socket.rows(1).await.0, [json!({ "new_val": { "id": 1 } })]);
    fixture.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn feeds_start_again_after_a_restart_of_the_server() {
    let place = tempfile::tempdir().expect("a place");
    let fixture = Fixture::start_with_document(place.path()).await;
    let mut socket = Socket::open(&fixture).await;
    let token = socket.ask(1, ONE_DOCUMENT).await["resume"].as_str().expect("a token").to_owned();
    drop(socket);
    fixture.stop_all().await;

    let fixture = Fixture::start_in(place.path()).await;
    let mut socket = Socket::open(&fixture).await;
    let ask = |restart: bool| json!({ "id": 1, "type": "query", "query": ONE_DOCUMENT, "resume": token, "restart": restart });
    socket.send(ask(false)).await;
    assert_lost_with_its_server(&socket.next().await["error"]);
    socket.send(ask(true)).await;
    assert_eq!(socket.next().await["restarted"], json!(true));
    assert_eq!(socket.rows(1).await.0, [json!({ "new_val": { "id": 1 } })]);
    drop(socket);
    fixture.stop_all().await;
}

#[tokio::test]
async fn slow_readers_learn_how_many_changes_they_missed() {
    let fixture = with_table().await;
    let mut socket = Socket::open(&fixture).await;
    let query = "r.table('t').changes({changefeedQueueSize: 10, includeStates: false})";
    assert_eq!(socket.ask(1, query).await["kind"], "feed");
    // The client stops reading, so that the socket and then the feed's queue fill up.
    let big = "x".repeat(100_000);
    let mut written = 0;
    for _ in 0..40 {
        let write =
            format!("r.table('t').insert(r.range(20).map(n => ({{text: '{big}'}})).coerceTo('array'))");
        let summary = fixture.result(&write).await;
        written += summary["inserted"].as_u64().expect("a number");
    }
    let (mut changes, mut skipped) = (0, 0);
    while changes + skipped < written {
        let message = socket.next().await;
        for row in message["rows"].as_array().unwrap_or_else(|| panic!("{message}")) {
            match row["error"].as_str() {
                None => changes += 1,
                Some(text) => {
                    let number = text.split_whitespace().find_map(|word| word.parse::<u64>().ok());
                    skipped += number.unwrap_or_else(|| panic!("{text}"));
                }
            }
        }
    }
    assert!(skipped > 0, "{changes} changes of {written} fitted in");
    assert_eq!(changes + skipped, written);
    let metrics = fixture.get("/_metrics").await.text;
    assert!(metrics.contains(&format!("\nphotondb_feed_dropped_changes_total {skipped}\n")), "{metrics}");
    fixture.stop().await;
}

#[tokio::test]
async fn sockets_require_permissions() {
    let fixture = Fixture::start_with(Some("secret"), HttpOptions::default()).await;
    assert!(Socket::open_with(&fixture, &[]).await.is_err(), "without a password");
    let basic = ("authorization", "Basic YWRtaW46c2VjcmV0".to_owned());
    let mut socket = Socket::open_with(&fixture, std::slice::from_ref(&basic)).await.expect("opens");
    assert_eq!(socket.ask(1, "r.expr(1)").await["rows"], json!([1]));
    let foreign = ("origin", "http://evil.example".to_owned());
    assert!(Socket::open_with(&fixture, &[basic, foreign]).await.is_err(), "from a foreign page");
    fixture.stop().await;
    let closed = timeout(WAIT_MAX, async { while let Some(Ok(_)) = socket.0.next().await {} }).await;
    assert!(closed.is_ok(), "the socket is closed with the server");
}

/// Opens a WebSocket without a library and sends a frame. Returns everything that is received until
/// the connection ends.
async fn answer_to_frame(fixture: &Fixture, opcode: u8, payload: &[u8]) -> Vec<u8> {
    let mut socket = TcpStream::connect(fixture.address()).await.expect("connects");
    let head = format!(
        "GET /api/ws HTTP/1.1\r\nHost: {}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\
         Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n",
        fixture.address()
    );
    // A mask of zeros does not change the payload.
    let frame = [&[0x80 | opcode, 0x80 | payload.len() as u8, 0, 0, 0, 0], payload].concat();
    socket.write_all(&[head.as_bytes(), &frame].concat()).await.expect("sends");
    let mut answer = Vec::new();
    timeout(WAIT_MAX, socket.read_to_end(&mut answer)).await.expect("an end in time").expect("reads");
    let start = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n").expect("a head") + 4;
    answer.split_off(start)
}

#[tokio::test]
async fn a_socket_is_closed_with_a_reason() {
    let fixture = Fixture::start().await;
    const CLOSE: u8 = 8;
    let answer = answer_to_frame(&fixture, CLOSE, &[0x03, 0xe8]).await;
    assert_eq!(answer, [0x80 | CLOSE, 2, 0x03, 0xe8], "the reason of the client is repeated");
    for (opcode, payload, code) in [(1, b"\xff\xfe".as_slice(), 1007u16), (2, b"x", 1003), (3, b"", 1002)] {
        let answer = answer_to_frame(&fixture, opcode, payload).await;
        assert_eq!((answer[0], &answer[2..4]), (0x80 | CLOSE, code.to_be_bytes().as_slice()), "{answer:?}");
    }
    fixture.stop().await;
}

#[tokio::test]
async fn requests_without_an_upgrade_are_explained() {
    let fixture = Fixture::start().await;
    let ask = |version: &'static str, upgrade: &'static str| {
        let request = fixture.request(reqwest::Method::GET, "/api/ws").header("connection", "upgrade");
        let request = request.header("upgrade", upgrade).header("sec-websocket-version", version);
        support::send(request.header("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="))
    };
    for reply in [ask("12", "websocket").await, ask("13", "something").await, fixture.get("/api/ws").await] {
        assert_eq!(reply.status.as_u16(), 426, "{reply:?}");
        assert_eq!((reply.header("sec-websocket-version"), reply.header("upgrade")), ("13", "websocket"));
        assert_eq!(reply.error_kind(), "BadRequest");
    }
    fixture.stop().await;
}
