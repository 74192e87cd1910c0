//! Declarations of tables: columns, checks and keys.

mod changes;
mod columns;
mod concurrent;
mod foreign_keys;
mod permissions;

use photondb::{Database, DatabaseOptions};

use crate::embedded::{answer, run, run_with};

const SERIALIZABLE: &str = r#"{"read_mode":"serializable"}"#;

/// A database in memory, after some queries.
fn database(queries: &[&str]) -> Database {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    queries.iter().for_each(|query| accept(&database, query));
    database
}

/// The error of a query, or that of its first refused row. Empty if there is none.
fn refusal(database: &Database, query: &str) -> String {
    refusal_with(database, query, "{}")
}

fn refusal_with(database: &Database, query: &str, options: &str) -> String {
    let first_error = |result: photondb::Datum| Some(result.get("first_error")?.as_str()?.to_owned());
    run_with(database, query, options)
        .map_or_else(|error| error, |result| first_error(result).unwrap_or_default())
}

#[track_caller]
fn accept(database: &Database, query: &str) {
    assert_eq!(refusal(database, query), "", "{query}");
}

/// Checks that each query is refused with a message that contains some words.
#[track_caller]
fn refuse(database: &Database, cases: &[(&str, &str)]) {
    for (query, words) in cases {
        let message = refusal(database, query);
        assert!(message.contains(words), "{query}\nexpected: {words}\nfound: {message}");
    }
}

/// Compares the result of a query with the value of an expression.
#[track_caller]
fn expect(database: &Database, query: &str, expected: &str) {
    run(database, &format!("r.expr({expected})")).expect(expected);
    assert_eq!(answer(database, query), answer(database, &format!("r.expr({expected})")), "{query}");
}
