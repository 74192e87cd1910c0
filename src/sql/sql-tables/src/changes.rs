//! The changes of a table, for subscriptions.

use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;

use photondb_datum::Datum;
use photondb_exec::{Condition, DocumentField, FeedStream, FieldBound, NeededColumns, StatementTables};
use photondb_sql_exec::Row;
use photondb_sql_plan::{Comparison, Field, Table, TableColumn};
use photondb_sql_value::{Kind, Result, Value};
use photondb_table::DatumRange;

use crate::error::access_error;
use crate::read::{Projection, has_one_stored_form, is_stored_in_order, stored_bound, stored_key};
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

/// A comparison of a column with a constant.
pub struct ColumnBound {
    /// The position of the column in its table.
    pub column: usize,
    /// The column is its left side.
    pub comparison: Comparison,
    /// The constant.
    pub value: Value,
}

/// Converts documents to rows. It keeps no snapshot.
pub struct RowDecoder(Arc<Projection>);

impl RowDecoder {
    /// The fields of a document.
    pub fn row(&self, document: &Datum) -> Result<Row> {
        self.0.row(document)
    }
}

impl Tables {
    /// Reads some fields from the documents of a table.
    pub fn row_decoder(&self, table: &Arc<Table>, fields: &[Field]) -> Result<RowDecoder> {
        self.projection(table, fields).map(RowDecoder)
    }

    /// Follows some fields of a table. Nothing may be read through these tables. The feed may omit a document
    /// unless at least one bound of each of the `conditions` holds for it.
    pub fn subscribe(
        &self,
        table: &Arc<Table>,
        fields: &[Field],
        conditions: &[Vec<ColumnBound>],
        mut needed: NeededColumns,
        includes_flushes: bool,
    ) -> Result<TableChanges> {
        let mut stored = Vec::new();
        for bounds in conditions {
            let Some(condition) = stored_condition(table, bounds) else { continue };
            stored.push(condition);

            // Without these columns, the reader would never get another change.
            if let NeededColumns::Named(names) = &mut needed {
                names.extend(bounds.iter().map(|bound| table.columns[bound.column].name.as_str().into()));
                names.dedup();
            }
        }

        let decoder = self.row_decoder(table, fields)?;
        let (feed, before) =
            self.stored(table)?.subscribe(stored, needed, includes_flushes).map_err(access_error)?;
        Ok(TableChanges { feed, decoder, before })
    }
}

/// A condition that holds for the documents of all rows for which one of some bounds does, if there is one.
fn stored_condition(table: &Table, bounds: &[ColumnBound]) -> Option<Condition> {
    let mut condition = Vec::new();
    for bound in bounds {
        let column = &table.columns[bound.column];
        let field = DocumentField::Value(vec![column.name.as_str().into()]);
        condition.extend(
            stored_ranges(column, bound)?.into_iter().map(|range| FieldBound { field: field.clone(), range }),
        );
    }
    Some(condition)
}

fn stored_ranges(column: &TableColumn, bound: &ColumnBound) -> Option<Vec<DatumRange>> {
    // The documents of an inferred column can have values of any type.
    if column.is_inferred || !has_one_stored_form(column) {
        return None;
    }

    let value = &bound.value;
    let (lower, upper) = match bound.comparison {
        Comparison::Equal => {
            return Some(stored_key(value, column).map(DatumRange::point).into_iter().collect());
        }
        _ if !is_stored_in_order(column) || column.ty.kind == Kind::Enum => return None,
        Comparison::Less => (Unbounded, Excluded(value)),
        Comparison::LessOrEqual => (Unbounded, Included(value)),
        Comparison::Greater => (Excluded(value), Unbounded),
        Comparison::GreaterOrEqual => (Included(value), Unbounded),
        Comparison::NotEqual | Comparison::Distinct | Comparison::NotDistinct => return None,
    };
    let range = DatumRange::new(stored_bound(lower, column), stored_bound(upper, column));
    if column.ty.kind != Kind::Int8 {
        return Some(vec![range]);
    }

    // Integers that no float can hold are stored as strings, which sort after all numbers, whatever their sign.
    stored_key(value, column)?.as_number()?;
    let strings = DatumRange::new(Excluded(Datum::Number(f64::MAX)), Unbounded);
    Some(if matches!(upper, Unbounded) { vec![range] } else { vec![range, strings] })
}
