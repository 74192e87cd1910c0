//! Feeds of tables without a log, which can only return all their rows. The feed keeps a copy of
//! the rows and reports the differences.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use photondb_base::{Clock, IdentifierFormat, TableId};
use photondb_datum::{Datum, Text};
use photondb_plan::feed::{FeedDelivery, FeedPlan, FeedRow, FeedScope, FeedTransform, Wake};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::member::Member;
use crate::row::RowFormat;

/// Tables without a log: those of the `rethinkdb` database.
pub trait RowTables: Send + Sync {
    /// Returns one of these tables.
    fn table(&self, id: TableId) -> Option<Arc<dyn RowTable>>;
}

/// A table without a log.
pub trait RowTable: Send + Sync {
    /// Returns all rows as the user `reader` may see them. `identifiers` selects whether they refer to other objects by
    /// name or id. May block, for example to ask other servers.
    fn rows(&self, identifiers: IdentifierFormat, reader: &str) -> Result<Vec<Datum>, ReqlError>;

    /// Registers a callback for possible changes. It is called as long as it exists.
    fn watch(&self, wake: &Wake);

    /// How often to check for changes that do not call the callback.
    fn poll_every(&self) -> Option<Duration>;
}

/// A feed of such a table.
pub(crate) struct RowsFeed {
    table: Arc<dyn RowTable>,
    primary_key: Text,
    identifiers: IdentifierFormat,
    user: Text,
    scope: FeedScope,
    transform: Option<Arc<dyn FeedTransform>>,
    delivery: Option<Arc<dyn FeedDelivery>>,
    format: Arc<RowFormat>,
    clock: Arc<dyn Clock>,
    rows: BTreeMap<Datum, Datum>,
    ready: VecDeque<Datum>,
    initial_made: bool,
    signal: Arc<Signal>,
    /// Keeps the registration of `signal` active.
    _registration: Wake,
    looked_us: u64,
    /// The last result of `may_block`, until the next batch. A thread that must not wait relies on it, even if the rows
    /// are due a moment later.
    expected: Cell<Option<bool>>,
}

/// Whether the table may have changed, and the callback of the reader.
#[derive(Default)]
struct Signal {
    changed: AtomicBool,
    reader: Mutex<Option<Wake>>,
}

impl RowsFeed {
    pub(crate) fn new(
        table: Arc<dyn RowTable>,
        plan: FeedPlan,
        format: Arc<RowFormat>,
        clock: Arc<dyn Clock>,
    ) -> Result<Self, ReqlError> {
        let FeedPlan { primary_key, scope, transform, delivery, identifiers, reader: user, .. } = plan;
        if matches!(scope, FeedScope::Index { .. } | FeedScope::OrderLimit { .. }) {
            return Err(ReqlError::logic(
                "System tables don't support changefeeds on `.order_by().limit()` or on an index.",
            ));
        }
        let signal = Arc::new(Signal::default());
        let alarm = Arc::clone(&signal);
        let registration: Wake = Arc::new(move || {
            alarm.changed.store(true, Ordering::Release);
            let reader = alarm.reader.lock().clone();
            if let Some(reader) = reader {
                reader();
            }
        });
        // Register before reading the rows for the first time, so that no change is missed.
        table.watch(&registration);
        let mut feed = Self {
            table,
            primary_key,
            identifiers,
            user,
            scope,
            transform,
            delivery,
            format,
            clock,
            rows: BTreeMap::new(),
            ready: VecDeque::new(),
            initial_made: false,
            signal,
            _registration: registration,
            looked_us: 0,
            expected: Cell::new(None),
        };
        feed.rows = feed.look()?;
        Ok(feed)
    }

    /// The current rows of the feed.
    fn look(&mut self) -> Result<BTreeMap<Datum, Datum>, ReqlError> {
        self.looked_us = self.clock.monotonic_us();
        let mut found = BTreeMap::new();
        for row in self.table.rows(self.identifiers, &self.user)? {
            let Some(key) = row.get(&self.primary_key) else { continue };
            let is_watched = match &self.scope {
                FeedScope::Point { key: watched } => *watched == key,
                FeedScope::Primary { range } => range.contains(&key),
                FeedScope::PrimaryKeys { keys } => keys.contains(&key),
                FeedScope::Index { .. } | FeedScope::OrderLimit { .. } => false,
            };
            if !is_watched {
                continue;
            }
            let view = match &self.transform {
                Some(transform) => transform.apply(&row)?,
                None => Some(row),
            };
            if let Some(view) = view.filter(|view| !view.is_null()) {
                found.insert(key, view);
            }
        }
        Ok(found)
    }

    fn compare(&mut self) -> Result<(), ReqlError> {
        let now = self.look()?;
        let before = std::mem::replace(&mut self.rows, now);
        for (key, old) in &before {
            let new = self.rows.get(key);
            if new != Some(old) {
                self.ready.push_back(self.format.change(Some(old), new));
            }
        }
        for (key, new) in &self.rows {
            if !before.contains_key(key) {
                self.ready.push_back(self.format.change(None, Some(new)));
            }
        }
        Ok(())
    }

    /// Whether the next batch needs the current rows of the table.
    fn is_due(&self) -> bool {
        self.ready.is_empty() && (self.signal.changed.load(Ordering::Acquire) || self.poll_in_us() == Some(0))
    }

    fn poll_in_us(&self) -> Option<u64> {
        let every = u64::try_from(self.table.poll_every()?.as_micros()).unwrap_or(u64::MAX);
        Some(self.looked_us.saturating_add(every).saturating_sub(self.clock.monotonic_us()))
    }

    fn drain(&mut self, budget: &Budget) -> impl Iterator<Item = Datum> + '_ {
        let count = self.ready.len().min(budget.rows_max);
        self.ready.drain(..count)
    }
}

impl Member for RowsFeed {
    fn initial(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        if !std::mem::replace(&mut self.initial_made, true) {
            let rows = self.rows.values().map(|row| self.format.initial(row.clone(), None));
            self.ready = rows.collect();
            if self.ready.is_empty() && matches!(self.scope, FeedScope::Point { .. }) {
                self.ready.push_back(self.format.initial(Datum::Null, None));
            }
        }
        out.extend(self.drain(budget).map(FeedRow::Own));
        Ok(!self.ready.is_empty())
    }

    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        if self.expected.take().unwrap_or_else(|| self.is_due()) {
            self.signal.changed.store(false, Ordering::Release);
            self.compare()?;
        }
        let Some(delivery) = self.delivery.clone() else {
            out.extend(self.drain(budget).map(FeedRow::Own));
            return Ok(());
        };
        let mut rows = Vec::new();
        // An empty batch makes the reader wait for a wake-up, so continue if the stages after
        // `changes()` have dropped all rows.
        while rows.is_empty() && !self.ready.is_empty() {
            for row in self.drain(budget) {
                delivery.deliver(row, &mut rows)?;
            }
        }
        out.extend(rows.into_iter().map(FeedRow::Own));
        Ok(())
    }

    fn on_ready(&mut self, wake: Wake) {
        *self.signal.reader.lock() = Some(Arc::clone(&wake));
        if self.signal.changed.load(Ordering::Acquire) {
            wake();
        }
    }

    fn due_in_us(&self) -> Option<u64> {
        self.poll_in_us()
    }

    /// The rows are not shared with other feeds, so none of them waits for this one.
    fn prepares_by_reading(&self) -> bool {
        false
    }

    fn may_block(&self) -> bool {
        let is_due = self.is_due();
        self.expected.set(Some(is_due));
        is_due
    }
}
