//! Evaluating `where` for a changefeed, within the time and the memory of its user's queries.

use std::sync::Arc;
use std::time::Duration;

use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_plan::feed_access::{FeedView, ShownVersions};
use photondb_plan::feed_filter::FieldRoute;
use photondb_reql::{ErrorKind, ReqlError};
use photondb_table::{
    Budget, Change, NarrowOp, Narrowed, ProgramError, ReadOp, ShardStream, Shards, TableError,
};

use super::function::{Refusal, decide_row};
use super::{RowView, ViewClause};
use crate::deadlines::{Deadlines, Timed};
use crate::environment::{Environment, terminated};
use crate::error::EvalError;
use crate::restricted::limit_error;

/// A view in which at least one clause has a `where`.
struct ConditionalView {
    view: Arc<RowView>,
    env: Arc<Environment>,
    deadlines: Arc<Deadlines>,
    duration_max: Duration,
    reads: ReadTime,
}

/// What limits the time for reading stored documents through a view.
#[derive(Clone, Copy)]
pub(crate) enum ReadTime {
    /// Each read has the time of a query.
    OneQuery,
    /// The reader has an allowance of its own.
    LimitedByReader,
}

impl RowView {
    /// The view for a changefeed of a query.
    pub(crate) fn for_feed(
        self: &Arc<Self>,
        env: &Environment,
        reads: ReadTime,
    ) -> Result<Arc<dyn FeedView>, EvalError> {
        if !self.clauses().iter().any(ViewClause::has_condition) {
            return Ok(self.clone());
        }

        let query = env.query()?;
        Ok(Arc::new(ConditionalView {
            view: Arc::clone(self),
            env: env.of_feed_rules(),
            deadlines: Arc::clone(&query.services.deadlines),
            duration_max: query.restricted_limits().unwrap_or_default().duration_max,
            reads,
        }))
    }
}

impl ConditionalView {
    /// Runs work that evaluates rules, and subtracts its time. If it is stopped, its result is discarded, because an
    /// interrupted rule has hidden its row.
    fn spend<T>(&self, time_left: &mut Duration, work: impl FnOnce() -> T) -> Result<T, ReqlError> {
        let cancel = Cancel::current().unwrap_or_default();
        let Timed { result, elapsed, is_late } =
            self.deadlines.run(&cancel, *time_left, || cancel.scope(work))?;
        *time_left = time_left.saturating_sub(elapsed);

        if is_late {
            let seconds = self.duration_max.as_secs_f64();
            return Err(limit_error(&format!("the rules of a changefeed may run for {seconds} s"), false));
        }
        if cancel.is_cancelled() { Err(terminated(ErrorKind::OpFailed)) } else { Ok(result) }
    }
}

impl FeedView for ConditionalView {
    fn may_show(&self, document: &Datum) -> bool {
        self.view.may_show(document)
    }

    fn may_show_change(&self, change: &Change) -> ShownVersions {
        self.view.may_show_change(change)
    }

    fn has_functions(&self) -> bool {
        true
    }

    fn shows(&self, document: &Datum) -> Result<bool, ReqlError> {
        let row = document.view();
        for clause in self.view.clauses().iter().filter(|clause| clause.matches(row)) {
            match clause
                .condition()
                .map_or(Ok(()), |condition| decide_row(condition, &self.env, self.view.auth(), row))
            {
                Ok(()) => return Ok(true),
                Err(Refusal::OutOfMemory) => {
                    return Err(limit_error(
                        "the rules of a changefeed need more than the memory of its query",
                        false,
                    ));
                }
                Err(_) => {}
            }
        }
        Ok(false)
    }

    fn shows_in_time(&self, document: &Datum) -> Result<bool, ReqlError> {
        let mut time_left = self.duration_max;
        self.spend(&mut time_left, || self.shows(document))?
    }

    fn hides_fields(&self) -> bool {
        self.view.hides_fields
    }

    fn readable(&self, document: Datum) -> Datum {
        RowView::readable(&self.view, document)
    }

    fn routes(&self) -> Option<Vec<FieldRoute>> {
        self.view.routes()
    }

    fn read(self: Arc<Self>, shards: &dyn Shards, op: ReadOp) -> Result<Box<dyn ShardStream>, TableError> {
        let stream = FeedView::read(Arc::clone(&self.view), shards, op)?;
        Ok(match self.reads {
            ReadTime::OneQuery => Box::new(TimedStream { stream, time_left: self.duration_max, view: self }),
            ReadTime::LimitedByReader => stream,
        })
    }

    fn narrow(&self, shards: &dyn Shards, op: &NarrowOp) -> Result<Option<Narrowed>, TableError> {
        RowView::narrow(&self.view, shards, op)
    }
}

/// A read whose batches together have the time of one query.
struct TimedStream {
    stream: Box<dyn ShardStream>,
    view: Arc<ConditionalView>,
    time_left: Duration,
}

impl ShardStream for TimedStream {
    fn next_batch(&mut self, budget: Budget, out: &mut Vec<Datum>) -> Result<bool, TableError> {
        self.view
            .spend(&mut self.time_left, || self.stream.next_batch(budget, out))
            .map_err(ProgramError::new)?
    }

    fn skip(&mut self, count: u64) -> Result<u64, TableError> {
        self.view.spend(&mut self.time_left, || self.stream.skip(count)).map_err(ProgramError::new)?
    }
}
