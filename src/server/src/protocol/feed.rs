//! Changefeeds of protocols other than the driver protocol.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream};
use photondb_reql::ReqlError;

use super::forwarded::ForwardedCursor;
use super::local_feed::LocalFeed;
use super::local_query::CancelOnDrop;
use super::session::ClientSession;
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
    /// On a peer, because this server is a proxy.
    Forwarded(ForwardedCursor),
}

/// A batch of rows.
#[derive(Clone, Debug)]
pub struct FeedBatch {
    /// The rows.
    pub rows: Vec<FeedRow>,
    /// Whether more rows may follow; false after a `limit` on the feed was reached.
    pub more: bool,
}

impl FeedReader {
    /// Reads a feed that another evaluator has opened for a session, in batches of at most `rows_max` rows.
    pub fn new(
        session: &ClientSession,
        database: Arc<OpenDatabase>,
        stream: Box<dyn FeedStream>,
        rows_max: usize,
    ) -> Self {
        let first = FeedBatch { rows: Vec::new(), more: true };
        let cancel = CancelOnDrop(Cancel::default());
        Self {
            kind: stream.kind(),
            includes_states: stream.includes_states(),
            source: FeedSource::Local(LocalFeed::new(
                stream,
                first,
                rows_max,
                cancel,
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
        if let FeedSource::Local(feed) = &mut self.source {
            feed.set_lease(session.lease().clone());
        }
    }

    /// Waits for the next rows. The batch is empty only at the end of the feed, and an error ends
    /// the feed. No rows are lost if the future is dropped.
    pub async fn next(&mut self) -> Result<FeedBatch, ReqlError> {
        match &mut self.source {
            FeedSource::Local(feed) => feed.next().await,
            FeedSource::Forwarded(cursor) => {
                let batch = cursor.next().await?;
                Ok(FeedBatch { rows: batch.rows.into_iter().map(FeedRow::Own).collect(), more: batch.more })
            }
        }
    }

    /// Waits for `room` and meanwhile evaluates changes, because other feeds may wait for the
    /// result.
    pub async fn hold<T>(&mut self, room: impl Future<Output = T>) -> T {
        match &mut self.source {
            FeedSource::Local(feed) => feed.hold(room).await,
            FeedSource::Forwarded(_) => room.await,
        }
    }
}
