//! Rows that are kept column by column.

use arrow::array::{ArrayRef, BooleanArray};
use arrow::compute::FilterBuilder;
use photondb_sql_plan::Column;
use photondb_sql_value::Result;

use super::{Builder, Layout, Vector};
use crate::Row;
use crate::fusion::from_engine;

/// Vectors of one length. There may be rows without columns.
#[derive(Clone)]
pub(crate) struct Batch {
    pub vectors: Vec<Vector>,
    pub len: usize,
}

impl Batch {
    pub fn from_rows(columns: &[Column], rows: &[Row]) -> Result<Self> {
        let vectors = columns.iter().enumerate().map(|(position, column)| {
            let mut builder = Builder::new(Layout::new(column.ty), rows.len());
            rows.iter().for_each(|row| builder.push(&row[position]));
            builder.finish()
        });
        Ok(Self { vectors: vectors.collect::<Result<_>>()?, len: rows.len() })
    }

    /// Wraps the first arrays, as many as there are layouts.
    pub fn from_arrays(layouts: &[Layout], arrays: &[ArrayRef], len: usize) -> Self {
        Self {
            vectors: layouts.iter().zip(arrays).map(|(layout, array)| Vector::new(*layout, array)).collect(),
            len,
        }
    }

    pub fn to_arrays(&self) -> Vec<ArrayRef> {
        self.vectors.iter().map(Vector::to_array).collect()
    }

    pub fn row(&self, position: usize) -> Result<Row> {
        let mut row = Vec::with_capacity(self.vectors.len());
        for vector in &self.vectors {
            row.push(vector.value(position)?);
        }
        Ok(row)
    }

    pub fn slice(&self, start: usize, len: usize) -> Self {
        let vectors = self
            .vectors
            .iter()
            .map(|vector| Vector::new(vector.layout(), &vector.as_array().slice(start, len)));
        Self { vectors: vectors.collect(), len }
    }

    /// The rows for which a mask is true.
    pub fn filter(self, mask: &BooleanArray) -> Result<Self> {
        if mask.true_count() == self.len {
            return Ok(self);
        }
        let predicate = FilterBuilder::new(mask).optimize().build();
        let filter = |vector: &Vector| {
            Ok(Vector::new(vector.layout(), &predicate.filter(vector.as_array()).map_err(from_engine)?))
        };
        Ok(Self { vectors: self.vectors.iter().map(filter).collect::<Result<_>>()?, len: predicate.count() })
    }

    /// Prepares the rows for being kept.
    pub fn compacted(&self) -> Self {
        Self { vectors: self.vectors.iter().map(Vector::compacted).collect(), len: self.len }
    }

    /// The memory of a copy in which no values share their bytes.
    pub fn expanded_bytes(&self) -> usize {
        self.vectors.iter().map(Vector::expanded_bytes).sum()
    }
}
