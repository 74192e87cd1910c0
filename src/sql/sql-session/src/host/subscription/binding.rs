//! The query of a subscription for the columns that its table has.

use std::sync::Arc;

use photondb_catalog::Table as StoredTable;
use photondb_datum::{Datum, Text};
use photondb_sql_tables::RowDecoder;
use photondb_sql_value::budget::Reservation;
use photondb_table::Column;

use super::pipeline::Pipeline;
use crate::text::ObjectWriter;

/// Converts documents to rows.
pub(super) struct Binding {
    /// The declared columns for which it was made.
    pub(super) columns: Vec<Column>,
    pub(super) decoder: RowDecoder,
    pub(super) pipeline: Pipeline,
    pub(super) writer: Arc<ObjectWriter>,
    /// Counts the pipeline and the parameters.
    pub(super) _memory: Reservation,
}

/// The newest binding, and the one before for changes that have waited since.
#[derive(Clone)]
pub(super) struct Bindings {
    pub(super) current: Arc<Binding>,
    pub(super) former: Option<Arc<Binding>>,
    /// The version of the catalog in which the current one was last found to hold.
    pub(super) catalog_version: u64,
}

impl Binding {
    pub(super) fn holds_for(&self, table: &StoredTable) -> bool {
        names(&self.columns).eq(names(&table.declarations().columns))
    }

    /// Whether a document is from before the change from its columns to some newer ones.
    pub(super) fn is_for(&self, document: &Datum, newer: &Self) -> bool {
        let is_in = |columns: &[Column], column: &Column| names(columns).any(|name| *name == column.name);
        let is_present = |column: &Column| document.get(&column.name).is_some();
        let mut added = newer.columns.iter().filter(|column| !is_in(&self.columns, column));
        let mut removed = self.columns.iter().filter(|column| !is_in(&newer.columns, column));
        !added.clone().any(is_present)
            && (removed.any(is_present) || added.any(|column| column.default.is_some()))
    }
}

fn names(columns: &[Column]) -> impl Iterator<Item = &Text> {
    columns.iter().map(|column| &column.name)
}
