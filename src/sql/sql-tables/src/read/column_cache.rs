//! Scans through the column cache.
//!
//! A stream returns only values of ReQL. So the program puts cached rows into a queue, and returns a null in their place.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use parking_lot::Mutex;
use photondb_datum::column::{Column, Tag};
use photondb_datum::{Datum, DatumRef};
use photondb_sql_exec::Sink;
use photondb_sql_value::Value;
use photondb_table::{
    ColumnBatch, FieldPath, Flow, Program, ProgramError, Row, RowMachine, RowOrder, TableError,
};

use super::Projection;
use super::decoder::Decoder;

/// The program of a scan whose fields can all be cached.
#[derive(Clone)]
pub(super) struct CachedScan {
    projection: Arc<Projection>,
    chunks: Arc<Mutex<VecDeque<Chunk>>>,
}

/// Consecutive rows, by column.
struct Chunk {
    columns: Vec<ChunkColumn>,
    unread: Range<usize>,
}

struct ChunkColumn {
    tags: Vec<Tag>,
    payloads: Vec<f64>,
    strings: String,
    /// Where the string of each code is.
    spans: Vec<Range<usize>>,
}

impl CachedScan {
    pub(super) fn new(projection: Arc<Projection>) -> Self {
        Self { projection, chunks: Arc::default() }
    }

    /// Delivers up to `wanted` rows of the first chunk. Returns their number, and whether the chunk has ended.
    pub(super) fn deliver(&self, wanted: usize, sink: &mut dyn Sink) -> (usize, bool) {
        let mut chunks = self.chunks.lock();
        let Some(chunk) = chunks.front_mut() else { return (0, true) };
        let count = wanted.min(chunk.unread.len());
        let rows = chunk.unread.start..chunk.unread.start + count;
        for (position, (column, decoder)) in chunk.columns.iter().zip(self.projection.decoders()).enumerate()
        {
            column.deliver(rows.clone(), decoder, position, sink);
        }
        chunk.unread.start = rows.end;
        let has_ended = chunk.unread.is_empty();
        if has_ended {
            chunks.pop_front();
        }
        (count, has_ended)
    }
}

impl ChunkColumn {
    /// `None` if the cache lacks a value, such as a long string.
    fn copy(column: &Column<'_>) -> Option<Self> {
        let mut strings = String::new();
        let mut spans = vec![0..0; column.code_count()];
        if !matches!(column.common_tag(), Some(Tag::Number | Tag::Time)) {
            for (row, (tag, payload)) in column.tags().iter().zip(column.payloads()).enumerate() {
                let code = payload.to_bits() as usize;
                match tag {
                    Tag::Other | Tag::Unknown => return None,
                    Tag::String if spans[code].is_empty() => {
                        let start = strings.len();
                        strings.push_str(column.value(row)?.as_str()?);
                        spans[code] = start..strings.len();
                    }
                    _ => {}
                }
            }
        }
        Some(Self { tags: column.tags().to_vec(), payloads: column.payloads().to_vec(), strings, spans })
    }

    fn deliver(&self, rows: Range<usize>, decoder: &Decoder, column: usize, sink: &mut dyn Sink) {
        for (tag, payload) in self.tags[rows.clone()].iter().zip(&self.payloads[rows]) {
            match tag {
                Tag::Number => decoder.push_number(*payload, column, sink),
                Tag::Time => decoder.push_time(*payload, column, sink),
                Tag::String => {
                    let span = self.spans[payload.to_bits() as usize].clone();
                    decoder.push_text(&self.strings[span], column, sink);
                }
                Tag::False | Tag::True => decoder.push(DatumRef::Bool(*tag == Tag::True), column, sink),
                Tag::Null | Tag::Missing | Tag::Other | Tag::Unknown => sink.push(column, Value::Null),
            }
        }
    }
}

impl Program for CachedScan {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(self.clone())
    }

    fn row_order(&self) -> RowOrder {
        RowOrder::Kept
    }

    fn fields(&self) -> Vec<FieldPath> {
        self.projection.decoders().map(|decoder| vec![decoder.field.name().clone()]).collect()
    }
}

impl RowMachine for CachedScan {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> Result<Flow, ProgramError> {
        out.push(row.to_datum());
        Ok(Flow::Continue)
    }

    /// All rows are selected, because the program only scans ranges of primary keys.
    fn batch(
        &mut self,
        batch: &mut ColumnBatch<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<(usize, Flow), TableError> {
        let count = batch.selection.len();
        if let Some(columns) = batch.columns.iter().map(ChunkColumn::copy).collect() {
            self.chunks.lock().push_back(Chunk { columns, unread: 0..count });
            out.push(Datum::Null);
            return Ok((count, Flow::Continue));
        }
        for row in 0..count {
            out.push(batch.row(row)?.to_datum());
            if batch.is_full(out) {
                return Ok((row + 1, Flow::Continue));
            }
        }
        Ok((count, Flow::Continue))
    }

    fn finish(&mut self, _out: &mut Vec<Datum>) -> Result<(), ProgramError> {
        Ok(())
    }
}
