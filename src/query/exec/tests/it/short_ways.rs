//! Queries whose result can be found with less work return the same as equivalent ones that do all of it.

use photondb_exec::{Executor, Narrowing, Parallelism};

use crate::support::spilling::{answer, check_answers, rows, small_executor};

/// Rows from 0 to 1999. A quarter of them has `k: 1`, evenly distributed. Those with `late: 1` are at the end
/// of the table, apart from a few in the middle.
fn filled(executor: Executor) -> Executor {
    rows(&executor, "r.tableCreate('t')", "{}").unwrap();
    for index in ["'k'", "'late'", "'at'", "'name'", "'tags', {multi: true}"] {
        rows(&executor, &format!("r.table('t').indexCreate({index})"), "{}").unwrap();
    }
    let fill = "r.table('t').insert(r.range(2000).coerceTo('array').map(x => ({ \
         id: x, k: x.mod(4), n: x.mod(7), \
         late: r.branch(x.ge(1500).or(x.ge(1000).and(x.lt(1030))), 1, 0), \
         at: r.epochTime(x.mod(50)).inTimezone(r.branch(x.mod(50).lt(20), '+01:00', '-07:00')), \
         name: r.expr(LONG).add(x.mod(9).coerceTo('string')), \
         tags: [x.mod(3), x.mod(5)], place: r.point(x.mod(90), x.mod(40))})))";
    // Indexes contain only the beginning of such names.
    let fill = fill.replace("LONG", &format!("'{}'", "long".repeat(60)));
    rows(&executor, &fill, "{}").unwrap();
    rows(&executor, "r.table('t').indexWait()", "{}").unwrap();
    executor
}

#[test]
fn first_rows_of_a_filter_are_those_of_a_scan() {
    let never = Narrowing { rows_min: u64::MAX, ..Narrowing::default() };
    let (scanning, usual) = (filled(small_executor().with_narrowing(never)), filled(small_executor()));
    for filter in ["{k: 1}", "{late: 1}", "{late: 1, k: 3}", "x => x('k').eq(2).and(x('n').gt(2))", "{k: 9}"]
    {
        let rows = format!("r.table('t').filter({filter})");
        let mut queries = vec![
            format!("{rows}.isEmpty()"),
            format!("{rows}.nth(3)('id')"),
            format!("{rows}.nth(40)('id')"),
            format!("{rows}.skip(20).limit(30)('id')"),
            format!("{rows}.filter({{n: 1}}).limit(20)('id')"),
            format!("{rows}.eqJoin('n', r.table('t')).limit(5)('right')('id')"),
        ];
        for limit in [0, 1, 10, 29, 30, 31, 64, 65, 400, 600] {
            queries.push(format!("{rows}.limit({limit})('id')"));
        }
        for query in queries {
            assert_eq!(answer(&usual, &query), answer(&scanning, &query), "{query}");
        }
    }
}

#[test]
fn plans_show_that_the_beginning_is_searched_first() {
    let executor = filled(small_executor());
    let searches_beginning = |query: &str| {
        let plan = rows(&executor, query, r#"{"explain":true}"#).unwrap();
        format!("{plan:?}").contains("only used if the beginning of the table has too few rows")
    };
    let late = "r.table('t').filter(x => x('at').lt(r.epochTime(4)))";
    assert!(!searches_beginning(late));
    // There is no index on this field.
    assert!(!searches_beginning("r.table('t').filter({n: 1}).limit(5)"));
    for use_of_few in ["limit(5)", "skip(3).limit(5)", "nth(2)", "skip(7).nth(2)", "isEmpty()"] {
        assert!(searches_beginning(&format!("{late}.{use_of_few}")), "{use_of_few}");
    }
    assert!(!searches_beginning(&format!("{late}.limit(500)")));
}

#[test]
fn index_values_need_no_documents() {
    let executor = filled(small_executor());
    for field in ["k", "late", "name", "at"] {
        let all = format!("r.table('t')('{field}')");
        let pairs = [
            (
                format!("r.table('t').group({{index: '{field}'}}).count()"),
                format!("{all}.group(x => x).count()"),
            ),
            (format!("r.table('t').distinct({{index: '{field}'}})"), format!("{all}.distinct()")),
            (
                format!("r.table('t').distinct({{index: '{field}'}}).count()"),
                format!("{all}.distinct().count()"),
            ),
        ];
        for (by_index, by_field) in pairs {
            assert_eq!(answer(&executor, &by_index), answer(&executor, &by_field), "{by_index}");
        }
    }
    let tags =
        ("r.table('t').group({index: 'tags'}).count()", "r.table('t').group('tags', {multi: true}).count()");
    let ungrouped = |query: &str| answer(&executor, &format!("{query}.ungroup()('group')"));
    assert_eq!(ungrouped(tags.0), ungrouped(tags.1));
    // Functions beside the index value still receive the documents.
    check_answers(&executor, [("r.table('t').group('n', {index: 'k'}).count().ungroup().count()", "[28]")]);
}

#[test]
fn rows_are_counted_without_reading_them() {
    let executor = filled(small_executor());
    check_answers(
        &executor,
        [
            ("r.table('t').skip(1990).count()", "[10]"),
            ("r.table('t').skip(3000).count()", "[0]"),
            ("r.table('t').limit(30).count()", "[30]"),
            ("r.table('t').limit(3000).count()", "[2000]"),
            ("r.table('t').skip(10).limit(30).skip(5).count()", "[25]"),
            ("r.table('t').skip(1990).limit(30).limit(7).count()", "[7]"),
            ("r.table('t').limit(30).skip(25)('id')", "[25,26,27,28,29]"),
            ("r.table('t').filter({k: 1}).limit(30).skip(28)('id')", "[113,117]"),
            ("r.table('t').union(r.table('t').limit(5)).count()", "[2005]"),
            ("r.table('t').union(r.table('t').limit(5)).skip(1999)('id')", "[1999,0,1,2,3,4]"),
            ("r.table('t').limit(2).union([7, 8, 9], r.range(3)).skip(4)", "[9,0,1,2]"),
            ("r.table('t')('n').distinct().count()", "[7]"),
            ("r.table('t').without('id').distinct().count()", "[2000]"),
            ("r.table('t').distinct().count()", "[2000]"),
            ("r.expr([1, 1, 'a', null, 'a']).distinct().count()", "[3]"),
            ("r.expr([1, 1, 2]).distinct().count(1)", "[1]"),
            ("r.expr(1).distinct().count()", "Cannot convert NUMBER to SEQUENCE"),
        ],
    );
}

#[test]
fn numbers_are_aggregated_like_other_rows() {
    check_answers(
        &small_executor(),
        [
            ("r.range(10000).sum()", "[49995000]"),
            ("r.range(10000).avg()", "[4999.5]"),
            ("r.range(5, 10000).min()", "[5]"),
            ("r.range(10000).max()", "[9999]"),
            ("r.range(5, 5).sum()", "[0]"),
            ("r.range(7, 5).count()", "[0]"),
            ("r.range(-3, 2)", "[-3,-2,-1,0,1]"),
            ("r.range().limit(3)", "[0,1,2]"),
            ("r.expr([3, 1, null, 2]).sum()", "[6]"),
            ("r.expr([3, 1, null, 2]).avg()", "[2]"),
            ("r.expr([3, 1, 'a', 2, 'b', 5]).max()", "[\"b\"]"),
            ("r.expr([3, 1, true, 0, 5]).min()", "[true]"),
            ("r.expr([1, 2, 'a', 3]).sum()", "Expected type NUMBER but found STRING."),
            ("r.expr([1e308, 1e308]).sum()", "Non-finite number: inf"),
            ("r.range(3000).map(x => x.mul(2)).sum()", "[8997000]"),
        ],
    );
}

#[test]
fn arrays_and_texts_are_combined_without_copying_them_each_time() {
    check_answers(
        &small_executor(),
        [
            ("r.union([1, 2], [3], [])", "[1,2,3]"),
            ("r.union()", "[]"),
            (
                "r.expr([1, 2]).do(a => [a.union(a), a, a.union([3]), a.slice(1), a.skip(2)])",
                "[[1,2,1,2],[1,2],[1,2,3],[2],[]]",
            ),
            ("r.range(300).fold([], (a, x) => a.union([x])).sum()", "[44850]"),
            ("r.range(300).fold(r.range(500).coerceTo('array'), (a, x) => a.slice(1, -1))", "[]"),
            ("r.range(200).fold(r.range(500).coerceTo('array'), (a, x) => a.slice(1, -1)).nth(0)", "[200]"),
            (
                "r.add(r.args(r.range(12).coerceTo('array').map(x => x.coerceTo('string'))))",
                "[\"01234567891011\"]",
            ),
            ("r.expr('a').do(a => [a.add('b', 'c'), a])", "[\"abc\",\"a\"]"),
            ("r.expr('a').add('b', 1)", "Expected type STRING but found NUMBER."),
        ],
    );
}

#[test]
fn constant_parts_of_functions_are_kept() {
    let parallel = Parallelism { threads: 3, rows_min: 100 };
    let executor = filled(small_executor().with_parallelism(parallel));
    // On the right, the same geometries and functions depend on the row.
    let pairs = [
        (
            "r.circle([20, 20], 900000).intersects(x('place'))",
            "r.circle([x('k').mul(0).add(20), 20], 900000).intersects(x('place'))",
        ),
        (
            "x('place').intersects(r.circle([20, 20], 900000))",
            "x('place').intersects(r.circle([x('k').mul(0).add(20), 20], 900000))",
        ),
        (
            "r.circle([20, 20], 900000).includes(x('place'))",
            "r.circle([x('k').mul(0).add(20), 20], 900000).includes(x('place'))",
        ),
        (
            "r.line([0, 0], [30, 30]).distance(x('place')).lt(500000)",
            "r.line([x('k').mul(0), 0], [30, 30]).distance(x('place')).lt(500000)",
        ),
        (
            "x('tags').map(y => y.add(1)).sum().gt(4)",
            "x('tags').map(y => y.add(x('k').mul(0)).add(1)).sum().gt(4)",
        ),
        (
            "x('tags').filter(y => y.gt(1)).count().eq(2)",
            "x('tags').filter(y => y.gt(x('k').mul(0).add(1))).count().eq(2)",
        ),
        (
            "r.expr([0, 2, 4, 6, 8, 10, 12, 14, 16, 18, 20, 22, 24, 26, 28, 30, 32]).contains(x('id'))",
            "x('id').le(32).and(x('id').mod(2).eq(0))",
        ),
    ];
    for (constant, varying) in pairs {
        let found =
            |predicate: &str| answer(&executor, &format!("r.table('t').filter(x => {predicate})('id')"));
        assert_eq!(found(constant), found(varying), "{constant}");
        assert_ne!(found(constant), "[]", "{constant}");
    }
}
