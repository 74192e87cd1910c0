//! A range of a changefeed's rows, and the stages after it.

use std::time::Duration;

use photondb_plan::feed::{FeedDelivery, FeedKind, FeedRow, FeedStream, Wake, changes_lost};
use photondb_reql::ReqlError;
use photondb_table::Budget;

use super::delivery::StageDelivery;

/// A feed that skips some rows and may have a limit, with stages after it.
pub(super) struct FeedWindow {
    inner: Box<dyn FeedStream>,
    delivery: Option<StageDelivery>,
    skip: u64,
    take: Option<u64>,
    /// Whether the feed announces that it has states. RethinkDB does not for a part of a feed.
    includes_states: bool,
}

impl FeedWindow {
    pub(super) fn new(
        inner: Box<dyn FeedStream>,
        delivery: Option<StageDelivery>,
        skip: u64,
        take: Option<u64>,
    ) -> Self {
        let includes_states = skip == 0 && take.is_none() && inner.includes_states();
        Self { inner, delivery, skip, take, includes_states }
    }

    /// Processes rows of the inner feed, and appends the results.
    fn pass_all(&mut self, rows: Vec<FeedRow>, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        rows.into_iter().try_for_each(|row| self.pass(row, out))
    }

    fn pass(&mut self, row: FeedRow, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        if self.skip > 0 {
            if row.is_notice() {
                return Err(changes_lost());
            }
            self.skip -= 1;
            return Ok(());
        }
        match &mut self.take {
            Some(0) => return Ok(()),
            Some(left) => *left -= 1,
            None => {}
        }
        let Some(delivery) = &self.delivery else {
            out.push(row);
            return Ok(());
        };
        if row.is_notice() {
            return delivery.deliver_notice(row.into_datum(), out);
        }

        let mut produced = Vec::new();
        delivery.deliver(row.into_datum(), &mut produced)?;
        out.extend(produced.into_iter().map(FeedRow::Own));
        Ok(())
    }
}

impl FeedStream for FeedWindow {
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        if self.take == Some(0) {
            return Ok(false);
        }
        let mut rows = Vec::new();
        let more = self.inner.first_batch(budget, &mut rows)?;
        self.pass_all(rows, out)?;
        Ok(more && self.take != Some(0))
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        let start = out.len();
        loop {
            let mut rows = Vec::new();
            let more = self.inner.next_batch(budget, &mut rows)?;
            let drained = rows.is_empty();
            self.pass_all(rows, out)?;
            if !more || self.take == Some(0) {
                return Ok(false);
            }
            // An empty batch makes the caller wait for a wake-up, so return one only when the inner
            // feed is drained.
            if drained || out.len() > start {
                return Ok(true);
            }
        }
    }

    fn on_ready(&mut self, wake: Wake) {
        self.inner.on_ready(wake);
    }

    fn prepare(&mut self) {
        self.inner.prepare();
    }

    fn may_block(&self) -> bool {
        self.inner.may_block()
    }

    fn prepares_by_reading(&self) -> bool {
        self.inner.prepares_by_reading()
    }

    fn due_in(&self) -> Option<Duration> {
        self.inner.due_in()
    }

    fn kind(&self) -> FeedKind {
        self.inner.kind()
    }

    fn includes_states(&self) -> bool {
        self.includes_states
    }
}
