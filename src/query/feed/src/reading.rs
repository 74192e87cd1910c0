//! Reading a channel: converts events to rows, within a budget.

use std::collections::VecDeque;

use photondb_plan::feed::FeedRow;
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::channel::{Channel, PendingChanges};
use crate::error::closed;
use crate::readers::ReaderId;

/// Maximum number of events that are taken from a channel at once.
const TAKE_EVENTS_MAX: usize = 64;

/// Rows that a reader has taken but not delivered.
#[derive(Default)]
pub(crate) struct Reading {
    /// Rows that did not fit into a batch.
    ready: VecDeque<FeedRow>,
    /// The error that ends the feed after these rows.
    end: Option<Box<ReqlError>>,
}

/// The result of taking pending events.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Taken {
    /// There were none.
    Nothing,
    Some,
    All,
}

impl Reading {
    /// Appends the rows of pending events, within the budget. A reader that gets none is woken
    /// later.
    pub(crate) fn next_rows(
        &mut self,
        channel: &Channel,
        id: ReaderId,
        budget: &Budget,
        out: &mut Vec<FeedRow>,
    ) -> Result<(), ReqlError> {
        let start = out.len();
        let end = start.saturating_add(budget.rows_max);
        out.extend(self.ready.drain(..self.ready.len().min(budget.rows_max)));
        let mut bytes = 0;
        // An empty batch makes the reader wait for a wake-up, so return one only when the channel
        // has no pending events. Events without rows do not count.
        while out.len() < end && (out.len() == start || bytes < budget.bytes_max) {
            if let Some(error) = &self.end {
                // Deliver existing rows before the error.
                return if out.len() > start { Ok(()) } else { Err(ReqlError::clone(error)) };
            }
            match self.take(channel, id, (end - out.len()).min(TAKE_EVENTS_MAX), &mut bytes, out) {
                Taken::Nothing => break,
                Taken::All if out.len() > start => break,
                Taken::All | Taken::Some => {}
            }
        }
        if out.len() > end {
            self.ready.extend(out.drain(end..));
        }
        Ok(())
    }

    fn take(
        &mut self,
        channel: &Channel,
        id: ReaderId,
        events_max: usize,
        bytes: &mut usize,
        out: &mut Vec<FeedRow>,
    ) -> Taken {
        let mut pending = PendingChanges::default();
        channel.take(id, events_max, &mut pending);
        if pending.is_empty() {
            return Taken::Nothing;
        }
        *bytes += pending.bytes();
        let reported = match pending.skipped {
            0 => Ok(()),
            count => channel.expression.skipped(count, out),
        };
        self.end = match reported.and_then(|()| channel.rows(id, &pending, out)) {
            Ok(()) => pending.closed.map(closed),
            Err(error) => Some(error),
        }
        .map(Box::new);
        if pending.waiting.len() < events_max { Taken::All } else { Taken::Some }
    }
}
