//! Reading documents and single fields from the decoded columns of a row group.

use bytes::Bytes;
use photondb_datum::column::{Column, ColumnBuilder, Tag};
use photondb_datum::packed::{self, Writer};
use photondb_datum::{Datum, DatumRef, FieldLookup, Text};

use super::cells::Cells;
use super::footer::Footer;
use super::kind::{Kind, Value, parse_json};
use super::schema::Schema;
use crate::error::FileError;

/// Some columns of a row group. Its rows count from 0.
pub(crate) struct RowGroup<'a> {
    schema: &'a Schema,
    columns: Vec<Option<&'a Cells>>,
}

impl<'a> RowGroup<'a> {
    pub(crate) fn new(schema: &'a Schema, columns: Vec<Option<&'a Cells>>) -> Self {
        Self { schema, columns }
    }

    /// The packed document of a row. Needs all columns.
    pub(crate) fn document(&self, row: usize, writer: &mut Writer) -> Result<Bytes, FileError> {
        if let Some(document) = self.packed(row) {
            return Ok(Bytes::copy_from_slice(document));
        }
        writer.clear();
        writer.begin_object();
        for (column, field) in self.schema.fields.iter().enumerate() {
            if let Some(value) = self.value(column, row)? {
                writer.key(&field.name);
                value.write(writer);
            }
        }
        if let Some(rest) = self.rest(row)? {
            // Of two values with the same name, the later one is kept.
            for (name, value) in rest.view().as_object().ok_or(FileError::Format)?.iter() {
                writer.key_bytes(name);
                writer.value(value);
            }
        }
        writer.end_object_as_is();
        Ok(packed::encode(&writer.take_datum().map_err(|_| FileError::Format)?))
    }

    fn packed(&self, row: usize) -> Option<&'a [u8]> {
        self.columns[self.schema.packed_column()]?.bytes(row)
    }

    fn rest(&self, row: usize) -> Result<Option<Datum>, FileError> {
        let text = self.columns[self.schema.rest_column()].and_then(|cells| cells.bytes(row));
        text.map(|text| parse_json(text).ok_or(FileError::Format)).transpose()
    }

    /// The value of a field according to its column alone.
    fn value(&self, column: usize, row: usize) -> Result<Option<Value<'a>>, FileError> {
        let field = &self.schema.fields[column];
        match self.columns[column].ok_or(FileError::Format)?.get(row) {
            Some(cell) => field.kind.decode(cell).map(Some).ok_or(FileError::Format),
            None => Ok(field.is_always_present.then_some(Value::Borrowed(DatumRef::Null))),
        }
    }
}

/// Collects the values of one field, without rebuilding documents.
pub(crate) struct FieldReader {
    path: Vec<FieldLookup>,
    /// The column of the first name of the path.
    column: Option<usize>,
    builder: ColumnBuilder,
}

impl FieldReader {
    pub(crate) fn new(footer: &Footer, path: &[Text], rows: usize) -> Self {
        Self {
            path: path.iter().cloned().map(FieldLookup::new).collect(),
            column: path
                .first()
                .and_then(|name| footer.schema().fields.iter().position(|field| field.name == name.as_str())),
            builder: ColumnBuilder::new(rows),
        }
    }

    /// The columns of a row group that it needs.
    pub(crate) fn columns(&self, footer: &Footer, group: usize) -> Vec<usize> {
        let schema = footer.schema();
        match self.column {
            Some(column) if footer.is_complete(group, column) => vec![column],
            column => column.into_iter().chain([schema.rest_column(), schema.packed_column()]).collect(),
        }
    }

    pub(crate) fn read(
        &mut self,
        group: &RowGroup<'_>,
        rows: impl Iterator<Item = usize>,
    ) -> Result<(), FileError> {
        // A cell that is neither null nor JSON is exact, apart from the zone of a time, which a column does not keep.
        let typed = self
            .column
            .and_then(|column| Some((group.schema.fields[column].kind, group.columns[column]?)))
            .filter(|(kind, _)| *kind != Kind::Json && self.path.len() == 1);
        for row in rows {
            match typed
                .filter(|_| group.packed(row).is_none())
                .and_then(|(kind, cells)| kind.decode(cells.get(row)?))
            {
                Some(Value::Borrowed(DatumRef::Number(number))) => self.builder.push_number(number),
                Some(value) => self.push(&value),
                None => self.read_any(group, row)?,
            }
        }
        Ok(())
    }

    pub(crate) fn finish(self) -> Column<'static> {
        self.builder.finish()
    }

    fn read_any(&mut self, group: &RowGroup<'_>, row: usize) -> Result<(), FileError> {
        if let Some(document) = group.packed(row) {
            self.builder.push_field(packed::view(document).map_err(|_| FileError::Format)?, &self.path);
        } else if self.path.is_empty() {
            self.builder.push_tag(Tag::Other);
        } else if let Some(value) = group.rest(row)?.and_then(|rest| rest.get(self.path[0].name())) {
            self.push(&Value::Owned(value));
        } else if let Some(value) = self.column.map(|column| group.value(column, row)).transpose()?.flatten()
        {
            self.push(&value);
        } else {
            self.builder.push_tag(Tag::Missing);
        }
        Ok(())
    }

    /// Appends a row, given the value for the first name of the path.
    #[inline]
    fn push(&mut self, value: &Value<'_>) {
        match (value, &self.path[1..]) {
            (Value::Time(seconds), []) => self.builder.push_time(*seconds),
            (Value::Time(_), _) => self.builder.push_tag(Tag::Unknown),
            (Value::Borrowed(value), below) => self.builder.push_field(*value, below),
            (Value::Owned(value), below) => self.builder.push_field(value.view(), below),
        }
    }
}
