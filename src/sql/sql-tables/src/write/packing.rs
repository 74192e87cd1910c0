//! Packs the rows of a large insert without building their objects first.

use bytes::BytesMut;
use photondb_datum::packed::Writer;
use photondb_datum::{Datum, Text};
use photondb_exec::StatementTable;
use photondb_sql_exec::Row;
use photondb_sql_value::budget::{check_room, collect};
use photondb_sql_value::{Error, Kind, Result, Type, Value, stored};

use super::assignments::Slot;

/// Documents share buffers of this size.
const CHUNK_BYTES: usize = 16 << 10;

/// The fields of the new documents, in the order of their names.
pub(super) struct RowPacker<'a> {
    /// Each with the position and the type of its value, unless that is always null.
    fields: Vec<(&'a Text, Option<(usize, Type)>)>,
}

impl<'a> RowPacker<'a> {
    /// `None` if row rules or inferred types have a say, or if a declared key is missing.
    pub(super) fn new(table: &'a StatementTable, slots: &'a [Slot]) -> Option<Self> {
        let given = slots.iter().enumerate().map(|(position, slot)| match slot {
            Slot::Column(name, ty) => Some((name, Some((position, *ty)))),
            _ => None,
        });
        let mut fields: Vec<_> = given.collect::<Option<_>>()?;
        let columns = table.config().declarations().columns.iter();
        fields.extend(columns.filter(|column| column.default.is_none()).map(|column| (&column.name, None)));
        fields.sort_by_key(|(name, _)| *name);
        fields.dedup_by_key(|(name, _)| *name);
        let lacks_key = fields.contains(&(&table.config().primary_key, None));
        (!lacks_key && !table.has_row_rules()).then_some(Self { fields })
    }

    /// Documents that still lack generated keys, and the columns that have defaults.
    pub(super) fn pack(&self, rows: &[Row]) -> Result<Vec<Datum>> {
        let mut writer = Writer::new();
        let mut chunk = BytesMut::new();
        let document = |row: &Row| {
            self.write(row, &mut writer)?;
            if chunk.capacity() < writer.packed_bytes() {
                chunk = BytesMut::with_capacity(CHUNK_BYTES.max(writer.packed_bytes()));
            }
            writer.take_datum_into(&mut chunk).map_err(|error| Error::internal(error.to_string()))
        };
        collect(rows.iter().map(document), Datum::memory_bytes)
    }

    fn write(&self, row: &[Value], writer: &mut Writer) -> Result<()> {
        writer.begin_object();
        for (name, source) in &self.fields {
            writer.key(name);
            match source.map(|(position, ty)| (&row[position], ty)) {
                None => writer.null(),
                Some((Value::Text(text), ty)) if ty.kind != Kind::Json => writer.string(text),
                Some((value, ty)) => writer.value(stored::to_datum(value, ty)?.view()),
            }
            if writer.packed_bytes() > CHUNK_BYTES {
                check_room(writer.packed_bytes())?;
            }
        }
        writer.end_object_as_is();
        Ok(())
    }
}
