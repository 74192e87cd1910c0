//! The clients of a port that wait for keys.
//!
//! The waiters of a key form a queue, with one changefeed on its type. So they notice every write, whichever protocol and
//! server makes it. While the key has the type that they want, the first one is woken, and the next when that one leaves.
//! So it is with the consumers of each group. Other readers of a stream take nothing from each other, and are all woken.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_reql::ReqlError;
use photondb_server::Context;
use photondb_server::procedures::Call;
use photondb_server::protocol::{ClientSession, QueryAnswer, QueryError};
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::sleep;

use crate::commands::Wait;
use crate::keyspace::{DATABASE, Kind, id_of};
use crate::procedure::format::{Operation, Reader, write_command};
use crate::reply::Version;
use crate::{RESP, queries};

/// Time for which a queue keeps its feed without waiters, because workers soon wait again.
const LINGER: Duration = Duration::from_secs(2);
/// The bounds of the time after which a failed feed is opened again.
const RETRY_MIN: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(1);

/// Stands for all requests, when a client has stopped waiting.
const LEFT: u64 = u64::MAX;

/// A bucket and a key.
type Name = (Text, Bytes);

/// All queues of a port.
pub(crate) struct Waiters {
    /// Only for the feeds and the types of keys. A client's attempts have its own permissions.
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
    waiting: BTreeMap<(Kind, u64), Arc<Client>>,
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
    client: Arc<Client>,
}

/// What the queues know of a waiter.
#[derive(Default)]
struct Client {
    woken: Notify,
    group: Option<Bytes>,
    has_found_nothing: AtomicBool,
    /// How many attempts writers have asked for.
    requests: AtomicU64,
    /// How many of them its attempts have answered, or [`LEFT`].
    answered: watch::Sender<u64>,
}

impl Client {
    /// Wakes it. The result completes after an attempt that has begun later, and is whether that has found nothing.
    fn request_attempt(&self) -> impl Future<Output = bool> + use<> {
        let request = self.requests.fetch_add(1, Ordering::AcqRel) + 1;
        self.woken.notify_one();
        let mut answered = self.answered.subscribe();
        async move { answered.wait_for(|count| *count >= request).await.is_ok_and(|count| *count != LEFT) }
    }
}

impl Queue {
    fn wanting(&self, kind: Kind) -> impl Iterator<Item = &Arc<Client>> {
        self.waiting.range((kind, 0)..=(kind, u64::MAX)).map(|(_, client)| client)
    }

    /// Wakes the first of the clients that compete for the same elements.
    fn wake_first(&self, kind: Kind, group: Option<&Bytes>) {
        if let Some(first) = self.wanting(kind).find(|client| client.group.as_ref() == group) {
            first.woken.notify_one();
        }
    }

    /// Wakes those who have to look at a key of this type. Consumers always do, because their group may be gone.
    fn wake(&self, kind: Kind) {
        self.wake_first(kind, None);
        let mut groups = HashSet::new();
        for client in self.wanting(Kind::Stream) {
            if client.group.as_ref().map_or(kind == Kind::Stream, |group| groups.insert(group)) {
                client.woken.notify_one();
            }
        }
    }

    fn note_change(&mut self, kind: Kind) {
        self.kind = Some(kind);
        self.wake(kind);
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

    /// Whether a pop would overtake a client that has found one of its keys empty. Those that only queue behind such a client do
    /// not count, or busy workers would keep each other in single file.
    pub(crate) fn would_overtake(&self, bucket: &Text, wait: &Wait<'_>) -> bool {
        let all = self.queues.lock();
        let mut queues = wait.keys.iter().filter_map(|key| all.get(&(bucket.clone(), key.clone())));
        wait.kind != Kind::Stream
            && queues.any(|followed| {
                followed
                    .queue
                    .lock()
                    .wanting(wait.kind)
                    .next()
                    .is_some_and(|first| first.has_found_nothing.load(Ordering::Relaxed))
            })
    }

    /// Whether a client waits for a key.
    pub(crate) fn is_awaited(&self, bucket: &Text, key: &Bytes) -> bool {
        let all = self.queues.lock();
        all.get(&(bucket.clone(), key.clone()))
            .is_some_and(|followed| !followed.queue.lock().waiting.is_empty())
    }

    /// Completes when the clients that wait for a key have taken what it has for them.
    pub(crate) async fn serve(&self, bucket: &Text, key: &Bytes) {
        let queue = self
            .queues
            .lock()
            .get(&(bucket.clone(), key.clone()))
            .map(|followed| Arc::clone(&followed.queue));
        let Some(queue) = queue else { return };
        // A client that wants another type would get an error from its attempt, and has to go on waiting.
        let Some(kind) = self.kind_of(bucket, key).await else { return };
        let clients: Vec<_> = queue.lock().wanting(kind).cloned().collect();

        let mut exhausted_groups = HashSet::new();
        let mut readers = Vec::new();
        for client in &clients {
            if kind == Kind::Stream && client.group.is_none() {
                readers.push(client.request_attempt());
                continue;
            }
            // The others compete, and take their turns until one finds nothing.
            if !exhausted_groups.contains(&client.group) && client.request_attempt().await {
                exhausted_groups.insert(&client.group);
            }
        }
        for reader in readers {
            reader.await;
        }
    }

    /// The type that a key has now. Its feed may not have reported that yet.
    async fn kind_of(&self, bucket: &Text, key: &Bytes) -> Option<Kind> {
        let mut request = Operation::Pipeline.begin(bucket, 0);
        write_command(Version::Resp2, &[Bytes::from_static(b"TYPE"), key.clone()], &mut request);
        let replies = self.session.call(Call::reading(RESP, request.into())).await.ok()?;
        let reply = Reader(replies).string().ok()?;
        Some(Kind::named(str::from_utf8(reply.strip_prefix(b"+")?.trim_ascii_end()).ok()))
    }

    /// Adds a client. If a key is ready, it is woken in its turn.
    pub(crate) fn join(self: &Arc<Self>, bucket: &Text, wait: &Wait<'_>) -> Waiter {
        let Wait { keys, kind, group, .. } = *wait;
        let ticket = (kind, self.next_ticket.fetch_add(1, Ordering::Relaxed));
        let client =
            Arc::new(Client { group: group.map(|name| Bytes::copy_from_slice(name)), ..Client::default() });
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
            queue.waiting.insert(ticket, Arc::clone(&client));
            match queue.kind {
                Some(Kind::Stream) if kind == Kind::Stream && group.is_none() => client.woken.notify_one(),
                Some(current) if current == kind || group.is_some() => queue.wake_first(kind, group),
                _ => {}
            }
            Arc::clone(&followed.queue)
        };
        let queues = keys.iter().map(join).collect();
        self.count.fetch_add(1, Ordering::Relaxed);
        Waiter { waiters: Arc::clone(self), queues, ticket, client }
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
        self.client.woken.notified().await;
    }

    /// How many attempts writers have asked for. One that begins now answers them.
    pub(crate) fn requests(&self) -> u64 {
        self.client.requests.load(Ordering::Acquire)
    }

    /// Notes that an attempt has found nothing, which began after so many requests.
    pub(crate) fn note_empty(&self, requests: u64) {
        self.client.answered.send_replace(requests);
        self.client.has_found_nothing.store(true, Ordering::Relaxed);
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let (kind, _) = self.ticket;
        let group = self.client.group.as_ref();
        for queue in &self.queues {
            let mut queue = queue.lock();
            queue.waiting.remove(&self.ticket);
            if queue.waiting.is_empty() {
                self.waiters.emptied.notify_one();
            } else if group.is_some()
                || kind != Kind::Stream && queue.kind.is_none_or(|current| current == kind)
            {
                queue.wake_first(kind, group);
            }
        }
        self.client.answered.send_replace(LEFT);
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
