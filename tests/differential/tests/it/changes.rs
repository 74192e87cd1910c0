//! Random changes of documents: `update` and `insert` must store what `merge` returns.

use photondb::{Database, DatabaseOptions, RunError};
use photondb_client::Term;
use photondb_datum::{Datum, json};
use photondb_differential::{Dice, random_change, random_row};
use photondb_reql::TermType;

const CHANGES: u64 = 600;

fn one(database: &Database, term: &Term) -> Result<Datum, RunError> {
    database.run(term.wire()).map(|rows| rows.into_iter().next().unwrap_or(Datum::Null))
}

/// Returns the stored document after a write, or the write's error.
fn stored(database: &Database, row: &Datum, write: &Term) -> Result<Datum, String> {
    let get = Term::table("t").get(1);
    one(database, &Term::call(TermType::Replace, &[get.clone(), row.clone().into()], &[]))
        .expect("the document is there again");
    let summary = one(database, write).map_err(|error| error.to_string())?;
    let found = one(database, &get).expect("it can be read");
    match summary.as_object().and_then(|fields| fields.get("first_error")) {
        Some(error) => {
            assert_eq!(&found, row, "a refused write changed the document");
            Err(json::to_string(&error).unwrap_or_default())
        }
        None => Ok(found),
    }
}

#[test]
fn writes_store_what_merge_returns() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("a database");
    one(&database, &Term::db("test").table_create("t")).expect("a table");
    let mut refused = 0;
    for seed in 0..CHANGES {
        let dice = Dice::new(seed);
        let row = random_row(&dice, Datum::from(1));
        let change = random_change(&dice);
        let merged = one(&database, &Term::from(row.clone()).merge(change.clone()));
        let by_key = Term::object(&[("id", 1.into())]).merge(change.clone());
        let insert =
            Term::call(TermType::Insert, &[Term::table("t"), by_key], &[("conflict", "update".into())]);
        let update = Term::call(TermType::Update, &[Term::table("t").get(1), change.clone()], &[]);
        let updated = stored(&database, &row, &update);
        // `by_key` merges the change into `{id: 1}` first. That removes `r.literal`, and fails for
        // partial changes of pseudo-types, so skip `insert` in both cases.
        let inserted =
            (!change.wire().contains("[137,") && merged.is_ok()).then(|| stored(&database, &row, &insert));
        for found in [Some(updated), inserted].into_iter().flatten() {
            match (&merged, found) {
                (Ok(merged), Ok(found)) => assert_eq!(&found, merged, "seed {seed}: {}", change.wire()),
                (Err(_), Err(_)) => refused += 1,
                (merged, found) => {
                    panic!("seed {seed}: {} merges to {merged:?} and is stored as {found:?}", change.wire())
                }
            }
        }
    }
    assert!(refused > 0 && refused < CHANGES, "{refused} of {CHANGES} changes were refused");
}
