//! Continuing a changefeed after its connection was lost.
//!
//! Without a change log, a feed's changes cannot be read again. Instead, the feed stays open for a while after its connection
//! is lost. It collects changes in its queue and keeps the last rows that it sent, because the client may not have received
//! them. The connection that has opened or resumed it last holds it; earlier ones get an error when they ask for rows.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker, ready};
use std::time::Instant;

use axum::http::StatusCode;
use parking_lot::Mutex;
use photondb_reql::ReqlError;
use photondb_server::access::ConnectionCount;
use photondb_server::protocol::{ClientSession, FeedReader, FeedRow, Principal, Wake};
use tokio::runtime::Handle;
use tokio::task::AbortHandle;
use tokio::time::sleep;
use uuid::Uuid;

use super::sent_rows::{SentBytes, SentRows};
use super::token::Token;
use crate::error::HttpError;
use crate::limits::{RESUME_MEMORY_BYTES_MAX, RESUME_ROW_AGE_MAX, RESUME_TIME_MAX};

/// The feeds that clients can continue.
pub(crate) struct LiveFeeds {
    run: Uuid,
    began: Instant,
    hasher: RandomState,
    feeds: Mutex<HashMap<Uuid, Arc<Entry>>>,
    /// The feeds that have sent rows, by how long they have kept some.
    keepers: Mutex<VecDeque<Weak<Entry>>>,
    sent_bytes: SentBytes,
    /// Number of feeds without a connection.
    lost: Arc<AtomicUsize>,
    lost_max: usize,
}

struct Entry {
    id: Uuid,
    owner: Principal,
    /// A token is only valid for the same query.
    query: QueryHash,
    state: Mutex<State>,
}

/// Identifies a query among those of its user.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct QueryHash(u64);

struct State {
    /// `None` after the end.
    reader: Option<FeedReader>,
    sent: SentRows,
    is_among_keepers: bool,
    /// Counts the connections that have held it.
    holder: u32,
    /// Informs the holder when another connection has taken the feed.
    waker: Option<Waker>,
    /// An event stream that has handed over its feed no longer counts as a connection of its user.
    connection: Option<Box<ConnectionCount>>,
    lost: Option<Box<Lost>>,
}

/// Exists while a feed has no connection.
struct Lost {
    count: Arc<AtomicUsize>,
    timer: AbortHandle,
    /// Ends the feed when its time is up, or its user needs the place.
    _end: Wake,
}

/// A feed of a connection. Dropping it keeps the feed for a while, unless it has been ended.
pub(super) struct LiveFeed {
    feeds: Arc<LiveFeeds>,
    entry: Arc<Entry>,
    holder: u32,
}

/// A batch of rows of a feed.
pub(super) struct LiveRows {
    pub(super) rows: Vec<FeedRow>,
    /// Number of the last row.
    pub(super) last: u64,
    pub(super) more: bool,
}

/// Why a connection gets no more rows.
pub(super) enum FeedEnd {
    Failed(ReqlError),
    ResumedElsewhere,
}

impl LiveFeeds {
    /// Keeps at most `lost_max` feeds without a connection.
    pub(crate) fn new(lost_max: usize) -> Self {
        Self {
            run: Uuid::new_v4(),
            began: Instant::now(),
            hasher: RandomState::new(),
            feeds: Mutex::default(),
            keepers: Mutex::default(),
            sent_bytes: SentBytes::default(),
            lost: Arc::default(),
            lost_max,
        }
    }

    /// Number of feeds without a connection.
    pub(crate) fn lost(&self) -> usize {
        self.lost.load(Ordering::Relaxed)
    }

    /// The memory of the rows that feeds keep after sending them.
    pub(crate) fn sent_bytes(&self) -> usize {
        self.sent_bytes.get()
    }

    /// Identifies a query in its wire form.
    pub(super) fn hash(&self, query: &[u8]) -> QueryHash {
        QueryHash(self.hasher.hash_one(query))
    }

    /// Registers a feed that a connection has opened.
    pub(super) fn add(self: &Arc<Self>, owner: Principal, query: QueryHash, reader: FeedReader) -> LiveFeed {
        let state = State {
            reader: Some(reader),
            sent: SentRows::new(),
            is_among_keepers: false,
            holder: 0,
            waker: None,
            connection: None,
            lost: None,
        };
        let entry = Arc::new(Entry { id: Uuid::new_v4(), owner, query, state: Mutex::new(state) });
        self.feeds.lock().insert(entry.id, Arc::clone(&entry));
        LiveFeed { feeds: Arc::clone(self), entry, holder: 0 }
    }

    /// Returns the feed of a token, positioned at the row after the token's.
    pub(super) fn resume(
        self: &Arc<Self>,
        token: &str,
        session: &ClientSession,
        query: QueryHash,
    ) -> Result<LiveFeed, HttpError> {
        let token = Token::parse(token)
            .ok_or_else(|| HttpError::bad_request("This is not a token for resuming a changefeed."))?;
        if token.run != self.run {
            return Err(too_old("the server was restarted in the meantime"));
        }
        let gone = || too_old("the feed has ended, or was not used for too long");
        let found = self.feeds.lock().get(&token.feed).cloned();
        let entry = found.filter(|entry| entry.owner.is_same_party(session.principal())).ok_or_else(gone)?;
        if entry.query != query {
            return Err(HttpError::bad_request("The token belongs to another query."));
        }

        let mut state = entry.state.lock();
        let reader = state.reader.as_mut().ok_or_else(gone)?;
        reader.continue_in(session);
        reader.pause();
        state.holder = state.holder.wrapping_add(1);
        state.waker.take().into_iter().for_each(Waker::wake);
        state.connection = None;
        state.lost = None;
        if state.sent.rewind(token.row).is_err() {
            self.end(&entry, &mut state);
            return Err(too_old("the missing rows are no longer kept"));
        }

        let holder = state.holder;
        drop(state);
        Ok(LiveFeed { feeds: Arc::clone(self), entry, holder })
    }

    /// Forgets the rows that no client can ask for any more, and gives unused memory back.
    pub(crate) fn sweep(&self, now: Instant) {
        let oldest = self.second_at(now.checked_sub(RESUME_ROW_AGE_MAX).unwrap_or(self.began));
        let mut keepers = std::mem::take(&mut *self.keepers.lock());
        keepers.retain(|entry| self.forget_rows(entry, oldest));
        let mut newer = self.keepers.lock();
        keepers.append(&mut newer);
        keepers.shrink_to(2 * keepers.len());
        *newer = keepers;
        drop(newer);

        let mut feeds = self.feeds.lock();
        let capacity = 2 * feeds.len();
        feeds.shrink_to(capacity);
    }

    /// Makes room among the sent rows of all feeds.
    fn enforce_limit(&self) {
        while self.sent_bytes.get() > RESUME_MEMORY_BYTES_MAX {
            let Some(entry) = self.keepers.lock().pop_front() else { return };
            if self.forget_rows(&entry, u32::MAX) {
                // Its client is about to get them again.
                return self.keepers.lock().push_back(entry);
            }
        }
    }

    /// Returns whether the feed still has rows, and so stays among the keepers.
    fn forget_rows(&self, entry: &Weak<Entry>, before_second: u32) -> bool {
        let Some(entry) = entry.upgrade() else { return false };
        let mut state = entry.state.lock();
        state.sent.forget_before(before_second, &self.sent_bytes);
        state.is_among_keepers = !state.sent.is_empty();
        state.is_among_keepers
    }

    fn second_at(&self, time: Instant) -> u32 {
        time.saturating_duration_since(self.began).as_secs() as u32
    }

    /// Keeps a feed whose connection was lost until a client continues it or the time is up.
    fn keep(self: &Arc<Self>, entry: &Arc<Entry>, state: &mut State) {
        let (Some(reader), Ok(runtime)) = (&state.reader, Handle::try_current()) else {
            return self.end(entry, state);
        };
        let count_one = |lost| (lost < self.lost_max).then_some(lost + 1);
        if self.lost.fetch_update(Ordering::Relaxed, Ordering::Relaxed, count_one).is_err() {
            return self.end(entry, state);
        }

        let feeds = Arc::downgrade(self);
        let lost = Arc::downgrade(entry);
        let holder = state.holder;
        let end: Wake = Arc::new(move || {
            if let Some((feeds, entry)) = feeds.upgrade().zip(lost.upgrade()) {
                feeds.end_for(&entry, holder);
            }
        });
        reader.pause();
        reader.offer(&end);

        let expire = Arc::clone(&end);
        let timer = runtime.spawn(async move {
            sleep(RESUME_TIME_MAX).await;
            expire();
        });
        state.waker = None;
        state.connection = None;
        state.lost =
            Some(Box::new(Lost { count: Arc::clone(&self.lost), timer: timer.abort_handle(), _end: end }));
    }

    /// Ends a feed, unless a later connection has resumed it.
    fn end_for(&self, entry: &Entry, holder: u32) {
        let mut state = entry.state.lock();
        if state.holder == holder {
            self.end(entry, &mut state);
        }
    }

    fn end(&self, entry: &Entry, state: &mut State) {
        state.reader = None;
        state.lost = None;
        state.sent.forget_all(&self.sent_bytes);
        self.feeds.lock().remove(&entry.id);
    }
}

impl LiveFeed {
    /// Returns the token of a row.
    pub(super) fn token(&self, row: u64) -> Token {
        Token { run: self.feeds.run, feed: self.entry.id, row }
    }

    /// The token with which the connection has begun, before it takes rows.
    pub(super) fn first_token(&self) -> Token {
        self.token(self.entry.state.lock().sent.last())
    }

    /// Keeps the count of an event stream for as long as that holds the feed.
    pub(super) fn count_as(&self, connection: ConnectionCount) {
        let mut state = self.entry.state.lock();
        if state.holder == self.holder {
            state.connection = Some(Box::new(connection));
        }
    }

    /// See [`FeedReader::poll_next`]. After the last batch or a failure, the caller ends the feed.
    pub(super) fn poll_next(&self, context: &mut Context<'_>) -> Poll<Result<LiveRows, FeedEnd>> {
        let mut guard = self.entry.state.lock();
        let state = &mut *guard;
        let (Some(reader), true) = (&mut state.reader, state.holder == self.holder) else {
            return Poll::Ready(Err(FeedEnd::ResumedElsewhere));
        };
        if state.sent.is_rewound() {
            let rows = state.sent.take_rewound();
            return Poll::Ready(Ok(LiveRows { rows, last: state.sent.last(), more: true }));
        }

        if !state.waker.as_ref().is_some_and(|known| known.will_wake(context.waker())) {
            state.waker = Some(context.waker().clone());
        }
        let batch = ready!(reader.poll_next(context)).map_err(FeedEnd::Failed)?;

        let feeds = &self.feeds;
        state.sent.keep(&batch.rows, feeds.second_at(Instant::now()), &feeds.sent_bytes);
        if !std::mem::replace(&mut state.is_among_keepers, true) {
            feeds.keepers.lock().push_back(Arc::downgrade(&self.entry));
        }
        let last = state.sent.last();
        drop(guard);
        feeds.enforce_limit();
        Poll::Ready(Ok(LiveRows { rows: batch.rows, last, more: batch.more }))
    }

    /// See [`FeedReader::pause`].
    pub(super) fn pause(&self) {
        let state = self.entry.state.lock();
        if state.holder == self.holder {
            state.reader.iter().for_each(FeedReader::pause);
        }
    }

    /// Ends the feed, so that it cannot be resumed.
    pub(super) fn end(&self) {
        self.feeds.end_for(&self.entry, self.holder);
    }
}

impl Drop for LiveFeed {
    fn drop(&mut self) {
        let mut state = self.entry.state.lock();
        if state.holder == self.holder && state.reader.is_some() {
            self.feeds.keep(&self.entry, &mut state);
        }
    }
}

impl Drop for Lost {
    fn drop(&mut self) {
        self.count.fetch_sub(1, Ordering::Relaxed);
        self.timer.abort();
    }
}

fn too_old(why: &str) -> HttpError {
    HttpError::new(
        StatusCode::GONE,
        "ResumeTooOld",
        format!(
            "The changefeed cannot be resumed: {why}. Start it again with `includeInitial` to get the current documents, or set `restart` to do so automatically."
        ),
    )
}
