//! Reads a changefeed of this server, for every protocol.
//!
//! An idle feed has no task. Its reader polls it, and is woken when there may be rows. Those are taken on the reader's
//! thread, unless that may block; then a worker takes them. Rows of writes that are not durable yet are held back.
//!
//! Equal feeds rely on whichever of them is woken to evaluate a change. So a feed whose reader is away does that by itself.

use std::sync::{Arc, OnceLock};
use std::task::{Context, Poll, Waker};
use std::time::Instant;

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_base::limits::BATCH_BYTES_MAX;
use photondb_plan::feed::{FeedRow, FeedStream, Wake};
use photondb_reql::{ReqlError, final_error};
use photondb_storage::StorageError;
use photondb_table::{Budget, Seen};
use tokio::runtime::Handle;
use tokio::task::AbortHandle;
use tokio::time::sleep_until;

use super::feed::FeedBatch;
use crate::auth::SessionLease;
use crate::durability::seen_not_durable;
use crate::limits::FEED_BATCH_ROWS_MAX;
use crate::query_runner::QueryRunner;
use crate::workers::guarded;

/// A changefeed. Dropping it ends the feed.
pub struct LocalFeed(Arc<Feed>);

struct Feed {
    state: Mutex<State>,
    /// Writers lock it, also while their own thread holds `state`.
    signal: Mutex<Signal>,
    runtime: Handle,
}

struct State {
    stream: Stream,
    /// The next batch, if it has been read already.
    read: Option<Box<Read>>,
    rows_max: usize,
    follows_writes: bool,
    /// Set while `squash` holds changes back.
    timer: Option<Box<Timer>>,
    runner: QueryRunner,
    cancel: Cancel,
}

enum Stream {
    Here(Box<dyn FeedStream>),
    OnWorker,
    Ended,
}

/// The result of reading the stream once.
struct Read {
    rows: Vec<FeedRow>,
    /// Whether more may follow. An error comes after the rows.
    more: Result<bool, ReqlError>,
    /// The writes that must be durable first, and why their sync has failed.
    held: Option<(Seen, Arc<OnceLock<StorageError>>)>,
}

struct Timer {
    due: Instant,
    task: AbortHandle,
}

struct Signal {
    reader: Reader,
    /// Whether reading the stream may find rows.
    has_news: bool,
    /// Whether the stream has called, and has been neither read nor prepared since.
    is_called: bool,
    /// The first call since the last batch.
    called_at: Option<Instant>,
}

enum Reader {
    /// It polls again when it is woken.
    Waiting(Waker),
    /// It is about to.
    Woken,
    /// It has no room for rows, or its client is gone.
    Away,
}

/// What a worker does with a stream.
#[derive(Clone, Copy)]
enum Work {
    Read(Budget),
    Prepare,
}

impl LocalFeed {
    /// Continues a feed after its first batch, in batches of at most `rows_max` rows. `cancel` stops its work on workers.
    pub fn new(
        mut stream: Box<dyn FeedStream>,
        rows_max: usize,
        cancel: Cancel,
        runner: QueryRunner,
    ) -> Self {
        let state = State {
            follows_writes: stream.follows_writes(),
            stream: Stream::Ended,
            read: None,
            rows_max: rows_max.min(FEED_BATCH_ROWS_MAX),
            timer: None,
            runner,
            cancel,
        };
        let signal = Signal { reader: Reader::Away, has_news: true, is_called: false, called_at: None };
        let feed = Arc::new(Feed {
            state: Mutex::new(state),
            signal: Mutex::new(signal),
            runtime: Handle::current(),
        });

        // The stream may call at once, and must then be found.
        let mut state = feed.state.lock();
        let called = Arc::downgrade(&feed);
        stream.on_ready(Arc::new(move || called.upgrade().iter().for_each(Feed::call)));
        state.stream = Stream::Here(stream);
        drop(state);
        Self(feed)
    }

    /// Makes the feed begin with its first batch.
    pub(super) fn starting_with(self, FeedBatch { rows, more }: FeedBatch) -> Self {
        self.0.state.lock().accept(Read { rows, more: Ok(more), held: None });
        self
    }

    /// Takes the next rows. The batch is empty only at the end of the feed, and an error ends the feed.
    ///
    /// After `Pending`, the reader must poll again when it is woken, or else call [`LocalFeed::pause`].
    pub fn poll_next(&self, context: &Context<'_>) -> Poll<Result<FeedBatch, ReqlError>> {
        let feed = &self.0;
        let mut state = feed.state.lock();
        let called_at = feed.signal.lock().wait(context.waker());
        let Poll::Ready(batch) = feed.next_batch(&mut state) else { return Poll::Pending };

        // A revocation has ended the lease before any later change could be read.
        let batch = state.runner.lease.check().and(batch);
        if let Ok(FeedBatch { rows, .. }) = &batch {
            state.runner.metrics.rows.add(rows.len());
        }
        if let Some(called_at) = called_at {
            state.runner.metrics.deliveries.record(called_at.elapsed());
        }
        if !batch.as_ref().is_ok_and(|batch| batch.more) {
            state.end();
        }

        feed.signal.lock().called_at = None;
        self.pause();
        Poll::Ready(batch)
    }

    /// Notes that the reader takes no rows for now.
    pub fn pause(&self) {
        let mut signal = self.0.signal.lock();
        signal.reader = Reader::Away;
        if signal.is_called {
            self.0.prepare_soon();
        }
    }

    /// Makes the next poll look for changes, even if another reader has been asked to evaluate them.
    pub fn look_again(&self) {
        self.0.signal.lock().has_news = true;
    }

    /// Whether rows may be on their way: a worker reads, or they wait for the log.
    pub fn is_reading(&self) -> bool {
        let state = self.0.state.lock();
        matches!(state.stream, Stream::OnWorker) || state.read.is_some()
    }

    /// Makes the feed last as long as another session.
    pub(super) fn set_lease(&self, lease: SessionLease) {
        self.0.state.lock().runner.lease = lease;
    }

    /// See [`Executor::offer_feed`](photondb_exec::Executor::offer_feed).
    pub(super) fn offer(&self, end: &Wake) {
        let runner = &self.0.state.lock().runner;
        runner.database.executor.offer_feed(&runner.principal, end);
    }
}

impl Drop for LocalFeed {
    fn drop(&mut self) {
        let mut state = self.0.state.lock();
        state.cancel.cancel();
        state.end();
    }
}

impl Feed {
    /// The callback of the stream.
    fn call(self: &Arc<Self>) {
        let mut signal = self.signal.lock();
        let was_called = std::mem::replace(&mut signal.is_called, true);
        signal.has_news = true;
        signal.called_at.get_or_insert_with(Instant::now);
        if matches!(signal.reader, Reader::Away) && !was_called {
            self.prepare_soon();
        }

        let waker = signal.take_waker();
        drop(signal);
        waker.into_iter().for_each(Waker::wake);
    }

    /// Continues after a worker or the log has finished.
    fn resume(self: &Arc<Self>) {
        let mut signal = self.signal.lock();
        if matches!(signal.reader, Reader::Away) && signal.is_called {
            self.prepare_soon();
        }

        let waker = signal.take_waker();
        drop(signal);
        waker.into_iter().for_each(Waker::wake);
    }

    fn next_batch(self: &Arc<Self>, state: &mut State) -> Poll<Result<FeedBatch, ReqlError>> {
        if state.read.is_none() {
            self.read(state);
        }
        let Some(read) = state.read.take_if(|read| read.settle()) else {
            if state.read.is_none() && matches!(state.stream, Stream::Ended) {
                return Poll::Ready(Ok(FeedBatch { rows: Vec::new(), more: false }));
            }
            self.prepare(state);
            return Poll::Pending;
        };

        let Read { rows, more, .. } = *read;
        match more {
            // It has only waited for the log.
            Ok(true) if rows.is_empty() => self.next_batch(state),
            Ok(more) => Poll::Ready(Ok(FeedBatch { rows, more })),
            Err(error) if rows.is_empty() => Poll::Ready(Err(error)),
            Err(error) => {
                state.read = Some(Box::new(Read { rows: Vec::new(), more: Err(error), held: None }));
                Poll::Ready(Ok(FeedBatch { rows, more: true }))
            }
        }
    }

    /// Reads the stream once if it has news, or lets a worker do that.
    fn read(self: &Arc<Self>, state: &mut State) {
        let Stream::Here(stream) = &mut state.stream else { return };
        if !self.signal.lock().take_news() {
            return;
        }
        let budget = Budget { rows_max: state.rows_max, bytes_max: BATCH_BYTES_MAX };
        if stream.may_block() {
            return self.on_worker(state, Work::Read(budget));
        }

        let (mut read, seen) = Seen::collect(|| Work::Read(budget).run(stream.as_mut()));
        read.held = seen.map(|seen| self.hold_until_durable(seen));
        self.finish_read(state, read);
    }

    fn finish_read(self: &Arc<Self>, state: &mut State, read: Read) {
        if read.rows.is_empty() {
            self.signal.lock().called_at = None;
            self.set_timer(state);
            return state.accept(read);
        }
        state.accept(read);

        // The stream calls only after an empty batch. This one may have left out what it has called for, such as the
        // second table of a union, and the reader may not come back.
        let mut signal = self.signal.lock();
        signal.has_news = true;
        signal.is_called = true;
        drop(signal);
        if matches!(&state.stream, Stream::Here(stream) if !stream.prepares_by_reading()) {
            self.prepare(state);
        }
    }

    fn hold_until_durable(self: &Arc<Self>, seen: Seen) -> (Seen, Arc<OnceLock<StorageError>>) {
        let failure = Arc::<OnceLock<_>>::default();
        let reported = Arc::clone(&failure);
        let feed = Arc::downgrade(self);
        seen.when_durable(Box::new(move |synced| {
            if let Err(error) = synced {
                reported.get_or_init(|| error);
            }
            feed.upgrade().iter().for_each(Self::resume);
        }));
        (seen, failure)
    }

    /// Makes the feed call itself when the stream has to be read without a change.
    fn set_timer(self: &Arc<Self>, state: &mut State) {
        let Stream::Here(stream) = &state.stream else { return };
        let Some(wait) = stream.due_in() else { return };
        let now = Instant::now();
        let Some(due) = now.checked_add(wait) else { return };
        if state.timer.as_ref().is_some_and(|timer| now < timer.due && timer.due <= due) {
            return;
        }

        let feed = Arc::downgrade(self);
        let task = self.runtime.spawn(async move {
            sleep_until(due.into()).await;
            feed.upgrade().iter().for_each(Self::call);
        });
        state.timer = Some(Box::new(Timer { due, task: task.abort_handle() }));
    }

    /// Prepares on another task, because the caller may be a writer.
    fn prepare_soon(self: &Arc<Self>) {
        let feed = Arc::downgrade(self);
        self.runtime.spawn(async move {
            if let Some(feed) = feed.upgrade() {
                feed.prepare(&mut feed.state.lock());
            }
        });
    }

    /// Evaluates the changes for which the stream has called, without taking them.
    fn prepare(self: &Arc<Self>, state: &mut State) {
        let Stream::Here(stream) = &mut state.stream else { return };
        if !std::mem::take(&mut self.signal.lock().is_called) {
            return;
        }
        if stream.prepares_by_reading() {
            return self.on_worker(state, Work::Prepare);
        }
        let prepared = Work::Prepare.run(stream.as_mut());
        state.accept(prepared);
    }

    fn on_worker(self: &Arc<Self>, state: &mut State, work: Work) {
        let Stream::Here(mut stream) = std::mem::replace(&mut state.stream, Stream::OnWorker) else { return };
        let runner = state.runner.clone();
        let feed = Arc::downgrade(self);
        self.runtime.spawn(async move {
            let outcome = runner.on_worker(move || (work.run(stream.as_mut()), stream)).await;
            if let Some(feed) = feed.upgrade() {
                feed.finish_work(work, outcome);
                feed.resume();
            }
        });
    }

    fn finish_work(self: &Arc<Self>, work: Work, outcome: Result<(Read, Box<dyn FeedStream>), ReqlError>) {
        let state = &mut *self.state.lock();
        if matches!(state.stream, Stream::Ended) {
            return;
        }
        match outcome {
            Ok((read, stream)) => {
                state.stream = Stream::Here(stream);
                match work {
                    Work::Read(_) => self.finish_read(state, read),
                    Work::Prepare => state.accept(read),
                }
            }
            Err(error) => state.accept(Read::failed(final_error(error, state.follows_writes))),
        }
    }
}

impl State {
    /// Keeps a result for the reader, unless it says nothing. Only an error can follow one that is still there.
    fn accept(&mut self, read: Read) {
        if read.more != Ok(true) {
            self.stream = Stream::Ended;
        } else if read.rows.is_empty() && read.held.is_none() {
            return;
        }
        match &mut self.read {
            Some(earlier) => earlier.more = read.more,
            None => self.read = Some(Box::new(read)),
        }
    }

    fn end(&mut self) {
        self.stream = Stream::Ended;
        self.read = None;
        self.timer = None;
    }
}

impl Read {
    fn failed(error: ReqlError) -> Self {
        Self { rows: Vec::new(), more: Err(error), held: None }
    }

    /// Whether it can be sent. If the sync has failed, it becomes that error.
    fn settle(&mut self) -> bool {
        let Some((seen, failure)) = &self.held else { return true };
        let Some(error) = failure.get() else { return seen.is_durable() };
        *self = Self::failed(seen_not_durable(error.clone()));
        true
    }
}

impl Work {
    fn run(self, stream: &mut dyn FeedStream) -> Read {
        let mut rows = Vec::new();
        let more = match self {
            Self::Read(budget) => guarded(|| stream.next_batch(&budget, &mut rows)).flatten(),
            Self::Prepare => guarded(|| stream.prepare()).map(|()| true),
        };
        Read { rows, more, held: None }
    }
}

impl Signal {
    /// Notes that the reader is here. Returns since when the stream has been waiting for it.
    fn wait(&mut self, waker: &Waker) -> Option<Instant> {
        if !matches!(&self.reader, Reader::Waiting(known) if known.will_wake(waker)) {
            self.reader = Reader::Waiting(waker.clone());
        }
        self.called_at
    }

    fn take_waker(&mut self) -> Option<Waker> {
        match std::mem::replace(&mut self.reader, Reader::Woken) {
            Reader::Waiting(waker) => Some(waker),
            other => {
                self.reader = other;
                None
            }
        }
    }

    /// Whether the stream should be read. That also answers its call.
    fn take_news(&mut self) -> bool {
        self.is_called &= !self.has_news;
        std::mem::take(&mut self.has_news)
    }
}

impl Drop for Timer {
    fn drop(&mut self) {
        self.task.abort();
    }
}
