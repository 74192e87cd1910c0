//! The columns that the definitions of SQL read.
//!
//! `ALTER TABLE` binds these definitions, and makes them follow a change. Any other change of declarations is judged by their
//! texts, and in doubt refused.

use photondb_datum::Datum;
use photondb_table::{CHECK_OF_SQL, Column, Declarations};

use super::{is_being_restored, items, text};
use crate::error::CatalogError;
use crate::model::Table;
use crate::sql_text::{ColumnsRead, has_name};
use crate::state::State;

/// Fails if new declarations remove a column that a definition reads, or change what it finds there.
pub(crate) fn check(state: &State, table: &Table, new: &Declarations) -> Result<(), CatalogError> {
    if table.has_foreign_documents() {
        return Ok(());
    }
    let old = table.declarations();
    let is_kept =
        |column: &Column| new.column(&column.name).is_some_and(|it| it.column_type == column.column_type);
    let lost: Vec<&Column> = old.columns.iter().filter(|column| !is_kept(column)).collect();
    let moved = first_moved(old, new);
    if lost.is_empty() && moved.is_none() {
        return Ok(());
    }

    let database = state.database_name(table);
    let refusal = |user: &str, column: &Column| {
        CatalogError::Needed(format!(
            "The {user} reads the column `{}` of table `{database}.{}`. Remove that first, or change the column with \
             SQL's `ALTER TABLE`.",
            column.name, table.name
        ))
    };
    for column in &lost {
        if let Some(rule) = table.timers.rule.as_ref().filter(|rule| rule.reads(&column.name)) {
            return Err(CatalogError::Needed(format!(
                "The setting `{}` of table `{database}.{}` reads the column `{}`. Remove that setting first.",
                rule.describe().0,
                table.name,
                column.name
            )));
        }
        if let Some(user) = own_reader(old, new, &column.name) {
            return Err(refusal(&user, column));
        }
    }

    for view in state.tables().filter(|view| !is_being_restored(view)) {
        let Some(query) = view.sql_view_query() else { continue };
        let read = ColumnsRead::of(&query, &database, &table.name);

        // The columns of `*` are found by their positions.
        let shifted = if read.has_all() { moved } else { None };
        if let Some(column) = lost.iter().copied().find(|column| read.contains(&column.name)).or(shifted) {
            return Err(refusal(&format!("SQL view `{}.{}`", state.database_name(view), view.name), column));
        }
    }
    Ok(())
}

/// The first column that stays, and has another place among those that stay.
fn first_moved<'a>(old: &'a Declarations, new: &Declarations) -> Option<&'a Column> {
    let before = old.columns.iter().filter(|column| new.column(&column.name).is_some());
    let after = new.columns.iter().filter(|column| old.column(&column.name).is_some());
    before.zip(after).find(|(before, after)| before.name != after.name).map(|(before, _)| before)
}

/// A part of the table itself that stays as it is, and that SQL evaluates with a column. What ReQL evaluates only needs the field.
fn own_reader(old: &Declarations, new: &Declarations, column: &str) -> Option<String> {
    let kept_note = |kind: &str, name: &str| {
        let note = new.sql_note(kind)?.get(name)?;
        (old.sql_note(kind)?.get(name)? == note).then_some(note)
    };
    let names_column = |sql: Option<Datum>| has_name(&text(sql), column);

    for generated in &new.columns {
        if names_column(kept_note("columns", &generated.name).and_then(|note| note.get("generated"))) {
            return Some(format!("generated column `{}`", generated.name));
        }
    }

    let former_triggers = items(old.sql_note("triggers"));
    for trigger in items(new.sql_note("triggers")).iter().filter(|it| former_triggers.contains(it)) {
        if items(trigger.get("columns")).contains(&Datum::from(column))
            || names_column(trigger.get("condition"))
        {
            return Some(format!("trigger `{}`", text(trigger.get("name"))));
        }
    }

    for check in new.checks.iter().filter(|check| check.function.as_str() == CHECK_OF_SQL) {
        if names_column(kept_note("checks", &check.name).and_then(|note| note.get("sql"))) {
            return Some(format!("check `{}`", check.name));
        }
    }

    let Some(Datum::Object(indexes)) = new.sql_note("indexes") else { return None };
    for name in indexes.keys() {
        let Some(note) = kept_note("indexes", &name).filter(|note| note.get("field_prefix").is_some()) else {
            continue;
        };
        let mut parts = items(note.get("parts")).into_iter().map(|part| part.as_array()?.iter().next());
        if parts.any(names_column) || names_column(note.get("predicate")) {
            return Some(format!("index `{name}`"));
        }
    }
    None
}
