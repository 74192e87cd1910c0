//! A feed that reads the change log of a table, and can therefore start at a position.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_datum::{Datum, pseudo};
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Since, Wake};
use photondb_plan::feed_access::{FeedWatcher, Watch};
use photondb_plan::live::LiveRows;
use photondb_reql::{Reason, ReqlError};
use photondb_table::{
    Budget, Change, ChangeLog, ChangePosition, CloseReason, LoggedChange, LoggedVersion, TableError,
};

use crate::error::{closed, failed};
use crate::interest::Interest;
use crate::selection::Selection;

/// Minimum time between two rows with the state `ready`. An idle feed also checks this often that its log still exists.
const READY_INTERVAL_US: u64 = 1_000_000;
/// Maximum number of entries that one batch examines.
const BATCH_ENTRIES_MAX: usize = 4096;

/// Wakes the reader of a log.
#[derive(Default)]
pub(crate) struct LogWatcher {
    wake: Mutex<Option<Wake>>,
    /// Whether the reader has been woken since it last read.
    is_woken: AtomicBool,
    is_closed: AtomicBool,
}

impl LogWatcher {
    fn waker(&self) -> Option<Wake> {
        if self.is_woken.swap(true, Ordering::SeqCst) { None } else { self.wake.lock().clone() }
    }
}

impl FeedWatcher for LogWatcher {
    fn change(&self, _change: &Change) -> Option<Wake> {
        self.waker()
    }

    fn closed(&self) -> Option<Wake> {
        self.is_closed.store(true, Ordering::SeqCst);
        self.waker()
    }
}

pub(crate) struct LoggedFeed {
    selection: Selection,
    log: ChangeLog,
    watcher: Arc<LogWatcher>,
    _watch: Watch,
    /// The rows that precede all documents.
    opening: Vec<Datum>,
    initial: Option<Box<dyn LiveRows>>,
    /// The last entry that was examined.
    position: ChangePosition,
    /// A row that waits until it is known whether its commit has another one.
    held: Option<Datum>,
    /// The position in the last row with the state `ready`.
    announced: Option<ChangePosition>,
    /// The earliest time for the next such row.
    next_ready_us: u64,
}

impl LoggedFeed {
    /// `watch` must pass all changes of the table to `watcher`. May wait for the disk.
    pub(crate) fn open(
        selection: Selection,
        since: Since,
        includes_states: bool,
        (watcher, watch): (Arc<LogWatcher>, Watch),
    ) -> Result<Self, ReqlError> {
        let expression = &selection.expression;
        let missing = || if matches!(since, Since::Position(_)) { lost() } else { no_log() };
        let log = expression
            .context
            .shards
            .change_log(expression.table)
            .map_err(unreadable)?
            .ok_or_else(missing)?;
        let snapshot = log.snapshot();
        let extent = snapshot.extent().map_err(unreadable)?.ok_or_else(missing)?;
        let position = match since {
            Since::Position(position) => {
                snapshot.after(position).map_err(unreadable)?.map(|_| position).ok_or_else(lost)?
            }
            Since::Earliest => extent.earliest,
            Since::Now | Since::Snapshot => extent.latest,
        };
        log.wait_until_durable(&snapshot).map_err(unreadable)?;
        let initial = (since == Since::Snapshot).then(|| selection.scan(snapshot.documents())).transpose()?;
        let mut opening = vec![expression.format.state("log")];
        if includes_states && initial.is_some() {
            opening.push(expression.format.state("initializing"));
        }
        let mut feed = Self {
            selection,
            log,
            watcher,
            _watch: watch,
            opening,
            initial,
            position,
            held: None,
            announced: None,
            next_ready_us: 0,
        };
        if since == Since::Now {
            let ready = feed.ready();
            feed.opening.extend(ready);
        }
        Ok(feed)
    }

    fn now_us(&self) -> u64 {
        self.selection.expression.context.clock.monotonic_us()
    }

    /// The row for a reader that has caught up, if one is due.
    fn ready(&mut self) -> Option<Datum> {
        let now_us = self.now_us();
        if self.announced == Some(self.position) || now_us < self.next_ready_us {
            return None;
        }
        self.announced = Some(self.position);
        self.next_ready_us = now_us + READY_INTERVAL_US;
        Some(with(
            self.selection.expression.format.state("ready"),
            "position",
            self.position.to_string().into(),
        ))
    }

    /// Reads the next entries. Returns whether there are more.
    fn read_log(&mut self, budget: &Budget, rows: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        let snapshot = self.log.snapshot();
        let mut bytes = 0;
        for (count, change) in
            snapshot.after(self.position).map_err(unreadable)?.ok_or_else(lost)?.enumerate()
        {
            if count == 0 {
                self.log.wait_until_durable(&snapshot).map_err(unreadable)?;
            } else if count == BATCH_ENTRIES_MAX || rows.len() >= budget.rows_max || bytes >= budget.bytes_max
            {
                return Ok(true);
            }
            let change = change.map_err(unreadable)?;
            bytes += change.bytes();
            if let Some(row) = self.row(&change)? {
                rows.extend(self.held.replace(row).map(|earlier| with(earlier, "last", Datum::Bool(false))));
            }
            if change.ends_commit {
                rows.extend(self.held.take().map(|row| with(row, "last", Datum::Bool(true))));
            }
            self.position = change.position;
        }
        if rows.is_empty() && self.watcher.is_closed.load(Ordering::SeqCst) {
            // The log exists, so the reader can resume.
            return Err(closed(CloseReason::Shutdown));
        }
        rows.extend(self.ready());
        Ok(false)
    }

    /// The row for a change, without `last`. `None` if the feed does not include it.
    fn row(&self, change: &LoggedChange) -> Result<Option<Datum>, ReqlError> {
        let expression = &self.selection.expression;
        if !expression.interest.may_include(&change.key) {
            return Ok(None);
        }
        let is_erased = |version: &Option<LoggedVersion>| version.as_ref().is_some_and(|it| it.is_erased);
        // No filter can judge an erased document. The reader may have it, and so receives the change that removes it.
        let is_filtered =
            expression.transform.is_some() || matches!(expression.interest, Interest::Index { .. });
        let shows_erased = !is_filtered || !is_erased(&change.new);
        let side = |version: &Option<LoggedVersion>| match version {
            Some(version) if version.is_erased => Ok(shows_erased.then(|| version.document.clone())),
            _ => expression
                .side(&change.key, version.as_ref().map(|it| &it.document), None)
                .map(|side| side.view),
        };
        let old = side(&change.old)?;
        let new = side(&change.new)?;
        let has_erased = is_erased(&change.old) || is_erased(&change.new);
        if old == new && (old.is_none() || !has_erased) {
            return Ok(None);
        }
        let row = expression.format.change(old.as_ref(), new.as_ref());
        let row = with(row, "position", change.position.to_string().into());
        let row = with(row, "time", pseudo::time((change.time_seconds * 1000.0).round() / 1000.0, "+00:00"));
        Ok(Some(if has_erased { with(row, "erased", Datum::Bool(true)) } else { row }))
    }

    fn deliver(&self, rows: Vec<Datum>, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let mut delivered = Vec::with_capacity(rows.len());
        let outcome =
            rows.into_iter().try_for_each(|row| self.selection.expression.deliver(row, &mut delivered));
        out.extend(delivered.into_iter().map(FeedRow::Own));
        outcome.map(|()| true)
    }
}

impl FeedStream for LoggedFeed {
    fn first_batch(&mut self, _budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let rows = std::mem::take(&mut self.opening);
        self.deliver(rows, out)
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        self.watcher.is_woken.store(false, Ordering::SeqCst);
        let mut rows = std::mem::take(&mut self.opening);
        let has_more = if let Some(initial) = &mut self.initial {
            let mut documents = Vec::new();
            if !initial.next_batch(budget, &mut documents)? {
                self.initial = None;
            }
            rows.extend(documents.into_iter().map(|row| self.selection.expression.format.initial(row, None)));
            true
        } else {
            self.read_log(budget, &mut rows)?
        };
        // Filters may leave the batch empty, which otherwise means that there is nothing to read.
        if has_more && let Some(wake) = self.watcher.waker() {
            wake();
        }
        self.deliver(rows, out)
    }

    fn on_ready(&mut self, wake: Wake) {
        *self.watcher.wake.lock() = Some(wake);
    }

    fn prepare(&mut self) {}

    fn may_block(&self) -> bool {
        true
    }

    fn due_in(&self) -> Option<Duration> {
        let is_announced = self.announced == Some(self.position);
        let due_us =
            if is_announced { READY_INTERVAL_US } else { self.next_ready_us.saturating_sub(self.now_us()) };
        Some(Duration::from_micros(due_us))
    }

    fn kind(&self) -> FeedKind {
        FeedKind::Sequence
    }

    fn includes_states(&self) -> bool {
        true
    }
}

fn with(row: Datum, name: &'static str, value: Datum) -> Datum {
    match row {
        Datum::Object(fields) => Datum::Object(fields.with(name.into(), value)),
        other => other,
    }
}

fn unreadable(error: TableError) -> ReqlError {
    failed(&error)
}

fn lost() -> ReqlError {
    ReqlError::op_failed(
        "The position is lost: the change log no longer has it, or the table was restored, rewritten or dropped.  \
         Start again with `since: \"snapshot\"`.",
    )
    .because(Reason::PositionLost)
}

fn no_log() -> ReqlError {
    ReqlError::op_failed("The table has no change log.  Enable it with `config().update({change_log: {}})`.")
        .because(Reason::PositionLost)
}
