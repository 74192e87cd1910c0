//! Infinite sequences, options that refer to themselves, and when options are checked.

use std::sync::Arc;

use crate::support::{Absent, executor, spilling::rows, term_of, texts};

#[test]
fn infinite_sequences_cannot_be_collected() {
    let executor = executor(Arc::new(Absent));
    let refused = |path: &str| {
        format!(
            "Cannot use an infinite stream with an aggregation function (`reduce`, `count`, etc.) or coerce it to an \
             array. @ {path}"
        )
    };
    texts(
        &executor,
        &[
            ("r.range().count()", &refused("[0]")),
            ("r.range().limit(3).sum()", &refused("[0,0]")),
            ("r.range().map(x => x).limit(3).coerceTo('array')", &refused("[0,0]")),
            ("r.range().limit(3).fold(0, (a, x) => a.add(x))", &refused("[0,0]")),
            ("r.range().fold(0, (a, x) => a, {emit: (a, x, b) => [x]}).limit(3).count()", &refused("[0,0]")),
            ("r.expr([1]).union(r.range()).orderBy(x => x)", &refused("[0,1]")),
            ("r.expr([1]).concatMap(x => r.range().limit(3))", &refused("[1,1,0]")),
            ("r.range().limit(3).nth(0)", &refused("[0,0]")),
            // These read no more rows than they need.
            ("r.range().limit(3)", "[0,1,2]"),
            ("r.range().isEmpty()", "false"),
            ("r.range().limit(0).count()", "0"),
            ("r.expr([1, 2]).map(r.range(), (x, y) => x.add(y)).count()", "2"),
        ],
    );
}

#[test]
fn query_options_cannot_depend_on_themselves() {
    let executor = executor(Arc::new(Absent));
    rows(&executor, "r.tableCreate('t')", "{}").unwrap();
    let (table, row) = (term_of("r.table('t')"), term_of("r.table('t').get(1)"));
    for (options, message) in [
        (format!(r#"{{"db":{table}}}"#), "Expected type DATABASE but found TABLE:"),
        (format!(r#"{{"read_mode":{row}}}"#), "Expected type STRING but found NULL."),
        (
            format!(r#"{{"identifier_format":{table},"read_mode":{table}}}"#),
            "Expected type DATUM but found TABLE:",
        ),
    ] {
        let error = rows(&executor, "r.table('t')", &options).unwrap_err();
        assert!(error.contains(message), "{options}: {error}");
    }
    // A function that is an option of the terms within it would call itself without end.
    let emit = term_of("(before, row, after) => r.expr([1]).fold(0, (a, x) => 0)");
    let error =
        rows(&executor, "r.range(1).fold(0, (a, x) => a)", &format!(r#"{{"emit":{emit}}}"#)).unwrap_err();
    assert!(error.contains("nested too deep"), "{error}");
}

#[test]
fn batch_options_are_checked_only_for_streams() {
    let executor = executor(Arc::new(Absent));
    let stream = "r.range(2)";
    let failing = "r.error('Q')";
    for (query, options, expected) in [
        (failing, r#"{"array_limit":0}"#, "Illegal array size limit `0`.  (Must be >= 1.)"),
        (failing, r#"{"array_limit":0,"changefeed_queue_size":-1}"#, "Illegal changefeed queue size `-1`."),
        (failing, r#"{"max_batch_rows":1.5}"#, "Q"),
        (stream, r#"{"max_batch_rows":1.5}"#, "Number not an integer: 1.5"),
        (stream, r#"{"max_batch_seconds":null}"#, "Expected type NUMBER but found NULL."),
        (stream, r#"{"max_batch_seconds":-1}"#, "max_batch_seconds must be positive (got `-1`)."),
        (
            stream,
            r#"{"max_batch_seconds":86400}"#,
            "max_batch_seconds is too large (got `86400`, must be less than 86400).",
        ),
    ] {
        let error = rows(&executor, query, options).unwrap_err();
        assert!(error.starts_with(expected), "{options}: {error}");
    }
    for options in [r#"{"max_batch_seconds":0.5,"min_batch_rows":1}"#, r#"{"profile":5,"noreply":5}"#] {
        assert_eq!(rows(&executor, stream, options).unwrap(), [0.into(), 1.into()], "{options}");
    }
}
