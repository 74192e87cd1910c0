//! The values in existing rows when a column comes or goes.
//!
//! A new column with a default is declared as nullable, filled, and then declared as the file has it. Meanwhile a check
//! that accepts every row marks it as unfilled, because a later run could not tell it from a column that only gets a
//! new default. A removed column stays declared until the server drops it together with its values.

use photondb_catalog::DELETED_ROWS_SUFFIX;
use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_reql::text::TextQuery;
use photondb_restore::{TableName, configuration, method, text};
use photondb_table::{ColumnType, FileLimits, ScalarType};

use super::access::Exposure;
use super::columns::{pending_renames, place_of};
use super::tables::holds_deleted_rows;
use super::{Cost, Planner};
use crate::files::toml_text::inline;
use crate::model::{Table, name_of, with_field};

/// Precedes the name of a column in the name of the check that marks it as unfilled.
pub(super) const UNFILLED_PREFIX: &str = "unfilled ";
/// The beginning of the function that stands for a default which only SQL can compute.
const REFUSING_DEFAULT: &str = "() => r.error";

/// What a new column gives to the rows that exist.
enum Filling {
    Value(Datum),
    Function(Term),
    /// An identity, a generator, or an expression of SQL. No query of ReQL can ask for these.
    OnlySql,
}

impl Filling {
    fn of(column: &Datum) -> Option<Self> {
        if column.get("identity") == Some(Datum::Bool(true)) || column.get("generator").is_some() {
            return Some(Self::OnlySql);
        }
        match text(column, "default_function") {
            Some(function) if function.starts_with(REFUSING_DEFAULT) => Some(Self::OnlySql),
            Some(function) => Some(Self::Function(Term::from(&TextQuery::parse(&function).ok()?.ast))),
            None => column.get("default").filter(|value| !value.is_null()).map(Self::Value),
        }
    }
}

/// The names of the columns that the server declares and the file does not, apart from those that are renamed.
pub(super) fn removed_columns(present: &Table, wanted: &Table) -> Vec<String> {
    let mut names: Vec<String> = present.list("columns").iter().map(name_of).collect();
    let is_renamed = |name: &String| wanted.hints.former_columns.values().any(|former| former == name);
    names.retain(|name| wanted.entry("columns", name).is_none() && !is_renamed(name));
    names
}

/// The names of the columns that only the file declares, apart from those that are renamed.
pub(super) fn added_columns(present: &Table, wanted: &Table) -> Vec<String> {
    let renames = pending_renames(present, wanted);
    let mut names: Vec<String> = wanted.list("columns").iter().map(name_of).collect();
    names.retain(|name| {
        let is_new = present.entry("columns", name).is_none() || is_unfilled(present, name);
        is_new && renames.iter().all(|(_, renamed)| renamed != name)
    });
    names
}

/// The removed columns whose values go, too. That is so in the tables of SQL, whose rows have no other fields for it, and
/// with files, which only their columns keep.
pub(super) fn emptied_columns(present: &Table, wanted: &Table) -> Vec<String> {
    if is_view(wanted) {
        return Vec::new();
    }
    let is_of_sql = has_only_columns(present) && has_only_columns(wanted);
    let has_files = |name: &str| {
        let type_name = present.entry("columns", name).and_then(|column| text(&column, "type"));
        type_name.is_some_and(|it| ColumnType::parse(&it).is_ok_and(|it| it.scalar == ScalarType::File))
    };
    let mut names = removed_columns(present, wanted);
    names.retain(|name| (is_of_sql || has_files(name)) && !is_in_key(present, name));
    names
}

/// Whether SQL has made a table, so that it shows no undeclared fields.
pub(super) fn has_only_columns(table: &Table) -> bool {
    table.note("infers_columns") == Some(Datum::Bool(false))
}

fn is_unfilled(table: &Table, column: &str) -> bool {
    table.entry("checks", &format!("{UNFILLED_PREFIX}{column}")).is_some()
}

fn is_view(table: &Table) -> bool {
    table.note("view").is_some()
}

fn is_in_key(table: &Table, column: &str) -> bool {
    column == table.primary_key || table.list("key_columns").contains(&column.into())
}

/// A column that demands nothing but its type, which includes the limits of files.
pub(super) fn bare_column(column: &Datum) -> Datum {
    let column_type = column.get("type").unwrap_or(Datum::Null);
    let fields = [("name", name_of(column).into()), ("nullable", Datum::Bool(true)), ("type", column_type)];
    let limits = FileLimits::FIELDS.into_iter().filter_map(|field| Some((field, column.get(field)?)));
    Datum::object(fields.into_iter().chain(limits))
}

/// What to write if one of the `added` columns is meant to be `removed` under another name.
pub(super) fn rename_advice(removed: &str, added: &[String]) -> String {
    format!(
        "if `{removed}` was renamed, give `{}` the key `renamed_from = \"{removed}\"`",
        added.join("` or `")
    )
}

impl Planner {
    /// The new columns of a table that have a default.
    fn unfilled_columns(&self, name: &TableName, present: &Table, wanted: &Table) -> Vec<(Datum, Filling)> {
        let mut names = added_columns(present, wanted);
        names.retain(|name| !is_view(wanted) && !is_in_key(present, name));

        // Deleted rows have no defaults of their own, but must fit their table when they are recovered.
        let TableName { database, table } = self.final_name(name);
        let origin = if holds_deleted_rows(wanted) { table.strip_suffix(DELETED_ROWS_SUFFIX) } else { None };
        let origin = origin.and_then(|origin| self.wanted.tables.get(&TableName::new(database, origin)));

        let with_filling = |name: &String| {
            let filling = Filling::of(&origin.unwrap_or(wanted).entry("columns", name)?)?;
            Some((wanted.entry("columns", name)?, filling))
        };
        names.iter().filter_map(with_filling).collect()
    }

    /// Makes sure, before anything has changed, that no row would lack a default which ReQL cannot compute.
    pub(super) fn look_for_unfillable_rows(&mut self) {
        for (name, present, wanted) in self.kept_tables() {
            for (column, filling) in self.unfilled_columns(&name, &present, &wanted) {
                if !matches!(filling, Filling::OnlySql) {
                    continue;
                }

                let column = name_of(&column);
                let lacking = name.term().filter(Term::function(|row| has_key(&row, &column).not()));
                let message = format!(
                    "Only SQL can compute the default of `{column}` for the rows that {name} has. Add the column on \
                     this server with `ALTER TABLE … ADD COLUMN`, and apply the files again."
                );
                let action = format!("check that no row needs the default of `{column}`");
                self.check_empty(&name, &place_of(&wanted, &column), action, &lacking, &message);
            }
        }
    }

    /// Gives the rows the defaults of new columns.
    pub(super) fn fill_columns(&mut self, name: &TableName, wanted: &Table) {
        let present = self.table(name).clone();
        let mut columns = present.list("columns");
        let mut checks = present.list("checks");
        let mut writes = Vec::new();
        for (column, filling) in self.unfilled_columns(name, &present, wanted) {
            let column_name = name_of(&column);
            let write = match filling {
                Filling::Value(value) => filling_write(name, &column_name, value.into()),
                Filling::Function(function) => {
                    // Chance is only allowed in a write that is not atomic.
                    let value = method(TermType::Funcall, &function);
                    filling_write(name, &column_name, value).option("non_atomic", true)
                }
                Filling::OnlySql => continue,
            };

            columns.retain(|known| name_of(known) != column_name);
            columns.push(with_field(&column, "nullable", Some(Datum::Bool(true))));
            if !is_unfilled(&present, &column_name) {
                let marker = format!("{UNFILLED_PREFIX}{column_name}");
                checks
                    .push(Datum::object([("name", Datum::from(marker)), ("function", "row => true".into())]));
            }
            writes.push((column_name, write));
        }
        if writes.is_empty() {
            return;
        }

        let settings = vec![("columns", Some(Datum::array(columns))), ("checks", Some(Datum::array(checks)))];
        self.redeclare(name, "declare the new columns as nullable meanwhile", settings);
        for (column, write) in writes {
            let action = format!("give the rows the default of `{column}`");
            self.add(name, &place_of(wanted, &column), action, write).cost =
                Cost::Rewrites(present.facts.rows);
            self.expose_column(name, &column);
        }
    }

    /// Drops the columns that [`Planner::declare`] has kept for this. The server drops them from deleted rows, too.
    pub(super) fn empty_columns(&mut self, name: &TableName, wanted: &Table) {
        let emptied = emptied_columns(self.table(name), wanted);
        self.drop_unique_indexes_on(name, &emptied);
        for column in &emptied {
            let undeclare = |table: &mut Table| {
                let others = table.list("columns").into_iter().filter(|known| name_of(known) != *column);
                table.set("columns", Some(Datum::array(others)));
            };
            undeclare(self.table_mut(name));
            self.deleted_rows_mut(name).into_iter().for_each(undeclare);

            let update = Datum::object([("dropped_columns", Datum::array([Datum::from(column.as_str())]))]);
            let advice = self.rename_advice_for(name, column).map(|advice| format!("; {advice}"));
            let count = self.table(name).facts.rows;
            let action = format!("remove the column `{column}` from the rows");
            let step = self.add(name, "columns", action, configuration(&name.term(), &update));
            step.cost = Cost::Rewrites(count);
            step.loss = Some(format!("its values{}", advice.unwrap_or_default()));
            self.expose_column(name, column);
        }
    }

    /// Notes the columns that are new in a table which also loses some. They may be renames that no file declares.
    pub(super) fn find_possible_renames(&mut self) {
        for (name, present, wanted) in self.kept_tables() {
            let added = added_columns(&present, &wanted);
            if !added.is_empty() && !is_view(&wanted) {
                self.added_columns.insert(self.final_name(&name).clone(), added);
            }
        }
    }

    pub(super) fn rename_advice_for(&self, name: &TableName, removed: &str) -> Option<String> {
        self.added_columns.get(name).map(|added| rename_advice(removed, added))
    }

    /// No query rewrites all rows at once, so rules that may read the column would see a mixture.
    fn expose_column(&mut self, name: &TableName, column: &str) {
        let tables = self.present.tables.values().chain(self.wanted.tables.values());
        let mut rules = tables.filter_map(|table| table.get("rules"));
        if rules.any(|rules| has_word(&inline(&rules), column)) {
            self.exposures.extend([Exposure::Rows(name.clone()), Exposure::Rows(name.clone())]);
        }
    }
}

/// Whether a text has a name, and not just as a part of a longer one.
fn has_word(text: &str, name: &str) -> bool {
    let is_in_word = |character: char| character.is_alphanumeric() || character == '_';
    text.match_indices(name).any(|(start, _)| {
        !text[..start].ends_with(is_in_word) && !text[start + name.len()..].starts_with(is_in_word)
    })
}

/// Unlike `hasFields`, this also holds for null.
pub(super) fn has_key(row: &Term, field: &str) -> Term {
    method(TermType::Keys, row).contains(field)
}

/// The write that sets a field in the rows that lack it. Hooks and triggers are meant for other changes.
fn filling_write(table: &TableName, column: &str, value: Term) -> Term {
    let change = Term::function(|row| {
        let filled = Term::object(&[(column, value)]);
        Term::call(TermType::Branch, &[has_key(&row, column), Term::object(&[]), filled], &[])
    });
    let rows = table.term().filter(Term::function(|row| has_key(&row, column).not()));
    rows.update(change).option("ignore_write_hook", true)
}
