//! Changefeeds with stages that read their input as a sequence: `eqJoin`, `offsetsOf`, `fold` with
//! `emit`, `map` over several sequences. Each needs a thread that waits for its input.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use photondb_base::limits::{BATCH_BYTES_MAX, THREAD_STACK_BYTES};
use photondb_base::{Cancel, inline_budget};
use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::restricted::allow_list::refused;
use crate::sequence::{RowStream, Sequence};

/// Maximum number of such threads in this process.
const THREADS_MAX: usize = 256;
/// Maximum number of pending rows for a slow reader. Above it, the thread pauses.
const ROWS_MAX: usize = 1024;

static THREADS: AtomicUsize = AtomicUsize::new(0);

/// A changefeed whose rows are created by a separate thread.
pub(super) struct ThreadedFeed {
    shared: Arc<Shared>,
    kind: FeedKind,
    /// Stops the thread.
    cancel: Cancel,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    /// Signals that there is space for rows again, or that the reader has ended.
    room: Condvar,
}

#[derive(Default)]
struct State {
    rows: VecDeque<Datum>,
    /// Set if nothing follows after `rows`.
    end: Option<std::result::Result<(), ReqlError>>,
    wake: Option<Wake>,
    /// Whether the reader found no rows and has to be woken.
    waits: bool,
    abandoned: bool,
}

/// The right to run one of these threads.
struct Permit;

impl Permit {
    fn take() -> Result<Self> {
        let permit = Self;
        if THREADS.fetch_add(1, Ordering::AcqRel) >= THREADS_MAX {
            return Err(EvalError::resource(format!(
                "Too many open changefeeds with `eqJoin`, `offsetsOf`, `fold` or a `map` over several sequences \
                 behind them (over {THREADS_MAX})."
            )));
        }
        Ok(permit)
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        THREADS.fetch_sub(1, Ordering::AcqRel);
    }
}

impl ThreadedFeed {
    pub(super) fn open(env: &Arc<Environment>, sequence: Sequence) -> Result<Self> {
        if env.query()?.is_restricted() {
            return Err(refused(
                "`eqJoin`, `offsetsOf`, `fold` or a `map` over several sequences after `changes`",
            ));
        }
        super::rows::check_threads()?;
        inline_budget::before_waiting()?;
        let kind = sequence.feed_kind().unwrap_or(FeedKind::Sequence);
        let permit = Permit::take()?;
        let stream = sequence.open_step(env)?;
        let shared = Arc::new(Shared::default());
        let producer = Producer { env: Arc::clone(env), shared: Arc::clone(&shared), _permit: permit };
        let builder = thread::Builder::new().name("feed".to_owned()).stack_size(THREAD_STACK_BYTES);
        builder
            .spawn(move || producer.run(stream))
            .map_err(|error| EvalError::resource(format!("Cannot start a thread: {error}.")))?;
        Ok(Self { shared, kind, cancel: env.cancel.clone() })
    }
}

/// The state of the thread.
struct Producer {
    env: Arc<Environment>,
    shared: Arc<Shared>,
    _permit: Permit,
}

impl Producer {
    fn run(self, mut stream: Box<dyn RowStream>) {
        // Row by row: a larger batch would wait for changes that may never happen.
        let budget = Budget { rows_max: 1, bytes_max: BATCH_BYTES_MAX };
        let mut rows = Vec::new();
        loop {
            let more = self.env.check_cancelled().and_then(|()| stream.next_batch(&budget, &mut rows));
            let end = match more {
                Ok(true) => None,
                Ok(false) => Some(Ok(())),
                Err(error) => Some(Err(error.into_reql(&self.env.ast))),
            };
            if !self.hand_over(&mut rows, end) {
                return;
            }
        }
    }

    /// Passes rows to the reader, and waits for space. Returns `false` if no more rows are needed.
    fn hand_over(&self, rows: &mut Vec<Datum>, end: Option<std::result::Result<(), ReqlError>>) -> bool {
        let mut state = self.shared.state.lock();
        state.rows.extend(rows.drain(..));
        state.end = end;
        let has_news = !state.rows.is_empty() || state.end.is_some();
        if has_news && std::mem::take(&mut state.waits) {
            let wake = state.wake.clone();
            drop(state);
            if let Some(wake) = wake {
                wake();
            }
            state = self.shared.state.lock();
        }
        while state.rows.len() >= ROWS_MAX && !state.abandoned {
            self.shared.room.wait(&mut state);
        }
        state.end.is_none() && !state.abandoned
    }
}

impl Drop for Producer {
    /// Also wakes the reader after a panic, because it would otherwise wait forever.
    fn drop(&mut self) {
        let wake = {
            let mut state = self.shared.state.lock();
            state.end.get_or_insert_with(|| Err(ReqlError::internal("The changefeed's thread panicked.")));
            state.wake.clone().filter(|_| state.waits)
        };
        if let Some(wake) = wake {
            wake();
        }
    }
}

impl FeedStream for ThreadedFeed {
    fn first_batch(
        &mut self,
        _budget: &Budget,
        _out: &mut Vec<FeedRow>,
    ) -> std::result::Result<bool, ReqlError> {
        Ok(true)
    }

    fn next_batch(
        &mut self,
        budget: &Budget,
        out: &mut Vec<FeedRow>,
    ) -> std::result::Result<bool, ReqlError> {
        let mut state = self.shared.state.lock();
        if state.rows.is_empty() {
            if let Some(end) = &state.end {
                return end.clone().map(|()| false);
            }
            state.waits = true;
            return Ok(true);
        }
        let count = state.rows.len().min(budget.rows_max.max(1));
        out.extend(state.rows.drain(..count).map(FeedRow::Own));
        self.shared.room.notify_one();
        Ok(true)
    }

    fn on_ready(&mut self, wake: Wake) {
        self.shared.state.lock().wake = Some(wake);
    }

    fn prepare(&mut self) {}

    fn may_block(&self) -> bool {
        false
    }

    fn due_in(&self) -> Option<Duration> {
        None
    }

    fn kind(&self) -> FeedKind {
        self.kind
    }

    fn includes_states(&self) -> bool {
        false
    }
}

impl Drop for ThreadedFeed {
    fn drop(&mut self) {
        self.cancel.cancel();
        self.shared.state.lock().abandoned = true;
        self.shared.room.notify_one();
    }
}
