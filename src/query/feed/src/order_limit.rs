//! Feeds of the first documents in an order, or of a page of it: `orderBy(…).skip(m).limit(n)`.
//!
//! All feeds with the same order share a ranking. The first reader applies pending changes to it,
//! and the resulting rows are added to a channel for all readers.

use std::cell::Cell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::Mutex;
use photondb_base::{TableId, inline_budget};
use photondb_plan::feed::{FeedIdentity, FeedRow, SharedRow, Squash, Wake};
use photondb_plan::shared_values::SharedValues;
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::channel::Channel;
use crate::error::{before_sharing, before_waiting};
use crate::expression::{Expression, Product};
use crate::hub::{FeedRequest, Hubs};
use crate::member::Member;
use crate::ranking::{Ranking, Step};
use crate::readers::ReaderId;
use crate::reading::Reading;
use crate::top::Order;

/// The rankings that new readers can join.
#[derive(Default)]
pub(crate) struct Rankings {
    shared: SharedValues<(TableId, FeedIdentity), SharedRanking>,
}

/// With what a feed begins.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    WithRows,
    WithNextChange,
}

type InitialRows = Arc<[Arc<SharedRow>]>;

/// A ranking with its readers.
struct SharedRanking {
    ranking: Mutex<Ranking>,
    /// The rows with which later readers have begun, until the ranking changes. Locked after it.
    initial: Mutex<Option<InitialRows>>,
    /// Whether changes are held back for some time before they are applied.
    holds_back: bool,
    /// Whether changes are kept until the only reader asks for them, to combine them.
    squashes: bool,
    /// Whether changes may have arrived since they were last applied.
    stirred: AtomicBool,
    /// Whether the feed has ended.
    ended: AtomicBool,
    channel: Arc<Channel>,
}

impl Rankings {
    /// Opens a feed. Uses an existing ranking if possible.
    pub(crate) fn open(
        &self,
        hubs: &Hubs,
        table: TableId,
        request: FeedRequest,
        order: Order,
        start: Start,
    ) -> Result<OrderLimitFeed, ReqlError> {
        let rows_max = request.rows_max;
        let squashes = request.squash != Squash::Off;
        // A reader with `squash` has its own pending changes, so it cannot share a ranking.
        let request = FeedRequest { identity: request.identity.filter(|_| !squashes), ..request };
        let key = request.identity.clone().map(|identity| (table, identity));
        let found = key.as_ref().and_then(|key| self.shared.get(key));
        if let Some(ranking) = found.filter(|ranking| !ranking.ended.load(Ordering::Acquire)) {
            let joined = ranking.join(rows_max, start);
            // A reader that has found the ranking locked has left its changes to the holder of the lock.
            if ranking.stirred.load(Ordering::SeqCst) {
                ranking.channel.call();
            }
            return joined;
        }
        let channel = hubs.channel(request.expression.clone());
        let holds_back = matches!(request.squash, Squash::Seconds(_));
        // Only the ranking reads from the table's hub. Its readers use the ranking's channel.
        let expression = Expression { product: Product::Changes, ..request.expression };
        let reader = hubs.join(table, FeedRequest { expression, identity: None, ..request })?;
        let ranking = Arc::new(SharedRanking {
            ranking: Mutex::new(Ranking::new(reader, order)?),
            initial: Mutex::default(),
            holds_back,
            squashes,
            stirred: AtomicBool::new(false),
            ended: AtomicBool::new(false),
            channel,
        });
        let alarm = Arc::downgrade(&ranking);
        ranking.ranking.lock().on_ready(Arc::new(move || {
            if let Some(ranking) = alarm.upgrade() {
                ranking.stirred.store(true, Ordering::SeqCst);
                if ranking.holds_back {
                    ranking.channel.wake_waiting();
                } else {
                    ranking.channel.call();
                }
            }
        }));

        // Others find it only when it is complete.
        let feed = ranking.join_as_first(rows_max, start)?;
        before_sharing()?;
        if let Some(key) = key {
            self.shared.insert(key, &ranking);
        }
        Ok(feed)
    }
}

impl SharedRanking {
    /// Adds the feed that has made the ranking. Most rankings get no other, so its initial rows are not kept.
    fn join_as_first(self: &Arc<Self>, rows_max: usize, start: Start) -> Result<OrderLimitFeed, ReqlError> {
        let mut ranking = self.ranking.lock();
        while self.step(&mut ranking) {}
        let initial = (start == Start::WithRows).then(|| initial_rows(&ranking)).transpose()?;
        Ok(self.add_reader(rows_max, initial))
    }

    /// Adds a further feed, which begins with the current ranking.
    fn join(self: &Arc<Self>, rows_max: usize, start: Start) -> Result<OrderLimitFeed, ReqlError> {
        let mut ranking = match self.ranking.try_lock() {
            Some(ranking) => ranking,
            None => before_waiting().map(|()| self.ranking.lock())?,
        };

        // The initial rows must include everything written so far. A step that ran out of its budget would end all feeds.
        if self.stirred.load(Ordering::SeqCst) || !inline_budget::is_inline() {
            before_waiting()?;
            while self.step(&mut ranking) {}
        }
        if start == Start::WithNextChange {
            return Ok(self.add_reader(rows_max, None));
        }

        let mut initial = self.initial.lock();
        if initial.is_none() {
            let rows = initial_rows(&ranking)?;
            before_sharing()?;
            *initial = Some(rows);
        }
        Ok(self.add_reader(rows_max, initial.clone()))
    }

    /// The ranking must be locked, so that the reader gets exactly the changes after its initial rows.
    fn add_reader(self: &Arc<Self>, rows_max: usize, initial: Option<InitialRows>) -> OrderLimitFeed {
        OrderLimitFeed {
            ranking: Arc::clone(self),
            id: self.channel.join(rows_max),
            initial,
            initial_sent: 0,
            reading: Reading::default(),
            has_promised: Cell::new(false),
        }
    }

    /// Applies pending changes, unless another thread does. That thread then checks again at the
    /// end.
    fn advance(&self) {
        loop {
            let Some(mut ranking) = self.ranking.try_lock() else { return };
            self.stirred.store(false, Ordering::SeqCst);
            while self.step(&mut ranking) {}
            drop(ranking);
            if !self.stirred.load(Ordering::SeqCst) {
                return;
            }
        }
    }

    /// Applies some pending changes. Returns `false` if there are none left.
    fn step(&self, ranking: &mut Ranking) -> bool {
        if self.ended.load(Ordering::Acquire) {
            return false;
        }
        match ranking.step() {
            Ok(Step::Nothing) => false,
            Ok(Step::Rows(rows)) => {
                // The stages after `changes()` may have dropped the rows of a change.
                *self.initial.lock() = None;
                if !rows.is_empty() {
                    self.channel.send_rows(Ok(rows));
                }
                true
            }
            Ok(Step::Closed(why)) => {
                self.ended.store(true, Ordering::Release);
                self.channel.close(why);
                false
            }
            Err(error) => {
                self.ended.store(true, Ordering::Release);
                self.channel.send_rows(Err(error));
                false
            }
        }
    }
}

fn initial_rows(ranking: &Ranking) -> Result<InitialRows, ReqlError> {
    Ok(ranking.initial()?.into_iter().map(|row| Arc::new(SharedRow::new(row))).collect())
}

/// A feed of the first documents in an order.
pub(crate) struct OrderLimitFeed {
    ranking: Arc<SharedRanking>,
    id: ReaderId,
    /// `None` when they have been sent.
    initial: Option<InitialRows>,
    initial_sent: usize,
    reading: Reading,
    /// Whether `may_block` has promised with its last answer that the next batch reads no documents.
    has_promised: Cell<bool>,
}

impl Member for OrderLimitFeed {
    fn initial(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let Some(rows) = &self.initial else { return Ok(false) };
        out.extend(rows.iter().skip(self.initial_sent).take(budget.rows_max).cloned().map(FeedRow::Shared));
        self.initial_sent = self.initial_sent.saturating_add(budget.rows_max);
        if self.initial_sent >= rows.len() {
            self.initial = None;
        }
        Ok(self.initial.is_some())
    }

    fn changes(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        if self.has_promised.take() {
            self.reading.next_rows(&self.ranking.channel, self.id, budget, out)?;
            if self.ranking.stirred.load(Ordering::SeqCst) {
                self.ranking.channel.call();
            }
            return Ok(());
        }

        let start = out.len();
        self.ranking.advance();
        self.reading.next_rows(&self.ranking.channel, self.id, budget, out)?;
        if out.len() == start {
            // Changes that arrived before this reader was registered as waiting did not wake it.
            self.ranking.advance();
            self.reading.next_rows(&self.ranking.channel, self.id, budget, out)?;
        }
        Ok(())
    }

    fn on_ready(&mut self, wake: Wake) {
        self.ranking.channel.on_ready(self.id, wake);
    }

    fn due_in_us(&self) -> Option<u64> {
        if self.ranking.holds_back { self.ranking.ranking.lock().due_in_us() } else { None }
    }

    fn may_block(&self) -> bool {
        // When a document leaves the ranking, its successor has to be read from the table.
        let has_changes = self.ranking.stirred.load(Ordering::SeqCst) || self.due_in_us() == Some(0);
        self.has_promised.set(!has_changes);
        has_changes || self.ranking.channel.is_far_behind(self.id)
    }

    fn prepares_by_reading(&self) -> bool {
        !self.ranking.squashes && self.ranking.stirred.load(Ordering::SeqCst)
    }

    fn prepare(&mut self) {
        if !self.ranking.squashes {
            self.ranking.advance();
        }
        self.ranking.channel.prepare(self.id);
    }
}

impl Drop for OrderLimitFeed {
    fn drop(&mut self) {
        let (_, wake) = self.ranking.channel.leave(self.id);
        if let Some(wake) = wake {
            wake();
        }
    }
}
