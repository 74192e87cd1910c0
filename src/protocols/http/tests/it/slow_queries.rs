//! The system tables with slow queries and with the measurements of the last day.

use crate::support::Fixture;
use serde_json::json;

const SLOW: &str = "r.db('rethinkdb').table('slow_queries')";

#[tokio::test]
async fn slow_queries_are_counted_until_they_are_deleted() {
    let fixture = Fixture::start().await;
    assert_eq!(fixture.result(SLOW).await, json!([]));
    let mut count = 100_000;
    // Queries with the same number share an entry. Increase it until both runs are slow on this machine.
    let is_twice = |query: &&serde_json::Value| query["count"] == 2;
    let found = loop {
        for _ in 0..2 {
            fixture.result(&format!("r.range({count}).map(n => n.mul(2)).sum()")).await;
        }
        let found = fixture.result(SLOW).await.as_array().expect("a list").clone();
        if found.iter().any(|query| is_twice(&query)) {
            break found;
        }
        count *= 2;
        assert!(count < 1_000_000_000, "{found:?}");
    };
    let query = found.iter().find(is_twice).expect("the last two are one entry");
    assert_eq!((&query["user"], &query["database"]), (&json!("admin"), &json!(null)));
    let text = query["query"].as_str().expect("a text");
    assert!(text.starts_with("r.range(") && text.ends_with(").sum()"), "{text}");
    let seconds = |name: &str| query[name].as_f64().expect("a number");
    assert!(seconds("duration_max_sec") >= 0.1);
    assert!(seconds("duration_total_sec") > seconds("duration_max_sec"));
    // The text can be explained.
    assert_eq!(fixture.post("/api/query", &json!({ "query": text, "explain": true })).await.status, 200);

    let inserted = fixture.result(&format!("{SLOW}.insert({{id: 'x'}})")).await;
    assert!(inserted["first_error"].as_str().expect("refused").contains("only allows deletions"));
    assert_eq!(fixture.result(&format!("{SLOW}.delete()")).await["deleted"], json!(found.len()));
    assert_eq!(fixture.result(SLOW).await, json!([]));
    fixture.stop().await;
}

#[tokio::test]
async fn a_new_server_has_no_measurements() {
    let fixture = Fixture::start().await;
    assert_eq!(fixture.result("r.db('rethinkdb').table('stats_history')").await, json!([]));
    fixture.stop().await;
}
