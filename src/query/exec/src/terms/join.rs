//! Joins, which return pairs of rows from two sequences.

mod equality;

use std::sync::{Arc, OnceLock};

use photondb_base::inline_budget;
use photondb_datum::{Datum, ObjectBuilder, Text, merge};
use photondb_plan::Determinism;
use photondb_plan::feed::FeedKind;
use photondb_reql::TermId;
use photondb_table::Budget;

use crate::deferred::Deferred;
use crate::encoding::{Decoded, Decoder, Encoder, part};
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::feeds::FeedInput;
use crate::function::{Function, NativeFunction, Shortcut, is_true};
use crate::memory::{Purpose, Reservation};
use crate::row_expression::truth;
use crate::sequence::{Batch, RowStream, RowTransform, Sequence, Source, Stage};
use crate::value::{Value, wrong_type};

pub(crate) use equality::eq_join;

/// Maximum number of rows on the right side of an inner or outer join, because they are kept in
/// memory.
const JOIN_ROWS_MAX: usize = 1_000_000;

pub(crate) fn inner_join(call: &Invocation<'_>) -> Result<Value> {
    nested_loop(call, false)
}

pub(crate) fn outer_join(call: &Invocation<'_>) -> Result<Value> {
    nested_loop(call, true)
}

fn nested_loop(call: &Invocation<'_>, outer: bool) -> Result<Value> {
    let left = call.sequence(0)?;
    let right_side = RightSide {
        right: Deferred::new(call.expression(1)?, call.frame),
        predicate: Deferred::new(call.expression(2)?, call.frame),
        site: call.site,
        inner: OnceLock::new(),
        outer,
    };
    if left.is_grouped() {
        let pairs = Function::native(Arc::new(right_side), call.site);
        return call.answer_sequence(left.with(Stage::ConcatMap(Arc::new(pairs))));
    }
    if let Some(explainer) = call.env.explainer() {
        explainer.note(call.site, "compares each row with each of the other sequence");
    }
    let eager = left.eager;
    let stream = NestedLoopStream {
        env: Arc::clone(call.env),
        left: left.into_stream(call.env),
        right_side,
        pending: Vec::new().into_iter(),
        current: None,
        more: true,
    };
    call.answer_sequence(Sequence::new(Source::Stream(Box::new(stream)), eager, call.site))
}

struct NestedLoopStream {
    env: Arc<Environment>,
    left: Box<dyn RowStream>,
    right_side: RightSide,
    /// Rows of the left side that have been read but not joined yet.
    pending: std::vec::IntoIter<Datum>,
    current: Option<LeftRow>,
    more: bool,
}

/// The right side of a join.
pub(crate) struct RightSide {
    /// Evaluated for the first row of the left side.
    right: Deferred,
    /// Evaluated for the first pair of rows.
    predicate: Deferred,
    site: TermId,
    inner: OnceLock<Result<Inner>>,
    outer: bool,
}

/// The rows of the right side.
struct Inner {
    rows: Vec<Datum>,
    _memory: Reservation,
    predicate: Option<Arc<Function>>,
}

/// A row of the left side that is being joined.
struct LeftRow {
    row: Datum,
    /// Index of the next row of the right side.
    position: usize,
    /// Number of rows of the right side that it was joined with.
    matches: usize,
}

impl RowStream for NestedLoopStream {
    fn feed(&self) -> Option<FeedKind> {
        self.left.feed()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        while !batch.is_full(out) {
            self.env.check_cancelled()?;
            if let Some(left) = self.current.take() {
                self.current = self.right_side.join(&self.env, left, &mut batch, out)?;
            } else if let Some(row) = self.pending.next() {
                self.current = Some(LeftRow::new(row));
            } else if self.more {
                let mut rows = Vec::new();
                self.more = self.left.next_batch(budget, &mut rows)?;
                self.pending = rows.into_iter();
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

impl LeftRow {
    fn new(row: Datum) -> Self {
        Self { row, position: 0, matches: 0 }
    }
}

impl RightSide {
    pub(crate) fn decode(input: &mut Decoder<'_>) -> Decoded<Self> {
        let (right, predicate) = (Deferred::decode(input)?, Deferred::decode(input)?);
        Ok(Self { right, predicate, site: input.site()?, inner: OnceLock::new(), outer: input.flag()? })
    }

    fn inner(&self, env: &Arc<Environment>) -> Result<&Inner> {
        let inner = self.inner.get_or_init(|| self.read(env).map_err(|error| error.at(self.site)));
        inner.as_ref().map_err(EvalError::clone)
    }

    fn read(&self, env: &Arc<Environment>) -> Result<Inner> {
        let mut right = Sequence::from_value(self.right.value(env)?)?;
        right.site = self.site;
        let mut rows = Vec::new();
        let mut memory = Reservation::new(Purpose::Join);
        right.for_each(env, &mut |row| {
            memory.grow(&env.memory, size_of::<Datum>() + row.unguarded_bytes())?;
            if rows.len() == JOIN_ROWS_MAX {
                return Err(EvalError::resource(format!(
                    "The right side of a join has more than {JOIN_ROWS_MAX} rows.  Swap the sides or use \
                     `eqJoin` with an index."
                )));
            }
            rows.push(row);
            Ok(())
        })?;
        let predicate = match rows.first() {
            Some(_) => Some(Function::from_value(self.predicate.value(env)?, Shortcut::Constant)?),
            None => None,
        };
        Ok(Inner { rows, _memory: memory, predicate })
    }

    /// Continues to join a row. Returns it if the batch becomes full before its end.
    fn join(
        &self,
        env: &Arc<Environment>,
        mut left: LeftRow,
        batch: &mut Batch,
        out: &mut Vec<Datum>,
    ) -> Result<Option<LeftRow>> {
        let inner = self.inner(env)?;
        if let Some(predicate) = &inner.predicate {
            while let Some(right) = inner.rows.get(left.position) {
                if batch.is_full(out) {
                    return Ok(Some(left));
                }
                left.position += 1;
                inline_budget::before_steps(1)?;
                if holds(env, predicate, &left.row, right)? {
                    left.matches += 1;
                    if self.outer {
                        // RethinkDB collects the pairs of a row in an array.
                        env.check_array_size(left.matches)?;
                    }
                    out.push(pair(left.row.clone(), Some(right.clone())));
                }
            }
        }
        if self.outer && left.matches == 0 {
            out.push(pair(left.row, None));
        }
        Ok(None)
    }
}

fn holds(env: &Arc<Environment>, predicate: &Function, left: &Datum, right: &Datum) -> Result<bool> {
    if let Ok(answer) = predicate.answer(env, &[left.view(), right.view()]) {
        return Ok(truth(answer));
    }
    predicate.datum(env, &[left.clone(), right.clone()]).map(|answer| is_true(&answer))
}

/// Returns all pairs for a row of the left side.
impl NativeFunction for RightSide {
    fn call(&self, env: &Arc<Environment>, arguments: &[Datum]) -> Result<Datum> {
        let mut pairs = Vec::new();
        for row in arguments {
            let mut batch = Batch::begin(&Budget { rows_max: usize::MAX, bytes_max: usize::MAX }, &pairs);
            self.join(env, LeftRow::new(row.clone()), &mut batch, &mut pairs)?;
        }
        env.array(pairs)
    }

    fn determinism(&self) -> Determinism {
        self.right.determinism().join(self.predicate.determinism())
    }

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::RIGHT_SIDE);
        self.right.write(out)?;
        self.predicate.write(out)?;
        out.site(self.site)?;
        out.flag(self.outer);
        Some(())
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

    fn encode(&self, out: &mut Encoder<'_>) -> Option<()> {
        out.byte(part::ZIP);
        Some(())
    }
}
