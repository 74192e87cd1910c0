//! Declarations under concurrent writers.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use photondb::Database;
use photondb_base::{Random, SeededRandom};

use super::{SERIALIZABLE, accept, database, expect, refusal, refusal_with};
use crate::embedded::{answer, run_with};

const DANGLING: &str =
    "r.table('children').filter(child => r.table('parents').get(child('parent')).eq(null)).count()";

/// Inserts and deletes a few parents and their children. Only foreign keys may refuse a write.
fn write_at_random(database: &Database, random: &SeededRandom) {
    let (parent, child) = (random.below(4), random.below(12));
    let query = match random.below(6) {
        0 => format!("r.table('parents').get({parent}).delete()"),
        1 => format!("r.table('parents').insert({{id: {parent}, at: {child}}}, {{conflict: 'update'}})"),
        2 => format!("r.table('children').get({child}).delete()"),
        3 => format!("r.table('children').filter({{parent: {parent}}}).delete()"),
        _ => {
            format!("r.table('children').insert({{id: {child}, parent: {parent}}}, {{conflict: 'replace'}})")
        }
    };
    let message = refusal_with(database, &query, if random.below(4) == 0 { SERIALIZABLE } else { "{}" });
    assert!(message.is_empty() || message.contains("Foreign key"), "{query}: {message}");
}

/// Runs `observe` while three threads write.
fn while_writing(database: &Database, observe: impl FnOnce() + Send) {
    let is_done = &AtomicBool::new(false);
    thread::scope(|scope| {
        for seed in 0..3 {
            scope.spawn(move || {
                let random = SeededRandom::new(seed);
                while !is_done.load(Ordering::Relaxed) {
                    write_at_random(database, &random);
                }
            });
        }
        let observed = scope.spawn(observe).join();
        is_done.store(true, Ordering::Relaxed);
        observed.expect("the observer succeeds");
    });
}

#[track_caller]
fn assert_no_dangling(database: &Database) {
    assert_eq!(run_with(database, DANGLING, SERIALIZABLE), Ok(0.into()));
}

#[test]
fn no_snapshot_has_a_dangling_reference() {
    for action in ["restrict", "cascade"] {
        let key = format!("{{columns: ['parent'], table: 'parents', on_delete: '{action}'}}");
        let database = database(&[
            "r.tableCreate('parents')",
            &format!("r.tableCreate('children', {{foreignKeys: [{key}]}})"),
        ]);
        while_writing(&database, || (0..500).for_each(|_| assert_no_dangling(&database)));
    }
}

#[test]
#[ignore = "long run"]
fn a_key_that_is_added_under_writes_holds_from_then_on() {
    let database = database(&["[r.tableCreate('parents'), r.tableCreate('children')]"]);
    let declare = |keys: &str| {
        refusal(&database, &format!("r.table('children').config().update({{foreign_keys: [{keys}]}})"))
    };
    while_writing(&database, || {
        for _ in 0..30 {
            while !declare("{columns: ['parent'], table: 'parents'}").is_empty() {
                accept(&database, "r.table('children').delete()");
            }
            (0..10).for_each(|_| assert_no_dangling(&database));
            assert_eq!(declare(""), "");
        }
    });
}

#[test]
fn conflicts_lose_no_update_and_skip_no_number() {
    let database = database(&[
        "r.tableCreate('parents')",
        "r.tableCreate('children', {columns: [{name: 'id', type: 'serial'}, {name: 'number', type: 'serial'}],
            foreignKeys: [{columns: ['parent'], table: 'parents'}]})",
        "[r.table('parents').insert({id: 1, n: 0}), r.table('children').insert({parent: 1, n: 0})]",
    ]);
    let increment =
        |table: &str| format!("r.table('{table}').get(1).update(row => ({{n: row('n').add(1)}}))");
    let insert = "r.table('children').insert({parent: 1})";
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| {
                for _ in 0..100 {
                    accept(&database, &increment("children"));
                    accept(&database, insert);
                    assert_eq!(
                        refusal_with(
                            &database,
                            &format!("[{}, {insert}]", increment("parents")),
                            SERIALIZABLE
                        ),
                        ""
                    );
                }
            });
        }
    });
    expect(&database, "[r.table('parents').get(1)('n'), r.table('children').get(1)('n')]", "[400, 400]");
    for column in ["id", "number"] {
        let numbers =
            format!("r.table('children')('{column}').distinct().do(all => [all.count(), all.max()])");
        assert_eq!(answer(&database, &numbers), "[801,801]", "{column}");
    }
}
