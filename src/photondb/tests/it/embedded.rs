//! Queries in text form on an embedded database.

use std::time::{Duration, Instant};

use photondb::Database;
use photondb_datum::{Datum, json};
use photondb_reql::encode;
use photondb_reql::text::TextQuery;

pub fn run(database: &Database, text: &str) -> Result<Datum, String> {
    run_with(database, text, "{}")
}

/// Runs a query with global options in JSON.
pub fn run_with(database: &Database, text: &str, options: &str) -> Result<Datum, String> {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    let wire = [b"[1,", &encode(&query.ast, query.ast.root())[..], b",", options.as_bytes(), b"]"].concat();
    let rows = database.query(&wire).map_err(|error| error.to_string())?;
    let is_sequence = rows.is_sequence();
    let mut rows = rows.collect::<Result<Vec<Datum>, _>>().map_err(|error| error.to_string())?;
    Ok(if is_sequence { Datum::array(rows) } else { rows.remove(0) })
}

pub fn answer(database: &Database, text: &str) -> String {
    run(database, text)
        .map_or_else(|error| error, |value| json::to_string(&value).expect("it can be written"))
}

/// Changes the settings of a table as soon as it exists. Returns the error, or an empty text.
pub fn update_config(database: &Database, table: &str, settings: &str) -> String {
    wait(database, &format!("r.tableList().contains('{table}')"), "true");
    let changed = run(database, &format!("r.table('{table}').config().update({settings})")).expect("it runs");
    changed.get("first_error").map_or_else(String::new, |error| error.as_str().expect("a text").to_owned())
}

pub fn wait(database: &Database, text: &str, expected: &str) {
    let start = Instant::now();
    while answer(database, text) != expected {
        assert!(start.elapsed() < Duration::from_secs(30), "{text}: {}", answer(database, text));
        std::thread::sleep(Duration::from_millis(50));
    }
}
