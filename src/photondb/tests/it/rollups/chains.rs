//! Rollups of the results of other rollups.

use photondb::{Database, DatabaseOptions};
use photondb_base::SeededRandom;

use super::{RULE, answer, change, configure, run, update_config, wait, wait_equal};

const HOURLY: &str = "[{into: 'hourly', time: 'ts', every: 3600, by: ['dev'], fields: ['t']}]";

fn roll(database: &Database, table: &str, fields: &str) -> String {
    update_config(database, table, &format!("{{rollups: [{{into: 'daily', {fields}}}]}}"))
}

/// Twelve readings in two hours, and their rollup.
fn with_hours(options: &DatabaseOptions) -> Database {
    let database = Database::open(options).expect("opens");
    run(&database, "r.tableCreate('m')").expect("created");
    run(
        &database,
        "r.table('m').insert(r.range(12).map(n => ({id: n, ts: r.epochTime(n.mul(600)), dev: 'a', t: n})))",
    )
    .expect("inserted");
    assert_eq!(configure(&database, HOURLY), "");
    wait(&database, "r.table('hourly').count()", "2");
    database
}

#[test]
fn merged_results_equal_those_of_the_documents() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('m')").expect("created");
    let rule =
        |into: &str, every: &str| RULE.replace("m_60", into).replace("every: 60", &format!("every: {every}"));
    assert_eq!(configure(&database, &format!("[{}]", rule("fine", "0.5"))), "");
    assert_eq!(update_config(&database, "fine", &format!("{{rollups: [{}]}}", rule("middle", "20"))), "");
    assert_eq!(update_config(&database, "middle", &format!("{{rollups: [{RULE}]}}")), "");
    let (random, mut next) = (SeededRandom::new(8), 0);
    for _ in 0..2 {
        for _ in 0..30 {
            run(&database, &change(&random, &mut next)).expect("changed");
        }
        wait_equal(&database);
    }
}

#[test]
fn expired_results_count_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = DatabaseOptions::directory(folder.path());
    let database = with_hours(&options);
    assert_eq!(roll(&database, "hourly", "time: 'ts', every: 86400, by: ['dev'], fields: ['t']"), "");
    assert_eq!(update_config(&database, "hourly", "{ttl: {field: 'ts', seconds: 1}}"), "");
    let wait_for_day = |database: &Database, expected: &str| {
        wait(database, "r.table('daily').get(['a', 0]).do(day => [day('count'), day('t')])", expected);
        wait(database, "r.table('hourly').count()", "0");
    };
    wait_for_day(&database, r#"[12,{"count":12,"first":0,"last":11,"max":11,"min":0,"sum":66}]"#);
    database.close().expect("closed");

    let database = Database::open(&options).expect("opens");
    run(&database, "r.table('m').insert({id: 12, ts: r.epochTime(1), dev: 'a', t: 100})").expect("inserted");
    wait_for_day(&database, r#"[13,{"count":13,"first":0,"last":11,"max":100,"min":0,"sum":166}]"#);
    // The second hour becomes empty.
    run(&database, "r.table('m').between(6, 12).delete()").expect("deleted");
    wait_for_day(&database, r#"[7,{"count":7,"first":0,"last":5,"max":100,"min":0,"sum":115}]"#);
    assert_eq!(answer(&database, "r.table('hourly').status()('rollups')('skipped')"), "[0]");
}

#[test]
fn groups_are_combined_and_aggregates_summarized() {
    let database = with_hours(&DatabaseOptions::in_memory());
    run(&database, "r.table('m').insert({ts: r.epochTime(5), dev: 'b', t: 20})").expect("inserted");
    assert_eq!(roll(&database, "hourly", "time: 'ts', every: 1, unit: 'month', fields: ['t', 't.max']"), "");
    wait(
        &database,
        "r.table('daily').get(0).without('ts', 'id')",
        r#"{"count":13,"t":{"count":13,"max":20,"min":0,"sum":86},"t.max":{"count":3,"max":20,"min":5,"sum":36}}"#,
    );
}

#[test]
fn results_of_an_ended_rollup_are_merged_on_request() {
    let database = with_hours(&DatabaseOptions::in_memory());
    assert_eq!(configure(&database, "null"), "");
    // It cannot be resumed.
    assert!(configure(&database, HOURLY).contains("needs an empty table"));
    run(&database, "r.table('hourly').insert({ts: r.epochTime(5), dev: 'a', t: 20})").expect("inserted");
    assert_eq!(roll(&database, "hourly", "time: 'ts', every: 86400, fields: ['t'], merge: true"), "");
    wait(&database, "r.table('hourly').status()('rollups')('skipped')", "[1]");
    run(&database, "r.table('hourly').filter({t: 20}).delete()").expect("deleted");
    wait(&database, "r.table('daily').map(day => [day('count'), day('t')('sum')])", "[[12,66]]");
}

#[test]
fn rules_that_do_not_fit_are_refused() {
    let database = with_hours(&DatabaseOptions::in_memory());
    for (fields, error) in [
        ("time: 'at', every: 86400", "`at` in `time` can't be used"),
        ("time: 'ts', every: 86400, by: ['site']", "`site` in `by` can't be used"),
        ("time: 'ts', every: 86400, fields: ['u']", "`u` in `fields` can't be used"),
        ("time: 'ts', every: 86400, fields: ['t.avg']", "`t.avg` in `fields` can't be used"),
        ("time: 'ts', every: 5400", "must consist of whole windows of `hourly`"),
        ("time: 'ts', every: 1, unit: 'day', timezone: 'Asia/Kolkata'", "must consist of whole windows"),
    ] {
        let refused = roll(&database, "hourly", fields);
        assert!(refused.contains(error), "{fields}: {refused}");
    }
    // The second rollup can be there first.
    run(&database, "r.tableCreate('minutes')").expect("created");
    let first =
        |every: u32| configure(&database, &format!("[{{into: 'minutes', time: 'ts', every: {every}}}]"));
    assert_eq!(roll(&database, "minutes", "time: 'ts', every: 86400"), "");
    assert!(first(60).contains("Give its rule `merge: true` first"));
    assert_eq!(roll(&database, "minutes", "time: 'ts', every: 86400, merge: true"), "");
    assert!(first(7).contains("must consist of whole windows of `minutes`"));
    assert_eq!(first(60), "");
    wait(&database, "r.table('daily').sum('count')", "12");
}
