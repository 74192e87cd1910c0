//! Indexes of values in ReQL's order. [`index_walk`](super::index_walk) reads ranges of them, and
//! [`unique`](super::unique) refuses duplicates.

use photondb_datum::Datum;

use crate::error::RowError;
use crate::index_method::{IndexMethod, IndexValue};

/// The method of ordered indexes.
pub(crate) struct Ordered {
    /// Whether each element of an array has its own entry.
    pub(crate) multi: bool,
}

impl IndexMethod for Ordered {
    fn entries(&self, value: Datum, out: &mut Vec<IndexValue>) -> Result<(), RowError> {
        match value {
            // A repeated value has two entries, so the index returns the document twice.
            Datum::Array(items) if self.multi => out.extend(items.iter().map(IndexValue::Datum)),
            value => out.push(IndexValue::Datum(value)),
        }
        Ok(())
    }
}
