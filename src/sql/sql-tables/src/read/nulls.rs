//! Finds the rows that an index lacks because its only column is null.
//!
//! The counts of the table and of the index give their number. If there are any, a search of that column, which the column
//! cache keeps, ends at the last of them.

use photondb_base::IndexId;
use photondb_datum::column::Tag;
use photondb_datum::{Datum, DatumRef, FieldLookup};
use photondb_exec::StatementTable;
use photondb_sql_value::Result;
use photondb_table::{
    ColumnBatch, DatumRange, FieldPath, Flow, Program, ProgramError, Row, RowMachine, RowOrder, Source,
    TableError,
};

use crate::error::access_error;

/// So many cached values are searched in the time in which one row is read.
const SEARCHED_VALUES_PER_ROW: u64 = 2000;

pub(super) fn whole_index(index: IndexId) -> Source {
    Source::Index { index, ranges: vec![DatumRange::all()] }
}

/// The number of rows that an index lacks. `None` if there may be some under row rules, where counting would read them.
pub(super) fn omitted_rows(table: &StatementTable, index: IndexId) -> Result<Option<u64>> {
    if table.has_row_rules() {
        return Ok(table.is_index_complete(index).map_err(access_error)?.then_some(0));
    }
    let all = table.count(Source::Primary(DatumRange::all())).map_err(access_error)?;
    Ok(all.checked_sub(table.count(whole_index(index)).map_err(access_error)?))
}

/// How many rows could be read in the time that it takes to find those that an index lacks.
pub(super) fn estimate_omitted(table: &StatementTable, index: IndexId) -> Option<u64> {
    let all = table.estimate(Source::Primary(DatumRange::all())).ok()?;
    if table.has_row_rules() {
        return Some(if table.is_index_complete(index).ok()? { 0 } else { all });
    }
    let omitted = all.saturating_sub(table.estimate(whole_index(index)).ok()?);
    Some(if omitted == 0 { 0 } else { omitted + all / SEARCHED_VALUES_PER_ROW })
}

/// The program of a scan that returns the documents without a value in a field.
#[derive(Clone)]
pub(super) struct NullSearch {
    pub field: FieldLookup,
    /// At most so many are left.
    pub remaining: u64,
}

impl Program for NullSearch {
    fn start(&self) -> Box<dyn RowMachine> {
        Box::new(self.clone())
    }

    fn row_order(&self) -> RowOrder {
        RowOrder::Kept
    }

    fn fields(&self) -> Vec<FieldPath> {
        vec![vec![self.field.name().clone()]]
    }
}

impl RowMachine for NullSearch {
    fn row(&mut self, row: Row<'_>, out: &mut Vec<Datum>) -> Result<Flow, ProgramError> {
        let value = row.document.as_object().and_then(|object| self.field.of(object));
        if matches!(value, None | Some(DatumRef::Null)) {
            out.push(row.to_datum());
            self.remaining = self.remaining.saturating_sub(1);
        }
        Ok(if self.remaining == 0 { Flow::Stop } else { Flow::Continue })
    }

    fn batch(
        &mut self,
        batch: &mut ColumnBatch<'_>,
        out: &mut Vec<Datum>,
    ) -> Result<(usize, Flow), TableError> {
        let may_be_null = |tag: Tag| matches!(tag, Tag::Null | Tag::Missing | Tag::Unknown);
        let column = &batch.columns[0];
        if column.common_tag().is_none_or(may_be_null) {
            for (row, _) in column.tags().iter().enumerate().filter(|(_, tag)| may_be_null(**tag)) {
                let flow = self.row(batch.row(row)?, out)?;
                if flow == Flow::Stop || batch.is_full(out) {
                    return Ok((row + 1, flow));
                }
            }
        }
        Ok((batch.selection.len(), Flow::Continue))
    }

    fn finish(&mut self, _out: &mut Vec<Datum>) -> Result<(), ProgramError> {
        Ok(())
    }
}
