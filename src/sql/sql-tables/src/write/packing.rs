//! Packs the rows of a large insert without building their objects first.

use photondb_datum::packed::RowWriter;
use photondb_datum::{Datum, DatumRef};
use photondb_exec::StatementTable;
use photondb_sql_exec::Row;
use photondb_sql_value::budget::{Tally, check_room};
use photondb_sql_value::{Kind, Result, Type, Value, stored};
use uuid::Uuid;

use super::assignments::Slot;

/// A larger row is compared with the memory limit while it grows.
const UNCHECKED_BYTES_MAX: usize = 16 << 10;

pub(super) struct RowPacker {
    /// For the fields of the new documents, in the order of their names.
    sources: Vec<Source>,
    writer: RowWriter,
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

impl RowPacker {
    /// `None` if row rules or inferred types have a say, or if a declared key is missing.
    pub(super) fn new(table: &StatementTable, slots: &[Slot], rows: usize) -> Option<Self> {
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
        if fields.contains(&(key, Source::Null)) || table.has_row_rules() {
            return None;
        }
        let (names, sources): (Vec<_>, _) =
            fields.into_iter().map(|(name, source)| (name.as_str(), source)).unzip();
        Some(Self { sources, writer: RowWriter::new(&names, rows)? })
    }

    /// Documents that still lack the columns that have defaults.
    pub(super) fn pack(mut self, rows: &[Row], mut generate_key: impl FnMut() -> Uuid) -> Result<Vec<Datum>> {
        let mut memory = Tally::default();
        for row in rows {
            self.write(row, &mut generate_key)?;
            memory.add(size_of::<Datum>() + self.writer.end_row())?;
        }
        Ok(self.writer.finish())
    }

    fn write(&mut self, row: &[Value], generate_key: &mut impl FnMut() -> Uuid) -> Result<()> {
        let writer = &mut self.writer;
        for source in &self.sources {
            match *source {
                Source::Null => writer.value(DatumRef::Null),
                Source::GeneratedKey => {
                    writer.string(generate_key().hyphenated().encode_lower(&mut Uuid::encode_buffer()))
                }
                Source::Digits(position, ty) => writer.value(stored::to_written(&row[position], ty)?.view()),
                Source::Given(position, ty) => match &row[position] {
                    Value::Text(text) if ty.kind != Kind::Json => writer.string(text),
                    value => writer.value(stored::to_datum(value, ty)?.view()),
                },
            }
            if writer.value_bytes() > UNCHECKED_BYTES_MAX {
                check_room(writer.value_bytes())?;
            }
        }
        Ok(())
    }
}
