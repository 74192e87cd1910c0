//! A writer: a connection that sends single writes and batches.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use photondb_base::{Random, SeededRandom};
use photondb_test_support::{Connection, Failure};
use serde_json::{Value, json};

use super::ledger::{Ledger, Version};
use crate::reql::Ask;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const BATCH_DOCUMENTS_MAX: u64 = 12;
/// Number of documents above which the writer deletes more than it inserts, because each round
/// reads all of them.
const DOCUMENTS_MAX: usize = 120;

/// Writes until the server is killed.
///
/// # Panics
/// If the server rejects a write, or closes the connection before `killed` is true.
pub fn write(port: u16, ledger: &mut Ledger, random: &SeededRandom, durability: &str, killed: &AtomicBool) {
    let Ok(mut connection) = Connection::open(port, "admin", "", CONNECT_TIMEOUT) else {
        assert!(killed.load(Ordering::SeqCst), "no connection to a server that runs");
        return;
    };
    loop {
        let (query, expected) = next_write(ledger, random, durability);
        match connection.ask(&query) {
            Ok(summary) => {
                for (field, count) in expected {
                    assert_eq!(summary[field], count, "{field} of {summary} after {}", shown(&query));
                }
                ledger.acknowledge();
            }
            Err(Failure::Support(error)) => {
                assert!(killed.load(Ordering::SeqCst), "a running server gave no answer: {error}");
                return;
            }
            Err(Failure::Server(response)) => panic!("{} answered {:?}", shown(&query), response.message()),
        }
    }
}

/// A write as ReQL, with the expected counters of its summary.
type Write = (String, Vec<(&'static str, u64)>);

fn next_write(ledger: &mut Ledger, random: &SeededRandom, durability: &str) -> Write {
    let existing = ledger.existing_key(random.next_u64());
    let dice = random.below(10);
    let dice = if dice <= 3 && ledger.documents() > DOCUMENTS_MAX { 9 } else { dice };
    match (dice, existing) {
        (0..=2, _) | (_, None) => insert(ledger, 1, durability),
        (3, _) => insert(ledger, 2 + random.below(BATCH_DOCUMENTS_MAX - 1), durability),
        (4..=5, Some(key)) => replace(ledger, key, durability),
        (6..=7, Some(key)) => update(ledger, key, durability),
        (8, Some(key)) => delete(ledger, key, durability),
        (_, Some(_)) => delete_several(ledger, random, durability),
    }
}

fn insert(ledger: &mut Ledger, count: u64, durability: &str) -> Write {
    let after: BTreeMap<u64, Option<Version>> =
        (0..count).map(|_| (ledger.new_key(), Some(ledger.new_version()))).collect();
    let documents = match documents(ledger, &after).as_slice() {
        [document] => document.to_string(),
        several => json!(several).to_string(),
    };
    ledger.begin(after);
    let query = format!("r.table('ledger').insert({documents}, {{durability: '{durability}'}})");
    (query, vec![("inserted", count), ("errors", 0)])
}

fn replace(ledger: &mut Ledger, key: u64, durability: &str) -> Write {
    let document = next_version(ledger, key);
    let query = format!("{}.replace({document}, {{durability: '{durability}'}})", get(ledger, key));
    (query, vec![("replaced", 1), ("errors", 0)])
}

/// Updates a document with a function that reads the old one.
fn update(ledger: &mut Ledger, key: u64, durability: &str) -> Write {
    let mut document = next_version(ledger, key);
    let fields = document.as_object_mut().expect("a document is an object");
    fields.remove("id");
    // The same document, but computed by a function.
    let function = format!("old => r.expr({document}).merge({{seen: old('id')(0)}}).without('seen')");
    let query = format!("{}.update({function}, {{durability: '{durability}'}})", get(ledger, key));
    (query, vec![("replaced", 1), ("errors", 0)])
}

fn delete(ledger: &mut Ledger, key: u64, durability: &str) -> Write {
    ledger.begin(BTreeMap::from([(key, None)]));
    let query = format!("{}.delete({{durability: '{durability}'}})", get(ledger, key));
    (query, vec![("deleted", 1), ("errors", 0)])
}

fn delete_several(ledger: &mut Ledger, random: &SeededRandom, durability: &str) -> Write {
    let after: BTreeMap<u64, Option<Version>> =
        (0..4).filter_map(|_| Some((ledger.existing_key(random.next_u64())?, None))).collect();
    let keys: Vec<String> = after.keys().map(|key| identity(ledger, *key)).collect();
    let count = after.len() as u64;
    ledger.begin(after);
    let all = format!("r.table('ledger').getAll({})", keys.join(", "));
    (format!("{all}.delete({{durability: '{durability}'}})"), vec![("deleted", count), ("errors", 0)])
}

/// Records a new version of a document and returns it.
fn next_version(ledger: &mut Ledger, key: u64) -> Value {
    let version = ledger.new_version();
    ledger.begin(BTreeMap::from([(key, Some(version))]));
    ledger.document(key, version)
}

fn documents(ledger: &Ledger, after: &BTreeMap<u64, Option<Version>>) -> Vec<Value> {
    after.iter().filter_map(|(key, version)| Some(ledger.document(*key, (*version)?))).collect()
}

fn get(ledger: &Ledger, key: u64) -> String {
    format!("r.table('ledger').get({})", identity(ledger, key))
}

fn identity(ledger: &Ledger, key: u64) -> String {
    format!("[{}, {key}]", ledger.writer())
}

fn shown(query: &str) -> String {
    query.chars().take(300).collect()
}
