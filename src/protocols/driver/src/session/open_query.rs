//! Running queries and open cursors.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use photondb_base::Cancel;
use photondb_exec::{BatchLimits, ResultStream};
use photondb_wire::Token;
use tokio::sync::{Mutex, OwnedMutexGuard};

use photondb_server::metrics::Counted;

/// A running query or an open cursor. Requests for its rows are handled one after the other.
pub(crate) struct OpenQuery {
    pub(super) token: Token,
    pub(super) cancel: Cancel,
    pub(super) limits: BatchLimits,
    pub(super) began: Instant,
    rows: Arc<Mutex<OpenRows>>,
    waiting: AtomicUsize,
    _counted: Counted,
}

/// The source of the remaining rows.
#[derive(Default)]
enum OpenRows {
    Stream(Box<dyn ResultStream>),
    #[default]
    Ended,
}

/// The state of the remaining rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rows {
    Stream,
    Ended,
}

/// Exclusive access to the remaining rows, for one request.
pub(super) struct RowsGuard(OwnedMutexGuard<OpenRows>);

impl OpenQuery {
    /// Creates a new query. The returned guard gives access to its rows until the first response
    /// has been sent.
    pub(super) fn new(
        token: Token,
        limits: BatchLimits,
        began: Instant,
        counted: Counted,
    ) -> (Arc<Self>, RowsGuard) {
        let rows = Arc::new(Mutex::new(OpenRows::Ended));
        let guard = Arc::clone(&rows).try_lock_owned().map(RowsGuard);
        let (cancel, waiting) = (Cancel::default(), AtomicUsize::new(0));
        let query = Self { token, cancel, limits, began, rows, waiting, _counted: counted };
        (Arc::new(query), guard.unwrap_or_else(|_| unreachable!("the mutex is new")))
    }

    /// Waits for access to the rows.
    pub(super) async fn rows(&self) -> RowsGuard {
        RowsGuard(Arc::clone(&self.rows).lock_owned().await)
    }

    /// Counts a waiting request for rows. Returns false if there are too many.
    pub(super) fn enter(&self, waiting_max: usize) -> bool {
        if self.waiting.fetch_add(1, Ordering::AcqRel) < waiting_max {
            return true;
        }
        self.leave();
        false
    }

    pub(super) fn leave(&self) {
        self.waiting.fetch_sub(1, Ordering::AcqRel);
    }

    /// Cancels the query.
    pub(super) fn stop(&self) {
        self.cancel.cancel();
    }

    /// Whether the client has cancelled the query.
    pub(super) fn is_stopped(&self) -> bool {
        self.cancel.is_cancelled() && !self.cancel.is_terminated()
    }
}

impl RowsGuard {
    pub(super) fn kind(&self) -> Rows {
        match &*self.0 {
            OpenRows::Stream(_) => Rows::Stream,
            OpenRows::Ended => Rows::Ended,
        }
    }

    pub(super) fn set_stream(&mut self, stream: Box<dyn ResultStream>) {
        *self.0 = OpenRows::Stream(stream);
    }

    pub(super) fn end(&mut self) {
        *self.0 = OpenRows::Ended;
    }

    /// Removes the stream, so that it can be read on a worker.
    pub(super) fn take_stream(&mut self) -> Option<Box<dyn ResultStream>> {
        match std::mem::take(&mut *self.0) {
            OpenRows::Stream(stream) => Some(stream),
            other => {
                *self.0 = other;
                None
            }
        }
    }
}
