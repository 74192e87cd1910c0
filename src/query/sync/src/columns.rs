//! Writes to declared columns. A client may spell a value in several ways, but only its stored form can be looked up or merged.

use photondb_datum::{Datum, Text};
use photondb_table::{Column, Declarations, RowError};

use crate::mutation::RowWrite;

impl RowWrite {
    /// The same write with its key and its columns in their stored forms. Values without one stay, for the table to refuse.
    #[must_use]
    pub fn in_stored_form(&self, primary_key: &Text, declarations: &Declarations) -> Self {
        if declarations.columns.is_empty() {
            return self.clone();
        }

        let stored = |name: &Text, value: Datum| {
            declarations
                .column(name)
                .and_then(|column| column.column_type.stored_form(&value).ok())
                .unwrap_or(value)
        };
        let key_columns = &declarations.key_columns;
        let key = match self.key.as_array() {
            Some(parts) if parts.len() == key_columns.len() => {
                Datum::array(key_columns.iter().zip(parts.iter()).map(|(name, part)| stored(name, part)))
            }
            _ => stored(primary_key, self.key.clone()),
        };

        let row =
            |row: &Datum| with_field(stored_row(row, declarations.columns.iter()), primary_key, key.clone());
        let old = self.old.as_ref().map(row);
        let new = self.new.as_ref().map(row);
        Self { key, old, new, ..self.clone() }
    }

    /// Fails if it changes one of the `former` columns, which would leave the value where no reader looks for it.
    pub fn check_former_columns(&self, current: Option<&Datum>, former: &[Text]) -> Result<(), RowError> {
        let value = |row: &Option<Datum>, name: &Text| {
            row.as_ref().and_then(|row| row.get(name)).unwrap_or(Datum::Null)
        };
        let is_lost = |name: &&Text| {
            self.new.is_some()
                && value(&self.old, name) != value(&self.new, name)
                && current.is_none_or(|row| row.get(name).is_none())
        };
        match former.iter().find(is_lost) {
            Some(name) => Err(RowError::new(format!("The field `{name}` has been renamed or removed."))),
            None => Ok(()),
        }
    }
}

/// A row with some columns in their stored forms, as far as they have one.
pub(crate) fn stored_row<'a>(row: &Datum, columns: impl Iterator<Item = &'a Column>) -> Datum {
    columns.fold(row.clone(), |row, column| {
        match row.get(&column.name).and_then(|value| column.column_type.stored_form(&value).ok()) {
            Some(stored) => with_field(row, &column.name, stored),
            None => row,
        }
    })
}

/// Sets a field, if the row is an object.
pub(crate) fn with_field(row: Datum, name: &Text, value: Datum) -> Datum {
    match row {
        Datum::Object(fields) => Datum::Object(fields.with(name.clone(), value)),
        other => other,
    }
}
