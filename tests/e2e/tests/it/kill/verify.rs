//! Compares a restarted server with the ledgers, and its indexes with its documents.

use std::collections::BTreeMap;

use photondb_test_support::{Connection, Server};
use serde_json::{Value, json};

use super::ledger::{GROUPS, Ledger};
use crate::reql::Ask;

/// Creates the table with a simple, a compound and a multi index.
pub fn create_table(server: &Server, durability: &str) {
    let mut connection = server.connect().expect("a connection");
    run(&mut connection, &format!("r.tableCreate('ledger', {{durability: '{durability}'}})"));
    run(&mut connection, "r.table('ledger').indexCreate('group')");
    run(&mut connection, "r.table('ledger').indexCreate('tags', {multi: true})");
    run(&mut connection, "r.table('ledger').indexCreate('pair', row => [row('group'), row('version')])");
    run(&mut connection, "r.table('ledger').indexWait()");
}

/// Checks that exactly the expected documents exist, and that all counts are correct.
///
/// # Panics
/// At the first difference.
pub fn verify(server: &Server, ledgers: &mut [Ledger], round: usize) {
    let mut connection = server.connect().expect("a connection");
    let rows = array(run(&mut connection, "r.table('ledger')"));
    let mut found: Vec<BTreeMap<u64, Value>> = ledgers.iter().map(|_| BTreeMap::new()).collect();
    for row in &rows {
        let number = |place: usize| row["id"][place].as_u64().expect("an id of two numbers");
        let earlier = found[number(0) as usize].insert(number(1), row.clone());
        assert!(earlier.is_none(), "round {round}: the id {} occurs twice", row["id"]);
    }
    for (ledger, found) in ledgers.iter_mut().zip(&found) {
        let verdict = ledger.reconcile(found);
        verdict.unwrap_or_else(|reason| panic!("round {round}, writer {}: {reason}", ledger.writer()));
    }
    let count = run(&mut connection, "r.table('ledger').count()");
    assert_eq!(count, json!(rows.len()), "round {round}: count() against the rows");
    verify_indexes(&mut connection, &rows, round);
}

fn verify_indexes(connection: &mut Connection, rows: &[Value], round: usize) {
    for group in 0..GROUPS {
        let expected = sorted_ids(rows.iter().filter(|row| row["group"] == json!(group)));
        let by_key =
            array(run(connection, &format!("r.table('ledger').getAll({group}, {{index: 'group'}})")));
        assert_eq!(sorted_ids(by_key.iter()), expected, "round {round}: getAll({group}) on `group`");
        let range =
            format!("r.table('ledger').between([{group}, r.minval], [{group}, r.maxval], {{index: 'pair'}})");
        let by_range = array(run(connection, &range));
        assert_eq!(sorted_ids(by_range.iter()), expected, "round {round}: between on `pair`, group {group}");
    }
    for tag in ["v0", "v1", "v2", "w0", "w3"] {
        let expected = sorted_ids(
            rows.iter().filter(|row| row["tags"].as_array().is_some_and(|t| t.contains(&json!(tag)))),
        );
        let count = run(connection, &format!("r.table('ledger').getAll('{tag}', {{index: 'tags'}}).count()"));
        assert_eq!(count, json!(expected.len()), "round {round}: getAll({tag}) on `tags`");
    }
    for index in ["group", "pair"] {
        let query = format!("r.table('ledger').between(r.minval, r.maxval, {{index: '{index}'}}).count()");
        assert_eq!(run(connection, &query), json!(rows.len()), "round {round}: all entries of `{index}`");
    }
    let ordered = array(run(connection, "r.table('ledger').orderBy({index: 'pair'})"));
    let keys: Vec<(u64, u64)> =
        ordered.iter().map(|row| (number(&row["group"]), number(&row["version"]))).collect();
    assert!(keys.is_sorted(), "round {round}: orderBy on `pair` is out of order");
}

fn sorted_ids<'a>(rows: impl Iterator<Item = &'a Value>) -> Vec<(u64, u64)> {
    let mut ids: Vec<_> = rows.map(|row| (number(&row["id"][0]), number(&row["id"][1]))).collect();
    ids.sort_unstable();
    ids
}

fn number(value: &Value) -> u64 {
    value.as_u64().expect("a whole number")
}

fn array(value: Value) -> Vec<Value> {
    match value {
        Value::Array(items) => items,
        other => panic!("expected an array, got {other}"),
    }
}

fn run(connection: &mut Connection, query: &str) -> Value {
    connection.ask(query).unwrap_or_else(|failure| panic!("{query}: {failure}"))
}
