//! Changefeeds with terms that read their input as a sequence: joins, `offsetsOf`, `fold` with `emit`, and `map` over
//! several sequences.
//!
//! These are the streams of plain queries. They are read one row at a time, and are interrupted when they need a change.
//! So a feed that waits needs only memory.

use std::cell::Cell;
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use photondb_base::limits::BATCH_BYTES_MAX;
use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake, changes_lost};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use super::read_rights::ReadRights;
use super::rows::{FeedInput, Handover};
use crate::environment::Environment;
use crate::error::Result as EvalResult;
use crate::memory::Purpose;
use crate::sequence::{RowStream, Sequence};
use crate::transaction::StatementAllowance;

/// The memory that is counted for the streams and functions of an open feed.
const FEED_BYTES: usize = 16 * 1024;
/// Time after which a feed that has further changes lets others use its thread.
const BATCH_US_MAX: u64 = 500_000;
/// A stream that is interrupted within a larger batch would lose the rows that it has collected.
const ONE_ROW: Budget = Budget { rows_max: 1, bytes_max: BATCH_BYTES_MAX };

type Result<T> = std::result::Result<T, ReqlError>;

/// A stream of rows that changefeeds supply.
pub(super) struct JoinedFeed {
    env: Arc<Environment>,
    stream: Box<dyn RowStream>,
    inputs: Vec<Input>,
    kind: FeedKind,
    progress: Progress,
    /// Results that did not fit into the last batch.
    ready: VecDeque<FeedRow>,
    /// A notice of lost changes that has entered the stream, and must be its next result.
    notice: Option<Datum>,
    rights: ReadRights,
    /// What a restricted user has left until the feed has caught up. A new one for each row would be no limit, because a
    /// query can make any number of rows from one change.
    allowance: Option<StatementAllowance>,
    wake: Wake,
    /// Whether the reader was woken since the inputs were last read.
    is_woken: Arc<AtomicBool>,
    /// Whether `may_block` has promised that the next batch reads nothing.
    has_promised: Cell<bool>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// There may be results without a further change.
    Working,
    /// The input that the stream needs is empty, and will wake the reader.
    Waiting,
    Ended,
}

struct Input {
    source: FeedInput,
    /// One change can have several rows.
    rows: std::vec::IntoIter<FeedRow>,
    has_more: bool,
}

impl Input {
    fn is_wanted(&self) -> bool {
        matches!(*self.source.handover.lock(), Handover::Wanted)
    }

    fn next_row(&mut self) -> Result<Option<FeedRow>> {
        if self.rows.as_slice().is_empty() && self.has_more {
            let mut rows = Vec::new();
            self.has_more = self.source.feed.next_batch(&ONE_ROW, &mut rows)?;
            self.rows = rows.into_iter();
        }
        Ok(self.rows.next())
    }
}

impl JoinedFeed {
    pub(super) fn open(env: &Arc<Environment>, sequence: Sequence) -> EvalResult<Self> {
        let kind = sequence.feed_kind().unwrap_or(FeedKind::Sequence);
        let mut stream = sequence.open_step(env)?;
        let mut sources = Vec::new();
        stream.take_feeds(&mut sources);
        let input = |source| Input { source, rows: Vec::new().into_iter(), has_more: true };

        env.memory.take(Purpose::Feeds, FEED_BYTES)?;
        Ok(Self {
            env: Arc::clone(env),
            stream,
            inputs: sources.into_iter().map(input).collect(),
            kind,
            progress: Progress::Working,
            ready: VecDeque::new(),
            notice: None,
            rights: ReadRights::default(),
            allowance: None,
            wake: Arc::new(|| ()),
            is_woken: Arc::default(),
            has_promised: Cell::new(false),
        })
    }

    fn fill(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<()> {
        let clock = Arc::clone(&self.env.query().map_err(|error| error.without_location())?.services.clock);
        let end_us = clock.monotonic_us() + BATCH_US_MAX;
        let rows_end = out.len().saturating_add(budget.rows_max.max(1));
        let mut bytes = 0;

        while out.len() < rows_end && bytes <= budget.bytes_max {
            if let Some(row) = self.ready.pop_front() {
                bytes += row.datum().packed_bytes();
                out.push(row);
            } else if self.progress != Progress::Working {
                break;
            } else if clock.monotonic_us() > end_us {
                // The batch may be empty, and the reader would then wait for a change.
                (self.wake)();
                break;
            } else {
                self.progress = self.step()?;
            }
        }
        Ok(())
    }

    /// Gives the stream the row that it needs, and runs it until its next result or interruption.
    fn step(&mut self) -> Result<Progress> {
        if let Some(input) = self.inputs.iter_mut().find(|input| input.is_wanted()) {
            let handover = match input.next_row()? {
                Some(row) if row.is_notice() => Handover::Row(self.notice.insert(row.into_datum()).clone()),
                Some(row) => Handover::Row(row.into_datum()),
                None if input.has_more => {
                    self.allowance = None;
                    return Ok(Progress::Waiting);
                }
                None => Handover::Ended,
            };
            *input.source.handover.lock() = handover;
        }

        let allowance = self.allowance.get_or_insert_with(|| StatementAllowance::of(&self.env));
        let mut rows = Vec::new();
        let read = || self.env.check_cancelled().and_then(|()| self.stream.next_batch(&ONE_ROW, &mut rows));
        let progress = match allowance.spend(read)? {
            Ok(true) => Progress::Working,
            Ok(false) => Progress::Ended,
            Err(_) if self.notice.is_some() => return Err(changes_lost()),
            Err(_) if self.inputs.iter().any(Input::is_wanted) => Progress::Working,
            Err(error) => return Err(error.into_reql(&self.env.ast)),
        };

        match self.notice.take() {
            Some(notice) if rows.iter().any(|row| repeats_notice(row, &notice)) => {
                self.ready.extend(rows.into_iter().map(FeedRow::notice))
            }
            Some(_) => return Err(changes_lost()),
            None => self.ready.extend(rows.into_iter().map(FeedRow::Own)),
        }
        Ok(progress)
    }
}

/// Whether a result still shows that changes were lost.
fn repeats_notice(row: &Datum, notice: &Datum) -> bool {
    row == notice || notice.get("error").is_some_and(|message| row.get("error") == Some(message))
}

impl FeedStream for JoinedFeed {
    fn first_batch(&mut self, _budget: &Budget, _out: &mut Vec<FeedRow>) -> Result<bool> {
        Ok(true)
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool> {
        if self.has_promised.take() {
            // A change that has arrived since the promise needs another thread.
            if self.is_woken.load(Ordering::SeqCst) {
                (self.wake)();
            }
            return Ok(true);
        }

        self.is_woken.store(false, Ordering::SeqCst);
        if self.progress == Progress::Waiting {
            self.progress = Progress::Working;
        }
        let start = out.len();
        let filled = self.fill(budget, out);

        // Even an error may quote a document that the reader can no longer see.
        self.rights.check(&self.env, &self.wake).inspect_err(|_| out.truncate(start))?;
        filled?;

        // Other readers may wait for the evaluation of an input that the stream has not come to.
        for input in self.inputs.iter_mut().filter(|input| !input.is_wanted()) {
            input.source.feed.prepare();
        }
        Ok(self.progress != Progress::Ended || !self.ready.is_empty())
    }

    fn on_ready(&mut self, wake: Wake) {
        let is_woken = Arc::clone(&self.is_woken);
        self.wake = Arc::new(move || {
            is_woken.store(true, Ordering::SeqCst);
            wake();
        });
        for input in &mut self.inputs {
            input.source.feed.on_ready(Arc::clone(&self.wake));
        }
    }

    fn prepare(&mut self) {
        for input in &mut self.inputs {
            input.source.feed.prepare();
        }
    }

    fn may_block(&self) -> bool {
        let has_work = self.progress != Progress::Waiting
            || self.is_woken.load(Ordering::SeqCst)
            || self.due_in() == Some(Duration::ZERO);
        self.has_promised.set(!has_work);
        has_work
    }

    fn prepares_by_reading(&self) -> bool {
        self.inputs.iter().any(|input| input.source.feed.prepares_by_reading())
    }

    fn due_in(&self) -> Option<Duration> {
        self.inputs.iter().find(|input| input.is_wanted())?.source.feed.due_in()
    }

    fn kind(&self) -> FeedKind {
        self.kind
    }

    fn includes_states(&self) -> bool {
        false
    }
}

impl Drop for JoinedFeed {
    fn drop(&mut self) {
        self.env.memory.give_back(Purpose::Feeds, FEED_BYTES);
    }
}
