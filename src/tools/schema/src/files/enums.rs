//! The labels of an enum are in the file of its type, and again in a note and a check of each column that has it.

use std::collections::BTreeSet;

use photondb_datum::Datum;
use photondb_restore::{TableName, items, text};

use crate::error::Mistake;
use crate::function_text::strings_in;
use crate::model::{Schema, Table, fields, name_of};

/// Precedes the name of a column in the name of the check by which it only accepts labels.
pub(super) const CHECK_PREFIX: &str = "enum ";
const ADVICE: &str = "Make them the same, or change the type with SQL's ALTER TYPE and pull.";

impl Schema {
    /// The type that a note in some database means. A restored copy of a type has the same OID, so its own comes first.
    pub(crate) fn enum_type(&self, database: &str, note: &Datum) -> Option<(&TableName, &Table)> {
        let has_oid =
            |table: &Table| table.note("enumeration").is_some_and(|own| own.get("oid") == note.get("oid"));
        let types = self.tables.iter().filter(|(_, table)| has_oid(table));
        types.min_by_key(|(name, _)| name.database != database)
    }

    /// Fails unless all copies of each enum agree.
    pub(super) fn check_enums(&self) -> Result<(), Mistake> {
        for (name, table) in &self.tables {
            for (column, note) in fields(table.note("columns")) {
                let Some(copy) = note.get("enumeration") else { continue };
                if let Some((_, of_type)) = self.enum_type(&name.database, &copy)
                    && of_type.note("enumeration").as_ref() != Some(&copy)
                {
                    let line = of_type.source.line("sql.enumeration.labels");
                    let message = format!(
                        "The enum of the column `{column}` differs from its type in {}:{line}. {ADVICE}",
                        of_type.source.file
                    );
                    return Err(table
                        .source
                        .mistake(&format!("sql.columns.{column}.enumeration.labels"), message));
                }
                check_labels_of_check(table, &column, &copy)?;
            }
        }
        Ok(())
    }
}

fn check_labels_of_check(table: &Table, column: &str, enumeration: &Datum) -> Result<(), Mistake> {
    let name = format!("{CHECK_PREFIX}{column}");
    let checks = table.list("checks");
    let Some(position) = checks.iter().position(|check| name_of(check) == name) else { return Ok(()) };

    let labels = items(enumeration.get("labels"));
    let expected: BTreeSet<String> =
        labels.iter().filter_map(Datum::as_str).chain([column]).map(str::to_owned).collect();
    if strings_in(&text(&checks[position], "function").unwrap_or_default()) == expected {
        return Ok(());
    }
    let message = format!("The check `{name}` has other labels than the enum of its column. {ADVICE}");
    Err(table.source.mistake(&format!("checks[{position}].function"), message))
}
