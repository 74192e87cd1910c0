//! Built-in functions and named time zones.

use std::sync::Arc;

use photondb_base::{Cancel, Random, SeededRandom};
use photondb_exec::{Principal, Request};

use crate::support::{Absent, answer_of, answer_text, executor, query_of, texts};

fn call(name: &str, arguments: &str) -> String {
    format!("r.do({arguments}, r.js('builtin:{name}'))")
}

#[test]
fn results() {
    let executor = executor(Arc::new(Absent));
    for (name, arguments, expected) in [
        ("trim", r"' \u00a0a b\n'", "'a b'"),
        ("trim", "'é-é', '-é'", "''"),
        ("trimStart", "'00100', '0'", "'100'"),
        ("trimEnd", "' a '", "' a'"),
        ("replace", "'a.b.c', '.', '$1'", "'a$1b$1c'"),
        ("replace", "'aaa', 'a', '', 2", "'a'"),
        ("replaceMatches", "'a=1 b=', '(.)=([0-9])?', '$2$$$1'", "'1$a $b'"),
        ("replaceMatches", "'aaa', '^a', '[$0]'", "'[a]aa'"),
        ("replaceMatches", "'éxb', 'x*', '-'", "'-é--b-'"),
        ("jsonText", "{a: 1}", "null"),
        (
            "jsonText",
            r#"r.do({a: 2}, '{"a": 1, "a": 2.0}', r.js('builtin:withJsonText'))"#,
            r#"'{"a": 1, "a": 2.0}'"#,
        ),
        ("jsonText", "r.do([[1], 2], ['[ 1 ]', null], r.js('builtin:withJsonText'))", "['[ 1 ]', null]"),
        ("pow", "10, 15", "1e15"),
        ("pow", "-2, -1", "-0.5"),
        ("sqrt", "6.25", "2.5"),
        ("root", "1000, 3", "10"),
        ("root", "-100000, 5", "-10"),
        (
            "formatTime",
            "r.epochTime(0.25).inTimezone('-01'), '%a %-d %B %Y %T%.f %:z'",
            "'Wed 31 December 1969 23:00:00.25 -01:00'",
        ),
        ("formatTime", "r.time(2024, 7, 1, 'Z'), '%H %Z', 'Europe/Berlin'", "'02 CEST'"),
        ("parseTime", "'1.7.2024', '%d.%m.%Y', 'Europe/Berlin'", "r.time(2024, 7, 1, '+02')"),
        ("parseTime", "'2024-07-01 -0330', '%F %z', 'UTC'", "r.time(2024, 7, 1, '-03:30')"),
        ("parseTime", "'2024-07-01 Asia/Tokyo', '%F %Q'", "r.time(2024, 7, 1, '+09')"),
        ("parseTime", "'86400', '%s'", "r.epochTime(86400)"),
    ] {
        let text = call(name, arguments);
        assert_eq!(answer_of(&executor, &text), answer_of(&executor, expected), "{text}");
    }
}

#[test]
fn errors() {
    let executor = executor(Arc::new(Absent));
    for (name, arguments, expected) in [
        ("strip", "'a'", "no built-in function `strip`"),
        ("pow", "1", "expected 2 arguments but found 1"),
        ("pow", "10, 999", "too large"),
        ("root", "-1, 4", "not a real number"),
        ("root", "1, 0", "at least 1"),
        ("trim", "1", "Expected type STRING"),
        ("replace", "'a', 'a', 'b', -1", "cannot be negative"),
        ("replaceMatches", "'a', '(', ''", "Error in regexp"),
        ("replaceMatches", "'a', 'a', '$1'", "no group 1"),
        ("replaceMatches", "'a', 'a', '$é'", "must precede"),
        ("formatTime", "r.now(), '%'", "Cannot format"),
        ("formatTime", "r.epochTime(1e300), '%Y'", "Year"),
        ("formatTime", "r.now(), '%Y', 'Europe/Atlantis'", "Unknown time zone"),
        ("parseTime", "'2023-02-29', '%F', 'Z'", "Cannot parse"),
        ("parseTime", "'2023-02-28', '%F'", "has no time zone"),
    ] {
        let answer = answer_of(&executor, &call(name, arguments));
        assert!(answer.contains(expected), "{name}({arguments}): {answer}");
    }
}

#[test]
fn named_zones_follow_their_clocks() {
    let executor = executor(Arc::new(Absent));
    for (time, expected) in [
        ("r.time(2024, 1, 1, 'Z').inTimezone('America/New_York')", "2023-12-31T19:00:00-05:00"),
        ("r.time(2024, 7, 1, 'Z').inTimezone('america/new_york')", "2024-06-30T20:00:00-04:00"),
        ("r.time(2024, 3, 31, 2, 30, 0, 'Europe/Berlin')", "2024-03-31T03:30:00+02:00"),
        ("r.time(2024, 10, 27, 2, 30, 0, 'Europe/Berlin')", "2024-10-27T02:30:00+02:00"),
        ("r.ISO8601('2024-01-01T12:00', {defaultTimezone: 'Asia/Kolkata'})", "2024-01-01T12:00:00+05:30"),
        ("r.ISO8601('2024-01-01T12:00Z', {defaultTimezone: 'Asia/Kolkata'})", "2024-01-01T12:00:00+00:00"),
    ] {
        assert_eq!(answer_of(&executor, &format!("{time}.toISO8601()")), format!("\"{expected}\""));
    }
}

#[test]
fn in_indexes_writes_and_declared_columns() {
    let executor = executor(Arc::new(Absent));
    texts(
        &executor,
        &[
            (
                "r.tableCreate('t', {columns: [{name: 'price', type: 'decimal(30,2)'}]})('tables_created')",
                "1",
            ),
            ("r.table('t').insert({id: 1, name: ' a ', price: 6.25})('inserted')", "1"),
            ("r.table('t').indexCreate('name', row => row('name').do(r.js('builtin:trim')))('created')", "1"),
            ("r.table('t').indexWait()('ready')", "[true]"),
            (
                "r.table('t').getAll('a', {index: 'name'}).update(row => ({n: row('price').do(r.js('builtin:sqrt'))}))('replaced')",
                "1",
            ),
            ("r.table('t')('n')", "[2.5]"),
            ("r.table('t')('name').map(r.js('builtin:trim'))", r#"["a"]"#),
        ],
    );
    for (function, expected) in [
        ("row('at').inTimezone('Asia/Tokyo')", "An index cannot use"),
        ("row('at').do('%F', 'Asia/Tokyo', r.js('builtin:formatTime'))", "An index cannot use"),
        ("row('name').do(r.js('builtin:strip'))", "There is no built-in"),
        ("row('n').do(r.js('builtin:pow'))", "`pow` expected"),
    ] {
        let answer = answer_of(&executor, &format!("r.table('t').indexCreate('bad', row => {function})"));
        assert!(answer.starts_with(expected), "{answer}");
    }
}

#[test]
fn restricted_users_call_them_within_their_limits() {
    let executor = executor(Arc::new(Absent));
    let run = |text: &str| {
        let query = query_of(text, r#"{"auth":{"uid":"ann"}}"#);
        let principal = Principal::embedded_admin();
        answer_text(executor.run(Request {
            query,
            principal,
            cancel: Cancel::default(),
            memory: Arc::default(),
        }))
    };
    let long = "a".repeat(10_000);
    assert_eq!(run(&call("sqrt", "4")), "2");
    assert!(run(&call("replace", &format!("'{long}', 'a', '{long}'"))).starts_with("Limit reached"));
    assert!(run("r.js(r.add('builtin:', '1'))").contains("not available"));
}

#[test]
fn random_texts_and_times() {
    let executor = executor(Arc::new(Absent));
    let answer = |name, arguments: String| answer_of(&executor, &call(name, &arguments));
    let random = SeededRandom::new(5);
    let text = |alphabet: &str, length_max| -> String {
        let pick = |_| alphabet.chars().cycle().nth(random.below(1000) as usize).unwrap();
        (0..random.below(length_max)).map(pick).collect()
    };
    for _ in 0..500 {
        let subject = text("abé", 12);
        let sought = text("abé", 3);
        let replacement = text("$01é", 5);
        let expected = format!("\"{}\"", subject.replace(&sought, &replacement));
        let escaped = replacement.replace('$', "$$");
        assert_eq!(answer("replace", format!("'{subject}', '{sought}', '{replacement}'")), expected);
        assert_eq!(answer("replaceMatches", format!("'{subject}', '{sought}', '{escaped}'")), expected);

        let time = format!("r.epochTime({}e-3).inTimezone('Australia/Lord_Howe')", random.below(1 << 42));
        let printed = answer("formatTime", format!("{time}, '%F %T%.f%z'"));
        assert_eq!(answer("parseTime", format!("{printed}, '%F %T%.f%z'")), answer_of(&executor, &time));

        // These may fail, but not panic.
        let format = text("%%%%%YsfzZQNjc:._^-29é", 8);
        answer("formatTime", format!("{time}, '{format}'"));
        answer("parseTime", format!("'{}', '{format}', 'Z'", text("0129+-é", 20)));
        answer("replaceMatches", format!("'{subject}', '{}', '{replacement}'", text("aé.*?()|^$", 6)));
    }
}

#[test]
fn the_examples_of_the_guide() {
    let executor = executor(Arc::new(Absent));
    let page =
        std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../../../docs/guide/functions.md"))
            .unwrap();
    let lines: Vec<_> = page.lines().collect();
    let examples: Vec<_> =
        lines.windows(2).filter_map(|pair| Some((pair[0], pair[1].strip_prefix("// ")?))).collect();
    assert!(!examples.is_empty());
    texts(&executor, &examples);
}

#[test]
fn a_json_text_must_denote_its_value() {
    let executor = executor(Arc::new(Absent));
    for arguments in [
        r#"{a: 1}, '{"a": 1, "a": 2}'"#,
        "[1, 2], '[1]'",
        "[1], '[1] x'",
        "[{'$json': '9007199254740993'}], '[9007199254740992]'",
    ] {
        let text = call("jsonText", &call("withJsonText", arguments));
        assert_eq!(answer_of(&executor, &text), answer_of(&executor, "null"), "{text}");
    }
}
