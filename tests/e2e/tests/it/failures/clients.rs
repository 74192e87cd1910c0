//! What the clients of a cluster and the test share.

use std::sync::atomic::{AtomicBool, AtomicU16, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

use photondb_test_support::{Connection, Link};

pub const SERVERS: usize = 3;
/// Far longer than any step takes.
pub const PATIENCE: Duration = Duration::from_secs(180);
const POLL_PAUSE: Duration = Duration::from_millis(5);

/// The links between the servers, as they usually are.
pub const PERFECT: Link = Link { delay: Duration::ZERO, lost: 0, is_cut: false };

/// What the clients know about the servers.
#[derive(Default)]
pub struct Servers {
    /// The driver port of each server, or 0 while its clients have to expect failures.
    ports: [AtomicU16; SERVERS],
    /// Whether the table is partitioned.
    pub is_partitioned: bool,
    /// Whether it moves to other groups, which ends its feeds.
    pub is_moving: AtomicBool,
    /// Number of changefeeds that are open.
    pub open_feeds: AtomicU64,
    /// The first changefeed that has ended without a reason: its server, and how it ended.
    pub lost_feed: OnceLock<(usize, String)>,
    /// Whether the writers should end.
    pub is_over: AtomicBool,
    /// Whether the test has failed, so that all clients should end.
    pub has_failed: AtomicBool,
}

/// Ends all clients if the test fails. Otherwise, it would wait for them.
pub struct EndClients<'a>(pub &'a Servers);

impl Drop for EndClients<'_> {
    fn drop(&mut self) {
        self.0.is_over.store(true, Ordering::SeqCst);
        self.0.has_failed.store(thread::panicking(), Ordering::SeqCst);
    }
}

impl Servers {
    pub fn set_port(&self, server: usize, port: u16) {
        self.ports[server].store(port, Ordering::SeqCst);
    }

    pub fn is_up(&self, server: usize) -> bool {
        self.ports[server].load(Ordering::SeqCst) != 0
    }

    pub fn connect(&self, server: usize) -> Option<Connection> {
        let port = self.ports[server].load(Ordering::SeqCst);
        let connection = if port == 0 { None } else { Connection::open(port, "admin", "", PATIENCE).ok() };
        if connection.is_none() {
            thread::sleep(POLL_PAUSE);
        }
        connection
    }
}

/// The progress of a writer.
pub struct Progress {
    /// The number of the next document.
    pub next: AtomicU64,
    /// The number after the last document that any client knows to be stored.
    pub seen: AtomicU64,
    /// Number of writes whose outcome is unknown.
    pub unknown: AtomicU64,
    pauses: Mutex<Pauses>,
}

/// The pauses between successful writes.
struct Pauses {
    /// When the last write has ended.
    last: Instant,
    longest: Duration,
    /// The moment of a failure, until a write has succeeded that was begun later.
    failure: Option<Instant>,
}

impl Default for Progress {
    fn default() -> Self {
        let pauses = Pauses { last: Instant::now(), longest: Duration::ZERO, failure: None };
        Self {
            next: AtomicU64::new(0),
            seen: AtomicU64::new(0),
            unknown: AtomicU64::new(0),
            pauses: Mutex::new(pauses),
        }
    }
}

impl Progress {
    fn pauses(&self) -> MutexGuard<'_, Pauses> {
        self.pauses.lock().expect("no thread has panicked")
    }

    /// Notes a write that has succeeded.
    pub fn stored(&self, begun: Instant) {
        let (mut pauses, now) = (self.pauses(), Instant::now());
        pauses.longest = pauses.longest.max(now - pauses.last);
        pauses.last = now;
        pauses.failure.take_if(|failure| begun >= *failure);
    }

    /// Forgets earlier pauses.
    pub fn begin_phase(&self) {
        self.pauses().longest = Duration::ZERO;
    }

    /// The longest time without a successful write in this phase.
    pub fn longest_pause(&self) -> Duration {
        self.pauses().longest
    }

    /// Notes that the leader has failed.
    pub fn note_failure(&self) {
        self.pauses().failure = Some(Instant::now());
    }

    /// Waits until a write has succeeded that was begun after the failure.
    pub fn wait_until_resumed(&self) {
        wait("the next write", || self.pauses().failure.is_none());
    }
}

/// Waits until a condition is true.
pub fn wait(what: &str, is_done: impl Fn() -> bool) {
    let end = Instant::now() + PATIENCE;
    while !is_done() {
        assert!(Instant::now() < end, "waited in vain for {what}");
        thread::sleep(POLL_PAUSE);
    }
}
