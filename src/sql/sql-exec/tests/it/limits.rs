//! Memory limits, spilling and cancellation.

use std::sync::atomic::Ordering::Relaxed;

use photondb_sql_exec::Context;
use photondb_sql_value::SqlState;

use crate::database::Database;

const BUDGET_BYTES: usize = 4 << 20;
const ENDLESS: &str = "(SELECT repeat('x', 500) || n AS t FROM generate_series(1, 2000000000) n)";

/// The query needs temporary files, gives the same result with them, and removes them.
fn check_spilling(text: &str) {
    let database = Database::new();
    let expected = database.query(text, &database.context()).unwrap();
    database.free_bytes.store(BUDGET_BYTES, Relaxed);
    assert_eq!(database.query(text, &database.context()), Err(SqlState::OUT_OF_MEMORY));
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("spill");
    let context = Context { spill_directory: Some(path.as_path().into()), ..database.context() };
    assert_eq!(database.query(text, &context), Ok(expected), "{text}");
    assert_eq!(std::fs::read_dir(path).unwrap().count(), 0);
}

#[test]
fn a_sort_spills() {
    check_spilling(
        "SELECT n, repeat('x', 100) || n AS t FROM generate_series(1, 60000) n ORDER BY t DESC OFFSET 59990",
    );
}

#[test]
fn wide_rows_spill() {
    check_spilling("SELECT n, repeat('x', 3000) || n FROM generate_series(1, 4000) n ORDER BY 2 OFFSET 3999");
    check_spilling(
        "SELECT count(DISTINCT t) FROM (SELECT repeat('x', 1000) || generate_series(1, 8000) AS t) a",
    );
}

#[test]
fn operators_that_spill_share_the_memory() {
    check_spilling(
        "SELECT repeat('x', 100) || n FROM generate_series(1, 50000) n GROUP BY 1 ORDER BY count(*), 1 OFFSET 49999",
    );
}

#[test]
fn an_aggregation_spills() {
    check_spilling(
        "SELECT count(*), sum(k), sum(a), sum(b), sum(c), sum(d) FROM (
            SELECT n % 20000 * 0.5 AS k, count(*) AS a, avg(n) AS b, max(n) AS c, count(DISTINCT n % 2) AS d
            FROM generate_series(1, 40000) n GROUP BY 1) groups",
    );
}

#[test]
fn a_spilled_aggregation_keeps_the_order_of_its_input() {
    check_spilling(
        "SELECT count(*) FILTER (WHERE a[1] < a[2] AND a[2] < a[3]) FROM (
            SELECT array_agg(n) AS a FROM (SELECT generate_series(1, 60) + 60 * id AS n
            FROM (SELECT id FROM orders ORDER BY id) o) sorted GROUP BY n % 20000) groups",
    );
}

#[test]
fn other_operators_fail_at_the_limit() {
    let database = Database::new();
    database.free_bytes.store(BUDGET_BYTES, Relaxed);
    for text in [
        "SELECT t FROM @ a",
        "SELECT count(*) FROM @ a JOIN @ b USING (t)",
        "SELECT array_agg(t) FROM @ a",
        "SELECT max(DISTINCT t) FROM @ a",
        "SELECT max(t) OVER () FROM @ a LIMIT 1",
        "SELECT 'a' NOT IN @",
        "SELECT 'a' EXCEPT @",
        "WITH a AS @ SELECT max(t) FROM a UNION ALL SELECT min(t) FROM a",
        "WITH RECURSIVE r(t) AS (SELECT 'x' UNION ALL SELECT t || t FROM r) SELECT count(*) FROM r",
        "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n FROM r, users) SELECT count(*) FROM r",
    ] {
        assert_eq!(
            database.query(&text.replace('@', ENDLESS), &database.context()),
            Err(SqlState::OUT_OF_MEMORY),
            "{text}"
        );
    }
}

#[test]
fn streams_need_little_memory() {
    let database = Database::new();
    database.free_bytes.store(BUDGET_BYTES, Relaxed);
    for (text, expected) in [
        ("WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM r) SELECT n FROM r LIMIT 2", "1;2"),
        ("WITH a AS @ (SELECT length(t) FROM a LIMIT 1) UNION ALL (SELECT 0 FROM a LIMIT 1)", "501;0"),
        ("SELECT count(repeat('x', 100000) || id) FROM orders", "1000"),
    ] {
        assert_eq!(
            database.query(&text.replace('@', ENDLESS), &database.context()),
            Ok(expected.into()),
            "{text}"
        );
    }
}

#[test]
fn long_queries_notice_cancellation() {
    let database = Database::new();
    for text in [
        "SELECT t FROM @ a WHERE t = ''",
        "SELECT t FROM @ a ORDER BY t LIMIT 1",
        "SELECT count(*) FROM orders a, orders b, orders c, orders d",
        "SELECT FROM orders a, orders b WHERE a.id + b.id < 0",
        "WITH RECURSIVE r(n) AS (SELECT 1 UNION ALL SELECT n FROM r) SELECT count(*) FROM r",
    ] {
        database.remaining_checks.store(100, Relaxed);
        assert_eq!(
            database.query(&text.replace('@', ENDLESS), &database.context()),
            Err(SqlState::QUERY_CANCELED),
            "{text}"
        );
    }
}

#[test]
fn joins_spill() {
    let side = |first: u32| {
        format!(
            "(SELECT n, nullif(n / 2, 7) AS k, repeat('x', 1000) || n / 2 AS t FROM generate_series({first}, {first} + 6000) n)"
        )
    };
    let [a, b] = [1, 2000].map(side);
    for rows in [
        format!("max(b.t) FROM {a} a JOIN {b} b USING (t)"),
        format!("max(b.t) FROM {a} a LEFT JOIN {b} b ON a.k * 0.5 = b.k * 0.5 AND a.n <> b.n"),
        format!("max(b.t) FROM {a} a FULL JOIN {b} b ON a.k = b.k AND a.n < b.n"),
        format!("1 FROM {a} a WHERE EXISTS (SELECT FROM {b} b WHERE a.t = b.t AND a.n < b.n)"),
        format!(
            "1 FROM {a} a WHERE NOT EXISTS (SELECT FROM {b} b WHERE a.k = b.k AND a.t = b.t AND a.n < b.n)"
        ),
    ] {
        check_spilling(&format!("SELECT count(*), sum(a.n), max(a.t), {rows}"));
    }
}

#[test]
fn exists_stops_at_the_first_partner() {
    let database = Database::new();
    // The smaller side is built.
    for (outer, inner) in [(8000, 8000), (7000, 8000)] {
        for (test, comparison, expected) in
            [("EXISTS", "<>", outer), ("NOT EXISTS", "<", 2), ("EXISTS", ">=", outer)]
        {
            let text = format!(
                "SELECT count(*) FROM generate_series(1, {outer}) a
                WHERE {test} (SELECT FROM generate_series(1, {inner}) b WHERE b % 2 = a % 2 AND b {comparison} a)"
            );
            // Testing all pairs takes several thousand checks.
            database.remaining_checks.store(500, Relaxed);
            assert_eq!(database.query(&text, &database.context()), Ok(expected.to_string()), "{text}");
        }
    }
}
