//! `EXISTS` and `NOT EXISTS` among many rows with equal keys. DataFusion would test all pairs, but one partner is enough.

use std::collections::HashMap;
use std::sync::Arc;

use arrow::array::BooleanArray;
use datafusion_common::JoinSide;
use photondb_sql_plan::JoinKind;
use photondb_sql_value::{Result, Value};

use super::{BUILD, HashJoin, PROBE};
use crate::Row;
use crate::columnar::Batch;
use crate::memory::{ENTRY_BYTES, Reservation, row_bytes};
use crate::scope::Scope;
use crate::stream::{BATCH_ROWS, Chunk, Source, Stream};

/// With fewer rows for each key, testing all pairs as arrays is faster.
const ROWS_PER_KEY_MIN: usize = 32;
/// The rows for each key are estimated from about so many.
const SAMPLED_ROWS: usize = 2048;
/// Cancellation is checked after so many pairs.
const PAIRS_PER_CHECK: usize = 4096;

/// Rows of the subquery by their keys, with the values that the condition reads.
pub(super) struct Partners {
    side: usize,
    /// In random order, so that a condition such as `b.id > a.id` finds a partner after a few tries.
    by_key: HashMap<Vec<u8>, Vec<Row>>,
    memory: Reservation,
}

impl Partners {
    fn new(side: usize, scope: &Scope) -> Self {
        Self { side, by_key: HashMap::new(), memory: scope.reservation() }
    }
}

impl HashJoin {
    pub(super) fn has_many_partners(&self, build: &[Batch]) -> Result<bool> {
        if self.residual.is_none() || !matches!(self.kind, JoinKind::Semi | JoinKind::Anti) {
            return Ok(false);
        }
        let step = build.iter().map(|batch| batch.len).sum::<usize>() / SAMPLED_ROWS + 1;
        let mut counts: HashMap<_, usize> = HashMap::new();
        for (batch, row) in
            build.iter().flat_map(|batch| (0..batch.len).map(move |row| (batch, row))).step_by(step)
        {
            if let Some(key) = self.key(BUILD, batch, row)? {
                *counts.entry(key).or_default() += 1;
            }
        }
        let pairs: usize = counts.values().map(|count| count * (count - 1)).sum();
        Ok(pairs * step > ROWS_PER_KEY_MIN * counts.values().sum::<usize>())
    }

    /// `None` if the memory is not enough.
    pub(super) fn index_build_side(&self, build: &[Batch], scope: &Scope) -> Result<Option<Partners>> {
        let mut partners = Partners::new(BUILD, scope);
        for batch in build {
            if !self.add(&mut partners, batch)? {
                return Ok(None);
            }
        }
        Ok(Some(partners))
    }

    pub(super) fn test_probe_side(self: Arc<Self>, partners: Partners, mut probe: Stream) -> Source {
        Box::new(move |_| {
            let Some(batch) = probe.next_batch(BATCH_ROWS)? else { return Ok(None) };
            let mut marks = vec![false; batch.len];
            self.mark(&partners, &batch, &mut marks, &probe.scope)?;
            self.output(&batch, &marks).map(Some)
        })
    }

    /// Reads the subquery in as many blocks as the memory demands.
    pub(super) fn test_build_side(
        self: Arc<Self>,
        build: Vec<Batch>,
        mut memory: Reservation,
        mut probe: Stream,
    ) -> Result<Source> {
        let mut marked: Vec<_> = build.into_iter().map(|batch| (vec![false; batch.len], batch)).collect();
        while marked.iter().any(|(marks, _)| marks.contains(&false)) && probe.peek(1)? > 0 {
            let mut partners = Partners::new(PROBE, &probe.scope);
            while let Some(batch) = probe.next_batch(BATCH_ROWS)?
                && self.add(&mut partners, &batch)?
            {}
            for (marks, batch) in &mut marked {
                self.mark(&partners, batch, marks, &probe.scope)?;
            }
        }
        let mut marked = marked.into_iter();
        Ok(Box::new(move |_| {
            let Some((marks, batch)) = marked.next() else { return Ok(None) };
            memory.resize(memory.used_bytes().saturating_sub(batch.expanded_bytes()))?;
            self.output(&batch, &marks).map(Some)
        }))
    }

    /// Adds all rows of a batch. Returns whether the memory is enough for more, and as much is left for other operators.
    fn add(&self, partners: &mut Partners, batch: &Batch) -> Result<bool> {
        let mut bytes = partners.memory.used_bytes();
        for row in 0..batch.len {
            let Some(key) = self.key(partners.side, batch, row)? else { continue };
            let values: Row = self
                .sources(partners.side)
                .map(|(_, column)| batch.vectors[column].value(row))
                .collect::<Result<_>>()?;
            bytes += row_bytes(&values)
                + if partners.by_key.contains_key(&key) { 0 } else { ENTRY_BYTES + key.len() };
            let rows = partners.by_key.entry(key).or_default();
            let last = rows.len();
            rows.push(values);
            rows.swap(last, scattered(last) % (last + 1));
        }
        Ok(partners.memory.resize(2 * bytes).and_then(|()| partners.memory.resize(bytes)).is_ok())
    }

    /// Marks the rows of the outer query that have a partner.
    fn mark(&self, partners: &Partners, batch: &Batch, marks: &mut [bool], scope: &Scope) -> Result<()> {
        let Some(residual) = &self.residual else { return Ok(()) };
        let side = if partners.side == BUILD { PROBE } else { BUILD };
        let places: Vec<_> = self.sources(partners.side).map(|(place, _)| place).collect();
        let mut pair = vec![Value::Null; residual.sources.len()];
        let mut pairs = 0;
        for (row, mark) in marks.iter_mut().enumerate().filter(|(_, mark)| !**mark) {
            let Some(candidates) = self.key(side, batch, row)?.and_then(|key| partners.by_key.get(&key))
            else {
                continue;
            };
            for (place, column) in self.sources(side) {
                pair[place] = batch.vectors[column].value(row)?;
            }
            for candidate in candidates {
                if pairs % PAIRS_PER_CHECK == 0 {
                    scope.environment().check_cancelled()?;
                }
                pairs += 1;
                for (place, value) in places.iter().zip(candidate) {
                    pair[*place] = value.clone();
                }
                if scope.frame(&pair).is_true(&residual.condition)? {
                    *mark = true;
                    break;
                }
            }
        }
        Ok(())
    }

    fn output(&self, batch: &Batch, marks: &[bool]) -> Result<Chunk> {
        let vectors = self.projection.iter().map(|position| batch.vectors[*position].clone()).collect();
        let mask: Vec<_> = marks.iter().map(|mark| *mark == (self.kind == JoinKind::Semi)).collect();
        Batch { vectors, len: batch.len }.filter(&BooleanArray::from(mask)).map(Chunk::Batch)
    }

    /// What the condition reads from one side: the place in its row, and the column of the side.
    fn sources(&self, side: usize) -> impl Iterator<Item = (usize, usize)> {
        let sources = self.residual.iter().flat_map(|residual| residual.sources.iter().enumerate());
        sources
            .filter(move |(_, source)| (source.side == JoinSide::Left) == (side == BUILD))
            .map(|(place, source)| (place, source.index))
    }

    /// `None` if it equals no other key.
    fn key(&self, side: usize, batch: &Batch, row: usize) -> Result<Option<Vec<u8>>> {
        let mut bytes = Vec::new();
        for (column, key) in self.sides[side].values.iter().zip(&self.keys) {
            let value = batch.vectors[*column].value(row)?;
            if value.is_null() && !key.matches_null {
                return Ok(None);
            }
            value.write_key(&mut bytes);
        }
        Ok(Some(bytes))
    }
}

/// A number that looks random.
fn scattered(number: usize) -> usize {
    ((number as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) as usize
}
