//! The changefeeds of a connection, which wait for changes without a thread or task of their own.
//!
//! If a feed has rows, a request for more is answered immediately. Otherwise, the feed waits. When
//! it has changes, its token is added to a list, which wakes the connection's dispatcher. The
//! dispatcher answers the requests of all feeds that have rows, and then sends the responses
//! together.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_plan::feed::FeedStream;
use photondb_reql::ReqlError;
use photondb_server::limits::{CONTINUES_PER_CURSOR_MAX, FEEDS_PER_TURN_MAX};
use photondb_server::metrics::Counted;
use photondb_server::protocol::{FeedBatch, LocalFeed};
use photondb_wire::{ResponseNote, ResponseType, ResponseWriter, Token};
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::timeout;

use super::start::notes;
use super::{Session, not_in_cache};
use crate::fence::{Fence, FenceGuard};

/// Up to this number of feeds, all are read before the result of a write. Above it, only those that were woken are, which
/// can leave out a feed whose changes another connection with the same query evaluates.
const FLUSHED_FEEDS_MAX: usize = 256;
/// How long the result of a write waits at most for feeds that read documents.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(1);

/// Answers the requests of all feeds of a connection.
#[derive(Default)]
pub(super) struct FeedDispatcher {
    feeds: Mutex<HashMap<Token, Arc<OpenFeed>>>,
    ready: Arc<ReadyFeeds>,
    /// The turns of the dispatcher, and the feeds whose rows are on their way.
    reading: Arc<Fence>,
    runs: AtomicBool,
    closed: AtomicBool,
}

/// The feeds that have changes.
#[derive(Default)]
struct ReadyFeeds {
    tokens: Mutex<Vec<Token>>,
    notify: Notify,
}

impl ReadyFeeds {
    /// Adds a feed. The first one wakes the dispatcher.
    fn add(&self, token: Token) {
        let mut tokens = self.tokens.lock();
        tokens.push(token);
        if tokens.len() == 1 {
            drop(tokens);
            self.notify.notify_one();
        }
    }
}

struct FeedWaker {
    ready: Arc<ReadyFeeds>,
    token: Token,
}

impl Wake for FeedWaker {
    fn wake(self: Arc<Self>) {
        self.ready.add(self.token);
    }
}

/// An open feed.
pub(super) struct OpenFeed {
    token: Token,
    notes: Vec<ResponseNote>,
    waker: Waker,
    state: Mutex<FeedState>,
    _counted: Counted,
}

struct FeedState {
    /// `None` after its end.
    feed: Option<LocalFeed>,
    /// Number of unanswered requests for rows.
    requests: usize,
    /// Set while rows may be on their way. The result of a write on the same connection must follow them.
    reading: Option<Arc<FenceGuard>>,
}

/// What a feed waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    /// Changes or a request.
    News,
    /// Room for a response in the outbox.
    Room,
}

impl FeedDispatcher {
    pub(super) fn len(&self) -> usize {
        self.feeds.lock().len()
    }

    pub(super) fn has(&self, token: Token) -> bool {
        self.feeds.lock().contains_key(&token)
    }

    fn get(&self, token: Token) -> Option<Arc<OpenFeed>> {
        self.feeds.lock().get(&token).cloned()
    }

    /// Removes a feed. Returns the number of its unanswered requests.
    pub(super) fn remove(&self, token: Token) -> Option<usize> {
        let feed = self.feeds.lock().remove(&token)?;
        let mut state = feed.state.lock();
        Some(state.end())
    }

    /// Ends all feeds.
    pub(super) fn close(&self) {
        self.closed.store(true, Ordering::Release);
        let tokens: Vec<Token> = self.feeds.lock().keys().copied().collect();
        for token in tokens {
            self.remove(token);
        }
        self.ready.notify.notify_one();
    }

    fn is_closed(&self) -> bool {
        self.closed.load(Ordering::Acquire)
    }
}

impl FeedState {
    /// Returns the number of unanswered requests.
    fn end(&mut self) -> usize {
        self.feed = None;
        self.reading = None;
        std::mem::take(&mut self.requests)
    }
}

impl Session {
    /// Registers a new feed. Requests for its rows follow.
    pub(super) fn open_feed(
        self: &Arc<Self>,
        token: Token,
        rows_max: usize,
        stream: Box<dyn FeedStream>,
        cancel: Cancel,
    ) {
        let notes = notes(stream.as_ref());
        let waker = Waker::from(Arc::new(FeedWaker { ready: Arc::clone(&self.dispatcher.ready), token }));
        let feed = Some(LocalFeed::new(stream, rows_max, cancel, self.runner.clone()));
        let state = Mutex::new(FeedState { feed, requests: 0, reading: None });
        let feed = OpenFeed { token, notes, waker, state, _counted: self.runner.metrics.feeds.enter() };

        self.dispatcher.feeds.lock().insert(token, Arc::new(feed));
        if self.dispatcher.is_closed() {
            self.dispatcher.close();
        } else if !self.dispatcher.runs.swap(true, Ordering::AcqRel) {
            tokio::spawn(Arc::clone(self).run_dispatcher());
        }
    }

    /// Handles a request for the next rows of a feed. Returns false if there is no such feed.
    pub(super) fn next_of_feed(&self, token: Token) -> bool {
        let Some(feed) = self.dispatcher.get(token) else { return false };
        {
            let mut state = feed.state.lock();
            if state.requests >= CONTINUES_PER_CURSOR_MAX {
                drop(state);
                self.refuse_request(token);
                return true;
            }
            state.requests += 1;
        }
        self.answer_or_defer(&feed);
        true
    }

    /// Answers the requests of feeds with the changes that they have now. Does not wait for changes, so a feed that filters
    /// them out or holds them back costs no time.
    pub(super) async fn flush_feeds(&self) {
        let tokens: Vec<Token> = match &*self.dispatcher.feeds.lock() {
            feeds if feeds.is_empty() => return,
            feeds if feeds.len() <= FLUSHED_FEEDS_MAX => feeds.keys().copied().collect(),
            _ => std::mem::take(&mut *self.dispatcher.ready.tokens.lock()),
        };
        for feed in tokens.into_iter().filter_map(|token| self.dispatcher.get(token)) {
            feed.state.lock().feed.iter().for_each(LocalFeed::look_again);
            self.answer_or_defer(&feed);
        }
        let reading = &self.dispatcher.reading;
        drop(timeout(FLUSH_TIMEOUT, reading.wait(reading.arrived())).await);
    }

    /// Ends the feeds whose clients wait for rows, with an error.
    pub(crate) fn end_feeds(&self, error: &ReqlError) {
        let feeds: Vec<Arc<OpenFeed>> = self.dispatcher.feeds.lock().values().cloned().collect();
        for feed in feeds {
            let mut state = feed.state.lock();
            if state.requests > 0 {
                self.respond_with(&feed, &mut state, self.runner.lease.check().and(Err(error.clone())));
            }
        }
    }

    /// Answers the requests of a feed, or leaves that to the dispatcher.
    fn answer_or_defer(&self, feed: &OpenFeed) {
        if self.answer(feed, || self.dispatcher.reading.enter().into()) == Next::Room {
            self.dispatcher.ready.add(feed.token);
        }
    }

    /// The dispatcher: answers the requests of feeds that have changes, until the connection ends.
    async fn run_dispatcher(self: Arc<Self>) {
        let ready = &self.dispatcher.ready;
        let mut turn = Vec::new();
        let mut without_room = Vec::new();
        loop {
            tokio::select! {
                () = ready.notify.notified() => {}
                () = self.outbox.wait_for_room(), if !without_room.is_empty() => turn.append(&mut without_room),
            }
            if self.dispatcher.is_closed() {
                return;
            }

            // Feeds share it, so that a result which waits for this turn also waits for the reads that it starts.
            let reading = Arc::new(self.dispatcher.reading.enter());
            turn.append(&mut ready.tokens.lock());
            for (count, token) in turn.drain(..).enumerate() {
                if count % FEEDS_PER_TURN_MAX == FEEDS_PER_TURN_MAX - 1 {
                    self.outbox.flush();
                    yield_now().await;
                }
                let Some(feed) = self.dispatcher.get(token) else { continue };
                if self.answer(&feed, || Arc::clone(&reading)) == Next::Room {
                    without_room.push(token);
                }
            }
            self.outbox.flush();
        }
    }

    /// Answers the requests for rows of a feed until there are no more requests or rows.
    fn answer(&self, open: &OpenFeed, enter: impl FnOnce() -> Arc<FenceGuard>) -> Next {
        let state = &mut *open.state.lock();
        // Released only when the responses are in the outbox.
        let reading = state.reading.take();
        while state.requests > 0
            && let Some(feed) = &state.feed
        {
            if !self.outbox.has_room() {
                feed.pause();
                return Next::Room;
            }
            match feed.poll_next(&Context::from_waker(&open.waker)) {
                Poll::Ready(batch) => self.respond_with(open, state, batch),
                Poll::Pending => {
                    state.reading = feed.is_reading().then(|| reading.unwrap_or_else(enter));
                    break;
                }
            }
        }
        Next::News
    }

    /// Answers one request with the result of reading a feed.
    fn respond_with(&self, feed: &OpenFeed, state: &mut FeedState, batch: Result<FeedBatch, ReqlError>) {
        state.requests = state.requests.saturating_sub(1);
        match batch.and_then(|batch| self.write_rows(feed, &batch).map(|()| batch.more)) {
            Ok(true) => return,
            Ok(false) => {}
            Err(error) => self.send_error(feed.token, &error),
        }

        self.dispatcher.feeds.lock().remove(&feed.token);
        for _ in 0..state.end() {
            self.send_error(feed.token, &not_in_cache(feed.token));
        }
    }

    fn write_rows(&self, feed: &OpenFeed, FeedBatch { rows, more }: &FeedBatch) -> Result<(), ReqlError> {
        let kind = if *more { ResponseType::SuccessPartial } else { ResponseType::SuccessSequence };
        let mut result = Ok(());
        self.outbox.append(|out| {
            let mut response = ResponseWriter::begin(feed.token, kind, out);
            result = rows.iter().try_for_each(|row| response.row_with(|out| row.write_json(out)));
            match result {
                Ok(()) => response.finish(Some(&feed.notes), None),
                Err(_) => response.abandon(),
            }
        });
        result
    }
}
