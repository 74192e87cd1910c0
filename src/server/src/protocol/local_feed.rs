//! A changefeed of a [`ClientSession`](super::ClientSession) that runs on this server.

use std::future::pending;
use std::pin::pin;
use std::sync::Arc;

use photondb_base::limits::BATCH_BYTES_MAX;
use photondb_plan::feed::{FeedRow, FeedStream};
use photondb_reql::{ReqlError, final_error};
use photondb_table::{Budget, Seen};
use tokio::sync::Notify;
use tokio::task::JoinHandle;
use tokio::time::sleep;

use super::feed::FeedBatch;
use super::local_query::CancelOnDrop;
use crate::auth::SessionLease;
use crate::durability::wait_for_seen;
use crate::limits::FEED_BATCH_ROWS_MAX;
use crate::query_runner::QueryRunner;
use crate::workers::guarded;

/// A changefeed. Dropping it ends the feed.
pub(super) struct LocalFeed {
    follows_writes: bool,
    /// `None` while a worker reads the feed, and after its end.
    stream: Option<Box<dyn FeedStream>>,
    /// The current read, if it runs on a worker or its rows wait for the log.
    reading: Option<JoinHandle<Result<ReadResult, ReqlError>>>,
    notify: Arc<Notify>,
    budget: Budget,
    runner: QueryRunner,
    /// An error that occurred after rows, reported by the next read.
    failed: Option<Box<ReqlError>>,
    /// The first rows, until they are read.
    first: Option<FeedBatch>,
    /// Whether the feed had changes while nothing was read.
    was_notified: bool,
    _cancel_on_drop: CancelOnDrop,
}

/// The stream, the rows that were read, and whether more may follow.
type ReadResult = (Box<dyn FeedStream>, Vec<FeedRow>, Result<bool, ReqlError>);

impl LocalFeed {
    pub(super) fn new(
        mut stream: Box<dyn FeedStream>,
        first: FeedBatch,
        rows_max: usize,
        cancel_on_drop: CancelOnDrop,
        runner: QueryRunner,
    ) -> Self {
        let notify = Arc::new(Notify::new());
        let notifier = Arc::clone(&notify);
        stream.on_ready(Arc::new(move || notifier.notify_one()));
        Self {
            follows_writes: stream.follows_writes(),
            notify,
            budget: Budget { rows_max: rows_max.min(FEED_BATCH_ROWS_MAX), bytes_max: BATCH_BYTES_MAX },
            stream: Some(stream),
            reading: None,
            runner,
            failed: None,
            first: Some(first).filter(|first| !first.rows.is_empty() || !first.more),
            was_notified: false,
            _cancel_on_drop: cancel_on_drop,
        }
    }

    /// Waits for the next rows. The batch is empty only at the end of the feed, and an error ends
    /// the feed. No rows are lost if the future is dropped.
    pub(super) async fn next(&mut self) -> Result<FeedBatch, ReqlError> {
        let batch = self.next_unchecked().await;
        // A revocation has ended the lease before any later change could be read.
        self.runner.lease.check().inspect_err(|_| self.stream = None)?;
        batch
    }

    /// Makes the feed last as long as another session.
    pub(super) fn set_lease(&mut self, lease: SessionLease) {
        self.runner.lease = lease;
    }

    async fn next_unchecked(&mut self) -> Result<FeedBatch, ReqlError> {
        if let Some(first) = self.first.take() {
            self.runner.metrics.rows.add(first.rows.len());
            if !first.more {
                self.stream = None;
            }
            return Ok(first);
        }
        if let Some(error) = self.failed.take() {
            self.stream = None;
            return Err(*error);
        }
        loop {
            let Some((stream, rows, more)) = self.read().await? else {
                return Ok(FeedBatch { rows: Vec::new(), more: false });
            };
            let more = match more {
                Ok(more) => more,
                Err(error) if rows.is_empty() => return Err(error),
                // Return the rows before the error.
                Err(error) => {
                    self.failed = Some(Box::new(error));
                    true
                }
            };
            self.stream = more.then_some(stream);
            if !more || !rows.is_empty() {
                self.runner.metrics.rows.add(rows.len());
                return Ok(FeedBatch { rows, more });
            }
            self.wait().await;
        }
    }

    /// Reads the stream once. `None` after its end.
    async fn read(&mut self) -> Result<Option<ReadResult>, ReqlError> {
        if self.reading.is_none() {
            let Some(mut stream) = self.stream.take() else { return Ok(None) };
            let (budget, may_block) = (self.budget, stream.may_block());
            let look = move || {
                let mut rows = Vec::new();
                let more = stream.next_batch(&budget, &mut rows);
                (stream, rows, more)
            };
            self.reading = Some(if may_block {
                let runner = self.runner.clone();
                tokio::spawn(async move { runner.on_worker(look).await })
            } else {
                match Seen::collect(|| guarded(look)) {
                    (looked, None) => return looked.map(Some),
                    (looked, seen) => tokio::spawn(async move { wait_for_seen(seen).await.and(looked) }),
                }
            });
        }
        let Some(reading) = &mut self.reading else { return Ok(None) };
        let looked = reading.await;
        self.reading = None;
        let stopping = |_| ReqlError::stopping();
        looked.map_err(stopping).flatten().map(Some).map_err(|error| final_error(error, self.follows_writes))
    }

    /// Waits for `room` and meanwhile evaluates changes, because other feeds may wait for the
    /// result.
    pub(super) async fn hold<T>(&mut self, room: impl Future<Output = T>) -> T {
        let mut room = pin!(room);
        loop {
            tokio::select! {
                value = &mut room => return value,
                () = self.prepare_next() => {}
            }
        }
    }

    /// Waits for changes, and evaluates them. If the future is dropped, the next read waits for its worker.
    async fn prepare_next(&mut self) {
        self.notify.notified().await;
        // The notification is consumed, so the next read must not wait for it.
        self.was_notified = true;

        let Some(mut stream) = self.stream.take_if(|stream| stream.prepares_by_reading()) else {
            return self.stream.iter_mut().for_each(|stream| stream.prepare());
        };
        let prepare = move || {
            stream.prepare();
            (stream, Vec::new(), Ok(true))
        };
        let runner = self.runner.clone();
        self.reading = Some(tokio::spawn(async move { runner.on_worker(prepare).await }));

        match self.read().await {
            Ok(prepared) => self.stream = prepared.map(|(stream, ..)| stream),
            Err(error) => self.failed = Some(Box::new(error)),
        }
    }

    /// Waits until there are changes, or until changes that `squash` holds back can be read.
    async fn wait(&mut self) {
        if std::mem::take(&mut self.was_notified) {
            return;
        }
        let due = self.stream.as_ref().and_then(|stream| stream.due_in());
        let due = async {
            match due {
                Some(wait) => sleep(wait).await,
                None => pending().await,
            }
        };
        tokio::select! {
            () = self.notify.notified() => {}
            () = due => {}
        }
    }
}
