//! Queries on a thread that must not block: short ones are completed, long ones are stopped before
//! they change anything.

use std::sync::Arc;

use crate::support::{Absent, answer_of, executor};
use photondb_base::inline_budget::{InlineBudget, OverBudget, run_inline};
use photondb_exec::Executor;

const BUDGET: InlineBudget = InlineBudget { rows_max: 50, bytes_max: 10_000 };

fn inline_answer(executor: &Executor, query: &str) -> Result<String, OverBudget> {
    run_inline(BUDGET, || answer_of(executor, query))
}

/// Creates a table of 200 rows, with `n` from 0 to 19 and an index on it.
fn with_rows() -> Executor {
    let executor = executor(Arc::new(Absent));
    answer_of(&executor, "r.tableCreate('t')");
    answer_of(&executor, "r.table('t').indexCreate('n')");
    answer_of(&executor, "r.table('t').indexWait()");
    let rows = "r.range(200).map(id => ({id: id, n: id.mod(20)})).coerceTo('array')";
    let summary = answer_of(&executor, &format!("r.table('t').insert({rows})"));
    assert!(summary.contains(r#""inserted":200"#), "{summary}");
    executor
}

#[test]
fn short_queries_are_answered() {
    let executor = with_rows();
    for (query, expected) in [
        ("r.table('t').get(7).getField('n')", "7"),
        ("r.table('t').count()", "200"),
        ("r.table('t').getAll(3, 4, {index: 'n'}).count()", "20"),
        ("r.table('t').between(10, 190).count()", "180"),
        ("r.table('t').orderBy({index: r.desc('n')}).limit(2).getField('id')", "[199,179]"),
        (
            "r.table('t').getAll(3, {index: 'n'}).orderBy('id').getField('id')",
            "[3,23,43,63,83,103,123,143,163,183]",
        ),
    ] {
        assert_eq!(inline_answer(&executor, query), Ok(expected.to_owned()), "{query}");
    }
}

#[test]
fn long_queries_are_abandoned() {
    let executor = with_rows();
    for (query, expected) in [
        ("r.table('t').filter({n: 3}).count()", "10"),
        ("r.table('t').between(10, 190).filter({n: 3}).count()", "9"),
        ("r.table('t').getAll(3, 4, 5, 6, 7, 8, {index: 'n'}).orderBy('id').count()", "60"),
        // A query cannot catch the error that stops it.
        ("r.table('t').getField('n').min().default(-1)", "0"),
        // Missing rows count as well.
        (&format!("r.table('t').getAll({}).count()", vec!["-1"; 60].join(",")), "0"),
    ] {
        assert_eq!(inline_answer(&executor, query), Err(OverBudget), "{query}");
        assert_eq!(answer_of(&executor, query), expected, "{query}");
    }
}

#[test]
fn abandoned_queries_have_changed_nothing() {
    let executor = with_rows();
    let insert = "r.table('t').insert({id: 1000, n: r.table('t').filter({n: 3}).count()})";
    assert_eq!(inline_answer(&executor, insert), Err(OverBudget));
    assert_eq!(answer_of(&executor, "r.table('t').count()"), "200");
    // The function of this write counts rows; if it is stopped, the row must not change.
    let update = "r.table('t').get(1)
        .update(row => ({n: r.table('t').filter({other: 3}).count()}), {nonAtomic: true})";
    assert_eq!(inline_answer(&executor, update), Err(OverBudget));
    assert_eq!(answer_of(&executor, "r.table('t').get(1)('n')"), "1");
    assert!(
        inline_answer(&executor, "r.table('t').insert({id: 1000})")
            .is_ok_and(|answer| answer.contains(r#""inserted":1"#))
    );
}
