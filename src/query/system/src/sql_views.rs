//! Views of SQL store their queries as text, which only SQL can rewrite. So ReQL cannot rename what they read.

use photondb_catalog::{Database, State, Table};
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
    let Some(view) = find_reader(state, |read| read.id == table.id) else { return Ok(()) };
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
    let Some(view) = find_reader(state, |read| read.database == database.id) else {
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

/// The name of a view that reads one of some tables.
fn find_reader(state: &State, is_wanted: impl Fn(&Table) -> bool) -> Option<String> {
    let view =
        state.tables().find(|view| state.tables_read_by(view).into_iter().any(|read| is_wanted(read)))?;
    Some(format!("{}.{}", state.database_name(view), view.name))
}
