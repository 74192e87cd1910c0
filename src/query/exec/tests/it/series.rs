//! Statistics on series, from documents to results.

use std::sync::Arc;

use photondb_exec::{Executor, NoSpill, Parallelism};

use crate::support::spilling::{Files, LIMIT, executor_within, rows};
use crate::support::{Absent, answer_of, executor, texts};

/// Two devices with unordered rows, of which some lack a value.
const SAMPLES: &str = "r.table('m').insert([
    {id: 1, ts: r.epochTime(130), dev: 'a', t: 4, u: 8},
    {id: 2, ts: r.epochTime(0), dev: 'a', t: 1, u: 2},
    {id: 3, ts: r.epochTime(10), dev: 'a', t: 3, u: 6},
    {id: 4, ts: r.epochTime(20), dev: 'b', t: 10, u: -1},
    {id: 5, ts: r.epochTime(20), dev: 'b', t: 20, u: -2},
    {id: 6, ts: r.epochTime(30), dev: 'b', t: null},
    {id: 7, dev: 'a', t: 100},
    {id: 8, ts: r.epochTime(40), dev: 'c'}
])('inserted')";

fn filled() -> Executor {
    let executor = executor(Arc::new(Absent));
    texts(&executor, &[("r.tableCreate('m')('tables_created')", "1"), (SAMPLES, "8")]);
    executor
}

fn time(seconds: u32) -> String {
    format!(r#"{{"$reql_type$":"TIME","epoch_time":{seconds},"timezone":"+00:00"}}"#)
}

#[test]
fn percentiles_and_correlations() {
    texts(
        &filled(),
        &[
            ("r.table('m').percentile(50, 't')", "7"),
            ("r.table('m').percentile([0, 50, 100], 't')", "[1,7,100]"),
            ("r.table('m')('t').percentile(25)", "3.25"),
            ("r.expr([3, 1, 2]).percentile(50)", "2"),
            ("r.table('m').percentile(100, m => m('t').mul(2))", "200"),
            ("r.table('m').percentile(0, 'ts').toEpochTime()", "0"),
            (
                "r.table('m').group('dev').percentile(50, 't')",
                r#"{"$reql_type$":"GROUPED_DATA","data":[["a",3.5],["b",15]]}"#,
            ),
            ("r.table('m').group('dev').count().percentile(50)", "Cannot convert NUMBER to SEQUENCE @ []"),
            ("r.table('m').filter({dev: 'a'}).correlation('t', 'u')", "1"),
            ("r.table('m').filter({dev: 'b'}).correlation('t', 'u')", "-1"),
            ("r.table('m').filter({dev: 'c'}).correlation('t', 'u').default(null)", "null"),
            ("r.expr([]).percentile(50).default('none')", r#""none""#),
            ("r.expr([1]).percentile([])", "[]"),
        ],
    );
}

#[test]
fn series_are_sorted_by_time() {
    let [zero, ten, long] = [0, 10, 130].map(time);
    let of_a = "r.table('m').filter({dev: 'a'})";
    texts(
        &filled(),
        &[
            (
                &format!("{of_a}.movingAverage('ts', 't', 60)"),
                &format!(
                    r#"[{{"time":{zero},"value":1}},{{"time":{ten},"value":2}},{{"time":{long},"value":4}}]"#
                ),
            ),
            (&format!("{of_a}.rate('ts', 't')('value')"), "[0.2,0.008333333333333334]"),
            (
                &format!("{of_a}.resample('ts', 't', 60)"),
                &format!(
                    r#"[{{"time":{zero},"value":2}},{{"time":{},"value":null}},{{"time":{},"value":4}}]"#,
                    time(60),
                    time(120)
                ),
            ),
            (&format!("{of_a}.resample('ts', 't', 60, {{fill: 'linear'}})('value')"), "[2,3,4]"),
            (
                &format!("{of_a}.resample('ts', 't', 60, {{fill: 'previous', method: 'max'}})('value')"),
                "[3,3,4]",
            ),
            (&format!("{of_a}.resample('ts', 't', 60, {{fill: 0, method: 'count'}})('value')"), "[2,0,1]"),
            (&format!("{of_a}.resample('ts', 't', 60, {{method: 'count'}})('value')"), "[2,0,1]"),
            (&format!("{of_a}.resample('ts', 't', 60, {{method: 'sum'}})('value')"), "[4,null,4]"),
            (
                &format!("{of_a}.resample('ts', 't', 60, {{method: 'count', fill: null}})('value')"),
                "[2,null,1]",
            ),
            // Results are series themselves.
            (
                &format!(
                    "{of_a}.resample('ts', 't', 60, {{fill: 'linear'}}).fft('time', 'value')('amplitude')(0)"
                ),
                "3",
            ),
            (
                "r.expr([{x: 0, y: 1}, {x: 3, y: 5}]).movingAverage('x', 'y', 1, {method: 'exponential'})",
                r#"[{"time":0,"value":1},{"time":3,"value":4.555555555555555}]"#,
            ),
            (
                "r.table('m').group('dev').rate('ts', 't')",
                &format!(
                    r#"{{"$reql_type$":"GROUPED_DATA","data":[["a",[{{"time":{ten},"value":0.2}},{{"time":{long},"value":0.008333333333333334}}]],["b",[]]]}}"#
                ),
            ),
            ("r.expr([]).resample('a', 'b', 1)", "[]"),
            ("r.expr([]).fft('a', 'b')", "[]"),
        ],
    );
}

#[test]
fn steps_follow_the_calendar() {
    let hours = "r.range(49).map(n => ({at: r.time(2025, 10, 26, '+02:00').add(n.mul(3600)), t: n}))";
    let resample = |rest: &str| format!("{hours}.resample('at', 't', {rest}");
    texts(
        &filled(),
        &[
            (
                &resample(
                    "1, {unit: 'day', timezone: 'Europe/Berlin', method: 'count'}).map(d => [d('time').toISO8601(), d('value')])",
                ),
                r#"[["2025-10-26T00:00:00+02:00",25],["2025-10-27T00:00:00+01:00",24]]"#,
            ),
            (&resample("1, {unit: 'quarter'})(0)('time').toISO8601()"), r#""2025-10-01T00:00:00+00:00""#),
            (
                "r.expr([{x: 0, y: 1}]).resample('x', 'y', 1, {unit: 'week'})",
                r#"[{"time":-259200,"value":1}]"#,
            ),
            ("r.expr([]).resample('x', 'y', 1, {unit: 'year'})", "[]"),
            (
                "r.expr([]).resample('x', 'y', 1, {unit: 'day', timezone: 'Berlin'})",
                "Unknown `timezone` `Berlin`: it must be a name of the IANA database, such as `Europe/Berlin` or `UTC`. @ []",
            ),
            (
                "r.expr([{x: 1.7e12, y: 1}]).resample('x', 'y', 1, {unit: 'day'})",
                "The calendar has no window for the time 1700000000000: it covers the years -9999 to 9999, in seconds \
                 since 1970. @ []",
            ),
        ],
    );
}

#[test]
fn mistakes_are_explained() {
    texts(
        &filled(),
        &[
            ("r.expr([1, 'a']).percentile(50)", "Expected type NUMBER but found STRING. @ []"),
            ("r.expr([{t: 'a'}]).percentile(50, 't')", "Expected type NUMBER but found STRING. @ []"),
            ("r.expr([1]).percentile(101)", "A percentage must be between 0 and 100, not 101. @ []"),
            ("r.expr([1]).percentile('a')", "Expected type NUMBER but found STRING. @ []"),
            ("r.table('m').rate('dev', 't')", "Expected type NUMBER but found STRING. @ []"),
            ("r.table('m').resample('ts', 't', 0)", "The number of seconds must be positive, not 0. @ []"),
            (
                "r.table('m').resample('ts', 't', 60, {method: 'mean'})",
                "Unknown `method` `mean`: it can be `avg`, `sum`, `min`, `max`, `first`, `last`, `count`. @ []",
            ),
            (
                "r.table('m').resample('ts', 't', 60, {fill: 'next'})",
                "Unknown `fill` `next`: it can be `previous`, `linear`. @ []",
            ),
            (
                "r.table('m').fft('ts', 't')",
                "The times must be evenly spaced for `fft`.  Use `resample` with `fill` before it. @ []",
            ),
            (
                "r.expr([{x: 1, y: 1e308}, {x: 2, y: 1e308}]).movingAverage('x', 'y', 5)",
                "Non-finite number: inf @ []",
            ),
            (
                "r.expr([{x: 1, y: 1}]).correlation('x', 'y')",
                "The correlation is not defined, because fewer than two rows have both numbers, or one of them is \
                 always the same. @ []",
            ),
            (
                "r.expr([{x: 1.5e9, y: 1}]).resample('x', 'y', 1e-9)",
                "Steps of 0.000000001 seconds are too short for these times. @ []",
            ),
            (
                "r.range().percentile(5)",
                "Cannot use an infinite stream with an aggregation function (`reduce`, `count`, etc.) or coerce it \
                 to an array. @ [0]",
            ),
        ],
    );
}

#[test]
fn gaps_can_not_use_up_the_memory() {
    let apart = "r.expr([{x: 0, y: 1}, {x: 1e12, y: 1}]).resample('x', 'y', 1)";
    let refused = answer_of(&executor(Arc::new(Absent)), apart);
    assert!(refused.starts_with("Query over its memory limit of"), "{refused}");
}

#[test]
fn long_series_are_streams_and_the_same_in_parallel() {
    let plain = executor_within(256 * LIMIT, Files::at_most(0));
    let parallel = Parallelism { threads: 3, rows_min: 1000 };
    let parallel = executor_within(256 * LIMIT, Files::at_most(0)).with_parallelism(parallel);
    let queries = [
        "r.table('t').percentile([1, 50, 99], 'v')",
        "r.table('t').rate('x', 'v').count()",
        "r.table('t').group(d => d('id').mod(3)).correlation('x', 'v')",
        "r.table('t').movingAverage('x', 'v', 50)",
    ];
    let [expected, found] = [&plain, &parallel].map(|executor| {
        rows(executor, "r.tableCreate('t')", "{}").unwrap();
        let insert = "r.table('t').insert(r.range(6000).coerceTo('array').map(i => \
                      ({id: i, x: i.mul(37).mod(6000), v: i.mul(i).mod(1009)})))";
        rows(executor, insert, "{}").unwrap();
        queries.map(|query| rows(executor, query, "{}").unwrap_or_else(|error| panic!("{query}: {error}")))
    });
    assert_eq!(found, expected);
    // Above the array limit, the result is a stream. A limit that the query sets applies.
    let long = "r.range(150000).map(i => ({x: i, y: 1})).movingAverage('x', 'y', 5)";
    assert_eq!(
        rows(&plain, &format!("{long}.count()"), "{}").unwrap(),
        [photondb_datum::Datum::from(150_000)]
    );
    let limited = rows(&plain, long, r#"{"array_limit":1000}"#).unwrap_err();
    assert!(limited.contains("over size limit `1000`"), "{limited}");
}

#[test]
fn memory_is_limited() {
    let small = executor_within(LIMIT, Arc::new(NoSpill));
    let refused = rows(&small, "r.range(1000000).percentile(50)", "{}").unwrap_err();
    assert!(refused.contains("over its memory limit"), "{refused}");
}
