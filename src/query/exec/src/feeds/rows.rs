//! Reading a changefeed like any other sequence. Reading rows waits for changes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use photondb_base::{Scheduler, inline_budget};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream};
use photondb_reql::ErrorKind;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::sequence::{RowStream, Stage};
use crate::tables::TableFeed;

/// Interval at which a waiting reader checks for cancellation.
const CANCEL_CHECK: Duration = Duration::from_millis(200);

/// The rows of a changefeed, for terms that accept any sequence.
pub(crate) struct FeedRows {
    env: Arc<Environment>,
    feed: Box<dyn FeedStream>,
    signal: Arc<Signal>,
}

/// Set when the feed may have rows.
#[derive(Default)]
struct Signal {
    ready: Mutex<bool>,
    changed: Condvar,
}

/// Fails if no write could happen while a reader waits for changes.
pub(super) fn check_threads() -> Result<()> {
    if Scheduler::current().has_threads() {
        return Ok(());
    }
    Err(EvalError::new(
        ErrorKind::OpFailed,
        "A term that waits for a changefeed, such as a join or `fold`, is not available in WebAssembly: it needs a thread.",
    ))
}

impl FeedRows {
    /// Opens the feeds of `changes()`, with the stages after it.
    pub(crate) fn open(env: &Arc<Environment>, plans: Vec<TableFeed>, stages: Vec<Stage>) -> Result<Self> {
        check_threads()?;
        // The thread of a connection must not wait, so opening the feed there would be useless.
        inline_budget::before_waiting()?;
        let mut feed = super::open_plans(env, plans, stages)?;
        let signal = Arc::new(Signal::default());
        let woken = Arc::clone(&signal);
        feed.on_ready(Arc::new(move || {
            *woken.ready.lock() = true;
            woken.changed.notify_all();
        }));
        Ok(Self { env: Arc::clone(env), feed, signal })
    }

    /// Waits until there may be rows, or until the next check for cancellation.
    fn wait(&self) {
        let limit = self.feed.due_in().unwrap_or(CANCEL_CHECK).min(CANCEL_CHECK);
        let mut ready = self.signal.ready.lock();
        if !*ready {
            self.signal.changed.wait_for(&mut ready, limit);
        }
        *ready = false;
    }
}

impl RowStream for FeedRows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut rows = Vec::new();
        loop {
            self.env.check_cancelled()?;
            let more = self.feed.next_batch(budget, &mut rows)?;
            if !rows.is_empty() || !more {
                out.extend(rows.into_iter().map(FeedRow::into_datum));
                return Ok(more);
            }
            self.wait();
        }
    }

    fn feed(&self) -> Option<FeedKind> {
        Some(self.feed.kind())
    }
}
