//! The fields that a statement reads from the documents of a table.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use photondb_base::TableId;
use photondb_datum::{Datum, DatumRef, packed};
use photondb_exec::StatementTable;
use photondb_sql_exec::{Cursor, Row, Sink};
use photondb_sql_plan::{DELETED_COLUMN, Field, Table, TableColumn};
use photondb_sql_value::{Error, Kind, Result, Value};
use photondb_table::{updated_seconds, written_digits};

use super::decoder::Decoder;
use crate::error::access_error;
use crate::sample::Misfit;

/// Extracts some fields from documents.
pub(crate) struct Projection {
    pub(super) table: Arc<Table>,
    pub(super) stored: StatementTable,
    /// Each field, with a decoder if it is a stored column or the document.
    fields: Vec<(Field, Option<Decoder>)>,
    keeps_digits: bool,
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
        let fields: Vec<_> = fields.iter().map(with_decoder).collect();
        let keeps_digits =
            fields.iter().any(|(_, decoder)| decoder.as_ref().is_some_and(Decoder::keeps_digits));
        Self { fields, keeps_digits, table, stored, horizon: OnceLock::new() }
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

    /// The fields of a document as a row. Fails if one does not fit its column.
    pub(crate) fn row(&self, document: &Datum) -> Result<Row> {
        let mut sink = RowSink(Vec::with_capacity(self.fields.len()));
        self.push(document, None, &mut sink);
        self.check_fit().map(|()| sink.0)
    }

    pub(super) fn push(&self, document: &Datum, score: Option<f64>, sink: &mut dyn Sink) {
        let object = document.view().as_object();
        let digits = if self.keeps_digits { written_digits(document.view()) } else { None };
        let spellings = digits.as_ref().and_then(|digits| digits.view().as_object());
        for (column, field) in self.fields.iter().enumerate() {
            match field {
                (Field::Document, Some(decoder)) => sink.push(column, decoder.convert(document.view())),
                (_, Some(decoder)) => {
                    let spelling = match spellings {
                        Some(all) if decoder.keeps_digits() => decoder.field.of(all),
                        _ => None,
                    };
                    let value = spelling.or_else(|| object.and_then(|object| decoder.field.of(object)));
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

    fn check_fit(&self) -> Result<()> {
        self.decoders().try_for_each(|decoder| decoder.check_fit(&self.table.name))
    }

    pub(crate) fn misfits(&self) -> impl Iterator<Item = (TableId, Misfit)> {
        self.decoders().filter_map(|decoder| {
            let misfit = Misfit { field: decoder.field.name().clone(), kind: decoder.misfit()? };
            Some((TableId(self.table.id), misfit))
        })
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
