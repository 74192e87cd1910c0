//! Reading a channel: converts events to rows, within a budget.

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_plan::feed::FeedRow;
use photondb_reql::ReqlError;
use photondb_table::Budget;

use crate::channel::{Channel, PendingChanges};
use crate::error::closed;
use crate::event::Event;
use crate::expression::Expression;
use crate::queue::Waiting;
use crate::readers::ReaderId;

/// Maximum number of events that are taken from a channel at once.
const TAKE_EVENTS_MAX: usize = 64;
/// Number of rounds of evaluation without a row after which a reader leaves the search to a background thread.
const SILENT_ROUNDS_MAX: usize = 128;
/// The same for a restricted user.
const RESTRICTED_SILENT_ROUNDS_MAX: usize = 4;

/// Rows that a reader has taken but not delivered.
#[derive(Default)]
pub(crate) struct Reading {
    /// Rows that did not fit into a batch.
    ready: VecDeque<FeedRow>,
    /// Number of lost changes that have not been reported. One notice covers all between two rows.
    lost: u64,
    /// The error that ends the feed after these rows.
    end: Option<Box<ReqlError>>,
}

impl Reading {
    /// Appends the rows of pending events, within the budget. A reader that gets none is woken
    /// later.
    pub(crate) fn next_rows(
        &mut self,
        channel: &Arc<Channel>,
        id: ReaderId,
        budget: &Budget,
        out: &mut Vec<FeedRow>,
    ) -> Result<(), ReqlError> {
        let start = out.len();
        let end = start.saturating_add(budget.rows_max);
        out.extend(self.ready.drain(..self.ready.len().min(budget.rows_max)));

        if self.end.is_none() {
            self.end = self.fill(channel, id, budget, start, out).err().map(Box::new);
        }
        if out.len() > end {
            self.ready.extend(out.drain(end..));
        }

        match &self.end {
            // Existing rows are delivered before the error.
            Some(error) if out.len() == start => Err(ReqlError::clone(error)),
            _ => Ok(()),
        }
    }

    /// Adds rows to the batch that begins at `start`. It only stays empty if the reader will be woken.
    fn fill(
        &mut self,
        channel: &Arc<Channel>,
        id: ReaderId,
        budget: &Budget,
        start: usize,
        out: &mut Vec<FeedRow>,
    ) -> Result<(), ReqlError> {
        let expression = &channel.expression;
        let end = start.saturating_add(budget.rows_max);
        let mut rounds_left =
            if expression.limits.is_some() { RESTRICTED_SILENT_ROUNDS_MAX } else { SILENT_ROUNDS_MAX };
        let mut bytes = 0;

        while out.len() < end {
            let pending =
                channel.take(id, Budget { rows_max: (end - out.len()).min(TAKE_EVENTS_MAX), ..*budget });
            bytes += pending.bytes;
            self.append(expression, &pending, out)?;

            if out.len() > start {
                if pending.is_empty() || !pending.has_more || bytes >= budget.bytes_max {
                    break;
                }
            } else if pending.is_empty() && !pending.has_more {
                break;
            } else if pending.is_empty() && pending.bytes == 0 {
                rounds_left -= 1;
                if rounds_left == 0 {
                    channel.continue_in_background();
                    break;
                }
            }
        }
        self.report_lost(expression, out)
    }

    fn append(
        &mut self,
        expression: &Expression,
        pending: &PendingChanges,
        out: &mut Vec<FeedRow>,
    ) -> Result<(), ReqlError> {
        self.lost += pending.skipped;
        for waiting in &pending.waiting {
            if let Event::Lost(count) = waiting.last {
                expression.count_dropped(count);
                self.lost += count;
            } else {
                self.report_lost(expression, out)?;
                append_rows(expression, waiting, out)?;
            }
        }

        let Some(why) = pending.closed else { return Ok(()) };
        self.report_lost(expression, out)?;
        Err(closed(why))
    }

    fn report_lost(&mut self, expression: &Expression, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
        match std::mem::take(&mut self.lost) {
            0 => Ok(()),
            count => expression.skipped(count, out),
        }
    }
}

fn append_rows(expression: &Expression, waiting: &Waiting, out: &mut Vec<FeedRow>) -> Result<(), ReqlError> {
    let mut append = |row| expression.deliver_late(row, out);
    match &waiting.last {
        Event::Failed(error) => Err(ReqlError::clone(error)),
        Event::Rows(rows) if waiting.earlier.is_none() => {
            rows.rows.iter().cloned().map(FeedRow::Shared).try_for_each(append)
        }
        // Combined changes have rows of their own, and a stored change no longer has any.
        last => {
            let changes = waiting.first().change().zip(last.change());
            let (first, last) =
                changes.ok_or_else(|| ReqlError::internal("an event has neither rows nor a change"))?;
            let rows = expression.rows_between(first, last)?;
            rows.into_iter().flatten().try_for_each(|row| append(FeedRow::Own(row)))
        }
    }
}
