//! Consecutive rows in the form in which a program receives them from the column cache.

use photondb_base::inline_budget;
use photondb_datum::column::{Column, Tag};
use photondb_datum::{Datum, packed};
use photondb_storage::{LeafGroup, StorageError};

use super::FieldPath;
use crate::error::TableError;
use crate::function::{Flow, Row, RowMachine};
use crate::read::Budget;

/// Consecutive rows as columns. Their documents are only read on request.
pub struct ColumnBatch<'a> {
    /// The fields of the columns, which include those of [`Program::fields`](crate::Program::fields).
    pub fields: &'a [FieldPath],
    /// A column for each field.
    pub columns: &'a [Column<'a>],
    /// For each row, [`Tag::True`] if it belongs to the read, and otherwise [`Tag::False`].
    pub selection: Vec<Tag>,
    pub(super) group: &'a mut LeafGroup,
    /// The position of the first row in the group.
    pub(super) start: usize,
    pub(super) meter: &'a mut BatchMeter,
}

impl ColumnBatch<'_> {
    /// The document of a row.
    #[inline]
    pub fn row(&mut self, row: usize) -> Result<Row<'_>, TableError> {
        self.meter.documents += 1;
        read_row(self.group, self.start + row)
    }

    /// Whether the results so far fill the budget of the read. Then no further row may be processed.
    #[inline]
    pub fn is_full(&mut self, out: &[Datum]) -> bool {
        self.meter.is_full(out)
    }

    /// Implements [`RowMachine::batch`] without the columns.
    pub(crate) fn by_rows<M: RowMachine + ?Sized>(
        &mut self,
        machine: &mut M,
        out: &mut Vec<Datum>,
    ) -> Result<(usize, Flow), TableError> {
        for row in 0..self.selection.len() {
            if self.selection[row] == Tag::True {
                let flow = machine.row(self.row(row)?, out)?;
                if flow == Flow::Stop || self.is_full(out) {
                    return Ok((row + 1, flow));
                }
            }
        }
        Ok((self.selection.len(), Flow::Continue))
    }
}

/// The document at a position of a group. Fails for a stub of a shard.
#[inline]
pub(super) fn read_row(group: &mut LeafGroup, position: usize) -> Result<Row<'_>, TableError> {
    let value = group.resolved_value(position)?;
    inline_budget::before_row(value.bytes.len()).map_err(StorageError::from)?;
    Ok(Row { document: packed::view(value.bytes)?, storage: value.storage, index_value: None })
}

/// Counts the results and the documents of one batch of a stream.
pub(super) struct BatchMeter {
    left: Budget,
    /// Number of results that have been subtracted from the budget, or were there before.
    results: usize,
    pub(super) documents: usize,
}

impl BatchMeter {
    pub(super) fn new(budget: Budget, out: &[Datum]) -> Self {
        Self { left: Budget { rows_max: budget.rows_max.max(1), ..budget }, results: out.len(), documents: 0 }
    }

    #[inline]
    pub(super) fn is_full(&mut self, out: &[Datum]) -> bool {
        for result in &out[self.results..] {
            self.left.rows_max = self.left.rows_max.saturating_sub(1);
            self.left.bytes_max = self.left.bytes_max.saturating_sub(result.packed_bytes());
        }
        self.results = out.len();
        self.left.rows_max == 0 || self.left.bytes_max == 0
    }
}
