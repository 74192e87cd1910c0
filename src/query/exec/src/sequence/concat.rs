//! `concatMap` for streams. The result for a row may be longer than a batch.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_plan::feed::FeedKind;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::Result;
use crate::feeds::FeedInput;
use crate::function::Function;
use crate::sequence::batch::Batch;
use crate::sequence::open::RowStream;
use crate::sequence::sources::ItemsStream;
use crate::sequence::{Sequence, Source};
use crate::value::Kind;

/// Arrays up to this length are added to a batch completely.
const WHOLE_ARRAY_MAX: usize = 64;

/// The concatenated sequences that a function returns for each row.
pub(crate) struct ConcatStream {
    env: Arc<Environment>,
    outer: Box<dyn RowStream>,
    function: Arc<Function>,
    /// Rows of the outer stream to which the function has not been applied yet.
    rows: std::vec::IntoIter<Datum>,
    more: bool,
    inner: Option<Box<dyn RowStream>>,
}

impl ConcatStream {
    pub(crate) fn new(env: &Arc<Environment>, outer: Box<dyn RowStream>, function: Arc<Function>) -> Self {
        let env = Arc::clone(env);
        Self { env, outer, function, rows: Vec::new().into_iter(), more: true, inner: None }
    }

    /// Opens the sequence for a row. Short arrays are added to `out` immediately.
    fn open(&mut self, row: &Datum, out: &mut Vec<Datum>) -> Result<()> {
        let value = self.function.call(&self.env, std::slice::from_ref(row))?;
        if let Kind::Datum(Datum::Array(items)) = &value.kind {
            if items.len() <= WHOLE_ARRAY_MAX {
                out.extend(items.iter());
            } else {
                self.inner = Some(Box::new(ItemsStream::new(items.clone())));
            }
            return Ok(());
        }
        let inner = Sequence::from_value(value).map_err(|error| error.at(self.function.site))?;
        inner.refuse_infinite()?;
        self.inner = Some(inner.open(&self.env)?);
        Ok(())
    }
}

impl RowStream for ConcatStream {
    fn feed(&self) -> Option<FeedKind> {
        self.outer.feed()
    }

    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut batch = Batch::begin(budget, out);
        while !batch.is_full(out) {
            if let Some(inner) = &mut self.inner {
                self.env.check_cancelled()?;
                if !inner.next_batch(&batch.left(out), out)? {
                    self.inner = None;
                }
            } else if let Some(row) = self.rows.next() {
                self.open(&row, out)?;
            } else if self.more {
                self.env.check_cancelled()?;
                let mut rows = Vec::new();
                self.more = self.outer.next_batch(budget, &mut rows)?;
                self.rows = rows.into_iter();
            } else {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.outer.take_feeds(inputs);
    }
}

impl Sequence {
    /// Ends the sequence before its first `concatMap`. Returns the function of that, and the stages after it.
    pub(crate) fn split_at_concat(&mut self) -> Option<(Arc<Function>, Vec<super::Stage>)> {
        let position = self.stages.iter().position(|stage| matches!(stage, super::Stage::ConcatMap(_)))?;
        let rest = self.stages.split_off(position + 1);
        let Some(super::Stage::ConcatMap(function)) = self.stages.pop() else { return None };
        Some((function, rest))
    }

    /// A sequence that applies some stages to a stream.
    pub(super) fn of_stream(
        stream: Box<dyn RowStream>,
        stages: Vec<super::Stage>,
        site: photondb_reql::TermId,
    ) -> Self {
        Self { stages, ..Self::new(Source::Stream(stream), false, site) }
    }
}
