//! The connection of a driver through a gateway, with leaders that the tests play.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use photondb_datum::Datum;
use photondb_gateway::{Link, ServerInfo, Servers, serve};
use photondb_reql::ReqlError;
use photondb_router::{GroupState, Leadership, ReplicaState};
use photondb_wire::gateway::Notice;
use photondb_wire::{
    Frame, Token, magic, take_frame, write_atom, write_error, write_frame, write_wait_complete,
};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex, split};
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::timeout;

/// Far longer than any step takes.
const PATIENCE: Duration = Duration::from_secs(30);
const READ: &str = r#"[1,[15,["t"]]]"#;
const OUTDATED_READ: &str = r#"[1,[15,["t"]],{"read_mode":"outdated"}]"#;
const WRITE: &str = r#"[1,[56,[[15,["t"]],{"a":1}]]]"#;
const NOREPLY: &str = r#"[1,[56,[[15,["t"]],{"a":1}]],{"noreply":true}]"#;
const FEED: &str = r#"[1,[152,[[15,["t"]]]]]"#;

/// One end of a connection.
struct Peer {
    stream: DuplexStream,
    received: BytesMut,
}

impl Peer {
    fn new(stream: DuplexStream) -> Self {
        Self { stream, received: BytesMut::new() }
    }

    async fn send(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        let mut bytes = Vec::new();
        write(&mut bytes);
        self.stream.write_all(&bytes).await.expect("sent");
    }

    async fn ask(&mut self, token: u64, text: &str) {
        self.send(|out| write_frame(Token(token), text.as_bytes(), out)).await;
    }

    async fn notify(&mut self, notice: Notice) {
        self.send(|out| notice.write(out)).await;
    }

    async fn more(&mut self) {
        let read = timeout(PATIENCE, self.stream.read_buf(&mut self.received)).await;
        assert!(read.expect("in time").expect("readable") > 0, "the connection has ended");
    }

    /// The next message, which ends with a byte.
    async fn message(&mut self, end: u8) -> Bytes {
        loop {
            if let Some(at) = self.received.iter().position(|byte| *byte == end) {
                return self.received.split_to(at + 1).freeze();
            }
            self.more().await;
        }
    }

    /// The token and the text of the next frame.
    async fn frame(&mut self) -> (u64, String) {
        loop {
            if let Some(Frame { token, body }) = take_frame(&mut self.received, 10_000).expect("small") {
                return (token.0, String::from_utf8(body.to_vec()).expect("text"));
            }
            self.more().await;
        }
    }
}

/// A connection that the gateway has opened.
struct Opened {
    peer: Peer,
    ticket: Vec<u8>,
    replace: oneshot::Sender<()>,
}

/// Passes each connection to the test.
struct Fake {
    leaders: mpsc::UnboundedSender<Opened>,
    feeds: mpsc::UnboundedSender<Opened>,
    runs_reads: Arc<AtomicBool>,
    /// One permit for each time that the server catches up.
    changes: Arc<Semaphore>,
    is_behind: watch::Sender<bool>,
}

fn open(to: &mpsc::UnboundedSender<Opened>, ticket: &[u8]) -> Link {
    let (own, other) = duplex(10_000);
    let (replace, replaced) = oneshot::channel();
    to.send(Opened { peer: Peer::new(other), ticket: ticket.to_vec(), replace }).expect("the test runs");
    let (input, output) = split(own);
    let replaced = Box::pin(async move {
        if replaced.await.is_err() {
            std::future::pending().await
        }
    });
    Link { input: Box::new(input), output: Box::new(output), replaced, is_remote: true }
}

impl Servers for Fake {
    fn info(&self) -> Option<ServerInfo> {
        Some(ServerInfo { id: "7".to_owned(), name: Some("ann".to_owned()) })
    }

    async fn leader(&self, _client: SocketAddr, ticket: &[u8]) -> Link {
        open(&self.leaders, ticket)
    }

    async fn feeds(&self, _client: SocketAddr, ticket: &[u8]) -> Link {
        open(&self.feeds, ticket)
    }

    fn state(&self) -> GroupState {
        let leader =
            if self.runs_reads.load(Ordering::Relaxed) { Leadership::Elsewhere } else { Leadership::Here };
        GroupState { leader, replica: ReplicaState::Following, ..GroupState::default() }
    }

    async fn catch_up(&self) {
        self.changes.acquire().await.expect("the test runs").forget();
    }

    async fn until_behind(&self) {
        self.is_behind.subscribe().wait_for(|is_behind| *is_behind).await.expect("the test runs");
    }
}

struct Cluster {
    driver: Peer,
    leaders: mpsc::UnboundedReceiver<Opened>,
    feeds: mpsc::UnboundedReceiver<Opened>,
    runs_reads: Arc<AtomicBool>,
    changes: Arc<Semaphore>,
    is_behind: watch::Sender<bool>,
}

impl Cluster {
    /// The next connection of the gateway to a leader, with the ticket of the earlier one.
    async fn next_leader(&mut self) -> Opened {
        let mut opened =
            timeout(PATIENCE, self.leaders.recv()).await.expect("in time").expect("a connection");
        assert_eq!(opened.ticket, b"ticket");
        opened.peer.notify(Notice::LoggedIn(Bytes::from_static(b"ticket"))).await;
        opened
    }

    /// The connection of the gateway to its own server.
    async fn own_server(&mut self) -> Opened {
        let mut opened = timeout(PATIENCE, self.feeds.recv()).await.expect("in time").expect("a connection");
        assert_eq!(opened.ticket, b"ticket");
        opened.peer.notify(Notice::LoggedIn(Bytes::from_static(b"ticket"))).await;
        opened
    }

    /// Lets the server catch up once.
    fn catch_up(&self) {
        self.changes.add_permits(1);
    }
}

/// A driver that has received the challenge of the first leader.
async fn challenged() -> (Cluster, Opened) {
    let (driver, stream) = duplex(10_000);
    let (to_leaders, leaders) = mpsc::unbounded_channel();
    let (to_feeds, feeds) = mpsc::unbounded_channel();
    let (runs_reads, changes) = (Arc::<AtomicBool>::default(), Arc::new(Semaphore::new(0)));
    let is_behind = watch::Sender::new(false);
    let servers = Fake {
        is_behind: is_behind.clone(),
        leaders: to_leaders,
        feeds: to_feeds,
        runs_reads: Arc::clone(&runs_reads),
        changes: Arc::clone(&changes),
    };
    tokio::spawn(async move {
        let client = SocketAddr::from(([127, 0, 0, 1], 1));
        serve(stream, client, &servers).await
    });
    let mut cluster = Cluster { driver: Peer::new(driver), leaders, feeds, runs_reads, changes, is_behind };
    let first = [&magic::V1_0.to_le_bytes()[..], b"{first}\0"].concat();
    cluster.driver.stream.write_all(&first).await.expect("sent");
    // This leader ends before it has answered, so the next one begins again.
    let opened = cluster.leaders.recv().await.expect("a connection");
    drop(opened);
    let mut opened = cluster.leaders.recv().await.expect("a connection");
    assert_eq!(opened.peer.message(0).await, first);
    opened.peer.notify(Notice::Handshake(Bytes::from_static(b"{challenge}\0"))).await;
    assert_eq!(cluster.driver.message(0).await, b"{challenge}\0"[..]);
    (cluster, opened)
}

/// A driver that has logged in to the first leader.
async fn logged_in() -> (Cluster, Opened) {
    let (mut cluster, mut opened) = challenged().await;
    // The first query can follow the handshake immediately.
    let mut last = b"{last}\0".to_vec();
    write_frame(Token(1), READ.as_bytes(), &mut last);
    cluster.driver.stream.write_all(&last).await.expect("sent");
    assert_eq!(opened.peer.message(0).await, b"{last}\0"[..]);
    opened.peer.notify(Notice::Handshake(Bytes::from_static(b"{welcome}\0"))).await;
    opened.peer.notify(Notice::LoggedIn(Bytes::from_static(b"ticket"))).await;
    assert_eq!(cluster.driver.message(0).await, b"{welcome}\0"[..]);
    assert_eq!(opened.peer.frame().await, (1, READ.to_owned()));
    (cluster, opened)
}

#[tokio::test]
async fn a_login_that_fails_ends_with_one_reason() {
    let wrong_password = "{\"error\":\"Wrong password\",\"success\":false}\0";
    for (last_answer, reason) in [
        (None, "Connect again"),
        (Some("{welcome}\0"), "Connect again"),
        (Some(wrong_password), "Wrong password"),
    ] {
        let (mut cluster, mut leader) = challenged().await;
        if let Some(answer) = last_answer {
            cluster.driver.stream.write_all(b"{last}\0").await.expect("sent");
            leader.peer.message(0).await;
            leader.peer.notify(Notice::Handshake(answer.into())).await;
        }
        drop(leader);

        let mut rest = String::new();
        cluster.driver.stream.read_to_string(&mut rest).await.expect("the connection ends");
        assert!(rest.contains(reason) && rest.matches('\0').count() == 1, "{rest}");
    }
}

#[tokio::test]
async fn sessions_continue_at_the_next_leader() {
    let (mut cluster, mut first) = logged_in().await;
    cluster.driver.ask(2, WRITE).await;
    assert_eq!(first.peer.frame().await, (2, WRITE.to_owned()));
    // The connection to the failed leader stays open.
    first.replace.send(()).expect("the gateway waits");
    let (token, error) = cluster.driver.frame().await;
    assert!(token == 2 && error.contains("4200000"), "{error}");
    let mut second = cluster.next_leader().await;
    assert_eq!(second.peer.frame().await, (1, READ.to_owned()));
    second.peer.send(|out| write_atom(Token(1), &Datum::Bool(true), None, out)).await;
    assert_eq!(cluster.driver.frame().await, (1, r#"{"t":1,"r":[true]}"#.to_owned()));

    // A leader that stops gets no new queries.
    cluster.driver.ask(3, WRITE).await;
    assert_eq!(second.peer.frame().await, (3, WRITE.to_owned()));
    second.peer.notify(Notice::Leaving).await;
    second.peer.send(|out| write_atom(Token(3), &Datum::Null, None, out)).await;
    assert_eq!(cluster.driver.frame().await.0, 3);
    cluster.driver.ask(4, WRITE).await;
    let mut third = cluster.next_leader().await;
    assert_eq!(third.peer.frame().await, (4, WRITE.to_owned()));
}

#[tokio::test]
async fn drivers_learn_to_which_server_they_are_connected() {
    let (mut cluster, mut leader) = logged_in().await;
    cluster.driver.ask(2, "[5]").await;
    let (token, answer) = cluster.driver.frame().await;
    assert_eq!((token, answer.as_str()), (2, r#"{"t":5,"r":[{"id":"7","name":"ann","proxy":false}]}"#));
    // The leader has not received that question.
    cluster.driver.ask(3, READ).await;
    assert_eq!(leader.peer.frame().await, (3, READ.to_owned()));
}

#[tokio::test]
async fn feeds_do_not_depend_on_the_leader() {
    let (mut cluster, first) = logged_in().await;
    cluster.driver.ask(7, FEED).await;
    let mut feeds = cluster.own_server().await;
    cluster.catch_up();
    assert_eq!(feeds.peer.frame().await, (7, FEED.to_owned()));
    let batch = r#"{"t":3,"r":[{"a":1}],"n":[1]}"#;
    feeds.peer.ask(7, batch).await;
    assert_eq!(cluster.driver.frame().await, (7, batch.to_owned()));
    drop(first);
    cluster.driver.ask(7, "[2]").await;
    assert_eq!(feeds.peer.frame().await, (7, "[2]".to_owned()));
}

#[tokio::test]
async fn reads_run_on_a_server_that_has_all_earlier_changes() {
    let (mut cluster, mut leader) = logged_in().await;
    cluster.runs_reads.store(true, Ordering::Relaxed);
    cluster.driver.ask(2, READ).await;
    let mut own = cluster.own_server().await;
    cluster.driver.ask(3, OUTDATED_READ).await;
    assert_eq!(own.peer.frame().await, (3, OUTDATED_READ.to_owned()));
    cluster.catch_up();
    assert_eq!(own.peer.frame().await, (2, READ.to_owned()));

    // Its cursor survives the leader.
    let rows = r#"{"t":3,"r":[1],"n":[]}"#;
    own.peer.ask(2, rows).await;
    assert_eq!(cluster.driver.frame().await, (2, rows.to_owned()));
    drop(leader);
    cluster.driver.ask(2, "[2]").await;
    assert_eq!(own.peer.frame().await, (2, "[2]".to_owned()));
    leader = cluster.next_leader().await;
    assert_eq!(leader.peer.frame().await, (1, READ.to_owned()));

    // Writes need the leader.
    cluster.driver.ask(4, WRITE).await;
    assert_eq!(leader.peer.frame().await, (4, WRITE.to_owned()));
}

#[tokio::test]
async fn the_leader_runs_the_reads_of_a_server_that_is_behind() {
    let (mut cluster, mut leader) = logged_in().await;
    cluster.runs_reads.store(true, Ordering::Relaxed);
    cluster.driver.ask(2, FEED).await;
    cluster.driver.ask(3, READ).await;
    let mut own = cluster.own_server().await;
    cluster.is_behind.send_replace(true);
    assert_eq!(leader.peer.frame().await, (3, READ.to_owned()));
    // A changefeed has to wait.
    cluster.catch_up();
    assert_eq!(own.peer.frame().await, (2, FEED.to_owned()));
}

#[tokio::test]
async fn errors_about_the_state_of_a_server_come_from_the_leader() {
    let (mut cluster, mut leader) = logged_in().await;
    cluster.runs_reads.store(true, Ordering::Relaxed);
    cluster.changes.add_permits(2);
    cluster.driver.ask(2, READ).await;
    let mut own = cluster.own_server().await;
    assert_eq!(own.peer.frame().await, (2, READ.to_owned()));
    own.peer.send(|out| write_error(Token(2), &ReqlError::op_failed("not ready"), None, out)).await;
    assert_eq!(leader.peer.frame().await, (2, READ.to_owned()));
    leader.peer.send(|out| write_atom(Token(2), &Datum::Bool(true), None, out)).await;
    assert_eq!(cluster.driver.frame().await, (2, r#"{"t":1,"r":[true]}"#.to_owned()));
    // Other errors are the same everywhere.
    cluster.driver.ask(3, READ).await;
    assert_eq!(own.peer.frame().await, (3, READ.to_owned()));
    own.peer.send(|out| write_error(Token(3), &ReqlError::client("wrong"), None, out)).await;
    let (token, error) = cluster.driver.frame().await;
    assert!(token == 3 && error.contains("wrong"), "{error}");
}

#[tokio::test]
async fn reads_wait_for_writes_without_an_answer() {
    let (mut cluster, mut leader) = logged_in().await;
    cluster.changes.add_permits(1);
    cluster.driver.ask(2, NOREPLY).await;
    // Also if this server leads.
    cluster.driver.ask(3, READ).await;
    let mut own = cluster.own_server().await;
    assert_eq!(leader.peer.frame().await, (2, NOREPLY.to_owned()));
    let (wait, text) = leader.peer.frame().await;
    assert_eq!(text, "[4]");
    own.peer.notify(Notice::LoggedIn(Bytes::new())).await;
    assert_eq!(cluster.changes.available_permits(), 1, "the write has not ended");
    leader.peer.send(|out| write_wait_complete(Token(wait), out)).await;
    assert_eq!(own.peer.frame().await, (3, READ.to_owned()));
}

#[tokio::test]
async fn users_with_another_password_are_disconnected() {
    let (mut cluster, first) = logged_in().await;
    drop(first);
    let mut second = cluster.leaders.recv().await.expect("a connection");
    second.peer.notify(Notice::Refused(Bytes::from_static(b"Connect again."))).await;
    let (token, error) = cluster.driver.frame().await;
    assert!(token == 1 && error.contains("6000000") && error.contains("Connect again."), "{error}");
    let end = timeout(PATIENCE, cluster.driver.stream.read_buf(&mut cluster.driver.received)).await;
    assert_eq!(end.expect("in time").expect("a regular end"), 0);
}
