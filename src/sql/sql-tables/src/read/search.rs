//! Searches in text and vector indexes.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_exec::{RowMemory, StatementTable, StatementTables};
use photondb_sql_exec::{Access, Cursor, Sink};
use photondb_sql_plan::{IndexKind, RowSet, Table};
use photondb_sql_value::Result;
use photondb_table::{
    DatumRange, Flow, NearestOp, Program, ProgramError, ReadOp, Row, RowMachine, ShardStream, Source,
};

use super::cursor::{DocumentCursor, next_batch};
use super::segment::Segment;
use super::{Projection, has_expired, index_id};
use crate::error::access_error;

/// Estimated memory that an index needs for each match that it keeps while it searches.
const MATCH_BYTES: usize = 128;

/// All rows that a text index finds.
pub(super) fn matches(projection: &Projection, index: usize, query: &str) -> Result<Segment> {
    let index = index_id(&projection.stored, &projection.table.indexes[index])?;
    Ok(Segment::new(Source::Search { index, query: query.into() }))
}

/// The rows that may match a `tsquery`.
pub(super) fn candidates(
    table: &Table,
    stored: &StatementTable,
    index: usize,
    query: Option<&str>,
) -> Result<Vec<Segment>> {
    let index = index_id(stored, &table.indexes[index])?;
    Ok(Vec::from_iter(query.map(|query| Segment::new(Source::Search { index, query: query.into() }))))
}

/// Replaces a read of lexemes by a scan where their index lacks rows: deleted ones, and those that a transaction has not
/// sent to their partitions yet.
pub(super) fn readable<'a>(
    handle: &StatementTables,
    projection: &Projection,
    access: Access<'a>,
) -> Access<'a> {
    let is_partitioned = projection.stored.config().partitioning.home.is_some();
    let lacks_rows = projection.table.rows != RowSet::Live || is_partitioned && handle.fork().is_some();
    if matches!(access, Access::Lexemes { .. }) && lacks_rows { Access::All } else { access }
}

/// The best matches in a text index, with their scores.
pub(super) fn best_matches(
    handle: &StatementTables,
    projection: Arc<Projection>,
    index: usize,
    query: &str,
    count: usize,
) -> Result<Box<dyn Cursor>> {
    let mut memory = handle.row_memory();
    let op = ReadOp::new(
        projection.stored.config().id,
        best(&projection, index, query.into(), count, &mut memory)?,
    );
    let op = ReadOp { program: Some(Arc::new(WithScores)), index_values: true, ..op };
    let stream = (count > 0).then(|| projection.stored.read(op)).transpose().map_err(access_error)?;
    Ok(Box::new(ScoredCursor { projection, stream, rank: 0, _memory: memory }))
}

/// The rows near a vector. There are none if the index cannot search for it, so that the plan reads all rows.
pub(super) fn nearest(
    handle: &StatementTables,
    projection: Arc<Projection>,
    index: usize,
    vector: &[f32],
    count: usize,
) -> Result<Box<dyn Cursor>> {
    let mut memory = handle.row_memory();
    let is_cosine = projection.table.indexes[index].kind == IndexKind::Vector("<=>");
    let mut segments = Vec::new();
    if count > 0 && !(is_cosine && vector.iter().all(|component| *component == 0.0)) {
        let query = Datum::array(vector.iter().map(|component| Datum::Number((*component).into())));
        segments.push(Segment::new(best(&projection, index, query, count, &mut memory)?));
    }
    Ok(Box::new(DocumentCursor::new(projection, segments, memory)))
}

fn best(
    projection: &Projection,
    index: usize,
    query: Datum,
    count: usize,
    memory: &mut RowMemory,
) -> Result<Source> {
    let index = index_id(&projection.stored, &projection.table.indexes[index])?;
    let rows = projection.stored.estimate(Source::Primary(DatumRange::all())).map_err(access_error)?;
    let matches_max = count.min(u32::MAX as usize);
    memory.grow(matches_max.min(rows as usize).saturating_mul(MATCH_BYTES)).map_err(access_error)?;
    Ok(Source::Nearest(NearestOp { index, query, matches_max, filter: None, candidates: None }))
}

/// Returns two results for each match: its document and its score.
struct WithScores;

impl Program for WithScores {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(Self)
    }
}

impl RowMachine for WithScores {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> Result<Flow, ProgramError> {
        out.extend([
            row.to_datum(),
            row.index_value.and_then(|found| found.get("score")).unwrap_or(Datum::Null),
        ]);
        Ok(Flow::Continue)
    }

    fn finish(&mut self, _out: &mut Vec<Datum>) -> Result<(), ProgramError> {
        Ok(())
    }
}

struct ScoredCursor {
    projection: Arc<Projection>,
    stream: Option<Box<dyn ShardStream>>,
    rank: u32,
    _memory: RowMemory,
}

impl Cursor for ScoredCursor {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        let mut results = Vec::new();
        let horizon = self.projection.horizon()?;
        while let Some(stream) = self.stream.as_mut().filter(|_| results.is_empty()) {
            if !next_batch(stream.as_mut(), wanted.saturating_mul(2), &mut results)? {
                self.stream = None;
            }
            if horizon.is_some() {
                results = results
                    .chunks(2)
                    .filter(|found| !has_expired(&found[0], horizon))
                    .flatten()
                    .cloned()
                    .collect();
            }
        }
        let (matches, _) = results.as_chunks::<2>();
        for [document, score] in matches {
            self.rank += 1;
            // As in ReQL, a reader under row rules learns only the rank.
            let is_hidden = self.projection.stored.has_row_rules();
            let score = if is_hidden { Some(f64::from(self.rank).recip()) } else { score.as_number() };
            self.projection.push(document, score, sink);
        }
        Ok(matches.len())
    }
}
