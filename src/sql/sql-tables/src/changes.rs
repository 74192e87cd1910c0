//! The changes of a table, for subscriptions.

use std::sync::Arc;

use photondb_datum::Datum;
use photondb_exec::{FeedStream, NeededColumns, StatementTables};
use photondb_sql_exec::Row;
use photondb_sql_plan::{Field, Table};
use photondb_sql_value::{Result, Value};

use crate::error::access_error;
use crate::read::{Projection, has_one_stored_form, stored_key};
use crate::tables::Tables;

/// The changes of a table after a snapshot.
pub struct TableChanges {
    /// The changed documents.
    pub feed: Box<dyn FeedStream>,
    /// Converts them to rows.
    pub decoder: RowDecoder,
    /// The tables in the snapshot.
    pub before: StatementTables,
}

/// Converts documents to rows. It keeps no snapshot.
pub struct RowDecoder(Arc<Projection>);

impl RowDecoder {
    /// The fields of a document.
    pub fn row(&self, document: &Datum) -> Row {
        self.0.row(document)
    }
}

impl Tables {
    /// Reads some fields from the documents of a table.
    pub fn row_decoder(&self, table: &Arc<Table>, fields: &[Field]) -> Result<RowDecoder> {
        self.projection(table, fields).map(RowDecoder)
    }

    /// Follows some fields of a table. Nothing may be read through these tables. `equalities` are positions of columns,
    /// each with the values that it must have; the feed may omit other documents.
    pub fn subscribe(
        &self,
        table: &Arc<Table>,
        fields: &[Field],
        equalities: &[(usize, Vec<Value>)],
        needed: NeededColumns,
        includes_flushes: bool,
    ) -> Result<TableChanges> {
        let select = |(position, values): &(usize, Vec<Value>)| {
            let column = Some(&table.columns[*position])
                .filter(|column| has_one_stored_form(column) && !column.is_inferred)?;
            let keys: Vec<_> = values.iter().filter_map(|value| stored_key(value, column)).collect();
            let is_plain = |key: &Datum| matches!(key, Datum::String(_) | Datum::Number(_));
            keys.iter().all(is_plain).then(|| (column.name.as_str().into(), keys))
        };
        let decoder = self.row_decoder(table, fields)?;
        let selected = equalities.iter().find_map(select);
        let (feed, before) =
            self.stored(table)?.subscribe(selected, needed, includes_flushes).map_err(access_error)?;
        Ok(TableChanges { feed, decoder, before })
    }
}
