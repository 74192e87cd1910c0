//! Materialised views: each must equal its query.

mod random;
mod results;
mod settings;

use photondb::{Database, DatabaseOptions};

use crate::embedded::{answer, run, update_config};

/// A database in memory with some tables.
fn open(tables: &[&str]) -> Database {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    tables.iter().for_each(|table| apply(&database, &format!("r.tableCreate('{table}')")));
    database
}

/// Runs a query that must succeed for all its rows.
fn apply(database: &Database, text: &str) {
    let result = run(database, text).unwrap_or_else(|error| panic!("{text}: {error}"));
    assert_eq!(result.get("first_error"), None, "{text}");
}

/// Sets the views of a table, given their names and queries. Returns the error, or an empty text.
fn set_views(database: &Database, source: &str, views: &[(&str, &str)]) -> String {
    let rules: Vec<String> =
        views.iter().map(|(into, query)| format!("{{into: '{into}', query: `{query}`}}")).collect();
    update_config(database, source, &format!("{{views: [{}]}}", rules.join(", ")))
}

/// The result of some terms on a view that includes all earlier writes.
fn synced(database: &Database, view: &str, terms: &str) -> String {
    apply(database, &format!("r.table('{view}').sync()"));
    answer(database, &format!("r.table('{view}'){terms}"))
}
