//! Views of SQL store their queries as text, which only SQL can rewrite. So ReQL cannot rename what they read.

use std::sync::Arc;

use photondb_catalog::{Database, State, Table};
use photondb_datum::Text;
use photondb_reql::ReqlError;

/// Fails if a table that a view reads would get another name or database.
pub(super) fn check_table_rename(
    state: &State,
    table: &Table,
    database: &Database,
    name: &str,
) -> Result<(), ReqlError> {
    let old = state.database_name(table);
    if (&old, table.name.as_str()) == (&database.name, name) {
        return Ok(());
    }
    if table.declarations().sql.as_ref().is_some_and(|notes| notes.get("functions").is_some()) {
        return Err(ReqlError::op_failed(format!(
            "Table `{old}.{}` stands for a function of SQL. Rename it with `ALTER FUNCTION`, which makes triggers follow.",
            table.name
        )));
    }
    let Some(view) = find_reader(state, &old, |read| read == table.name.as_str()) else { return Ok(()) };
    let kind = match table.sql_view_query() {
        None => "TABLE",
        Some(_) if table.is_plain_view() => "VIEW",
        Some(_) => "MATERIALIZED VIEW",
    };
    let mut statements = Vec::new();
    if name != table.name.as_str() {
        statements.push(format!("ALTER {kind} \"{old}\".\"{}\" RENAME TO \"{name}\"", table.name));
    }
    if database.name != old {
        statements.push(format!("ALTER {kind} \"{old}\".\"{name}\" SET SCHEMA \"{}\"", database.name));
    }
    Err(refusal(&view, &format!("table `{old}.{}`", table.name), &statements.join("; ")))
}

/// Fails if a database whose tables a view reads would get another name.
pub(super) fn check_database_rename(state: &State, database: &Database, name: &str) -> Result<(), ReqlError> {
    let old = &database.name;
    if old.as_str() == name {
        return Ok(());
    }
    let Some(view) = find_reader(state, old, |read| state.table_in(database, read).is_ok()) else {
        return Ok(());
    };
    let statement = format!("ALTER SCHEMA \"{old}\" RENAME TO \"{name}\"");
    Err(refusal(&view, &format!("database `{old}`"), &statement))
}

fn refusal(view: &str, renamed: &str, statement: &str) -> ReqlError {
    ReqlError::op_failed(format!(
        "The SQL view `{view}` needs {renamed} under this name. Rename it with SQL, which makes views follow: `{statement}`."
    ))
}

/// The name of a view that reads one of some tables of a database.
fn find_reader(state: &State, database: &Text, is_wanted: impl Fn(&str) -> bool) -> Option<String> {
    let reads = |query: Text| named_tables(&query, database).any(|name| is_wanted(&name));
    let view = state.tables().find(|view| view.sql_view_query().is_some_and(reads))?;
    Some(format!("{}.{}", state.database_name(view), view.name))
}

/// The tables that a view of SQL names.
pub fn tables_read_by<'a>(state: &'a State, view: &Table) -> Vec<&'a Arc<Table>> {
    let Some(query) = view.sql_view_query() else { return Vec::new() };
    let mut tables = Vec::new();
    for database in state.databases() {
        tables.extend(
            named_tables(&query, &database.name).filter_map(|name| state.table_in(database, &name).ok()),
        );
    }
    tables
}

/// The names after `"database".` in a stored query. Such a text within a string counts too, which errs on the safe side.
fn named_tables<'a>(query: &'a str, database: &str) -> impl Iterator<Item = String> + use<'a> {
    let is_in_word = |character: char| character.is_alphanumeric() || matches!(character, '_' | '$');
    let rests: Vec<&str> = query.split(&format!("\"{database}\".")).skip(1).collect();
    rests.into_iter().filter_map(move |rest| match rest.strip_prefix('"') {
        Some(quoted) => quoted.split('"').next().map(str::to_owned),
        None => rest.split(|character| !is_in_word(character)).next().map(str::to_ascii_lowercase),
    })
}
