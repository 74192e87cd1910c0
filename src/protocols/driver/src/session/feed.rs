//! The changefeeds of a connection, which wait for changes without a thread or task of their own.
//!
//! If a feed has rows, a request for more is answered immediately. Otherwise, the feed waits. When
//! it has changes, its token is added to a list, which wakes the connection's dispatcher. The
//! dispatcher answers the requests of all feeds that have rows, and then sends the responses
//! together.

use std::collections::{BTreeSet, HashMap};
use std::future::pending;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_base::limits::BATCH_BYTES_MAX;
use photondb_plan::feed::{FeedRow, FeedStream};
use photondb_reql::{ReqlError, final_error};
use photondb_table::{Budget, Seen};
use photondb_wire::{ResponseNote, ResponseType, ResponseWriter, Token};
use tokio::sync::Notify;
use tokio::task::yield_now;
use tokio::time::{sleep_until, timeout};

use super::held_rows::HeldRows;
use super::start::notes;
use super::{Session, not_in_cache};
use crate::fence::{Fence, FenceGuard};
use photondb_server::guarded;
use photondb_server::limits::{CONTINUES_PER_CURSOR_MAX, FEED_BATCH_ROWS_MAX, FEEDS_PER_TURN_MAX};
use photondb_server::metrics::Counted;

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
    /// Feeds with changes that `squash` holds back, by the time when they can be read.
    due: Mutex<BTreeSet<(Instant, Token)>>,
    /// A buffer for rows, reused by requests that are answered immediately.
    rows: Mutex<Vec<FeedRow>>,
    /// The turns of the dispatcher, and the reads on workers.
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

/// An open feed.
pub(super) struct OpenFeed {
    token: Token,
    rows_max: usize,
    notes: Vec<ResponseNote>,
    state: Mutex<FeedState>,
    /// Stops a worker that is reading the feed.
    cancel: Cancel,
    _counted: Counted,
}

struct FeedState {
    /// `None` while a worker reads the feed, and after its end.
    stream: Option<Box<dyn FeedStream>>,
    /// Number of unanswered requests for rows.
    requests: usize,
    ended: bool,
    /// An error that occurred after rows, reported by the next response.
    failed: Option<Box<ReqlError>>,
    /// The next response, while it waits for the log.
    held: Option<Box<HeldRows>>,
    /// When the dispatcher reads the feed even if it is not woken.
    due: Option<Instant>,
}

/// What to do next with a feed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Next {
    /// Wait until it has changes or is requested.
    Wait,
    /// Wait until the outbox has room for a response.
    Room,
    /// Read it on a worker, because reading may block.
    Block,
}

/// The result of reading a feed once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pulled {
    Nothing,
    Rows,
    /// The feed has ended; there may be last rows.
    End,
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
        feed.cancel.cancel();
        let mut state = feed.state.lock();
        let stream = state.stream.take();
        let requests = std::mem::take(&mut state.requests);
        state.ended = true;
        state.held = None;
        drop(state);
        drop(stream);
        Some(requests)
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

    /// Makes the dispatcher read a feed at the time when `squash` releases its changes.
    fn note_due(&self, token: Token, state: &mut FeedState) {
        let Some(wait) = state.stream.as_ref().and_then(|stream| stream.due_in()) else { return };
        let at = Instant::now() + wait;
        if state.due.is_some_and(|due| due <= at) {
            return;
        }
        state.due = Some(at);
        let mut due = self.due.lock();
        due.insert((at, token));
        if due.first() == Some(&(at, token)) {
            self.ready.notify.notify_one();
        }
    }

    /// Moves the feeds that have changes or are due to `turn`.
    fn take_turn(&self, turn: &mut Vec<Token>) {
        turn.append(&mut self.ready.tokens.lock());
        let first_due = turn.len();
        {
            let mut due = self.due.lock();
            if due.is_empty() {
                return;
            }
            let now = Instant::now();
            while due.first().is_some_and(|(at, _)| *at <= now) {
                turn.extend(due.pop_first().map(|(_, token)| token));
            }
        }
        for feed in turn.iter().skip(first_due).filter_map(|token| self.get(*token)) {
            feed.state.lock().due = None;
        }
    }

    /// Waits until a feed has changes or is due.
    async fn wait(&self) {
        let due = self.due.lock().first().map(|(at, _)| *at);
        let due = async {
            match due {
                Some(at) => sleep_until(at.into()).await,
                None => pending().await,
            }
        };
        tokio::select! {
            () = self.ready.notify.notified() => {}
            () = due => {}
        }
    }
}

impl OpenFeed {
    fn new(
        token: Token,
        rows_max: usize,
        stream: Box<dyn FeedStream>,
        cancel: Cancel,
        counted: Counted,
    ) -> Self {
        let (rows_max, notes) = (rows_max.min(FEED_BATCH_ROWS_MAX), notes(stream.as_ref()));
        let state = FeedState {
            stream: Some(stream),
            requests: 0,
            ended: false,
            failed: None,
            held: None,
            due: None,
        };
        Self { token, rows_max, notes, state: Mutex::new(state), cancel, _counted: counted }
    }

    fn budget(&self) -> Budget {
        Budget { rows_max: self.rows_max, bytes_max: BATCH_BYTES_MAX }
    }
}

/// Reads a feed once. An error that occurs after rows is kept for the next call.
fn pull(
    stream: &mut dyn FeedStream,
    budget: &Budget,
    rows: &mut Vec<FeedRow>,
    failed: &mut Option<Box<ReqlError>>,
) -> Result<Pulled, ReqlError> {
    if let Some(error) = failed.take() {
        return Err(*error);
    }
    match guarded(|| stream.next_batch(budget, rows)).and_then(|result| result) {
        Ok(false) => Ok(Pulled::End),
        Ok(true) if rows.is_empty() => Ok(Pulled::Nothing),
        Ok(true) => Ok(Pulled::Rows),
        Err(error) if rows.is_empty() => Err(error),
        Err(error) => {
            *failed = Some(Box::new(error));
            Ok(Pulled::Rows)
        }
    }
}

impl Session {
    /// Registers a new feed. Requests for its rows follow.
    pub(super) fn open_feed(
        self: &Arc<Self>,
        token: Token,
        rows_max: usize,
        mut stream: Box<dyn FeedStream>,
        cancel: Cancel,
    ) {
        let ready = Arc::clone(&self.dispatcher.ready);
        stream.on_ready(Arc::new(move || ready.add(token)));
        let feed =
            Arc::new(OpenFeed::new(token, rows_max, stream, cancel, self.runner.metrics.feeds.enter()));
        self.dispatcher.feeds.lock().insert(token, feed);
        if self.dispatcher.is_closed() {
            self.dispatcher.close();
        } else if !self.dispatcher.runs.swap(true, Ordering::AcqRel) {
            tokio::spawn(Arc::clone(self).run_dispatcher());
        }
    }

    /// Handles a request for the next rows of a feed. Returns false if there is no such feed.
    pub(super) fn next_of_feed(self: &Arc<Self>, token: Token) -> bool {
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
        let mut rows = self.dispatcher.rows.lock();
        self.answer_or_defer(feed, &mut rows, || self.dispatcher.reading.enter().into());
        true
    }

    /// Answers the requests of feeds with the changes that they have now. Does not wait for changes, so a feed that filters
    /// them out or holds them back costs no time.
    pub(super) async fn flush_feeds(self: &Arc<Self>) {
        let tokens: Vec<Token> = match &*self.dispatcher.feeds.lock() {
            feeds if feeds.is_empty() => return,
            feeds if feeds.len() <= FLUSHED_FEEDS_MAX => feeds.keys().copied().collect(),
            _ => std::mem::take(&mut *self.dispatcher.ready.tokens.lock()),
        };
        let mut rows = Vec::new();
        for feed in tokens.into_iter().filter_map(|token| self.dispatcher.get(token)) {
            self.answer_or_defer(feed, &mut rows, || self.dispatcher.reading.enter().into());
        }
        let reading = &self.dispatcher.reading;
        drop(timeout(FLUSH_TIMEOUT, reading.wait(reading.arrived())).await);
    }

    /// Ends the feeds whose clients wait for rows, with an error.
    pub(crate) fn end_feeds(&self, error: &ReqlError) {
        let feeds: Vec<Arc<OpenFeed>> = self.dispatcher.feeds.lock().values().cloned().collect();
        for feed in feeds {
            let mut state = feed.state.lock();
            if state.requests > 0 && !state.ended {
                self.respond_with(&feed, &mut state, Err(error.clone()), &[]);
            }
        }
    }

    /// Answers the requests of a feed, or leaves that to the dispatcher or a worker.
    fn answer_or_defer(
        self: &Arc<Self>,
        feed: Arc<OpenFeed>,
        rows: &mut Vec<FeedRow>,
        enter: impl FnOnce() -> Arc<FenceGuard>,
    ) {
        match self.answer(&feed, rows) {
            Next::Wait => {}
            Next::Room => self.dispatcher.ready.add(feed.token),
            Next::Block => self.answer_on_worker(feed, enter()),
        }
    }

    /// The dispatcher: answers the requests of feeds that have changes, until the connection ends.
    async fn run_dispatcher(self: Arc<Self>) {
        let (mut turn, mut rows) = (Vec::new(), Vec::new());
        let mut without_room = Vec::new();
        loop {
            if without_room.is_empty() {
                self.dispatcher.wait().await;
            } else {
                tokio::select! {
                    () = self.dispatcher.wait() => {}
                    () = self.outbox.wait_for_room() => turn.append(&mut without_room),
                }
            }
            if self.dispatcher.is_closed() {
                return;
            }
            // Workers share it, so that a result which waits for this turn also waits for the reads that it starts.
            let reading = Arc::new(self.dispatcher.reading.enter());
            self.dispatcher.take_turn(&mut turn);
            for (count, token) in turn.drain(..).enumerate() {
                if count % FEEDS_PER_TURN_MAX == FEEDS_PER_TURN_MAX - 1 {
                    self.outbox.flush();
                    yield_now().await;
                }
                let Some(feed) = self.dispatcher.get(token) else { continue };
                match self.answer(&feed, &mut rows) {
                    Next::Wait => {}
                    Next::Room => without_room.push(token),
                    Next::Block => self.answer_on_worker(feed, Arc::clone(&reading)),
                }
            }
            self.outbox.flush();
        }
    }

    /// Answers the requests for rows of a feed until there are no more requests or rows.
    fn answer(&self, feed: &OpenFeed, rows: &mut Vec<FeedRow>) -> Next {
        let mut state = feed.state.lock();
        let state = &mut *state;
        loop {
            if let Some(held) = state.held.take_if(|held| held.settle())
                && held.pulled != Ok(Pulled::Nothing)
            {
                self.respond_with(feed, state, held.pulled, &held.rows);
            }
            let Some(stream) = state.stream.as_deref_mut() else { return Next::Wait };
            if state.held.is_some() {
                // Other feeds may wait for the evaluation of later changes.
                if !stream.prepares_by_reading() {
                    stream.prepare();
                }
                return Next::Wait;
            }
            if state.requests == 0 {
                if stream.prepares_by_reading() {
                    return Next::Block;
                }
                // Evaluate the changes, because other feeds may wait for the result.
                stream.prepare();
                return Next::Wait;
            }
            if stream.may_block() {
                return Next::Block;
            }
            if !self.outbox.has_room() {
                stream.prepare();
                return Next::Room;
            }
            rows.clear();
            let (pulled, seen) = Seen::collect(|| pull(stream, &feed.budget(), rows, &mut state.failed));
            if let Some(seen) = seen {
                let ready = Arc::clone(&self.dispatcher.ready);
                let token = feed.token;
                let reading = self.dispatcher.reading.enter();
                let held =
                    HeldRows::new(pulled, std::mem::take(rows), seen, reading, move || ready.add(token));
                state.held = Some(Box::new(held));
                return Next::Wait;
            }
            if pulled == Ok(Pulled::Nothing) {
                self.dispatcher.note_due(feed.token, state);
                return Next::Wait;
            }
            self.respond_with(feed, state, pulled, rows);
            rows.clear();
        }
    }

    /// Like `answer`, on a worker, because reading may block: initial values are read from the
    /// table.
    fn answer_on_worker(self: &Arc<Self>, feed: Arc<OpenFeed>, reading: Arc<FenceGuard>) {
        let session = Arc::clone(self);
        tokio::spawn(async move {
            session.outbox.wait_for_room().await;
            let (stream, mut failed, is_wanted) = {
                let mut state = feed.state.lock();
                // The feed continues when its held rows have been sent.
                if state.held.is_some() {
                    return;
                }
                (state.stream.take(), state.failed.take(), state.requests > 0)
            };
            // Another task is reading the feed and will handle the request afterwards.
            let Some(mut stream) = stream else { return };
            let (budget, has_written) = (feed.budget(), stream.follows_writes());
            let outcome = session.runner.on_worker(move || {
                let mut rows = Vec::new();
                let pulled = if is_wanted {
                    pull(stream.as_mut(), &budget, &mut rows, &mut failed)
                } else {
                    guarded(|| stream.prepare()).map(|()| Pulled::Nothing)
                };
                (stream, failed, pulled, rows)
            });
            let (stream, failed, pulled, mut rows) = match outcome.await {
                Ok((stream, failed, pulled, rows)) => (Some(stream), failed, pulled, rows),
                Err(error) => (None, None, Err(final_error(error, has_written)), Vec::new()),
            };
            let mut state = feed.state.lock();
            if !state.ended {
                state.stream = stream;
                state.failed = failed;
                if pulled == Ok(Pulled::Nothing) {
                    session.dispatcher.note_due(feed.token, &mut state);
                } else {
                    session.respond_with(&feed, &mut state, pulled, &rows);
                }
            }
            drop(state);
            rows.clear();
            session.answer_or_defer(feed, &mut rows, || reading);
            session.outbox.flush();
        });
    }

    /// Answers one request with the result of reading a feed.
    fn respond_with(
        &self,
        feed: &OpenFeed,
        state: &mut FeedState,
        pulled: Result<Pulled, ReqlError>,
        rows: &[FeedRow],
    ) {
        state.requests = state.requests.saturating_sub(1);
        // A revocation has ended the lease before any later change could be read.
        let pulled = self.runner.lease.check().and(pulled);
        let more = pulled == Ok(Pulled::Rows);
        let sent = pulled.and_then(|_| self.write_rows(feed, rows, more));
        if more && sent.is_ok() {
            return;
        }
        if let Err(error) = sent {
            self.send_error(feed.token, &error);
        }
        state.ended = true;
        state.stream = None;
        state.held = None;
        self.dispatcher.feeds.lock().remove(&feed.token);
        for _ in 0..std::mem::take(&mut state.requests) {
            self.send_error(feed.token, &not_in_cache(feed.token));
        }
    }

    fn write_rows(&self, feed: &OpenFeed, rows: &[FeedRow], more: bool) -> Result<(), ReqlError> {
        let kind = if more { ResponseType::SuccessPartial } else { ResponseType::SuccessSequence };
        let mut result = Ok(());
        self.runner.metrics.rows.add(rows.len());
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
