//! Size limits, cancellation, and features that are left out.

use photondb_sql_value::{Environment, Error, Result, SqlState, TimeZone, Value};

use crate::{evaluate, evaluate_in};

struct CancelledStatement(TimeZone);

impl Environment for CancelledStatement {
    fn time_zone(&self) -> &TimeZone {
        &self.0
    }

    fn transaction_time(&self) -> i64 {
        0
    }

    fn statement_time(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }

    fn check_cancelled(&self) -> Result<()> {
        Err(Error::new(SqlState::QUERY_CANCELED, "cancelled"))
    }

    fn system_function(&self, name: &str, _: &[Value]) -> Result<Value> {
        Err(Error::unsupported(name))
    }
}

#[test]
fn huge_results_are_refused() {
    let long = "a".repeat(100_000);
    let calls: [(_, &[&str]); _] = [
        ("repeat", &["ab", "2000000000"]),
        ("lpad", &["a", "2000000000"]),
        ("format", &["%2000000000s", "a"]),
        ("replace", &[&long, "a", &long]),
        ("regexp_replace", &[&long, "a", &long, "g"]),
        ("array_set", &["{a}", "2000000000", "a"]),
    ];
    for (name, arguments) in calls {
        assert_eq!(
            evaluate(name, arguments).unwrap_err().state(),
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            "{name}"
        );
    }
}

#[test]
fn complex_regular_expressions_are_refused() {
    for pattern in
        ["(".repeat(10_000), "a".repeat(40_000), "(a?)".repeat(3_000), "((a{255}){255}){255}".into()]
    {
        assert_eq!(
            evaluate("~", &["a", &pattern]).unwrap_err().state(),
            SqlState::INVALID_REGULAR_EXPRESSION
        );
    }
}

#[test]
fn slow_functions_can_be_cancelled() {
    let long = "a".repeat(100_000);
    let pattern = format!("%{}b", "_".repeat(1_000));
    let calls: [(_, &[&str]); _] = [
        ("pg_sleep", &["infinity"]),
        ("factorial", &["30000"]),
        ("~~", &[&long, &pattern]),
        ("regexp_count", &[&long, "a"]),
    ];
    for (name, arguments) in calls {
        let error = evaluate_in(&CancelledStatement(TimeZone::default()), name, arguments).unwrap_err();
        assert_eq!(error.state(), SqlState::QUERY_CANCELED, "{name}");
    }
}

#[test]
fn missing_features_name_an_alternative() {
    for name in ["pg_read_file", "lo_import", "ts_stat"] {
        let error = evaluate(name, &["1"]).unwrap_err();
        assert_eq!(error.state(), SqlState::FEATURE_NOT_SUPPORTED, "{name}");
        assert!(error.hint().is_some());
    }
}
