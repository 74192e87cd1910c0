//! `union` with the option `interleave`: merges ordered streams.

use std::cmp::Ordering;
use std::sync::Arc;
use std::vec::IntoIter;

use photondb_datum::Datum;
use photondb_reql::TermId;
use photondb_table::Budget;

use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::sequence::{Batch, RowStream};
use crate::terms::order::OrderKeys;

/// Merges streams row by row.
///
/// A binary heap contains the next row of each stream. It works exactly like the heap of the C++
/// standard library, because this determines the order in which RethinkDB returns equal rows.
pub(crate) struct Interleaved {
    env: Arc<Environment>,
    order: Arc<OrderKeys>,
    inputs: Vec<Input>,
    heads: Vec<Head>,
    is_started: bool,
    /// The term, to which an error about a wrong order refers.
    site: TermId,
}

/// One of the streams, with the rows that have been read.
struct Input {
    stream: Box<dyn RowStream>,
    rows: IntoIter<Datum>,
    more: bool,
}

/// The next row of a stream.
struct Head {
    row: Datum,
    /// The number of the stream.
    input: usize,
    /// The sort keys of the row. Computed before its first comparison, because rows that are never
    /// compared cause no error.
    values: Option<Vec<Option<Datum>>>,
}

impl Interleaved {
    pub(crate) fn new(
        env: Arc<Environment>,
        inputs: Vec<Box<dyn RowStream>>,
        order: Arc<OrderKeys>,
        site: TermId,
    ) -> Self {
        let input = |stream| Input { stream, rows: Vec::new().into_iter(), more: true };
        let inputs = inputs.into_iter().map(input).collect();
        Self { env, order, inputs, heads: Vec::new(), is_started: false, site }
    }

    /// Reads the next row of a stream.
    fn read(&mut self, input: usize, budget: &Budget) -> Result<Option<Head>> {
        let Some(Input { stream, rows, more }) = self.inputs.get_mut(input) else { return Ok(None) };
        loop {
            if let Some(row) = rows.next() {
                return Ok(Some(Head { row, input, values: None }));
            }
            if !*more {
                return Ok(None);
            }
            self.env.check_cancelled()?;
            let mut batch = Vec::new();
            *more = stream.next_batch(budget, &mut batch)?;
            *rows = batch.into_iter();
        }
    }

    fn push(&mut self, head: Head) -> Result<()> {
        self.heads.push(head);
        self.sift_up(self.heads.len() - 1)
    }

    /// Removes the first row.
    fn pop(&mut self) -> Result<Option<Head>> {
        let Some(last) = self.heads.pop() else { return Ok(None) };
        let Some(top) = self.heads.first_mut() else { return Ok(Some(last)) };
        let first = std::mem::replace(top, last);
        // Moves the row down to a leaf without comparing it, and then up to its place.
        let mut position = 0;
        while 2 * position + 2 < self.heads.len() {
            let (left, right) = (2 * position + 1, 2 * position + 2);
            let child = if self.is_before(left, right)? { left } else { right };
            self.heads.swap(position, child);
            position = child;
        }
        if 2 * position + 1 < self.heads.len() {
            self.heads.swap(position, 2 * position + 1);
            position = 2 * position + 1;
        }
        self.sift_up(position)?;
        Ok(Some(first))
    }

    fn sift_up(&mut self, mut position: usize) -> Result<()> {
        while position > 0 {
            let parent = (position - 1) / 2;
            if !self.is_before(position, parent)? {
                break;
            }
            self.heads.swap(position, parent);
            position = parent;
        }
        Ok(())
    }

    /// Whether a row in the heap is before another one.
    fn is_before(&mut self, left: usize, right: usize) -> Result<bool> {
        for position in [left, right] {
            self.order.rank(&self.env, &mut self.heads[position])?;
        }
        Ok(self.order.compare_heads(&self.heads[left], &self.heads[right]).is_lt())
    }
}

impl OrderKeys {
    fn rank(&self, env: &Arc<Environment>, head: &mut Head) -> Result<()> {
        if head.values.is_none() {
            head.values = Some(self.values(env, &head.row)?);
        }
        Ok(())
    }

    fn compare_heads(&self, left: &Head, right: &Head) -> Ordering {
        match (&left.values, &right.values) {
            (Some(left), Some(right)) => self.compare_values(left, right),
            _ => Ordering::Equal,
        }
    }
}

impl RowStream for Interleaved {
    fn next_batch(&mut self, budget: &Budget, out: &mut Vec<Datum>) -> Result<bool> {
        if !std::mem::replace(&mut self.is_started, true) {
            for input in 0..self.inputs.len() {
                if let Some(head) = self.read(input, budget)? {
                    self.push(head)?;
                }
            }
        }
        let mut batch = Batch::begin(budget, out);
        while let Some(mut head) = self.pop()? {
            if let Some(mut next) = self.read(head.input, budget)? {
                self.order.rank(&self.env, &mut next)?;
                self.order.rank(&self.env, &mut head)?;
                if self.order.compare_heads(&next, &head).is_lt() {
                    return Err(EvalError::logic(
                        "The streams given as arguments are not ordered by given ordering.",
                    )
                    .at(self.site));
                }
                self.push(next)?;
            }
            out.push(head.row);
            if batch.is_full(out) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
