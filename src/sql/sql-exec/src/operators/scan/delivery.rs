//! Turns cursors into chunks.

use std::sync::Arc;

use photondb_sql_value::{Result, Value};
use smallvec::SmallVec;

use crate::Row;
use crate::columnar::{Batch, Builder, Layout};
use crate::node::JoinKeys;
use crate::reader::{Cursor, Sink};
use crate::stream::{Chunk, Source};

/// The first batch of a scan has room for so many rows, and later ones for as many as the previous one had.
const FIRST_CAPACITY: usize = 16;

/// Reads a cursor in batches.
pub(super) struct BatchReader {
    cursor: Box<dyn Cursor>,
    layouts: Vec<Layout>,
    /// The keys of joins that columns must be among, by the position of the column.
    tests: Vec<(usize, Arc<JoinKeys>)>,
    capacity: usize,
}

impl BatchReader {
    pub fn new(cursor: Box<dyn Cursor>, layouts: Vec<Layout>, tests: Vec<(usize, Arc<JoinKeys>)>) -> Self {
        Self { cursor, layouts, tests, capacity: FIRST_CAPACITY }
    }

    /// The next batch, which may be empty.
    pub fn next(&mut self, wanted: usize) -> Result<Option<Batch>> {
        let mut builders: Vec<_> =
            self.layouts.iter().map(|layout| Builder::new(*layout, self.capacity)).collect();
        let len = self.cursor.read(wanted, &mut builders)?;
        if len == 0 {
            return Ok(None);
        }
        self.capacity = len;
        let mut batch =
            Batch { vectors: builders.into_iter().map(Builder::finish).collect::<Result<_>>()?, len };
        for (position, keys) in &self.tests {
            if let Some(mask) = keys.contains(&batch.vectors[*position]) {
                batch = batch.filter(&mask)?;
            }
        }
        Ok(Some(batch))
    }

    pub fn into_source(mut self, rows_min: usize) -> Source {
        Box::new(move |wanted| Ok(self.next(wanted.max(rows_min))?.map(Chunk::Batch)))
    }
}

pub(super) fn read_rows(mut cursor: Box<dyn Cursor>, width: usize) -> Source {
    Box::new(move |wanted| {
        let mut sink = RowSink { rows: Vec::new(), lengths: SmallVec::from_elem(0, width) };
        let count = cursor.read(wanted, &mut sink)?;
        sink.rows.resize_with(count, || vec![Value::Null; width]);
        Ok((count > 0).then_some(Chunk::Rows(sink.rows)))
    })
}

struct RowSink {
    rows: Vec<Row>,
    /// How many values each column has.
    lengths: SmallVec<[usize; 16]>,
}

impl Sink for RowSink {
    fn push(&mut self, column: usize, value: Value) {
        let row = self.lengths[column];
        if row == self.rows.len() {
            self.rows.push(vec![Value::Null; self.lengths.len()]);
        }
        self.rows[row][column] = value;
        self.lengths[column] += 1;
    }
}
