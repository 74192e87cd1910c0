//! Keeps a change of `table_config` from deleting files whose values stay in the rows.

use photondb_catalog::{State, Table};
use photondb_reql::ReqlError;
use photondb_table::{Column, DatumRange, Declarations, ReadOp, Source};

use super::table_columns::{ColumnChange, DROPPED_COLUMNS};
use super::{Sources, refused};

/// Fails if a column with files would lose its type, unless it is dropped with its values.
pub(super) fn check_files_stay(
    sources: &Sources,
    state: &State,
    table: &Table,
    given: &Declarations,
    change: Option<&ColumnChange>,
) -> Result<(), ReqlError> {
    let deleted_rows = state.deleted_rows_of(table).into_iter().map(|deleted| &**deleted);
    for table in [table].into_iter().chain(deleted_rows) {
        for index in &table.file_indexes {
            let name = &index.field;
            let keeps_type = given.column(name).is_some_and(Column::holds_files);
            let is_dropped = change.is_some_and(|change| change.dropped.contains(name));
            if keeps_type || is_dropped || table.declarations().column(name).is_none() {
                continue;
            }

            let entries = Source::Index { index: index.id, ranges: vec![DatumRange::all()] };
            let count = sources.shards.count(&ReadOp::new(table.id, entries));
            if count.map_err(|error| refused(&error.into()))? > 0 {
                return Err(ReqlError::op_failed(format!(
                    "Column `{name}` has files, which only a column of files keeps. To delete them, set its values to null \
                     first, or name it in `{DROPPED_COLUMNS}`."
                )));
            }
        }
    }
    Ok(())
}
