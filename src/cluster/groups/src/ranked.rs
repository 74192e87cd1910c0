//! Reads whose results carry their place in the order of the whole table, so that those of several groups can be merged.

use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use photondb_datum::{Datum, Text};
use photondb_storage::Direction;
use photondb_table::{
    Budget, ByteForm, ByteFormError, ByteReader, ByteWriter, Flow, Program, ProgramError, ReadOp, Row,
    RowMachine, ShardStream, Source, TableError, WithinOp, byte_form_of_fields,
};

use crate::Result;
use crate::message::Page;

/// What a group reads.
#[derive(Clone)]
pub(crate) struct Scan {
    pub(crate) op: ReadOp,
    pub(crate) primary_key: Text,
    /// If the source is a list of keys or ranges, the position of each in the list of the whole read.
    pub(crate) positions: Vec<usize>,
    /// Whether the results of the program need no order. Then they are returned as they are.
    pub(crate) is_aggregate: bool,
}

/// What has become of one document.
pub(crate) struct RankedRow {
    /// The position of its key or range in the source.
    pub(crate) position: usize,
    /// The index value by which it was found.
    pub(crate) value: Option<Datum>,
    pub(crate) key: Bytes,
    /// If not, `results` is the document.
    pub(crate) is_evaluated: bool,
    pub(crate) results: Vec<Datum>,
}

byte_form_of_fields! {
    Scan { op, primary_key, positions, is_aggregate }
    RankedRow { position, value, key, is_evaluated, results }
}

/// The number of keys or ranges of a source that is a list.
pub(crate) fn list_length(source: &Source) -> Option<usize> {
    match source.unrestricted() {
        Source::PrimaryKeys(keys) => Some(keys.len()),
        Source::StoredKeys(keys) => Some(keys.len()),
        Source::Index { ranges, .. } => Some(ranges.len()),
        _ => None,
    }
}

/// A source with the keys or ranges at some positions.
pub(crate) fn select(source: &Source, positions: &[usize]) -> Source {
    fn some<T: Clone>(all: &[T], positions: &[usize]) -> Vec<T> {
        positions.iter().filter_map(|position| all.get(*position).cloned()).collect()
    }
    match source {
        Source::PrimaryKeys(keys) => Source::PrimaryKeys(some(keys, positions)),
        Source::StoredKeys(keys) => Source::StoredKeys(some(keys, positions)),
        Source::Index { index, ranges } => Source::Index { index: *index, ranges: some(ranges, positions) },
        Source::Within(within) => Source::Within(Box::new(WithinOp {
            source: select(&within.source, positions),
            sets: Arc::clone(&within.sets),
        })),
        other => other.clone(),
    }
}

type Opener = Box<dyn Fn(ReadOp) -> Result<Box<dyn ShardStream>> + Send>;

/// Runs a [`Scan`], one key or range after the other.
pub(crate) struct RankedStream {
    scan: Scan,
    open: Opener,
    /// The number of keys or ranges that have been begun.
    begun: usize,
    current: Option<Box<dyn ShardStream>>,
    rows: Arc<Mutex<Vec<RankedRow>>>,
}

impl RankedStream {
    pub(crate) fn new(scan: Scan, open: Opener) -> Self {
        Self { scan, open, begun: 0, current: None, rows: Arc::default() }
    }

    /// The next rows. There may be none although more follow.
    pub(crate) fn next_page(&mut self, mut budget: Budget) -> Result<Page> {
        let mut results = Vec::new();
        let has_more = loop {
            TableError::check_cancelled()?;
            if self.current.is_none() {
                self.current = self.next_op().map(&self.open).transpose()?;
            }
            let Some(stream) = &mut self.current else { break false };
            if budget.rows_max == 0 || budget.bytes_max == 0 {
                break true;
            }
            let start = results.len();
            if stream.next_batch(budget, &mut results)? {
                break true;
            }
            self.current = None;
            budget.rows_max = budget.rows_max.saturating_sub(results.len() - start);
            budget.bytes_max =
                budget.bytes_max.saturating_sub(results[start..].iter().map(Datum::packed_bytes).sum());
        };
        let mut rows = std::mem::take(&mut *self.rows.lock());
        if self.scan.is_aggregate && !results.is_empty() {
            rows.push(RankedRow { position: 0, value: None, key: Bytes::new(), is_evaluated: true, results });
        }
        Ok(Page { rows, has_more })
    }

    fn next_op(&mut self) -> Option<ReadOp> {
        let Scan { op, primary_key, positions, is_aggregate } = &self.scan;
        self.begun += 1;
        if *is_aggregate {
            return (self.begun == 1).then(|| op.clone());
        }
        let left = list_length(&op.source).unwrap_or(1).checked_sub(self.begun)?;
        let number = if op.direction == Direction::Forward { self.begun - 1 } else { left };
        let ranking = Ranking {
            inner: op.program.clone(),
            passes_values: op.index_values || matches!(op.source.unrestricted(), Source::Nearest(_)),
            primary_key: primary_key.clone(),
            position: positions.get(number).copied().unwrap_or(number),
            rows: Arc::clone(&self.rows),
        };
        let index_values =
            op.index_values || matches!(op.source.unrestricted(), Source::Index { .. } | Source::Nearest(_));
        Some(ReadOp {
            source: select(&op.source, &[number]),
            program: Some(Arc::new(ranking)),
            index_values,
            snapshot: None,
            ..*op
        })
    }
}

/// Collects ranked rows. Its own results only count towards the budget of the batch.
#[derive(Clone)]
struct Ranking {
    inner: Option<Arc<dyn Program>>,
    passes_values: bool,
    primary_key: Text,
    position: usize,
    rows: Arc<Mutex<Vec<RankedRow>>>,
}

impl Program for Ranking {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(RankingMachine {
            inner: self.inner.as_ref().map(|program| program.start()),
            ranking: self.clone(),
        })
    }
}

struct RankingMachine {
    ranking: Ranking,
    inner: Option<Box<dyn RowMachine>>,
}

impl RowMachine for RankingMachine {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> Result<Flow, ProgramError> {
        let Ranking { passes_values, primary_key, position, rows, .. } = &self.ranking;
        let mut results = Vec::new();
        let given = Row { index_value: row.index_value.filter(|_| *passes_values), ..row };
        let is_evaluated = self
            .inner
            .as_mut()
            .is_some_and(|machine| matches!(machine.row(given, &mut results), Ok(Flow::Continue)));
        if !is_evaluated {
            // An error only counts if the query gets as far as this row. Its own server finds that out.
            self.inner = None;
            results = vec![row.to_datum()];
        }
        if !results.is_empty() {
            out.extend_from_slice(&results);
            let key = row
                .document
                .get(primary_key)
                .and_then(|key| photondb_datum::key::encode_long_primary(&key.to_datum()).ok())
                .unwrap_or_default();
            rows.lock().push(RankedRow {
                position: *position,
                value: row.index_value.cloned(),
                key,
                is_evaluated,
                results,
            });
        }
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _: &mut Vec<Datum>) -> Result<(), ProgramError> {
        Ok(())
    }
}
