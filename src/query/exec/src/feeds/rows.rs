//! Reading a changefeed like any other sequence.
//!
//! If the result of the query is a feed, a [`JoinedFeed`](super::joined::JoinedFeed) takes the changefeed over and supplies
//! its rows. Otherwise, as for `isEmpty`, reading waits for changes.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use photondb_base::{Scheduler, inline_budget};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, changes_lost};
use photondb_reql::ErrorKind;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::sequence::{RowStream, Sequence};

/// Interval at which a waiting reader checks for cancellation.
const CANCEL_CHECK: Duration = Duration::from_millis(200);

/// The rows of a changefeed, for terms that accept any sequence.
pub(crate) struct FeedRows {
    env: Arc<Environment>,
    kind: FeedKind,
    supply: Supply,
}

/// Where the rows come from.
enum Supply {
    /// The signal is connected by the first read.
    Own(Box<dyn FeedStream>, Option<Arc<Signal>>),
    TakenOver(Arc<Mutex<Handover>>),
}

/// A changefeed that has been taken out of a stream.
pub(crate) struct FeedInput {
    pub(super) feed: Box<dyn FeedStream>,
    pub(super) handover: Arc<Mutex<Handover>>,
}

/// The place through which the rows of a [`FeedInput`] reach their stream.
///
/// Empty -> Wanted -> Row -> Empty, or Wanted -> Ended
pub(super) enum Handover {
    Empty,
    /// The stream was interrupted, and continues when it gets a row.
    Wanted,
    Row(Datum),
    Ended,
}

/// Set when the feed may have rows.
#[derive(Default)]
struct Signal {
    ready: Mutex<bool>,
    changed: Condvar,
}

/// Fails if no write could happen while a reader waits for changes.
fn check_threads() -> Result<()> {
    if Scheduler::current().has_threads() {
        return Ok(());
    }
    Err(EvalError::new(
        ErrorKind::OpFailed,
        "A term that waits for a changefeed, such as `isEmpty`, is not available in WebAssembly: it needs a thread.",
    ))
}

impl FeedRows {
    /// Opens a sequence that is based on changefeeds.
    pub(crate) fn open(env: &Arc<Environment>, sequence: Sequence) -> Result<Self> {
        // The thread of a connection must not wait, so opening the feed there would be useless.
        inline_budget::before_waiting()?;
        let feed = super::open(env, sequence)?;
        Ok(Self { env: Arc::clone(env), kind: feed.kind(), supply: Supply::Own(feed, None) })
    }
}

fn connect(feed: &mut dyn FeedStream) -> Arc<Signal> {
    let signal = Arc::new(Signal::default());
    let woken = Arc::clone(&signal);
    feed.on_ready(Arc::new(move || {
        *woken.ready.lock() = true;
        woken.changed.notify_all();
    }));
    signal
}

/// Waits for the next rows of a feed.
fn wait_for_rows(
    env: &Environment,
    feed: &mut dyn FeedStream,
    signal: &Signal,
    budget: &Budget,
    out: &mut Vec<Datum>,
) -> Result<bool> {
    check_threads()?;
    let mut rows = Vec::new();
    loop {
        env.check_cancelled()?;
        let more = feed.next_batch(budget, &mut rows)?;
        // The result is no feed, so it has no place for a notice.
        if rows.iter().any(FeedRow::is_notice) {
            return Err(changes_lost().into());
        }
        if !rows.is_empty() || !more {
            out.extend(rows.into_iter().map(FeedRow::into_datum));
            return Ok(more);
        }

        let limit = feed.due_in().unwrap_or(CANCEL_CHECK).min(CANCEL_CHECK);
        let mut ready = signal.ready.lock();
        if !*ready {
            signal.changed.wait_for(&mut ready, limit);
        }
        *ready = false;
    }
}

impl RowStream for FeedRows {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut handover = match &mut self.supply {
            Supply::Own(feed, signal) => {
                let signal = signal.get_or_insert_with(|| connect(feed.as_mut()));
                return wait_for_rows(&self.env, feed.as_mut(), signal, budget, out);
            }
            Supply::TakenOver(handover) => handover.lock(),
        };
        match &*handover {
            Handover::Row(row) => {
                out.push(row.clone());
                *handover = Handover::Empty;
                Ok(true)
            }
            Handover::Ended => Ok(false),
            Handover::Empty | Handover::Wanted => {
                // The error only unwinds the streams above. The owner of the feed goes by the state.
                *handover = Handover::Wanted;
                Err(EvalError::new(ErrorKind::Internal, "The changefeed has no row yet."))
            }
        }
    }

    fn feed(&self) -> Option<FeedKind> {
        Some(self.kind)
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        let handover = Arc::new(Mutex::new(Handover::Empty));
        match std::mem::replace(&mut self.supply, Supply::TakenOver(Arc::clone(&handover))) {
            Supply::Own(feed, _) => inputs.push(FeedInput { feed, handover }),
            earlier @ Supply::TakenOver(_) => self.supply = earlier,
        }
    }
}
