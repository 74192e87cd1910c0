//! The rows of a query that has written. Its later errors must say so, too.

use std::time::Duration;

use photondb_datum::Datum;
use photondb_plan::feed::{FeedKind, FeedRow, FeedStream, Wake};
use photondb_reql::{ReqlError, final_error};
use photondb_table::Budget;

use crate::request::{Outcome, ResultStream};

struct AfterWrites<S>(S);

/// Marks the result of a query that has written.
pub(crate) fn after_writes(outcome: Outcome) -> Outcome {
    match outcome {
        Outcome::Atom(value) => Outcome::Atom(value),
        Outcome::Stream(stream) => Outcome::Stream(Box::new(AfterWrites(stream))),
        Outcome::Feed(feed) => Outcome::Feed(Box::new(AfterWrites(feed))),
    }
}

impl ResultStream for AfterWrites<Box<dyn ResultStream>> {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool, ReqlError> {
        self.0.next_batch(budget, out).map_err(|error| final_error(error, true))
    }

    fn follows_writes(&self) -> bool {
        true
    }
}

impl FeedStream for AfterWrites<Box<dyn FeedStream>> {
    fn first_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        self.0.first_batch(budget, out).map_err(|error| final_error(error, true))
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<FeedRow>) -> Result<bool, ReqlError> {
        self.0.next_batch(budget, out).map_err(|error| final_error(error, true))
    }

    fn on_ready(&mut self, wake: Wake) {
        self.0.on_ready(wake);
    }

    fn prepare(&mut self) {
        self.0.prepare();
    }

    fn may_block(&self) -> bool {
        self.0.may_block()
    }

    fn prepares_by_reading(&self) -> bool {
        self.0.prepares_by_reading()
    }

    fn due_in(&self) -> Option<Duration> {
        self.0.due_in()
    }

    fn kind(&self) -> FeedKind {
        self.0.kind()
    }

    fn includes_states(&self) -> bool {
        self.0.includes_states()
    }

    fn follows_writes(&self) -> bool {
        true
    }
}
