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
    fields: Vec<(&'a Text, Source)>,
}

/// Where the value of a field comes from.
#[derive(Clone, Copy, PartialEq)]
enum Source {
    /// A position in the row, with its type.
    Given(usize, Type),
    /// The same for [`Slot::Digits`].
    Digits(usize, Type),
    Null,
    GeneratedKey,
}

impl<'a> RowPacker<'a> {
    /// `None` if row rules or inferred types have a say, or if a declared key is missing.
    pub(super) fn new(table: &'a StatementTable, slots: &'a [Slot]) -> Option<Self> {
        let given = slots.iter().enumerate().map(|(position, slot)| match slot {
            Slot::Column(name, ty) => Some((name, Source::Given(position, *ty))),
            Slot::Digits(name, ty) => Some((name, Source::Digits(position, *ty))),
            _ => None,
        });
        let mut fields: Vec<_> = given.collect::<Option<_>>()?;
        let columns = table.config().declarations().columns.iter();
        fields.extend(
            columns.filter(|column| column.default.is_none()).map(|column| (&column.name, Source::Null)),
        );
        let key = &table.config().primary_key;
        if table.config().declarations().allows_generated_uuid(key) {
            fields.push((key, Source::GeneratedKey));
        }

        // Of several sources of a field, the first one stays.
        fields.sort_by_key(|(name, _)| *name);
        fields.dedup_by_key(|(name, _)| *name);
        let lacks_key = fields.contains(&(key, Source::Null));
        (!lacks_key && !table.has_row_rules()).then_some(Self { fields })
    }

    /// Documents that still lack the columns that have defaults.
    pub(super) fn pack(&self, rows: &[Row], mut generate_key: impl FnMut() -> Datum) -> Result<Vec<Datum>> {
        let mut writer = Writer::new();
        let mut chunk = BytesMut::new();
        let document = |row: &Row| {
            self.write(row, &mut generate_key, &mut writer)?;
            if chunk.capacity() < writer.packed_bytes() {
                chunk = BytesMut::with_capacity(CHUNK_BYTES.max(writer.packed_bytes()));
            }
            writer.take_datum_into(&mut chunk).map_err(|error| Error::internal(error.to_string()))
        };
        collect(rows.iter().map(document), Datum::memory_bytes)
    }

    fn write(
        &self,
        row: &[Value],
        generate_key: &mut impl FnMut() -> Datum,
        writer: &mut Writer,
    ) -> Result<()> {
        writer.begin_object();
        for (name, source) in &self.fields {
            writer.key(name);
            match *source {
                Source::Null => writer.null(),
                Source::GeneratedKey => writer.value(generate_key().view()),
                Source::Digits(position, ty) => writer.value(stored::to_written(&row[position], ty)?.view()),
                Source::Given(position, ty) => match &row[position] {
                    Value::Text(text) if ty.kind != Kind::Json => writer.string(text),
                    value => writer.value(stored::to_datum(value, ty)?.view()),
                },
            }
            if writer.packed_bytes() > CHUNK_BYTES {
                check_room(writer.packed_bytes())?;
            }
        }
        writer.end_object_as_is();
        Ok(())
    }
}
