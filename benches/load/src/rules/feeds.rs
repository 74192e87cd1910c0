//! Writes under the changefeeds of many users. Each write reaches the feed of its note's author, by a rule or by a filter.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use photondb_base::Random;
use photondb_client::{Connection, Response, Term};
use photondb_wire::Token;

use super::{Notes, notes, print_comparison, uid};
use crate::cost::{Cost, check, repeat};
use crate::error::LoadError;
use crate::process::Processes;
use crate::run::Plan;

const FEEDS_PER_CONNECTION: u64 = 10_000;
/// Number of feeds that a connection opens at the same time.
const FEEDS_PER_STEP: u64 = 16;
/// Interval at which a reader checks whether to stop.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// How long the last changes may take to arrive.
const DELIVERY_TIME_MAX: Duration = Duration::from_secs(30);

/// A server on which each author follows their notes.
struct Followed {
    server: Notes,
    notes: u64,
    /// The growth of the server's resident memory while the feeds were opened.
    feed_bytes: u64,
    counts: Arc<Counts>,
    readers: Vec<JoinHandle<Result<(), LoadError>>>,
}

#[derive(Default)]
struct Counts {
    written: AtomicU64,
    received: AtomicU64,
    is_over: AtomicBool,
}

/// The query of the feed that has the notes of a user.
type FeedQuery = fn(u64) -> Vec<u8>;

fn by_rule(user: u64) -> Vec<u8> {
    notes().changes().start_with(&[("auth", Term::object(&[("uid", uid(user).as_str().into())]))])
}

fn by_filter(user: u64) -> Vec<u8> {
    notes().filter(Term::object(&[("author", uid(user).as_str().into())])).changes().start()
}

/// Opens the feeds of some users, each with a request for its next changes.
fn open_feeds(server: &Notes, users: Range<u64>, query: FeedQuery) -> Result<Connection, LoadError> {
    let mut connection = Connection::open(&server.options())?;
    for first in users.clone().step_by(FEEDS_PER_STEP as usize) {
        let step = first..users.end.min(first + FEEDS_PER_STEP);
        let tokens: Vec<Token> = step.map(|user| connection.send(&query(user))).collect::<Result<_, _>>()?;
        for token in tokens {
            connection.receive(token)?;
            connection.continue_query(token)?;
        }
    }
    Ok(connection)
}

fn count_changes(mut connection: Connection, counts: &Counts) -> Result<(), LoadError> {
    connection.set_read_timeout(Some(CHECK_INTERVAL))?;
    while !counts.is_over.load(Ordering::Relaxed) {
        match connection.receive_any() {
            Ok((token, body)) => {
                counts.received.fetch_add(Response::parse(&body)?.rows.len() as u64, Ordering::Relaxed);
                connection.continue_query(token)?;
            }
            Err(error) if error.is_timeout() => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

impl Followed {
    fn start(notes: u64, users: u64, query: FeedQuery) -> Result<Self, LoadError> {
        let (server, counts) = (Notes::start(notes, users)?, Arc::<Counts>::default());
        let resident_bytes = || server.processes.as_ref().and_then(Processes::resident_bytes).unwrap_or(0);
        let (before, mut readers) = (resident_bytes(), Vec::new());
        for first in (0..users).step_by(FEEDS_PER_CONNECTION as usize) {
            let connection = open_feeds(&server, first..users.min(first + FEEDS_PER_CONNECTION), query)?;
            let counts = Arc::clone(&counts);
            readers.push(thread::spawn(move || count_changes(connection, &counts)));
        }
        let feed_bytes = resident_bytes().saturating_sub(before);
        Ok(Self { server, notes, feed_bytes, counts, readers })
    }

    /// Updates random notes. There is one client, so that a single feed cannot send several changes at once.
    fn updates(&self, plan: &Plan) -> Result<Cost, LoadError> {
        repeat(1, self.server.processes.as_ref(), plan.duration, |random| {
            let mut connection = Connection::open(&self.server.options())?;
            Ok(move || {
                let version = self.counts.written.fetch_add(1, Ordering::Relaxed) as f64;
                let note = notes().get(random.below(self.notes) as f64);
                let update =
                    note.update(Term::object(&[("version", version.into())])).option("durability", "soft");
                check(&connection.run(&update.start())?)
            })
        })
    }

    /// Fails unless each write has reached one feed.
    fn finish(self) -> Result<(), LoadError> {
        let (written, began) = (self.counts.written.load(Ordering::Relaxed), Instant::now());
        while self.counts.received.load(Ordering::Relaxed) < written && began.elapsed() < DELIVERY_TIME_MAX {
            thread::sleep(CHECK_INTERVAL);
        }
        self.counts.is_over.store(true, Ordering::Relaxed);
        self.readers.into_iter().try_for_each(|reader| reader.join().map_err(|_| LoadError::Thread)?)?;
        match self.counts.received.load(Ordering::Relaxed) {
            received if received == written => Ok(()),
            received => Err(LoadError::Answer(format!("{received} changes for {written} writes"))),
        }
    }
}

pub(super) fn compare(plan: &Plan, users: u64) -> Result<(), LoadError> {
    compare_feeds(plan, users, "rules", by_rule)?;
    compare_feeds(plan, users, "filters", by_filter)
}

fn compare_feeds(plan: &Plan, users: u64, kind: &str, query: FeedQuery) -> Result<(), LoadError> {
    let many = Followed::start(users, users, query)?;
    let one = Followed::start(users, 1, query)?;
    let name = format!("feeds with the {kind} of {users} users");
    print_comparison(
        "write",
        &[(&name, &|| many.updates(plan)), ("feed of one user", &|| one.updates(plan))],
    )?;
    println!("each feed takes {} bytes of resident memory", many.feed_bytes / users);
    many.finish().and(one.finish())
}
