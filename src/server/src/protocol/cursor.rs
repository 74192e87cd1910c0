//! Cursors for the remaining rows of a sequence.

use photondb_datum::Datum;
use photondb_exec::{BatchLimits, ResultStream};
use photondb_reql::{ReqlError, final_error};

use super::forwarded::ForwardedCursor;
use super::local_query::CancelOnDrop;
use super::session::ClientSession;
use crate::metrics::Counted;
use crate::query_runner::QueryRunner;

/// The remaining rows of a sequence. Dropping it ends the query.
pub struct RowCursor {
    pub(super) source: RowSource,
    pub(super) _counted: Counted,
}

/// Where a query runs.
pub(super) enum RowSource {
    Local(LocalCursor),
    Forwarded(ForwardedCursor),
}

/// The remaining rows of a query of this server.
pub(super) struct LocalCursor {
    /// `None` while a batch is read, and after the last one.
    pub(super) stream: Option<Box<dyn ResultStream>>,
    pub(super) limits: BatchLimits,
    pub(super) cancel_on_drop: CancelOnDrop,
    pub(super) runner: QueryRunner,
}

/// A batch of rows.
#[derive(Clone, Debug, PartialEq)]
pub struct RowBatch {
    /// The rows.
    pub rows: Vec<Datum>,
    /// Whether more rows may follow.
    pub more: bool,
}

impl RowCursor {
    /// Makes the cursor last as long as the session that continues it, which must be the same party.
    pub fn continue_in(&mut self, session: &ClientSession) {
        if let RowSource::Local(cursor) = &mut self.source {
            cursor.runner.lease = session.lease().clone();
        }
    }

    /// Returns the next rows. After an error there are no more rows, and there may be none after the future was dropped.
    pub async fn next(&mut self) -> Result<RowBatch, ReqlError> {
        match &mut self.source {
            RowSource::Local(cursor) => cursor.next().await,
            RowSource::Forwarded(cursor) => cursor.next().await,
        }
    }
}

impl LocalCursor {
    async fn next(&mut self) -> Result<RowBatch, ReqlError> {
        let Some(mut stream) = self.stream.take() else {
            return Ok(RowBatch { rows: Vec::new(), more: false });
        };
        let (limits, cancel) = (self.limits, self.cancel_on_drop.0.clone());
        let has_written = stream.follows_writes();
        let pulled = self.runner.on_worker_with(stream.priority(), move || {
            let mut rows = Vec::new();
            let more = limits.pull(stream.as_mut(), &cancel, &mut rows)?;
            Ok::<_, ReqlError>((RowBatch { rows, more }, stream))
        });
        let (batch, stream) = pulled.await.map_err(|error| final_error(error, has_written))??;
        self.runner.lease.check().map_err(|error| final_error(error, has_written))?;
        self.runner.metrics.rows.add(batch.rows.len());
        self.stream = batch.more.then_some(stream);
        Ok(batch)
    }
}
