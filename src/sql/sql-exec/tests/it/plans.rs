//! Plans read no more rows than they need.

use std::sync::atomic::Ordering::Relaxed;

use photondb_sql_exec::{Context, Statistics};
use photondb_sql_plan::Table;
use photondb_sql_value::Value;

use crate::database::Database;

/// Checks the result of a query and the number of rows that it reads, with and without the fast path.
#[track_caller]
fn check(text: &str, expected: &str, rows_read: usize) {
    for uses_fast_path in [true, false] {
        let database = Database::new();
        let result = database.query(text, &Context { uses_fast_path, ..database.context() }).unwrap();
        let plan = database.prepare(text).explain().join("\n");
        assert_eq!((&*result, database.rows_read.load(Relaxed)), (expected, rows_read), "{text}\n{plan}");
    }
}

#[test]
fn conditions_use_indexes() {
    check("SELECT name FROM users WHERE id = 7", "user 7", 1);
    check("SELECT id FROM users WHERE id IN (3, NULL, 1, 3)", "1;3", 2);
    check("SELECT id FROM users WHERE id = 1 OR id = 2", "1;2", 2);
    check("SELECT id FROM users WHERE 97 < id", "98;99", 2);
    check("SELECT id FROM users WHERE id > NULL", "", 0);
    check("SELECT count(*) FROM orders WHERE user_id = 5 AND id > 500", "5", 10);
    check("SELECT id FROM orders WHERE id = (SELECT max(id) FROM users)", "99", 2);
}

#[test]
fn conditions_move_through_other_operators() {
    check("WITH u AS (SELECT id AS n FROM users) SELECT n FROM u WHERE n = 7", "7", 1);
    check("SELECT * FROM (SELECT user_id, count(*) FROM orders GROUP BY 1) o WHERE user_id = 7", "7,10", 10);
    check("SELECT * FROM (SELECT id FROM users UNION SELECT id FROM orders) u WHERE id = 7", "7", 2);
    check("SELECT * FROM (SELECT id FROM users ORDER BY id LIMIT 3) u WHERE id = 7", "", 3);
    check("SELECT n FROM (SELECT id, count(*) OVER () AS n FROM users) u WHERE id = 7", "100", 100);
}

#[test]
fn orders_and_extremes_use_indexes() {
    check("SELECT id FROM orders ORDER BY id DESC LIMIT 2 OFFSET 1", "998;997", 3);
    check("SELECT user_id FROM orders WHERE user_id > 5 ORDER BY 1 LIMIT 1", "6", 1);
    check("SELECT id FROM orders WHERE user_id > 5 ORDER BY user_id, id DESC LIMIT 2 OFFSET 9", "6;907", 31);
    check("SELECT min(id), max(user_id) FROM orders", "0,99", 2);
    check("SELECT count(*) FROM orders", "1000", 0);
    check("SELECT user_id FROM orders ORDER BY 1 DESC LIMIT 1", "99", 1);
}

#[test]
fn joins_look_up_few_keys() {
    check("SELECT name FROM users u JOIN orders o ON u.id = user_id WHERE o.id = 205", "user 5", 2);
    check("SELECT count(*) FROM users u LEFT JOIN orders ON u.id = user_id WHERE name = 'user 5'", "10", 110);
    check("SELECT count(*) FROM orders WHERE user_id IN (SELECT id FROM users WHERE id < 2)", "20", 22);
    check("SELECT (SELECT count(*) FROM orders WHERE user_id = u.id) FROM users u WHERE id < 2", "10;10", 22);
}

#[test]
fn subqueries_do_not_read_a_table_for_each_row() {
    check("SELECT count(*) FROM users u WHERE EXISTS (SELECT FROM orders WHERE amount = u.id)", "7", 1100);
    check(
        "SELECT count(*) FROM users u WHERE NOT EXISTS (SELECT FROM orders WHERE amount = u.id)",
        "93",
        1100,
    );
    check("SELECT count(*) FROM users WHERE id NOT IN (SELECT amount FROM orders)", "93", 1100);
    check(
        "SELECT count(*) FROM users u WHERE (SELECT count(*) FROM orders WHERE amount = u.id) = 0",
        "93",
        1100,
    );
    check("SELECT max((SELECT name FROM users WHERE id = amount)) FROM orders", "user 6", 1007);
    check("SELECT sum((SELECT id FROM users WHERE name = u.name)) FROM users u", "4950", 100 + 3 * 100);
    check("WITH u AS (SELECT id FROM users) SELECT count(*) FROM u, u v WHERE u.id < v.id", "4950", 100);
}

#[test]
fn a_vector_index_never_gives_too_few_rows() {
    check("SELECT id FROM users ORDER BY position <-> '[50.1]' LIMIT 3", "50;51;49", 3);
    check("SELECT id FROM users WHERE name = 'user 5' ORDER BY position <-> '[0]' LIMIT 1", "5", 1 + 8);
    check(
        "SELECT id FROM users WHERE name = 'user 99' ORDER BY position <-> '[0]' LIMIT 1",
        "99",
        1 + 8 + 64 + 100,
    );
}

#[test]
fn a_prepared_query_keeps_no_values() {
    let database = Database::new();
    let query = database.prepare("SELECT id FROM users WHERE id = $1 + 1");
    for id in [1, 2] {
        let context = Context { parameters: [Value::Int(id)].into(), ..database.context() };
        assert_eq!(query.run(&context).unwrap().collect().unwrap(), [[Value::Int(id + 1)]]);
    }
}

#[test]
fn only_short_work_is_a_point_read() {
    let database = Database::new();
    assert!(
        database.prepare("SELECT upper(name) FROM users WHERE id = $1 ORDER BY id LIMIT 1").is_point_read()
    );
    for text in [
        "SELECT pg_sleep(1)",
        "SELECT id FROM orders WHERE user_id = 1",
        "SELECT (SELECT max(name) FROM users)",
    ] {
        assert!(!database.prepare(text).is_point_read(), "{text}");
    }
}

#[test]
fn joins_are_planned_again_when_tables_have_grown() {
    struct LargeTables;

    impl Statistics for LargeTables {
        fn estimated_rows(&self, _: &Table) -> u64 {
            1_000_000
        }

        fn is_stored_in_order(&self, _: &Table, _: usize) -> bool {
            true
        }
    }

    let database = Database::new();
    let join = database.prepare("SELECT name FROM orders JOIN users u ON u.id = user_id");
    assert_eq!(join.explain(), ["Hash Join", "  ->  Seq Scan on users", "  ->  Seq Scan on orders"]);
    assert!(!join.is_stale(&*database));
    assert!(join.is_stale(&LargeTables));
    assert!(!database.prepare("SELECT name FROM users").is_stale(&LargeTables));
}

#[test]
fn joins_look_up_lists_and_ranges() {
    check("SELECT count(*) FROM users u JOIN orders o ON o.id IN (u.id, u.id + 500)", "200", 300);
    check("SELECT count(*) FROM users u LEFT JOIN orders o ON o.id BETWEEN u.id AND u.id + 2", "300", 400);
}

#[test]
fn not_in_for_rows_reads_its_table_a_few_times() {
    check("SELECT count(*) FROM users WHERE (id + 7, 0) NOT IN (SELECT amount, 0 FROM orders)", "100", 4100);
}
