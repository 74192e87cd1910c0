//! The clients of a port that wait for keys.
//!
//! The waiters of a key form a queue, with one changefeed on its type. So they notice every write, whichever protocol and
//! server makes it. While the key has the type that they want, the first one is woken, and the next when that one leaves.
//! Readers of a stream take nothing from each other, and are all woken.

use std::collections::{BTreeMap, HashMap};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_server::Context;
use photondb_server::protocol::{ClientSession, QueryAnswer, QueryError};
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::keyspace::{DATABASE, Kind, id_of};
use crate::queries;

/// Time for which a queue keeps its feed without waiters, because workers soon wait again.
const LINGER: Duration = Duration::from_secs(2);
/// The bounds of the time after which a failed feed is opened again.
const RETRY_MIN: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(1);

/// A bucket and a key.
type Name = (Text, Bytes);

/// All queues of a port.
pub(crate) struct Waiters {
    /// Only for the feeds. A client's attempts have its own permissions.
    session: ClientSession,
    queues: Mutex<HashMap<Name, Followed>>,
    /// Notified when a queue becomes empty.
    emptied: Notify,
    next_ticket: AtomicU64,
    count: AtomicUsize,
}

/// A queue, and the task of its feed.
struct Followed {
    queue: Arc<Mutex<Queue>>,
    _feed: JoinSet<Infallible>,
}

#[derive(Default)]
struct Queue {
    /// By the type that they want, and then by their arrival.
    waiting: BTreeMap<(Kind, u64), Arc<Notify>>,
    /// The type of the key, as far as the feed has reported it.
    kind: Option<Kind>,
    /// Whether it has been empty since the last cleanup.
    is_unused: bool,
}

/// A client in the queues of its keys, until it is dropped.
pub(crate) struct Waiter {
    waiters: Arc<Waiters>,
    queues: Vec<Arc<Mutex<Queue>>>,
    ticket: (Kind, u64),
    woken: Arc<Notify>,
}

impl Queue {
    fn wake(&self, kind: Kind) {
        let count = if kind == Kind::Stream { usize::MAX } else { 1 };
        for (_, woken) in self.waiting.range((kind, 0)..=(kind, u64::MAX)).take(count) {
            woken.notify_one();
        }
    }

    fn note_change(&mut self, kind: Kind) {
        self.kind = Some(kind);
        self.wake(kind);
        if kind != Kind::Stream {
            // The consumers of a group learn that it is gone.
            self.wake(Kind::Stream);
        }
    }
}

impl Waiters {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self {
            session: ClientSession::internal(context, DATABASE),
            queues: Mutex::default(),
            emptied: Notify::new(),
            next_ticket: AtomicU64::new(0),
            count: AtomicUsize::new(0),
        }
    }

    /// The number of waiting clients.
    pub(crate) fn count(&self) -> usize {
        self.count.load(Ordering::Relaxed)
    }

    /// Adds a client whose attempt has found nothing. It is woken if that may have changed since.
    pub(crate) fn join(self: &Arc<Self>, bucket: &Text, keys: &[Bytes], kind: Kind) -> Waiter {
        let ticket = (kind, self.next_ticket.fetch_add(1, Ordering::Relaxed));
        let woken = Arc::<Notify>::default();
        let mut all = self.queues.lock();
        let join = |key: &Bytes| {
            let followed =
                all.entry((bucket.clone(), Bytes::copy_from_slice(key))).or_insert_with_key(|name| {
                    let queue = Arc::default();
                    let mut feed = JoinSet::new();
                    feed.spawn(follow(self.session.clone(), name.clone(), Arc::clone(&queue)));
                    Followed { queue, _feed: feed }
                });
            let mut queue = followed.queue.lock();
            queue.is_unused = false;
            queue.waiting.insert(ticket, Arc::clone(&woken));
            match queue.kind {
                Some(_) if kind == Kind::Stream => woken.notify_one(),
                Some(current) if current == kind => queue.wake(kind),
                _ => {}
            }
            Arc::clone(&followed.queue)
        };
        let queues = keys.iter().map(join).collect();
        self.count.fetch_add(1, Ordering::Relaxed);
        Waiter { waiters: Arc::clone(self), queues, ticket, woken }
    }

    /// Closes the feeds of queues that stay empty.
    pub(crate) async fn clean_up(&self) -> Infallible {
        loop {
            self.emptied.notified().await;
            sleep(LINGER).await;
            self.queues.lock().retain(|_, followed| {
                let mut queue = followed.queue.lock();
                let was_unused = queue.is_unused;
                queue.is_unused = queue.waiting.is_empty();
                if queue.is_unused {
                    self.emptied.notify_one();
                }
                !was_unused
            });
        }
    }
}

impl Waiter {
    /// Completes when another attempt may succeed.
    pub(crate) async fn woken(&self) {
        self.woken.notified().await;
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let (kind, _) = self.ticket;
        for queue in &self.queues {
            let mut queue = queue.lock();
            queue.waiting.remove(&self.ticket);
            if queue.waiting.is_empty() {
                self.waiters.emptied.notify_one();
            } else if kind != Kind::Stream && queue.kind.is_none_or(|current| current == kind) {
                queue.wake(kind);
            }
        }
        self.waiters.count.fetch_sub(1, Ordering::Relaxed);
    }
}

async fn follow(session: ClientSession, name: Name, queue: Arc<Mutex<Queue>>) -> Infallible {
    let mut pause = RETRY_MIN;
    loop {
        let Err(failure) = Box::pin(report_changes(&session, &name, &queue)).await;
        tracing::debug!(error = %failure.error, "the feed of waiting clients has ended");
        let has_worked = queue.lock().kind.take().is_some();
        pause = if has_worked { RETRY_MIN } else { RETRY_MAX.min(2 * pause) };
        sleep(pause).await;
        // The first row of a new feed wakes the waiters. If none can be opened for long, they poll.
        if pause < RETRY_MAX {
            continue;
        }
        for kind in [Kind::List, Kind::SortedSet, Kind::Stream] {
            queue.lock().wake(kind);
        }
    }
}

async fn report_changes(
    session: &ClientSession,
    (bucket, key): &Name,
    queue: &Mutex<Queue>,
) -> Result<Infallible, QueryError> {
    let ended = || ReqlError::op_failed("The changefeed has ended.").into();
    let QueryAnswer::Feed(mut feed) = session.run(queries::types_of_key(bucket, id_of(key))?).await?.answer
    else {
        return Err(ended());
    };
    loop {
        match feed.next().await?.rows.last().map(|row| row.datum()) {
            // A feed that has overflowed sends an object with an error. A new one begins with the current type.
            None | Some(Datum::Object(_)) => return Err(ended()),
            Some(name) => queue.lock().note_change(Kind::named(name.as_str())),
        }
    }
}
