//! Repeating a transaction after conflicts.

use std::sync::Arc;
use std::thread;

use photondb_base::Cancel;
use photondb_datum::Datum;
use photondb_table::limits::TRANSACTION_ATTEMPTS_MAX;
use photondb_table::{Attempted, Precedence, Shards, TableError, Tables, Transaction, Turn, Verb, WriteOp};

use crate::support::{Fixture, TABLE, replace, row};

/// A table with one number, which is 1, and a transaction on it.
fn counter() -> (Fixture, Arc<Transaction>) {
    let fixture = Fixture::new();
    fixture.insert(vec![holding(1.0)]);
    let transaction = Arc::clone(&fixture.shards).begin().unwrap();
    (fixture, Arc::new(transaction))
}

fn holding(number: f64) -> Datum {
    row(0, &[("n", Datum::Number(number))])
}

fn change(function: fn(f64) -> f64) -> WriteOp {
    replace(vec![0.into()], Verb::Update, move |old| {
        Ok(holding(function(old.get("n").and_then(|number| number.as_number()).unwrap())))
    })
}

fn commit(transaction: &Transaction) -> Attempted<Result<(), TableError>> {
    transaction.commit().map(drop).into()
}

#[test]
fn other_writers_wait_for_the_third_attempt() {
    let (fixture, first) = counter();
    let mut turns = Vec::new();
    thread::scope(|scope| {
        let repeated = first.repeat(Precedence::AfterConflicts, |transaction, turn| {
            turns.push(turn);
            transaction.write(change(|number| number * 10.0)).unwrap();
            let rival = scope.spawn(|| fixture.shards.write(change(|number| number + 1.0)).unwrap().replaced);
            if turn != Turn::Alone {
                assert_eq!(rival.join().unwrap(), 1);
            }
            commit(transaction)
        });
        repeated.unwrap().unwrap();
    });

    // Two rivals came before the commit, and the third after it.
    assert_eq!(turns, [Turn::First, Turn::Again, Turn::Alone]);
    assert_eq!(fixture.all(), [holding(31.0)]);
}

#[test]
fn without_precedence_it_gives_up_and_has_written_nothing() {
    let (fixture, first) = counter();
    let repeated = first.repeat(Precedence::Never, |transaction, _| {
        transaction.write(change(|number| number * 10.0)).unwrap();
        fixture.shards.write(change(|number| number + 1.0)).unwrap();
        commit(transaction)
    });

    assert!(matches!(repeated, Err(TableError::Conflict)), "{repeated:?}");
    assert_eq!(fixture.all(), [holding(1.0 + TRANSACTION_ATTEMPTS_MAX as f64)]);
}

#[test]
fn a_frozen_table_is_awaited_and_does_not_use_up_the_attempts() {
    let (fixture, first) = counter();
    let cancel = Cancel::default();
    let (mut attempts, mut frozen) = (0, None);
    let repeated = cancel.scope(|| {
        first.repeat(Precedence::AfterConflicts, |transaction, turn| {
            attempts += 1;
            transaction.write(change(|number| number * 10.0)).unwrap();
            match turn {
                Turn::First => Attempted::Conflict,
                Turn::Again => {
                    frozen = Some(fixture.shards.freeze(&[TABLE]).unwrap());
                    Attempted::Conflict
                }
                Turn::Alone => {
                    let attempted = commit(transaction);
                    // The table stays frozen, so only this ends the wait.
                    cancel.cancel();
                    attempted
                }
            }
        })
    });

    assert!(matches!(repeated, Err(TableError::Cancelled)), "{repeated:?}");
    assert_eq!((attempts, fixture.all()), (3, vec![holding(1.0)]));
    drop(frozen);
}
