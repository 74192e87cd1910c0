//! The fields that a statement reads from the documents of a table.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use photondb_base::TableId;
use photondb_datum::{Datum, DatumRef, Text, packed};
use photondb_exec::StatementTable;
use photondb_sql_exec::{Cursor, Row, Sink};
use photondb_sql_plan::{DELETED_COLUMN, Field, Table, TableColumn};
use photondb_sql_value::{Error, Kind, Result, Value};
use photondb_table::updated_seconds;

use super::decoder::Decoder;
use crate::error::access_error;

/// Extracts some fields from documents.
pub(crate) struct Projection {
    pub(super) table: Arc<Table>,
    pub(super) stored: StatementTable,
    /// Each field, with a decoder if it is a stored column or the document.
    fields: Vec<(Field, Option<Decoder>)>,
    horizon: OnceLock<Option<f64>>,
}

/// Fails instead of delivering null for a value that does not fit its column.
pub(crate) struct ExactCursor(pub(crate) Box<dyn Cursor>, pub(crate) Arc<Projection>);

impl Cursor for ExactCursor {
    fn read(&mut self, wanted: usize, sink: &mut dyn Sink) -> Result<usize> {
        let count = self.0.read(wanted, sink)?;
        self.1.check_fit().map(|()| count)
    }
}

/// Collects the values of one row.
struct RowSink(Row);

impl Sink for RowSink {
    fn push(&mut self, _column: usize, value: Value) {
        self.0.push(value);
    }
}

impl Projection {
    pub(crate) fn new(table: Arc<Table>, stored: StatementTable, fields: &[Field]) -> Self {
        let with_decoder = |field: &Field| match field {
            Field::Column(position)
                if table.keeps_deleted_rows() && table.columns[*position].name == DELETED_COLUMN =>
            {
                (*field, None)
            }
            Field::Column(position) => (*field, Some(Decoder::new(&table.columns[*position]))),
            Field::Document => {
                let column =
                    TableColumn { name: "_doc".into(), ty: Kind::Jsonb.into(), ..TableColumn::default() };
                (*field, Some(Decoder::new(&column)))
            }
            Field::Key | Field::Score => (*field, None),
        };
        Self { fields: fields.iter().map(with_decoder).collect(), table, stored, horizon: OnceLock::new() }
    }

    pub(crate) fn is_for(&self, table: &Arc<Table>, fields: &[Field]) -> bool {
        Arc::ptr_eq(&self.table, table) && self.fields.iter().map(|(field, _)| field).eq(fields)
    }

    /// The `_updated` up to which rows only wait for their deletion, in seconds.
    pub(crate) fn horizon(&self) -> Result<Option<f64>> {
        if let Some(known) = self.horizon.get() {
            return Ok(*known);
        }
        let horizon = self.stored.horizon().map_err(access_error)?;
        Ok(*self.horizon.get_or_init(|| horizon))
    }

    /// The fields of a document as a row.
    pub(crate) fn row(&self, document: &Datum) -> Row {
        let mut sink = RowSink(Vec::with_capacity(self.fields.len()));
        self.push(document, None, &mut sink);
        sink.0
    }

    pub(super) fn push(&self, document: &Datum, score: Option<f64>, sink: &mut dyn Sink) {
        let object = document.view().as_object();
        for (column, field) in self.fields.iter().enumerate() {
            match field {
                (Field::Document, Some(decoder)) => sink.push(column, decoder.convert(document.view())),
                (_, Some(decoder)) => {
                    let value = object.and_then(|object| decoder.field.of(object));
                    decoder.push(value.unwrap_or(DatumRef::Null), column, sink);
                }
                (Field::Column(_), None) => {
                    sink.push(column, Value::Bool(self.stored.config().holds_deleted_rows()))
                }
                (Field::Key, _) => {
                    let key = document.get(&self.stored.config().primary_key).unwrap_or(Datum::Null);
                    sink.push(column, Value::Bytes(packed::encode(&key).as_ref().into()));
                }
                _ => sink.push(column, score.map_or(Value::Null, Value::Float)),
            }
        }
    }

    pub(super) fn decoders(&self) -> impl Iterator<Item = &Decoder> {
        self.fields.iter().filter_map(|(_, decoder)| decoder.as_ref())
    }

    /// Whether the column cache can provide all fields.
    pub(super) fn is_cacheable(&self) -> bool {
        !self.stored.has_row_rules()
            && self.stored.expired_until().is_none()
            && self.decoders().filter(|decoder| decoder.is_cacheable()).count() == self.fields.len()
    }

    /// The fields of a document from which a write computes something.
    pub(crate) fn exact_row(&self, document: &Datum) -> Result<Row> {
        let row = self.row(document);
        self.check_fit().map(|()| row)
    }

    fn check_fit(&self) -> Result<()> {
        self.decoders().try_for_each(|decoder| decoder.check_fit(&self.table.name))
    }

    pub(crate) fn fractional_fields(&self) -> impl Iterator<Item = (TableId, Text)> {
        self.decoders()
            .filter(|decoder| decoder.has_fraction())
            .map(|decoder| (TableId(self.table.id), decoder.field.name().clone()))
    }

    pub(crate) fn take_warnings(&self) -> impl Iterator<Item = String> {
        self.decoders().filter_map(|decoder| decoder.take_warning(&self.table.name))
    }
}

/// The primary key in a value of [`Field::Key`].
pub(crate) fn decode_key(value: &Value) -> Result<Datum> {
    let Value::Bytes(bytes) = value else { return Err(Error::internal("a row to write has no key")) };
    packed::decode(Bytes::copy_from_slice(bytes)).map_err(|error| Error::internal(error.to_string()))
}

/// Whether the `_updated` of a document is not after a [horizon](Projection::horizon).
#[inline]
pub(crate) fn has_expired(document: &Datum, horizon: Option<f64>) -> bool {
    horizon.is_some_and(|horizon| updated_seconds(document).is_some_and(|updated| updated <= horizon))
}
