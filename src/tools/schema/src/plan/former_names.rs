//! Refusing a rename while a function still reads the column under its former name. It would find no value, and say nothing.

use photondb_catalog::sql_text::{has_name, tokens};
use photondb_datum::Datum;
use photondb_restore::{TableName, items, text};

use super::Planner;
use super::columns::pending_renames;
use super::dependents::function_of_trigger;
use crate::error::Mistake;
use crate::function_text::{fields_of_parameters_in, strings_in, tables_in};
use crate::model::{Table, fields};

/// A column that gets another name.
struct Rename<'a> {
    table: &'a TableName,
    former: String,
    new: String,
}

impl Planner {
    pub(super) fn check_former_names(
        &self,
        name: &TableName,
        present: &Table,
        wanted: &Table,
    ) -> Result<(), Mistake> {
        for (former, new) in pending_renames(present, wanted) {
            let rename = Rename { table: name, former, new };
            let in_own_file = own_reader(wanted, &rename.former).map(|place| (wanted, place));
            let in_any_file = || {
                self.wanted.tables.iter().find_map(|(other, table)| {
                    let place = self.lookup_reading(other, table, &rename);
                    Some((table, place.or_else(|| self.body_reading(other, table, wanted, &rename))?))
                })
            };
            if let Some((table, place)) = in_own_file.or_else(in_any_file) {
                let Rename { former, new, .. } = rename;
                let message = format!(
                    "In `{place}`: The column `{former}` of {name} is renamed to `{new}`. Change this, too."
                );
                return Err(table.source.mistake(&place, message));
            }
        }
        Ok(())
    }

    /// The place of a function in the rules' `with` that reads the former name.
    fn lookup_reading(&self, name: &TableName, table: &Table, rename: &Rename<'_>) -> Option<String> {
        let (key, _) = fields(table.get("rules")?.get("with")).into_iter().find(|(_, function)| {
            let function = function.as_str().unwrap_or_default();
            let tables = tables_in(function);
            let is_index = self.wanted.tables[rename.table].indexes.contains_key(&rename.former);

            // An index keeps its name, so only a use beside those as an index means the column.
            let is_field = !is_index || fields_of_parameters_in(function, 1).contains(&rename.former);
            (name.database == rename.table.database || function.contains(&rename.table.database))
                && tables.contains(&rename.table.table)
                && strings_in(function).contains(&rename.former)
                && is_field
                && !self.other_table_has(rename, &|other| tables.iter().any(|it| it == other))
        })?;
        Some(format!("rules.with.{key}"))
    }

    /// The place of a stored function that works on the table, and knows only the former name.
    fn body_reading(
        &self,
        name: &TableName,
        holder: &Table,
        renamed: &Table,
        rename: &Rename<'_>,
    ) -> Option<String> {
        let triggers = items(renamed.note("triggers"));
        let is_own_trigger =
            triggers.iter().any(|it| function_of_trigger(it, &rename.table.database) == *name);
        let reads_former = |function: &Datum| {
            let body = text(function, "body").unwrap_or_default();
            let words = tokens(&body);
            let names = |name: &str| words.iter().any(|word| word.name() == Some(name));
            let parameters = items(function.get("parameters"));
            (is_own_trigger || name.database == rename.table.database && names(&rename.table.table))
                && has_name(&body, &rename.former)
                && !names(&rename.new)
                && parameters.iter().all(|it| text(it, "name").as_ref() != Some(&rename.former))
                && !self.other_table_has(rename, &names)
                && !self.fires_for_other_table(name, rename)
        };
        items(holder.note("functions")).iter().any(reads_former).then(|| "body".to_owned())
    }

    /// Whether the former name may mean a column of another table that a function names.
    fn other_table_has(&self, rename: &Rename<'_>, is_named: &dyn Fn(&str) -> bool) -> bool {
        self.others_with(rename).any(|(other, _)| is_named(&other.table))
    }

    /// Whether it may mean a column of `NEW` or `OLD`.
    fn fires_for_other_table(&self, function: &TableName, rename: &Rename<'_>) -> bool {
        self.others_with(rename).any(|(other, table)| {
            items(table.note("triggers"))
                .iter()
                .any(|it| function_of_trigger(it, &other.database) == *function)
        })
    }

    fn others_with<'a>(&'a self, rename: &'a Rename<'_>) -> impl Iterator<Item = (&'a TableName, &'a Table)> {
        let has_column = |table: &Table| table.entry("columns", &rename.former).is_some();
        self.wanted.tables.iter().filter(move |(other, table)| *other != rename.table && has_column(table))
    }
}

/// The place of a check, an index or a write hook that reads a field.
fn own_reader(table: &Table, field: &str) -> Option<String> {
    let reads = |function: &str| fields_of_parameters_in(function, 0).iter().any(|name| name == field);
    let checks = table.list("checks");
    let check = checks.iter().position(|check| text(check, "function").is_some_and(|it| reads(&it)));
    let index = || table.indexes.iter().find(|(_, index)| reads(&index.function));
    let hook = || table.write_hook.as_deref().filter(|function| reads(function));
    check
        .map(|position| format!("checks[{position}].function"))
        .or_else(|| index().map(|(name, _)| format!("indexes.{name}.function")))
        .or_else(|| hook().map(|_| "write_hook".to_owned()))
}
