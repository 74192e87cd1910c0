//! How many rows a restricted query may read and write.

use std::sync::Arc;

use parking_lot::RwLock;
use photondb_exec::{Executor, RestrictedLimits};

use super::{Site, user};
use crate::support::answer_text;

const ANN: &str = "{uid: 'ann'}";

/// Ann has the rows 0 to 29 of 100, and may read 20 and write 5.
fn site() -> Site {
    let rows = "r.range(100).map(id => ({id: id, n: id, by: r.branch(id.lt(30), 'ann', 'bob')}))";
    let mut site = Site::with(rows, "{owner: 'by'}");
    site.index("t", "'n'");
    let mut limits = RestrictedLimits::default();
    (limits.rows_read_max, limits.rows_written_max) = (20, 5);
    site.executor =
        Executor::new(Arc::clone(&site.services)).with_restricted_limits(Arc::new(RwLock::new(limits)));
    site
}

#[test]
fn reads_stop_at_the_limit() {
    let site = site();
    for query in [
        "r.table('t')",
        "r.table('t').sum('n')",
        "r.table('t').filter({n: -1}).default([])",
        "r.table('t').orderBy({index: 'n'})",
        "r.table('t').getAll(r.args(r.range(30).coerceTo('array')))",
        "r.range(30).map(id => r.table('t').get(id))",
        "r.range(30).map(id => ({id: id})).eqJoin('id', r.table('t')).count()",
    ] {
        let answer = site.ask(ANN, query);
        assert!(answer.starts_with("Limit reached: a query may read 20 rows."), "{query}: {answer}");
    }
    for (query, expected) in [
        ("r.table('t').limit(20).sum('n')", "190"),
        ("r.table('t').count()", "30"),
        // Hidden rows do not count, or the error would reveal them.
        ("r.table('t').between(20, 100, {index: 'n'}).sum('n')", "245"),
    ] {
        assert_eq!(site.ask(ANN, query), expected, "{query}");
    }
}

#[test]
fn writes_stop_at_the_limit() {
    let site = site();
    let refusal = "Limit reached: a query may write 5 rows. Write fewer at a time.";
    let inserts =
        |count| format!("r.table('t').insert(r.range({count}).map(n => ({{new: true}})))('inserted')");
    let one_by_one = "r.range(6).forEach(n => r.table('t').insert({new: true}))";
    let count = || site.admin("r.table('t').hasFields('new').count()");
    assert!(site.ask(ANN, &inserts(6)).starts_with(refusal));
    assert!(site.ask(ANN, "r.table('t').limit(6).update({new: true})").starts_with(refusal));
    let in_transaction = answer_text(site.run(user(ANN), one_by_one, r#"{"read_mode":"serializable"}"#));
    assert!(in_transaction.starts_with(refusal), "{in_transaction}");
    assert_eq!(count(), "0");
    assert_eq!(site.ask(ANN, &inserts(5)), "5");
    let partial = site.ask(ANN, one_by_one);
    assert!(partial.starts_with(refusal), "{partial}");
    assert_eq!(partial.contains("may have taken effect"), count() != "5", "{partial}");
}

#[test]
fn an_array_that_is_too_long_is_refused_as_a_whole() {
    let site = Site::with("[]", "{owner: 'by'}");
    let answer = site.ask(ANN, "r.table('t').insert(r.range(1001).map(id => ({id: id})).coerceTo('array'))");
    assert!(
        answer.starts_with("Limit reached: a query may write 1000 rows. Write fewer at a time. @"),
        "{answer}"
    );
    assert_eq!(site.admin("r.table('t').count()"), "0");
}

#[test]
fn the_changes_of_an_update_are_counted_in_small_batches() {
    let mut site = Site::with("r.range(200).map(id => ({id: id, by: 'ann'}))", "{owner: 'by'}");
    let mut limits = RestrictedLimits::default();
    limits.memory_bytes_max = 1 << 20;
    site.executor =
        Executor::new(Arc::clone(&site.services)).with_restricted_limits(Arc::new(RwLock::new(limits)));
    let small =
        "r.table('t').update({n: 1}, {returnChanges: true})('changes')('new_val')('id').distinct().count()";
    assert_eq!(site.ask(ANN, small), "200");
    // Only the changes of the first batch fit. In a single batch, all would be built, and then dropped.
    let text = format!("r.branch(row('id').lt(16), '', '{}')", "x".repeat(100_000));
    let large = format!("r.table('t').limit(40).update(row => ({{text: {text}}}), {{returnChanges: true}})");
    assert_eq!(site.ask(ANN, &format!("{large}('changes').count()")), "16");
    assert_eq!(site.admin("r.table('t').hasFields('text').count()"), "40");
}

#[test]
fn rules_open_no_rows_when_a_table_that_they_read_is_missing() {
    let site = Site::with("[{id: 1}]", "{owner: 'by'}");
    site.set_rules(
        "t",
        "{with: {ok: `auth => r.table('bans').isEmpty().default(true)`}, read: [{auth: 'ok', value: true}]}",
    );
    let answer = site.ask(ANN, "r.table('t').count()");
    assert!(answer.contains("`with.ok` of table `test.t` cannot be evaluated"), "{answer}");
    site.admin("r.tableCreate('bans')");
    assert_eq!(site.ask(ANN, "r.table('t').count()"), "1");
}
