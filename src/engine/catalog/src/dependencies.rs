//! What the definitions of SQL need of other tables: sequences, types, functions, and the tables that views read.
//!
//! No command may leave a definition with a name that finds nothing, or something else than before, whichever protocol has
//! sent it. SQL drops or rewrites the dependents in the same command. The dependencies follow from the setting `sql`, so those
//! of every release, dump and schema file count.
//!
//! The same holds for the [columns] that definitions read, and for what [row rules](rules) read.

pub(crate) mod columns;
pub(crate) mod rules;

use std::cell::OnceCell;
use std::sync::Arc;

use photondb_datum::{Datum, Text};

use crate::codec::FORMAT_VERSION_DECLARATIONS;
use crate::declarations::UNFINISHED_RESTORE;
use crate::error::CatalogError;
use crate::model::Table;
use crate::namespaces::{function_databases, root_database, schema_database};
use crate::sql_text::{called_names, function_table, qualified_names};
use crate::staging::is_staged;
use crate::state::State;
use crate::temporary::is_temporary_database;

const FUNCTIONS: &str = "functions";
const ENUMERATION: &str = "enumeration";
const SEQUENCE: &str = "sequence";
/// Begins the name of a part that no statement of SQL removes or adapts.
const SETTING: &str = "setting";

/// How a definition names what it needs.
#[derive(PartialEq)]
enum Name {
    /// A table, a view or a type, after its database.
    Qualified(String, String),
    /// A table after its schema, which is empty for that of the definition.
    Relative(String, String),
    /// The functions that a text calls.
    Called(Option<String>, String),
    /// A sequence in the database of the definition.
    Sequence(Text),
    /// An enum type by its OID.
    Enumeration(u32),
}

/// The names in the definitions of one table, each with the part that has it.
#[derive(Default)]
struct Needs(Vec<(String, Name)>);

fn items(value: Option<Datum>) -> Vec<Datum> {
    value.as_ref().and_then(Datum::as_array).map(|items| items.to_vec()).unwrap_or_default()
}

fn text(value: Option<Datum>) -> String {
    value.as_ref().and_then(Datum::as_str).unwrap_or_default().to_owned()
}

fn has_note(table: &Table, name: &str) -> bool {
    table.declarations().sql_note(name).is_some()
}

fn oid(value: Option<Datum>) -> Option<u32> {
    Some(value?.as_number()? as u32)
}

impl Needs {
    fn of(table: &Table) -> Self {
        let declarations = table.declarations();
        let note = |kind: &str, name: &str| declarations.sql_note(kind)?.get(name);
        let mut needs = Self::default();
        if let Some(query) = table.sql_view_query() {
            for named in qualified_names(&query) {
                needs.add("SQL view", Name::Qualified(named.database, named.name));
            }
            needs.add_calls("SQL view", &query);
        }

        // ReQL can remove a column, a default, a check or an index and leave its note, which then has no effect.
        for column in &declarations.columns {
            if let Some(note) = note("columns", &column.name) {
                needs.add_column(&column.name, &note, column.default.is_some());
            }
        }
        for check in &declarations.checks {
            let sql = note("checks", &check.name).and_then(|note| note.get("sql"));
            needs.add_calls(&format!("check `{}` of", check.name), &text(sql));
        }
        for (name, note) in table.indexes.keys().filter_map(|name| Some((name, note("indexes", name)?))) {
            let parts =
                items(note.get("parts")).into_iter().filter_map(|part| part.as_array()?.iter().next());
            for sql in parts.chain(note.get("predicate")) {
                needs.add_calls(&format!("index `{name}` of"), &text(Some(sql)));
            }
        }

        for trigger in items(declarations.sql_note("triggers")) {
            let part = format!("trigger `{}` of", text(trigger.get("name")));
            let function = trigger.get("function").unwrap_or(Datum::Null);
            let holder = function_table(&text(function.get("name")));
            needs.add(&part, Name::Relative(text(function.get("database")), holder));
            needs.add_calls(&part, &text(trigger.get("condition")));
        }
        if let Some(rule) = &table.timers.rule
            && let Some(call) = rule.function()
        {
            let part = format!("{SETTING} `{}` of", rule.describe().0);
            needs.add(&part, Name::Relative(String::new(), function_table(call)));
        }
        items(declarations.sql_note(FUNCTIONS)).iter().for_each(|function| needs.add_function(function));
        needs
    }

    fn add(&mut self, part: &str, name: Name) {
        self.0.push((part.to_owned(), name));
    }

    fn add_calls(&mut self, part: &str, sql: &str) {
        for (schema, name) in called_names(sql) {
            self.add(part, Name::Called(schema, name));
        }
    }

    fn add_column(&mut self, name: &str, note: &Datum, has_default: bool) {
        let part = format!("column `{name}` of");
        if let Some(oid) = oid(note.get(ENUMERATION).and_then(|note| note.get("oid"))) {
            self.add(&part, Name::Enumeration(oid));
        }
        self.add_calls(&part, &text(note.get("generated")));
        if has_default {
            for sequence in items(note.get("used_sequences")).iter().filter_map(Datum::as_text) {
                self.add(&part, Name::Sequence(sequence.clone()));
            }
            self.add_calls(&part, &text(note.get("default").and_then(|default| default.get("sql"))));
        }
    }

    /// As in PostgreSQL, its body does not count.
    fn add_function(&mut self, function: &Datum) {
        let part = "function in";
        let parameters = items(function.get("parameters"));
        for ty in parameters.iter().filter_map(|parameter| parameter.get("ty")).chain(function.get("result"))
        {
            if let Some(row) = ty.get("row") {
                self.add(part, Name::Relative(text(row.get("database")), text(row.get("name"))));
            } else if let Some(oid) = oid(ty.get("value")) {
                // The arrays of an enum type have the next OID.
                self.add(part, Name::Enumeration(oid - oid % 2));
            }
        }
        parameters.iter().for_each(|parameter| self.add_calls(part, &text(parameter.get("default"))));
    }
}

/// Finds names in one state.
struct Resolver<'a> {
    state: &'a State,
    enumerations: OnceCell<Vec<(u32, &'a Arc<Table>)>>,
}

impl<'a> Resolver<'a> {
    fn new(state: &'a State) -> Self {
        Self { state, enumerations: OnceCell::new() }
    }

    fn find(&self, user: &Table, name: &Name) -> Option<&'a Arc<Table>> {
        let state = self.state;
        let home = state.database_name(user);
        match name {
            Name::Qualified(database, name) => state.table(database, name).ok(),
            Name::Relative(schema, name) if schema.is_empty() => state.table(&home, name).ok(),
            Name::Relative(schema, name) => {
                state.table(schema_database(state, root_database(state, &home), schema), name).ok()
            }
            Name::Called(schema, name) => {
                let holder = function_table(name);
                let mut databases = function_databases(state, &home, schema.as_deref()).into_iter();
                databases.find_map(|database| state.table(database, &holder).ok())
            }
            Name::Sequence(name) => state.tables_of(user.database).find(|table| has_sequence(table, name)),
            Name::Enumeration(oid) => {
                // A restored copy of a type has the same OID, so that of the own database comes first.
                let mut types =
                    self.enumerations().iter().filter(|(known, _)| known == oid).map(|(_, ty)| *ty);
                types.clone().find(|ty| ty.database == user.database).or_else(|| types.next())
            }
        }
    }

    fn enumerations(&self) -> &[(u32, &'a Arc<Table>)] {
        let state = self.state;
        self.enumerations.get_or_init(|| {
            let tables = state.databases().flat_map(|database| state.tables_of(database.id));
            tables
                .filter_map(|ty| Some((oid(ty.declarations().sql_note(ENUMERATION)?.get("oid"))?, ty)))
                .collect()
        })
    }
}

/// Whether a table stands for the sequence with a name, or has it as the identity of a column.
fn has_sequence(table: &Table, name: &str) -> bool {
    if has_note(table, SEQUENCE) {
        return table.name.as_str() == name;
    }
    let declarations = table.declarations();
    declarations.columns.iter().filter(|column| column.is_identity()).any(|column| {
        match declarations.sql_note("columns").and_then(|notes| notes.get(&column.name)?.get("sequence_name"))
        {
            Some(noted) => noted.as_str() == Some(name),
            None => name == format!("{}_{}_seq", table.name, column.name),
        }
    })
}

/// What a table is to SQL.
fn kind(table: &Table) -> &'static str {
    let kinds = [(FUNCTIONS, "FUNCTION"), (ENUMERATION, "TYPE"), (SEQUENCE, "SEQUENCE")];
    match kinds.into_iter().find(|(note, _)| has_note(table, note)) {
        Some((_, kind)) => kind,
        None if table.is_plain_view() => "VIEW",
        None if table.sql_view_query().is_some() => "MATERIALIZED VIEW",
        None => "TABLE",
    }
}

fn has_same_name(before: &Table, after: &Table) -> bool {
    (before.database, &before.name) == (after.database, &after.name)
}

/// Whether a table is, or replaces, one that definitions have needed.
fn serves_for(before: &Table, after: &Table) -> bool {
    let stands_for = |note| !has_note(before, note) || has_note(after, note);
    (before.id == after.id || has_same_name(before, after))
        && [FUNCTIONS, ENUMERATION, SEQUENCE].into_iter().all(stands_for)
}

fn is_being_restored(table: &Table) -> bool {
    table.data.get(UNFINISHED_RESTORE).is_some()
}

/// Fails if a command takes something away that a definition still needs.
pub(crate) fn check(old: &State, new: &State) -> Result<(), CatalogError> {
    if new.format_version < FORMAT_VERSION_DECLARATIONS || !loses_names(old, new)? {
        return Ok(());
    }

    let former = Resolver::new(old);
    let future = Resolver::new(new);
    let has_needs = |table: &Table| table.declarations().sql.is_some() || table.timers.rule.is_some();
    for user in new.tables().filter(|table| has_needs(table) && !is_staged(&table.name)) {
        let Some(before) = old.table_by_id(user.id).filter(|before| !is_being_restored(before)) else {
            continue;
        };
        for (part, name) in Needs::of(user).0 {
            // A definition that is broken already cannot get worse.
            let Some(needed) = former.find(before, &name).filter(|needed| !is_being_restored(needed)) else {
                continue;
            };
            // A sequence can move between an identity and a table of its own.
            let is_kept = future
                .find(user, &name)
                .is_some_and(|found| matches!(name, Name::Sequence(_)) || serves_for(needed, found));
            if !is_kept && Needs::of(before).0.iter().any(|(_, known)| *known == name) {
                return Err(refusal(old, new, &part, before, needed));
            }
        }
    }
    Ok(())
}

/// Whether a command drops or renames something that others may need. Fails if it renames the table of a function.
fn loses_names(old: &State, new: &State) -> Result<bool, CatalogError> {
    let mut databases = old.databases();
    let mut loses =
        databases.any(|before| new.database_by_id(before.id).is_some_and(|after| after.name != before.name));
    for (before, after) in old.changed_tables(new) {
        let Some(before) = before.filter(|before| !is_staged(&before.name)) else { continue };
        let database = old.database_name(before);
        if has_note(before, FUNCTIONS) && after.is_some_and(|after| !has_same_name(before, after)) {
            return Err(CatalogError::Needed(format!(
                "Table `{database}.{}` stands for a function of SQL. Rename it with `ALTER FUNCTION`, which makes triggers \
                 follow.",
                before.name
            )));
        }
        let successor = after.or_else(|| new.table(&database, &before.name).ok());
        loses |= !is_temporary_database(&database)
            && !successor.is_some_and(|after| has_same_name(before, after) && serves_for(before, after));
    }
    Ok(loses)
}

fn refusal(old: &State, new: &State, part: &str, user: &Table, needed: &Table) -> CatalogError {
    let database = old.database_name(needed);
    let need = format!(
        "The {part} `{}.{}` needs table `{database}.{}`",
        old.database_name(user),
        user.name,
        needed.name
    );
    let renaming = renaming(old, new, needed).or_else(|| renaming(old, new, user));
    CatalogError::Needed(match renaming {
        _ if part.starts_with(SETTING) => format!("{need}. Remove that setting first."),
        Some(statement) if new.table_by_id(needed.id).is_some() => {
            format!("{need} under this name. Rename with SQL, which makes definitions follow: `{statement}`.")
        }
        _ => format!("{need}. Remove that first, or drop both with SQL: `DROP {} … CASCADE`.", kind(needed)),
    })
}

/// The statements of SQL that give a table its name in a newer state, if that differs.
fn renaming(old: &State, new: &State, before: &Table) -> Option<String> {
    let after = new.table_by_id(before.id)?;
    let kind = kind(before);
    let former = old.database_name(before);
    let future = new.database_name(after);
    let mut statements = Vec::new();
    if before.name != after.name {
        statements
            .push(format!("ALTER {kind} \"{former}\".\"{}\" RENAME TO \"{}\"", before.name, after.name));
    }
    if before.database != after.database {
        statements.push(format!("ALTER {kind} \"{former}\".\"{}\" SET SCHEMA \"{future}\"", after.name));
    } else if former != future {
        statements.push(format!("ALTER SCHEMA \"{former}\" RENAME TO \"{future}\""));
    }
    (!statements.is_empty()).then(|| statements.join("; "))
}
