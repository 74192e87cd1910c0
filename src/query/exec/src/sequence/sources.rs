//! Streams other than tables: arrays, ranges, unions, windows, zipped sequences.

use std::sync::Arc;

use photondb_datum::{Array, Datum};
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::feeds::FeedInput;
use crate::function::Function;
use crate::sequence::batch::Batch;
use crate::sequence::open::RowStream;
use crate::terms::order::OrderKeys;

/// How the rows of a union are combined.
#[derive(Clone)]
pub(crate) enum Interleave {
    /// One input after the other.
    No,
    /// Merges sorted inputs, so that the result is sorted.
    By(Arc<OrderKeys>),
}

/// The elements of an array.
pub(crate) struct ItemsStream {
    items: Array,
    position: usize,
}

impl ItemsStream {
    pub(crate) fn new(items: Array) -> Self {
        Self { items, position: 0 }
    }
}

impl RowStream for ItemsStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let end = self.items.len().min(self.position.saturating_add(budget.rows_max.max(1)));
        out.extend((self.position..end).filter_map(|i| self.items.get(i)));
        self.position = end;
        Ok(end < self.items.len())
    }

    fn skip(&mut self, _env: &Arc<Environment>, count: u64, _surplus: &mut Vec<Datum>) -> Result<u64> {
        let left = (self.items.len() - self.position) as u64;
        let skipped = left.min(count);
        self.position += skipped as usize;
        Ok(skipped)
    }
}

/// Consecutive whole numbers.
pub(crate) struct RangeStream {
    next: i64,
    end: Option<i64>,
}

impl RangeStream {
    pub(crate) fn new(start: i64, end: Option<i64>) -> Self {
        Self { next: start, end }
    }
}

impl RowStream for RangeStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let rows_max = i64::try_from(budget.rows_max.max(1)).unwrap_or(i64::MAX);
        let batch_end = self.next.saturating_add(rows_max);
        let end = self.end.map_or(batch_end, |end| end.min(batch_end)).max(self.next);
        out.extend((self.next..end).map(|number| Datum::Number(number as f64)));
        self.next = end;
        Ok(self.end.is_none_or(|end| self.next < end))
    }

    fn skip(&mut self, _env: &Arc<Environment>, count: u64, _surplus: &mut Vec<Datum>) -> Result<u64> {
        let left = self.end.map_or(u64::MAX, |end| end.saturating_sub(self.next).max(0) as u64);
        let skipped = left.min(count);
        self.next = self.next.saturating_add_unsigned(skipped);
        Ok(skipped)
    }
}

/// Concatenates streams.
pub(crate) struct UnionStream {
    inputs: std::vec::IntoIter<Box<dyn RowStream>>,
    current: Option<Box<dyn RowStream>>,
}

impl UnionStream {
    pub(crate) fn new(inputs: Vec<Box<dyn RowStream>>) -> Self {
        let mut inputs = inputs.into_iter();
        let current = inputs.next();
        Self { inputs, current }
    }
}

impl RowStream for UnionStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let Some(current) = &mut self.current else { return Ok(false) };
        if !current.next_batch(budget, out)? {
            self.current = self.inputs.next();
        }
        Ok(self.current.is_some())
    }

    fn skip(&mut self, env: &Arc<Environment>, count: u64, surplus: &mut Vec<Datum>) -> Result<u64> {
        let mut skipped = 0;
        while let Some(current) = &mut self.current {
            skipped += current.skip(env, count - skipped, surplus)?;
            if skipped == count {
                break;
            }
            self.current = self.inputs.next();
        }
        Ok(skipped)
    }
}

/// Merges sorted streams.
pub(crate) struct MergeStream {
    env: Arc<Environment>,
    inputs: Vec<Peekable>,
    order: Arc<OrderKeys>,
}

impl MergeStream {
    pub(crate) fn new(env: Arc<Environment>, inputs: Vec<Box<dyn RowStream>>, order: Arc<OrderKeys>) -> Self {
        Self { env, inputs: inputs.into_iter().map(Peekable::new).collect(), order }
    }
}

impl RowStream for MergeStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        for _ in 0..budget.rows_max.max(1) {
            let mut first: Option<(usize, Datum)> = None;
            for (position, input) in self.inputs.iter_mut().enumerate() {
                let Some(row) = input.peek(budget)? else { continue };
                let earlier = match &first {
                    None => true,
                    Some((_, best)) => self.order.compare(&self.env, &row, best)?.is_lt(),
                };
                if earlier {
                    first = Some((position, row));
                }
            }
            let Some((position, row)) = first else { return Ok(false) };
            self.inputs[position].position += 1;
            out.push(row);
        }
        Ok(true)
    }
}

/// Merges sorted streams with changefeeds among them. It reads no row ahead, so it can be interrupted.
pub(crate) struct MergedFeeds {
    merged: MergeStream,
    last: Option<Datum>,
}

impl MergedFeeds {
    pub(crate) fn new(env: Arc<Environment>, inputs: Vec<Box<dyn RowStream>>, order: Arc<OrderKeys>) -> Self {
        Self { merged: MergeStream::new(env, inputs, order), last: None }
    }
}

impl RowStream for MergedFeeds {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut rows = Vec::new();
        let more = self.merged.next_batch(budget, &mut rows)?;
        for row in rows {
            if let Some(last) = self.last.replace(row.clone())
                && self.merged.order.compare(&self.merged.env, &row, &last)?.is_lt()
            {
                return Err(EvalError::logic(
                    "The streams given as arguments are not ordered by given ordering.",
                ));
            }
            out.push(row);
        }
        Ok(more)
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.merged.inputs.iter_mut().for_each(|input| input.stream.take_feeds(inputs));
    }
}

/// A stream with a buffer, in which the next row can be examined.
struct Peekable {
    stream: Box<dyn RowStream>,
    buffer: Vec<Datum>,
    position: usize,
    more: bool,
}

impl Peekable {
    fn new(stream: Box<dyn RowStream>) -> Self {
        Self { stream, buffer: Vec::new(), position: 0, more: true }
    }

    fn peek(&mut self, budget: &Budget) -> Result<Option<Datum>> {
        while self.position >= self.buffer.len() {
            if !self.more {
                return Ok(None);
            }
            self.buffer.clear();
            self.position = 0;
            self.more = self.stream.next_batch(budget, &mut self.buffer)?;
        }
        Ok(self.buffer.get(self.position).cloned())
    }
}

/// Skips rows at the start, and optionally limits their number.
pub(crate) struct WindowStream {
    env: Arc<Environment>,
    inner: Box<dyn RowStream>,
    skip: u64,
    take: Option<u64>,
}

impl WindowStream {
    pub(crate) fn new(
        env: Arc<Environment>,
        inner: Box<dyn RowStream>,
        skip: u64,
        take: Option<u64>,
    ) -> Self {
        Self { env, inner, skip, take }
    }
}

impl RowStream for WindowStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if self.take == Some(0) {
            return Ok(false);
        }
        let before = out.len();
        if self.skip > 0 {
            let skip = std::mem::take(&mut self.skip);
            if self.inner.skip(&self.env, skip, out)? < skip {
                return Ok(false);
            }
        }
        let rows_max = match self.take {
            Some(take) => budget.rows_max.min(usize::try_from(take).unwrap_or(usize::MAX)),
            None => budget.rows_max,
        };
        // Rows after the skipped ones in their last batch form a separate batch.
        let more = out.len() > before || self.inner.next_batch(&Budget { rows_max, ..*budget }, out)?;
        if let Some(take) = &mut self.take {
            let limit = usize::try_from(*take).unwrap_or(usize::MAX);
            out.truncate(before.saturating_add(limit));
            *take -= (out.len() - before) as u64;
            return Ok(more && *take > 0);
        }
        Ok(more)
    }

    fn skip(&mut self, env: &Arc<Environment>, count: u64, surplus: &mut Vec<Datum>) -> Result<u64> {
        let wanted = self.take.map_or(count, |take| take.min(count));
        if wanted == 0 {
            return Ok(0);
        }
        // The rows before the window are skipped together with those in it.
        let (outside, before) = (std::mem::take(&mut self.skip), surplus.len());
        let passed = self.inner.skip(env, outside.saturating_add(wanted), surplus)?;
        let skipped = passed.saturating_sub(outside);
        if let Some(take) = &mut self.take {
            *take -= skipped;
            surplus.truncate(before.saturating_add(usize::try_from(*take).unwrap_or(usize::MAX)));
            *take -= (surplus.len() - before) as u64;
        }
        Ok(skipped)
    }
}

/// `map` over several streams. It ends with the shortest one.
pub(crate) struct ZipStream {
    env: Arc<Environment>,
    inputs: Vec<Peekable>,
    function: Arc<Function>,
}

impl ZipStream {
    pub(crate) fn new(
        env: Arc<Environment>,
        inputs: Vec<Box<dyn RowStream>>,
        function: Arc<Function>,
    ) -> Self {
        Self { env, inputs: inputs.into_iter().map(Peekable::new).collect(), function }
    }
}

impl RowStream for ZipStream {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        let mut row = Vec::with_capacity(self.inputs.len());
        let mut batch = Batch::begin(budget, out);
        while !batch.is_full(out) {
            row.clear();
            for input in &mut self.inputs {
                match input.peek(budget)? {
                    Some(item) => row.push(item),
                    None => return Ok(false),
                }
            }
            if row.is_empty() {
                return Err(EvalError::logic("Cannot map over zero sequences."));
            }

            // Only now, because a changefeed among the inputs may have interrupted the loop above.
            self.inputs.iter_mut().for_each(|input| input.position += 1);
            out.push(self.function.datum(&self.env, &row)?);
        }
        Ok(true)
    }

    fn take_feeds(&mut self, inputs: &mut Vec<FeedInput>) {
        self.inputs.iter_mut().for_each(|input| input.stream.take_feeds(inputs));
    }
}
