//! Enum types. Each is an empty table with a note. A column stores labels, and has a copy of that note and a check.

use std::sync::Arc;

use photondb_base::DatabaseId;
use photondb_catalog::{State, Table};
use photondb_sql_plan::Enumeration;
use photondb_table::{Check, Column};

use crate::compile::quoted;
use crate::notes::{EnumNote, Notes};

/// Precedes the name of a column in the name of its check.
const CHECK_PREFIX: &str = "enum ";

/// The type that a table stands for.
pub fn enumeration(table: &Table) -> Option<Arc<Enumeration>> {
    enum_note(table).map(|note| note.describe())
}

/// The type that a database means by an OID.
pub fn enumeration_with_oid(state: &State, database: &str, oid: u32) -> Option<Arc<Enumeration>> {
    Some(with_oid(state, state.database(database).ok()?.id, oid)?.1.describe())
}

pub(crate) fn enum_note(table: &Table) -> Option<EnumNote> {
    Notes::field(table, "enumeration").and_then(|_| Notes::read(table).enumeration)
}

/// The type that a database means by an OID. A restored copy of a type has the same one, so its own comes first.
pub(crate) fn with_oid(state: &State, database: DatabaseId, oid: u32) -> Option<(&Arc<Table>, EnumNote)> {
    let databases = [database].into_iter().chain(state.databases().map(|other| other.id));
    let mut tables = databases.flat_map(|database| state.tables_of(database));
    tables.find_map(|table| Some((table, enum_note(table).filter(|note| note.oid == oid)?)))
}

impl EnumNote {
    pub(crate) fn describe(&self) -> Arc<Enumeration> {
        Arc::new(Enumeration { oid: self.oid, name: self.name.clone(), labels: self.labels.clone() })
    }

    /// The check by which all protocols can only store labels.
    pub(crate) fn check(&self, column: &Column) -> Check {
        let labels: String = self.labels.iter().map(|label| quoted(label) + ", ").collect();
        let value = format!("row({})", quoted(&column.name));
        let values = if column.column_type.is_array {
            format!("{value}.default([])")
        } else {
            format!("r.expr([{value}.default(null)])")
        };
        Check {
            name: format!("{CHECK_PREFIX}{}", column.name).into(),
            function: format!("(_, row) => {values}.setDifference([{labels}null]).isEmpty()").into(),
        }
    }
}

impl Notes {
    /// The type that a check stands for, which is no constraint in SQL.
    pub(crate) fn checked_enum(&self, check: &str) -> Option<&EnumNote> {
        self.columns.get(check.strip_prefix(CHECK_PREFIX)?)?.enumeration.as_ref()
    }
}
