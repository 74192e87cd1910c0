//! Changefeeds of protocols other than the driver protocol.

use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use parking_lot::Mutex;
use photondb_base::Cancel;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::ReqlError;

use super::cursor::RowBatch;
use super::forwarded::ForwardedCursor;
use super::local_feed::LocalFeed;
use super::session::ClientSession;
use crate::box_future::BoxFuture;
use crate::database::OpenDatabase;
use crate::metrics::Counted;

/// A changefeed. Dropping it ends the feed.
pub struct FeedReader {
    pub(super) source: FeedSource,
    pub(super) kind: FeedKind,
    pub(super) includes_states: bool,
    pub(super) _counted: Counted,
}

/// Where a changefeed runs.
pub(super) enum FeedSource {
    Local(LocalFeed),
    /// On a peer, because this server is a proxy. This reads the next batch when it is polled.
    Forwarded(Mutex<BoxFuture<'static, (ForwardedCursor, Result<RowBatch, ReqlError>)>>),
}

/// A batch of rows.
#[derive(Clone, Debug)]
pub struct FeedBatch {
    /// The rows.
    pub rows: Vec<FeedRow>,
    /// Whether more rows may follow; false after a `limit` on the feed was reached.
    pub more: bool,
}

/// Pauses a feed when its reader stops waiting.
struct Waiting<'a>(&'a mut FeedReader);

impl FeedSource {
    pub(super) fn forwarded(mut cursor: ForwardedCursor) -> Self {
        Self::Forwarded(Mutex::new(Box::pin(async move {
            let batch = cursor.next().await;
            (cursor, batch)
        })))
    }
}

impl FeedReader {
    /// Reads a feed that another evaluator has opened for a session, in batches of at most `rows_max` rows.
    pub fn new(
        session: &ClientSession,
        database: Arc<OpenDatabase>,
        stream: Box<dyn FeedStream>,
        rows_max: usize,
    ) -> Self {
        Self {
            kind: stream.kind(),
            includes_states: stream.includes_states(),
            source: FeedSource::Local(LocalFeed::new(
                stream,
                rows_max,
                Cancel::default(),
                session.runner(database),
            )),
            _counted: session.metrics().feeds.enter(),
        }
    }

    /// The kind of the feed.
    pub fn kind(&self) -> FeedKind {
        self.kind
    }

    /// Whether the feed includes rows with its state.
    pub fn includes_states(&self) -> bool {
        self.includes_states
    }

    /// Makes the feed last as long as the session that continues it, which must be the same party.
    pub fn continue_in(&mut self, session: &ClientSession) {
        if let FeedSource::Local(feed) = &self.source {
            feed.set_lease(session.lease().clone());
        }
    }

    /// Offers its place among the feeds of its user, because its client is gone. As long as `end` exists, it is called if
    /// the user would otherwise have too many, and must then drop the reader.
    pub fn offer(&self, end: &Wake) {
        if let FeedSource::Local(feed) = &self.source {
            feed.offer(end);
        }
    }

    /// Waits for the next rows. The batch is empty only at the end of the feed, and an error ends
    /// the feed. No rows are lost if the future is dropped.
    pub async fn next(&mut self) -> Result<FeedBatch, ReqlError> {
        let waiting = Waiting(self);
        poll_fn(|context| waiting.0.poll_next(context)).await
    }

    /// The same as a poll. After `Pending`, the caller must poll again when it is woken, or else call [`FeedReader::pause`].
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<FeedBatch, ReqlError>> {
        match &mut self.source {
            FeedSource::Local(feed) => feed.poll_next(context),
            FeedSource::Forwarded(reading) => {
                let (cursor, batch) = ready!(reading.get_mut().as_mut().poll(context));
                self.source = FeedSource::forwarded(cursor);
                let own = |RowBatch { rows, more }| FeedBatch {
                    rows: rows.into_iter().map(FeedRow::Own).collect(),
                    more,
                };
                Poll::Ready(batch.map(own))
            }
        }
    }

    /// Notes that the caller takes no rows for now. Equal feeds may wait for it otherwise.
    pub fn pause(&self) {
        if let FeedSource::Local(feed) = &self.source {
            feed.pause();
        }
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.pause();
    }
}
