//! Renaming columns. The server does that in one query, which also changes the keys and the deleted rows of the table.

use photondb_client::Term;
use photondb_datum::{Datum, Text};
use photondb_restore::{TableName, configuration, items, text};

use super::access::Exposure;
use super::values::{bare_column, has_key, has_only_columns};
use super::{Cost, Planner, stored_value};
use crate::error::Mistake;
use crate::function_text::strings_in;
use crate::model::{Index, Table, fields, name_of, referenced_table, with_field};

/// The former and the new names of some columns.
pub(super) type Renames = Vec<(String, String)>;

/// The renames in a file that a table of the server has not seen.
pub(super) fn pending_renames(present: &Table, wanted: &Table) -> Renames {
    let is_declared = |name: &str| present.entry("columns", name).is_some();
    let renames = wanted.hints.former_columns.iter().map(|(name, former)| (former.clone(), name.clone()));

    // The rows of other tables can have the former name as an undeclared field.
    renames
        .filter(|(former, name)| is_declared(former) || !is_declared(name) && !has_only_columns(present))
        .collect()
}

/// A key with the new names in its list `field`.
pub(super) fn renamed_in(key: &Datum, field: &str, renames: &Renames) -> Datum {
    let names =
        items(key.get(field)).into_iter().map(|it| new_name(it.as_str().unwrap_or_default(), renames).into());
    with_field(key, field, Some(Datum::array(names)))
}

fn new_name<'a>(name: &'a str, renames: &'a Renames) -> &'a str {
    renames.iter().find(|(former, _)| former == name).map_or(name, |(_, new)| new)
}

impl Planner {
    pub(super) fn check_column_renames(&self) -> Result<(), Mistake> {
        for (name, present, wanted) in self.kept_tables() {
            for (former, column) in pending_renames(&present, &wanted) {
                let message = if former == present.primary_key
                    || present.list("key_columns").contains(&former.as_str().into())
                {
                    format!("`{former}` belongs to the primary key, which only SQL's ALTER TABLE can rename.")
                } else if present.entry("columns", &column).is_some() {
                    format!(
                        "{name} has both `{former}` and `{column}` on the server, so neither can be renamed. If the \
                         server has seen the rename, remove `renamed_from`."
                    )
                } else {
                    continue;
                };
                return Err(wanted.source.mistake(&place_of(&wanted, &column), message));
            }
        }
        Ok(())
    }

    /// Makes sure, before anything has changed, that no rename would overwrite a value.
    pub(super) fn look_for_taken_fields(&mut self) {
        for (name, present, wanted) in self.kept_tables() {
            for (former, column) in pending_renames(&present, &wanted) {
                let rows = name.term().filter(Term::function(|row| has_key(&row, &column)));
                let message = format!(
                    "Rows already have the field `{column}`, so `{former}` cannot get that name. Remove the field from \
                     them, or `renamed_from` from the file."
                );
                let action = format!("check that no row has `{column}`");
                self.check_empty(&name, &place_of(&wanted, &column), action, &rows, &message);
            }
        }
    }

    /// The renames that a table, which has its final name, is still to see.
    pub(super) fn renames_of(&self, name: &TableName) -> Renames {
        let tables = self.present.tables.get(name).zip(self.wanted.tables.get(name));
        tables.map(|(present, wanted)| pending_renames(present, wanted)).unwrap_or_default()
    }

    pub(super) fn rename_columns(&mut self, name: &TableName, wanted: &Table) {
        let renames = self.renames_of(name);
        let Some((_, first)) = renames.first() else { return };
        let former_names: Vec<String> = renames.iter().map(|(former, _)| former.clone()).collect();
        self.drop_unique_indexes_on(name, &former_names);

        let before = self.table(name).clone();
        let table = self.table_mut(name);
        prepare(table, wanted, &renames);
        let mut update: Vec<_> = ["columns", "checks", "sql"]
            .into_iter()
            .filter(|setting| table.get(setting) != before.get(setting))
            .map(|setting| (setting, stored_value(table, setting)))
            .collect();
        let names =
            renames.iter().map(|(former, new)| (Text::from(former.as_str()), Datum::from(new.as_str())));
        update.push(("renamed_columns", Datum::object(names)));
        self.note_renames(name, &renames);

        let pairs: Vec<String> =
            renames.iter().map(|(former, new)| format!("`{former}` to `{new}`")).collect();
        let action = format!("rename the column {}", pairs.join(", and "));
        let query = configuration(&name.term(), &Datum::object(update));
        self.add(name, &place_of(wanted, first), action, query).cost = Cost::Rewrites(before.facts.rows);

        // Rules may read either name, and the server refuses to rename a column that they read.
        self.exposures.extend([Exposure::Rows(name.clone()), Exposure::Rows(name.clone())]);
    }

    /// Drops the unique indexes that read columns whose fields go. They could take all rows for duplicates then.
    pub(super) fn drop_unique_indexes_on(&mut self, name: &TableName, columns: &[String]) {
        let table = self.table(name).clone();
        let of_keys = table.key_indexes();
        let wanted = self.wanted.tables.get(name).map(|it| it.indexes.clone()).unwrap_or_default();
        for (index, definition) in &table.indexes {
            let stays = of_keys.contains_key(index) || wanted.get(index) == Some(definition);
            let named = strings_in(&definition.function);
            if definition.flags.unique && !stays && columns.iter().any(|column| named.contains(column)) {
                self.drop_index(name, index);
            }
        }
    }

    /// Changes the present schema as the server does.
    fn note_renames(&mut self, name: &TableName, renames: &Renames) {
        let table = self.table_mut(name);
        rename_declared(table, renames);
        for (index, Index { function, .. }) in table.key_indexes() {
            table.indexes.entry(index).and_modify(|known| known.function = function);
        }

        let columns: Vec<Datum> = renames.iter().filter_map(|(_, new)| table.entry("columns", new)).collect();
        if let Some(deleted) = self.deleted_rows_mut(name) {
            rename_declared(deleted, renames);
            let missing = columns.iter().filter(|it| deleted.entry("columns", &name_of(it)).is_none());
            let all = Datum::array(deleted.list("columns").into_iter().chain(missing.map(bare_column)));
            deleted.set("columns", Some(all));
        }
        for (referrer, table) in &mut self.present.tables {
            let follow = |key: Datum| {
                if referenced_table(&key, &referrer.database) == *name {
                    renamed_in(&key, "references", renames)
                } else {
                    key
                }
            };
            table.set("foreign_keys", Some(Datum::array(table.list("foreign_keys").into_iter().map(follow))));
        }
    }
}

/// Changes what the server does not adapt by itself: undeclared fields, checks, and the notes of SQL about columns.
fn prepare(table: &mut Table, wanted: &Table, renames: &Renames) {
    let undeclared = renames.iter().filter(|(former, _)| table.entry("columns", former).is_none());
    let declared = undeclared.filter_map(|(former, new)| {
        Some(with_field(&bare_column(&wanted.entry("columns", new)?), "name", Some(former.as_str().into())))
    });
    let columns = Datum::array(table.list("columns").into_iter().chain(declared));
    table.set("columns", Some(columns));

    // A check stays in force if the file has it with the new names. Another one is lifted.
    let wanted_functions: Vec<String> =
        wanted.list("checks").iter().filter_map(|it| text(it, "function")).collect();
    let follow = |check: Datum| {
        let function = text(&check, "function")?;
        let named = strings_in(&function);
        if wanted_functions.contains(&function) || renames.iter().all(|(former, _)| !named.contains(former)) {
            return Some(check);
        }
        let function = with_new_names(&function, renames);
        wanted_functions.contains(&function).then(|| with_field(&check, "function", Some(function.into())))
    };
    table.set("checks", Some(Datum::array(table.list("checks").into_iter().filter_map(follow))));

    if let (Some(notes), Some(columns)) = (table.get("sql"), table.note("columns")) {
        let columns = fields(Some(columns))
            .into_iter()
            .map(|(name, note)| (Text::from(new_name(&name, renames)), note));
        table.set("sql", Some(with_field(&notes, "columns", Some(Datum::object(columns)))));
    }
}

/// The text of a function, with the new names of columns in place of the former ones.
pub(super) fn with_new_names(function: &str, renames: &Renames) -> String {
    renames.iter().fold(function.to_owned(), |function, (former, new)| {
        let quoted = ['"', '\''].map(|quote| [former, new].map(|name| format!("{quote}{name}{quote}")));
        quoted.iter().fold(function, |function, [former, new]| function.replace(former, new))
    })
}

fn rename_declared(table: &mut Table, renames: &Renames) {
    let renamed = |it: Datum| with_field(&it, "name", Some(new_name(&name_of(&it), renames).into()));
    table.set("columns", Some(Datum::array(table.list("columns").into_iter().map(renamed))));
    for setting in ["unique_keys", "foreign_keys"] {
        let keys = table.list(setting).into_iter().map(|key| renamed_in(&key, "columns", renames));
        table.set(setting, Some(Datum::array(keys)));
    }
}

pub(super) fn place_of(table: &Table, column: &str) -> String {
    let position = table.list("columns").iter().position(|known| name_of(known) == column);
    format!("columns[{}]", position.unwrap_or_default())
}
