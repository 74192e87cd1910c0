//! Scans through the column cache.
//!
//! A stream returns only values of ReQL. So the program keeps chunks of cached rows, and returns a number in place of each.

use std::collections::BTreeMap;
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
    chunks: Arc<Mutex<BTreeMap<u64, Chunk>>>,
}

/// Consecutive rows, by column.
#[derive(Default)]
pub(super) struct Chunk {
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

    /// Removes the chunk for which the stream has returned a number.
    pub(super) fn take(&self, number: f64) -> Chunk {
        self.chunks.lock().remove(&(number as u64)).unwrap_or_default()
    }
}

impl Chunk {
    /// Delivers up to `wanted` rows, and returns their number.
    pub(super) fn deliver(&mut self, wanted: usize, projection: &Projection, sink: &mut dyn Sink) -> usize {
        let rows = self.unread.start..self.unread.start + wanted.min(self.unread.len());
        for (position, (column, decoder)) in self.columns.iter().zip(projection.decoders()).enumerate() {
            column.deliver(rows.clone(), decoder, position, sink);
        }
        self.unread.start = rows.end;
        rows.len()
    }

    pub(super) fn has_ended(&self) -> bool {
        self.unread.is_empty()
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
            let mut chunks = self.chunks.lock();
            let number = chunks.last_key_value().map_or(0, |(last, _)| last + 1);
            chunks.insert(number, Chunk { columns, unread: 0..count });
            out.push(Datum::Number(number as f64));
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
