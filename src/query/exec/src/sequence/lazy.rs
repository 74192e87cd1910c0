//! Sequences that are opened when they are first read.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed::FeedKind;
use photondb_reql::TermId;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::feeds::FeedInput;
use crate::sequence::Sequence;
use crate::sequence::open::RowStream;

/// The rows of a sequence. Errors when opening it are reported with the first batch.
pub(super) struct LazyStream {
    env: Arc<Environment>,
    endless: Option<TermId>,
    feed: Option<FeedKind>,
    state: State,
}

enum State {
    Closed(Box<Sequence>),
    Open(Box<dyn RowStream>),
    /// Opening has failed. Contains the error until it has been reported.
    Failed(Option<EvalError>),
}

impl LazyStream {
    pub(super) fn new(env: &Arc<Environment>, sequence: Sequence) -> Self {
        let (endless, feed) = (sequence.endless(), sequence.feed_kind());
        let state = match feed {
            None => State::Closed(Box::new(sequence)),
            // Open changefeeds immediately, because they must include all changes from now on.
            Some(_) => sequence.open_step(env).map_or_else(|error| State::Failed(Some(error)), State::Open),
        };
        Self { env: Arc::clone(env), endless, feed, state }
    }

    /// The open sequence. `rows_max` is the number of rows that are read first.
    fn opened(&mut self, rows_max: usize) -> Result<Option<&mut dyn RowStream>> {
        if let State::Closed(_) = self.state
            && let State::Closed(mut sequence) = std::mem::replace(&mut self.state, State::Failed(None))
        {
            sequence.rows_needed = Some(rows_max as u64);
            self.state = State::Open(sequence.open(&self.env)?);
        }
        match &mut self.state {
            State::Open(stream) => Ok(Some(stream.as_mut())),
            State::Closed(_) => Ok(None),
            State::Failed(error) => error.take().map_or(Ok(None), Err),
        }
    }
}

impl RowStream for LazyStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        match self.opened(budget.rows_max)? {
            Some(stream) => stream.next_batch(budget, out),
            None => Ok(false),
        }
    }

    fn skip(&mut self, env: &Arc<Environment>, count: u64, surplus: &mut Vec<Datum>) -> Result<u64> {
        match self.opened(usize::MAX)? {
            Some(stream) => stream.skip(env, count, surplus),
            None => Ok(0),
        }
    }

    fn endless(&self) -> Option<TermId> {
        self.endless
    }

    fn feed(&self) -> Option<FeedKind> {
        self.feed
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        if let State::Open(stream) = &mut self.state {
            stream.take_feeds(inputs);
        }
    }
}
