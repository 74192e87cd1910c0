//! Filters that use an index return the same rows as without one.

use std::sync::Arc;

use crate::support::spilling::rows;
use crate::support::{Absent, answer_of, executor};
use photondb_datum::json;
use photondb_exec::{Executor, Narrowing};

const ALWAYS: Narrowing = Narrowing { rows_min: 0, rows_per_key_min: 1 };
const NEVER: Narrowing = Narrowing { rows_min: u64::MAX, rows_per_key_min: 1 };
const ROWS: usize = 210;
/// The values of the field `a`. Almost half of the rows have none that an index can contain.
const VALUES: [&str; 21] = [
    "1",
    "2",
    "3",
    "2.5",
    "-1",
    "null",
    "true",
    "false",
    "'x'",
    "'y'",
    "[1, 2]",
    "[null]",
    "{k: 1}",
    "",
    "2",
    "2",
    "r.ISO8601('2020-01-01T00:00:00Z')",
    "r.ISO8601('2021-01-01T00:00:00+01:00')",
    // Numbers in text form cannot be a negative zero.
    "r.json('-0.0')",
    "0",
    "''",
];

/// Creates rows with an index on `a`, which has values of all types, and one on `n`, which all rows
/// have.
fn filled(narrowing: Narrowing) -> Executor {
    let executor = executor(Arc::new(Absent)).with_narrowing(narrowing);
    let created = [
        "r.tableCreate('t')",
        "r.table('t').indexCreate('a')",
        "r.table('t').indexCreate('n')",
        "r.table('t').indexCreate('tags', {multi: true})",
        "r.table('t').indexCreate('sum', row => row('n').add(1))",
    ];
    for query in created {
        let answer = answer_of(&executor, query);
        assert!(answer.contains("created"), "{answer}");
    }
    answer_of(&executor, "r.table('t').indexWait()");
    let rows: Vec<String> = (0..ROWS)
        .map(|id| {
            let a = match VALUES[id % VALUES.len()] {
                "" => String::new(),
                value => format!(", a: {value}"),
            };
            // Adding a number to `b` fails for the rows where it is a string.
            let b = if id % 50 == 7 { "'text'".to_owned() } else { (id % 3).to_string() };
            format!("{{id: {id}, n: {}, b: {b}, tags: [{}, 7]{a}}}", id % 30, id % 4)
        })
        .collect();
    let inserted = answer_of(&executor, &format!("r.table('t').insert([{}])", rows.join(",")));
    assert!(inserted.contains(&format!("\"inserted\":{ROWS}")), "{inserted}");
    executor
}

/// Returns how the table is read according to the query plan.
fn read_of(executor: &Executor, query: &str) -> String {
    let plan = rows(executor, query, r#"{"explain":true}"#).expect(query);
    json::to_string(&plan[0].get("stages").expect("stages")).unwrap()
}

/// A filter of the table by a condition on `row`.
fn filter(condition: &str) -> String {
    format!("r.table('t').filter(row => {condition})")
}

fn check(always: &Executor, never: &Executor, query: &str, index: Option<&str>) {
    assert_eq!(answer_of(always, query), answer_of(never, query), "{query}");
    let count = format!("{query}.count()");
    assert_eq!(answer_of(always, &count), answer_of(never, &count), "{query}");
    let read = read_of(always, query);
    match index {
        Some("id") => assert!(read.contains("that the primary key finds"), "{query}: {read}"),
        Some(index) => assert!(read.contains(&format!("that the index `{index}` finds")), "{query}: {read}"),
        None => assert!(read.contains("reads every row"), "{query}: {read}"),
    }
    assert!(!read_of(never, query).contains("that the index"), "{query}");
}

#[test]
fn narrowed_filters_return_the_same_rows() {
    let (always, never) = (filled(ALWAYS), filled(NEVER));
    let cases = [
        ("row('a').eq(2)", Some("a")),
        ("r.expr(0).eq(row('a'))", Some("a")),
        ("row('a').eq('x')", Some("a")),
        ("row('a').eq(true)", Some("a")),
        ("row('a').eq(r.ISO8601('2020-12-31T23:00:00Z'))", Some("a")),
        ("row('a').eq(5000)", Some("a")),
        ("row('a').gt(1).and(row('a').le(3))", Some("a")),
        ("r.expr(1).lt(row('a'), 2.5)", Some("a")),
        ("row('a').ge('a').and(row('a').lt('x'))", Some("a")),
        // An empty range.
        ("row('a').gt(3).and(row('a').lt(1))", Some("a")),
        // These ranges include objects and null, which the index on `a` lacks.
        ("row('a').gt(1)", None),
        ("row('a').lt(2)", None),
        ("row('a').eq(null)", None),
        ("row('a').eq([1, 2])", None),
        ("row('a').ne(2)", None),
        ("row('a').ge(row('b'))", None),
        ("row('a').eq(2).or(row('b').eq(1))", None),
        ("row('a').eq(2).or(row('a').eq(null))", None),
        ("r.expr([2, null]).contains(row('a'))", None),
        ("row('a').default(2).eq(2)", None),
        // Each branch has an index, and they overlap.
        ("row('a').eq(2).or(row('a').eq(3))", Some("a")),
        ("row('id').lt(9).or(row('n').eq(1)).or(row('a').eq(2).and(row('b').eq(1)))", Some("n")),
        ("r.expr([2, 'x', 2]).contains(row('a'))", Some("a")),
        ("row('id').gt(0).and(row('id').gt(200), row('a').eq(2))", Some("id")),
        ("row('id').eq(5).or(row('id').gt('a'), row('id').lt(true))", Some("id")),
        // The index on `n` contains all rows.
        ("row('n').gt(25)", Some("n")),
        ("row('a').eq(2).and(row('n').lt(5))", Some("a")),
        ("row('n').lt(1).and(row('a').eq(2))", Some("n")),
    ];
    for (condition, index) in cases {
        check(&always, &never, &filter(condition), index);
    }
    let objects = [
        ("{a: 2}", Some("a")),
        ("{a: 2, b: 1}", Some("a")),
        ("{n: 29, a: 2}", Some("n")),
        ("{id: 7}", Some("id")),
        ("{a: null}", None),
        ("{a: {k: 1}}", None),
        ("{tags: 7}", None),
        ("{sum: 7}", None),
    ];
    for (pattern, index) in objects {
        check(&always, &never, &format!("r.table('t').filter({pattern})"), index);
    }
}

#[test]
fn errors_of_rows_outside_the_range_are_raised() {
    let (always, never) = (filled(ALWAYS), filled(NEVER));
    let cases = [
        // The addition fails for a row that the index does not find.
        ("row('b').add(1).gt(0).and(row('n').eq(3))", None),
        ("row('n').eq(3).or(row('b').add(1).gt(0).and(row('n').eq(4)))", None),
        // The addition is evaluated only for rows that the index finds.
        ("row('n').eq(3).and(row('b').add(1).gt(0))", Some("n")),
        ("row('n').eq(7).and(row('b').add(1).gt(0))", Some("n")),
    ];
    for (condition, index) in cases {
        check(&always, &never, &filter(condition), index);
    }
    assert!(answer_of(&always, &filter(cases[0].0)).contains("Expected type"));
    // With these options, rows without the field are returned or are an error.
    for query in [
        "r.table('t').filter(row => row('a').eq(2), {default: true})",
        "r.table('t').filter(row => row('a').eq(2), {default: r.error()})",
    ] {
        assert_eq!(answer_of(&always, query), answer_of(&never, query), "{query}");
        assert!(!read_of(&always, query).contains("that the index"));
    }
    // The second filter can use an index only if the first one cannot fail.
    let second = "filter(row => row('n').eq(3))";
    check(&always, &never, &format!("{}.{second}", filter("row('b').gt(0)")), Some("n"));
    check(&always, &never, &format!("{}.{second}", filter("row('b').add(1).gt(0)")), None);
}

#[test]
fn stages_after_a_narrowed_filter_see_the_same_rows() {
    let (always, never) = (filled(ALWAYS), filled(NEVER));
    let rows = filter("row('a').eq(2)");
    let queries = [
        format!("{rows}.limit(4)"),
        format!("{rows}.skip(4)"),
        format!("{rows}.nth(2)"),
        format!("{rows}.sum('id')"),
        format!("{rows}.group('n').count()"),
        format!("{rows}.map(row => row('id'))"),
        "r.table('t').orderBy({index: r.desc('id')}).filter(row => row('a').eq(2))".to_owned(),
        "r.table('t').between(20, 100).filter(row => row('a').eq(2))".to_owned(),
        format!("{rows}.eqJoin('id', r.table('t'))"),
    ];
    for query in queries {
        assert_eq!(answer_of(&always, &query), answer_of(&never, &query), "{query}");
    }
    for executor in [&always, &never] {
        let updated = answer_of(executor, &format!("{rows}.update({{a: 3}})"));
        assert!(updated.contains("\"replaced\":30"), "{updated}");
        assert_eq!(answer_of(executor, &format!("{rows}.count()")), "0");
        let deleted = answer_of(executor, &format!("{}.delete()", filter("row('a').eq(3)")));
        assert!(deleted.contains("\"deleted\":40"), "{deleted}");
    }
    assert_eq!(answer_of(&always, "r.table('t')"), answer_of(&never, "r.table('t')"));
}

#[test]
fn filters_that_match_many_rows_scan_the_table() {
    let default = filled(Narrowing::default());
    assert!(!read_of(&default, &filter("row('a').eq(2)")).contains("that the index"));
    let eager = filled(Narrowing { rows_min: 0, ..Narrowing::default() });
    // 7 of 210 rows, and 30.
    assert!(
        read_of(&eager, &filter("row('n').eq(3)"))
            .contains("reads the 7 rows that the index `n` finds, of 210")
    );
    assert!(!read_of(&eager, &filter("row('a').eq(2)")).contains("that the index"));
}
