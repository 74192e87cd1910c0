//! Joins, which return pairs of rows from two sequences.

mod equality;
mod right_side;

use std::collections::VecDeque;
use std::sync::Arc;

use photondb_datum::{Datum, ObjectBuilder, Text, merge};
use photondb_plan::feed::FeedKind;
use photondb_reql::TermId;
use photondb_table::Budget;

use crate::encoding::{Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::feeds::FeedInput;
use crate::function::Function;
use crate::planner::{JoinShape, Reshaping};
use crate::sequence::{Batch, Joiner, RowStream, RowTransform, Stage};
use crate::value::{Value, wrong_type};

pub(crate) use equality::eq_join;
pub(crate) use right_side::RightSide;

use right_side::LeftRow;

/// Number of left rows whose partners are looked up together.
const LEFT_ROWS_MAX: usize = 256;

pub(crate) fn inner_join(call: &Invocation<'_>) -> Result<Value> {
    nested_loop(call, false)
}

pub(crate) fn outer_join(call: &Invocation<'_>) -> Result<Value> {
    nested_loop(call, true)
}

fn nested_loop(call: &Invocation<'_>, outer: bool) -> Result<Value> {
    let left = call.sequence(0)?;
    let right_side = RightSide::new(call, outer)?;
    if left.is_grouped() {
        let pairs = Function::native(Arc::new(right_side), call.site);
        return call.answer_sequence(left.with(Stage::ConcatMap(Arc::new(pairs))));
    }
    if let Some(explainer) = call.env.explainer() {
        right_side.explain(call.env, explainer)?;
    }
    call.answer_sequence(left.join(call.env, Arc::new(right_side), call.site))
}

impl Joiner for RightSide {
    fn open(self: Arc<Self>, env: &Arc<Environment>, left: Box<dyn RowStream>) -> Box<dyn RowStream> {
        Box::new(NestedLoopStream {
            env: Arc::clone(env),
            left,
            right_side: self,
            pending: VecDeque::new(),
            more: true,
        })
    }

    fn shape(&self, env: &Arc<Environment>) -> Option<JoinShape> {
        let predicate = self.early_predicate(env)?;
        let right = self.table_rows(env).or_else(|| self.few_rows(env))?;
        Some(JoinShape::Predicate { predicate, right })
    }

    fn is_outer(&self) -> bool {
        self.outer
    }
}

struct NestedLoopStream {
    env: Arc<Environment>,
    left: Box<dyn RowStream>,
    right_side: Arc<RightSide>,
    /// Rows of the left side that have been read, but not joined to their end.
    pending: VecDeque<LeftRow>,
    more: bool,
}

impl RowStream for NestedLoopStream {
    fn feed(&self) -> Option<FeedKind> {
        self.left.feed()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        while !batch.is_full(out) {
            self.env.check_cancelled()?;
            if let Some(left) = self.pending.pop_front() {
                if let Some(unfinished) = self.right_side.join(&self.env, left, &mut batch, out)? {
                    self.pending.push_front(unfinished);
                }
            } else if self.more {
                let mut rows = Vec::new();
                let budget = Budget { rows_max: budget.rows_max.min(LEFT_ROWS_MAX), ..*budget };
                self.more = self.left.next_batch(&budget, &mut rows)?;
                self.pending = self.right_side.begin(&self.env, rows)?.into();
            } else {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn endless(&self) -> Option<TermId> {
        self.left.endless()
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.left.take_feeds(inputs);
    }
}

/// The result for two rows, or for one without a partner.
pub(crate) fn pair(left: Datum, right: Option<Datum>) -> Datum {
    let mut builder = ObjectBuilder::with_capacity(2);
    builder.insert(Text::from_static("left"), left);
    if let Some(right) = right {
        builder.insert(Text::from_static("right"), right);
    }
    Datum::Object(builder.build())
}

pub(crate) fn zip(call: &Invocation<'_>) -> Result<Value> {
    call.answer_sequence(call.sequence(0)?.with(Stage::Apply(Arc::new(Zip))))
}

/// `zip`: merges `{left, right}` into a single row.
pub(crate) struct Zip;

impl RowTransform for Zip {
    fn apply(&self, _env: &Arc<Environment>, row: &Datum) -> Result<Option<Datum>> {
        let Datum::Object(object) = row else { return Err(wrong_type("OBJECT", row)) };
        let not_joined = || EvalError::logic("ZIP can only be called on the result of a join.");
        let left = object.get("left").ok_or_else(not_joined)?;
        Ok(Some(match object.get("right") {
            Some(right) => merge(&left, &right)?,
            None => left,
        }))
    }

    fn reshaping(&self) -> Reshaping<'_> {
        Reshaping::Zip
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::ZIP);
        Some(())
    }
}
