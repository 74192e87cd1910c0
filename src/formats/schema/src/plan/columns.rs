//! Renaming columns, which moves a field in every row.
//!
//! While the rows are rewritten, both names are declared. So they are checked, long numbers and exact times keep their
//! form, and the former name shows a later run that the rename is unfinished.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;
use photondb_restore::{TableName, items, method, text};

use super::access::Exposure;
use super::{Cost, Planner};
use crate::error::Mistake;
use crate::function_text::strings_in;
use crate::model::{Table, name_of};

/// The former and the new names of the columns that a table of the server has not finished renaming.
pub(super) fn pending_renames(present: &Table, wanted: &Table) -> Vec<(String, String)> {
    let is_declared = |name: &str| present.entry("columns", name).is_some();
    let renames = wanted.hints.former_columns.iter().map(|(name, former)| (former.clone(), name.clone()));
    renames.filter(|(former, name)| is_declared(former) || !is_declared(name)).collect()
}

impl Planner {
    pub(super) fn check_column_renames(&self) -> Result<(), Mistake> {
        for (name, present) in &self.present.tables {
            let Some(wanted) = self.wanted_for(name) else { continue };
            for (former, column) in pending_renames(present, wanted) {
                if former == present.primary_key
                    || present.list("key_columns").contains(&former.as_str().into())
                {
                    let message = format!(
                        "`{former}` belongs to the primary key, which only SQL's ALTER TABLE can rename."
                    );
                    return Err(wanted.source.mistake(&place_of(wanted, &column), message));
                }
            }
        }
        Ok(())
    }

    /// Makes sure, before anything has changed, that no rename would overwrite a value.
    pub(super) fn look_for_taken_fields(&mut self) {
        for (name, present) in self.present.tables.clone() {
            let Some(wanted) = self.wanted_for(&name).cloned() else { continue };
            for (former, column) in pending_renames(&present, &wanted) {
                let both =
                    name.term().has_fields(Term::array(&[former.as_str().into(), column.as_str().into()]));
                let action = format!("check that no row has both `{former}` and `{column}`");
                self.check_empty(&name, &place_of(&wanted, &column), action, &both, &taken(&former, &column));
            }
        }
    }

    pub(super) fn rename_columns(&mut self, name: &TableName, wanted: &Table) {
        let present = self.table(name).clone();
        let renames = pending_renames(&present, wanted);
        if renames.is_empty() {
            return;
        }

        let is_moved = |field: &str| renames.iter().any(|(former, name)| former == field || name == field);
        let mut columns = present.list("columns");
        columns.retain(|column| !is_moved(&name_of(column)));
        for (former, column) in &renames {
            let known = present.entry("columns", former).or_else(|| wanted.entry("columns", column));
            let column_type = known.and_then(|known| known.get("type")).unwrap_or(Datum::Null);
            columns.extend([former, column].map(|name| {
                let fields = [("name", name.as_str().into()), ("nullable", Datum::Bool(true))];
                Datum::object(fields.into_iter().chain([("type", column_type.clone())]))
            }));
        }
        let mut checks = present.list("checks");
        checks.retain(|it| {
            !strings_in(&text(it, "function").unwrap_or_default()).iter().any(|it| is_moved(it))
        });
        let mut keys = present.list("unique_keys");
        keys.retain(|key| !items(key.get("columns")).iter().filter_map(Datum::as_str).any(is_moved));

        let lists = [("columns", columns), ("checks", checks), ("unique_keys", keys)];
        let settings = lists.map(|(setting, entries)| (setting, Some(Datum::array(entries))));
        self.redeclare(name, "declare the old and the new names of columns", settings.to_vec());
        for (former, column) in &renames {
            let action = format!("move the values of `{former}` to `{column}`");
            let step = self.add(name, &place_of(wanted, column), action, moving(name, former, column));
            step.cost = Cost::Rewrites(present.facts.rows);
        }

        // No query moves all rows at once, so this counts as several changes.
        self.exposures.extend([Exposure::Rows(name.clone()), Exposure::Rows(name.clone())]);
    }
}

pub(super) fn place_of(table: &Table, column: &str) -> String {
    let position = table.list("columns").iter().position(|known| name_of(known) == column);
    format!("columns[{}]", position.unwrap_or_default())
}

fn taken(former: &str, column: &str) -> String {
    format!("A row has both `{former}` and `{column}`. Remove one of them.")
}

/// The write that moves a field in the rows that still have it. Hooks and triggers are meant for other changes.
fn moving(table: &TableName, former: &str, column: &str) -> Term {
    let has_former = |row: &Term| method(TermType::Keys, row).contains(former);
    let moved = Term::function(|row| {
        let value = method(TermType::Literal, &row.field(former));
        let renamed = row.without(former).merge(Term::object(&[(column, value)]));
        let error = Term::call(TermType::Error, &[taken(former, column).into()], &[]);
        let cases = [
            // Another client may have deleted or changed the row since it was found.
            row.eq(Datum::Null),
            Datum::Null.into(),
            has_former(&row).not(),
            row.clone(),
            row.has_fields(column).not(),
            renamed,
            row.has_fields(former).not(),
            row.without(former),
            error,
        ];
        Term::call(TermType::Branch, &cases, &[])
    });
    let rows = table.term().filter(Term::function(|row| has_former(&row)));
    rows.replace(moved).option("ignore_write_hook", true)
}
