//! One query of a WebSocket.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::Poll;
use std::time::Instant;

use axum::http::StatusCode;
use futures_util::future::AbortHandle;
use photondb_server::protocol::{ClientSession, MessageQueue, QueryAnswer, QueryReply, RowCursor};
use tokio::sync::Semaphore;

use super::message::{self, RowsHead};
use super::resume::{FeedEnd, LiveFeed};
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::query_request::{Prepared, QueryRequest, QuerySource};

/// One query of a WebSocket.
pub(super) struct SocketQuery {
    pub(super) id: u64,
    pub(super) shared: Arc<Shared>,
    pub(super) session: ClientSession,
    pub(super) out: MessageQueue,
    /// Has a permit for each request for more rows.
    pub(super) requests: Arc<Semaphore>,
    /// Shows whether the client has cancelled the query.
    pub(super) cancel: AbortHandle,
    /// The token of the last received row of a feed.
    pub(super) resume: Option<String>,
    /// Whether to start a new feed if the token has expired.
    pub(super) restart: bool,
}

/// Short queries are decoded when they arrive.
pub(super) enum Decoding {
    Done(Box<Prepared>),
    OnWorker(QueryRequest),
}

/// A query that has ended by itself.
pub(super) struct Ended {
    pub(super) id: u64,
    /// `done` or an error.
    pub(super) last_message: String,
}

impl Ended {
    pub(super) fn with(id: u64, outcome: Result<(), HttpError>) -> Self {
        let last_message =
            outcome.map_or_else(|error| message::error(Some(id), &error), |()| message::done(id));
        Self { id, last_message }
    }
}

/// All that an idle feed keeps on its socket.
struct Delivery {
    id: u64,
    feed: LiveFeed,
    source: QuerySource,
    out: MessageQueue,
    cancel: AbortHandle,
}

impl SocketQuery {
    /// Runs the query to its end.
    pub(super) fn run(self, decoding: Decoding) -> impl Future<Output = Ended> + Send + 'static {
        let id = self.id;
        // Feeds are many and last long, so their futures have no room for what happens only once.
        let answering = Box::pin(self.answer(decoding));
        async move {
            let running = async {
                let Some(delivery) = answering.await? else { return Ok(()) };
                let delivered = delivery.send_changes().await;
                delivery.feed.end();
                delivered
            };
            Ended::with(id, running.await)
        }
    }

    /// Sends the result, or returns the feed.
    async fn answer(self, decoding: Decoding) -> Result<Option<Delivery>, HttpError> {
        let began = Instant::now();
        let Prepared { query, source, explain } = match decoding {
            Decoding::Done(prepared) => *prepared,
            Decoding::OnWorker(request) => {
                let context = &self.shared.context;
                let limits = self.session.restricted_limits();
                let budget = context.parse_budget().within(limits);
                context
                    .on_worker(self.session.principal(), limits, move || request.prepare(&budget))
                    .await??
            }
        };

        let live = &self.shared.endpoint.live;
        let hash = live.hash(query.wire());
        let restarted = match self.resume.as_ref().map(|token| live.resume(token, &self.session, hash)) {
            None => false,
            Some(Ok(feed)) => return self.begin_feed(feed, source, RowsHead::default()).map(Some),
            Some(Err(error)) if self.restart && error.status == StatusCode::GONE => true,
            Some(Err(error)) => return Err(error),
        };

        let QueryReply { answer, profile } =
            self.session.run(query).await.map_err(|error| source.locate(error))?;
        let time_ms = Some(began.elapsed().as_secs_f64() * 1000.0);
        let head = RowsHead { id: self.id, time_ms, profile: profile.as_ref(), ..RowsHead::default() };
        let (head, rows, rest) = match answer {
            QueryAnswer::Atom(value) => {
                (RowsHead { kind: if explain { "explain" } else { "atom" }, ..head }, vec![value], None)
            }
            QueryAnswer::Rows(rows, rest) => {
                (RowsHead { kind: "sequence", more: rest.is_some(), ..head }, rows, rest)
            }
            QueryAnswer::Feed(reader) => {
                let feed = live.add(self.session.principal().clone(), hash, reader);
                return self
                    .begin_feed(feed, source, RowsHead { restarted, ..RowsHead::default() })
                    .map(Some);
            }
        };

        let first = head.with_rows(&rows).map_err(|error| source.locate(error))?;
        drop(rows);
        self.out.send([first]).await;
        if let Some(cursor) = rest {
            self.send_rest(cursor, &source).await?;
        }
        Ok(None)
    }

    /// Sends the remaining rows of a sequence, one batch for each request.
    async fn send_rest(&self, mut cursor: RowCursor, source: &QuerySource) -> Result<(), HttpError> {
        while let Ok(request) = self.requests.acquire().await {
            request.forget();
            self.out.room().await;

            let began = Instant::now();
            let batch = cursor.next().await.map_err(|error| source.locate(error))?;
            let time_ms = Some(began.elapsed().as_secs_f64() * 1000.0);
            let head =
                RowsHead { id: self.id, kind: "sequence", more: batch.more, time_ms, ..RowsHead::default() };
            self.out.push([head.with_rows(&batch.rows).map_err(|error| source.locate(error))?]);
            if !batch.more {
                break;
            }
        }
        Ok(())
    }

    /// Sends the first message of a feed at once, because there may never be a change.
    fn begin_feed(
        &self,
        feed: LiveFeed,
        source: QuerySource,
        head: RowsHead<'_>,
    ) -> Result<Delivery, HttpError> {
        let head =
            RowsHead { id: self.id, kind: "feed", more: true, resume: Some(feed.first_token()), ..head };
        self.out.push([head.with_changes(&[])?]);
        Ok(Delivery { id: self.id, feed, source, out: self.out.clone(), cancel: self.cancel.clone() })
    }
}

impl Delivery {
    /// Sends changes as they occur.
    async fn send_changes(&self) -> Result<(), HttpError> {
        loop {
            self.out.room().await;
            // The socket may stall while the feed waits.
            let next = poll_fn(|context| {
                if self.out.has_room() {
                    return self.feed.poll_next(context).map(Some);
                }
                self.feed.pause();
                Poll::Ready(None)
            });
            let Some(rows) = next.await else { continue };
            let rows = rows.map_err(|end| self.failure(end))?;

            let resume = Some(self.feed.token(rows.last));
            let head = RowsHead { id: self.id, kind: "feed", more: rows.more, resume, ..RowsHead::default() };
            self.out.push([head.with_changes(&rows.rows).map_err(|error| self.source.locate(error))?]);
            if !rows.more {
                return Ok(());
            }
        }
    }

    fn failure(&self, end: FeedEnd) -> HttpError {
        match end {
            FeedEnd::Failed(error) => self.source.locate(error),
            FeedEnd::ResumedElsewhere => HttpError::new(
                StatusCode::GONE,
                "ResumedElsewhere",
                "Another connection has resumed this changefeed.",
            ),
        }
    }
}

impl Drop for Delivery {
    fn drop(&mut self) {
        // A client that cancels its queries before it disconnects does not continue them.
        if self.cancel.is_aborted() {
            self.feed.end();
        }
    }
}
