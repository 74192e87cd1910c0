//! The type of a result (array, stream or selection) by term and type of input.

use crate::support::spilling::{check_answers, rows, small_executor};
use photondb_exec::Executor;

fn executor() -> Executor {
    let executor = small_executor();
    for statement in [
        "r.tableCreate('t')",
        "r.table('t').indexCreate('a')",
        "r.table('t').indexWait()",
        "r.table('t').insert([{id: 3, a: 1, left: {}}, {id: 1, a: 2, left: {}}, {id: 2, a: 1, left: {}}])",
    ] {
        rows(&executor, statement, "{}").unwrap();
    }
    executor
}

/// The inputs, in the order of the columns below: an array, a stream, a table, slices of it by the
/// primary key and by an index, a selection, and a selection in memory.
const INPUTS: [&str; 7] = [
    "r.expr([{id: 1, a: 1, left: {}}])",
    "r.range(2).map(x => ({id: x, a: x, left: {}}))",
    "r.table('t')",
    "r.table('t').between(1, 3)",
    "r.table('t').orderBy({index: 'a'})",
    "r.table('t').getAll(1, 2)",
    "r.table('t').orderBy('a')",
];

const A: &str = "ARRAY";
const S: &str = "STREAM";
const SS: &str = "SELECTION<STREAM>";
const SA: &str = "SELECTION<ARRAY>";

/// The types that terms return for the inputs.
const ROWS: &[(&str, [&str; 7])] = &[
    ("map(x => x)", [A, S, S, S, S, S, A]),
    ("concatMap(x => [x])", [A, S, S, S, S, S, A]),
    ("pluck('a')", [A, S, S, S, S, S, A]),
    ("withFields('a')", [A, S, S, S, S, S, A]),
    ("getField('a')", [A, S, S, S, S, S, A]),
    ("zip()", [A, S, S, S, S, S, A]),
    ("offsetsOf(x => true)", [A, S, S, S, S, S, A]),
    ("innerJoin([1], (x, y) => true)", [A, S, S, S, S, S, A]),
    ("outerJoin([1], (x, y) => true)", [A, S, S, S, S, S, A]),
    ("eqJoin('a', r.table('t'))", [A, S, S, S, S, S, A]),
    ("union([1])", [A, S, S, S, S, S, A]),
    ("union([{a: 9}], {interleave: x => 0})", [A, S, S, S, S, S, A]),
    ("filter(x => true)", [A, S, SS, SS, SS, SS, SA]),
    ("hasFields('a')", [A, S, SS, SS, SS, SS, SA]),
    ("difference([1])", [A, S, SS, SS, SS, SS, SA]),
    ("limit(1)", [A, S, SS, SS, SS, SS, SA]),
    ("skip(1)", [A, S, SS, SS, SS, SS, SA]),
    ("slice(0, 1)", [A, S, SS, SS, SS, SS, SA]),
    ("orderBy('a')", [A, A, SA, SA, SA, SA, SA]),
    ("orderBy('a').limit(1)", [A, A, SA, SA, SA, SA, SA]),
    ("sample(1)", [A, A, SA, SA, SA, SA, SA]),
    ("distinct()", [A, A, S, S, A, A, A]),
];

#[test]
fn result_class_depends_on_the_input_class() {
    let cases = ROWS.iter().flat_map(|(term, classes)| {
        INPUTS
            .iter()
            .zip(classes)
            .map(move |(input, class)| (format!("{input}.{term}.typeOf()"), format!("[\"{class}\"]")))
    });
    check_answers(&executor(), cases);
}

#[test]
fn terms_that_return_an_argument_keep_its_class() {
    let cases = [
        ("r.table('t').get(1).or(false).typeOf()", r#"["SELECTION<OBJECT>"]"#),
        ("r.expr(true).and(r.table('t').get(1)).typeOf()", r#"["SELECTION<OBJECT>"]"#),
        ("r.table('t').get(9).or(r.table('t').get(1)).update({b: 1})('replaced')", "[1]"),
        ("r.table('t').get(1).coerceTo('object').typeOf()", r#"["SELECTION<OBJECT>"]"#),
        ("r.table('t').get(1).default(null).typeOf()", r#"["SELECTION<OBJECT>"]"#),
        ("r.branch(true, r.table('t').get(1), null).typeOf()", r#"["SELECTION<OBJECT>"]"#),
        ("r.expr(1).or(2)", "[1]"),
        ("r.expr(false).or(null)", "[null]"),
        ("r.expr([1]).nth(1e300)", "Number not an integer (>2^53): 1.0000000000000000525e+300"),
    ];
    check_answers(&executor(), cases);
}

#[test]
fn get_all_and_distinct_keep_the_order() {
    let cases = [
        ("r.table('t').getAll(2, 1, 2)('id')", "[1,2,2]"),
        ("r.table('t').getAll(2, 1, 2, {index: 'a'})('id')", "[2,3,1,1]"),
        ("r.table('t').getAll(2, 1, 2, {index: 'a'}).count()", "[4]"),
        ("r.table('t').getAll()", "[]"),
        ("r.table('t').getAll({index: 'missing'})", "[]"),
        ("r.table('t').distinct()('id')", "[1,2,3]"),
        ("r.table('t').distinct({index: 'id'})", "[1,2,3]"),
        ("r.table('t').distinct({index: 'a'})", "[1,2]"),
        ("r.table('t').distinct({index: 'a'}).typeOf()", "[\"STREAM\"]"),
        ("r.table('t').orderBy({index: r.desc('a')}).distinct({index: 'a'})", "[2,1]"),
        (
            "r.table('t').between(1, 3).distinct({index: 'a'})",
            "Can only perform an indexed distinct on a TABLE.",
        ),
        ("r.expr([1]).distinct({index: 'a'})", "Can only perform an indexed distinct on a TABLE."),
        ("r.expr([2, 1, 2]).distinct()", "[1,2]"),
        // Bounds that form an empty range are never checked.
        ("r.table('t').between({}, 8)", "[]"),
        ("r.table('t').between(3, 1, {index: 'missing'}).count()", "[0]"),
        ("r.table('t').between(2, 2)", "[]"),
        ("r.table('t').between(2, 2, {right_bound: 'closed'})('id')", "[2]"),
        ("r.table('t').between(1, 3, {index: 'missing'}).limit(0)", "[]"),
    ];
    check_answers(&executor(), cases);
}

#[test]
fn negative_positions_need_an_array() {
    let cases = [
        ("r.expr([1, 2, 3]).skip(-1)", "[3]"),
        ("r.expr([1, 2, 3]).nth(-2)", "[2]"),
        ("r.table('t').orderBy('id').skip(-1)", "Cannot use a negative left index on a stream."),
        ("r.table('t').sample(2).slice(1, -1)", "Cannot slice to an open right index of -1 on a stream."),
        ("r.table('t').orderBy('id').nth(-2)", "Cannot use an index < -1 (-2) on a stream."),
        ("r.table('t').orderBy('id').nth(-1)('id')", "[3]"),
        ("r.table('t').nth(-1)('id')", "[3]"),
        ("r.table('t').between(1, 3).nth(-1)('id')", "[2]"),
        ("r.table('t').orderBy({index: r.desc('id')}).nth(-1)('id')", "[1]"),
        ("r.range(3).nth(-1)", "[2]"),
        ("r.range(3).nth(3)", "Index out of bounds: 3"),
        ("r.range(3).nth(-5)", "Cannot use an index < -1 (-5) on a stream."),
        ("r.expr(5).nth('x')", "Cannot convert NUMBER to SEQUENCE"),
        ("r.table('t').get(1).nth(0)", "Expected type ARRAY but found OBJECT."),
        ("r.table('t').get(1)(0)", "Expected type ARRAY but found OBJECT."),
        ("r.expr(5).slice(1)", "Expected ARRAY, BINARY, or STRING, but found NUMBER."),
        ("r.expr(null).skip(1)", "Expected ARRAY, BINARY, or STRING, but found NULL."),
        ("r.db('test').slice(1)", "Cannot slice non-sequences."),
        ("r.expr([1]).limit(4294967296)", "Integer too large: 4294967296"),
    ];
    check_answers(&executor(), cases);
}

#[test]
fn order_by_checks_only_the_keys_that_it_needs() {
    let cases = [
        ("r.expr([]).orderBy({index: 'a'})", "[]"),
        ("r.range(0).orderBy('a').typeOf()", "[\"STREAM\"]"),
        ("r.expr(5).orderBy({index: 'a'})", "Cannot convert NUMBER to SEQUENCE"),
        ("r.expr([]).orderBy()", "Must specify something to order by."),
        // The second key is not needed.
        ("r.expr([{a: 2}, {a: 1}]).orderBy('a', 1)", r#"[{"a":1},{"a":2}]"#),
        ("r.expr([{a: 2}, {a: 2}]).orderBy('a', 1)", "Expected type STRING but found NUMBER."),
        (
            "r.expr([{a: 1, b: 1}, {a: 2, b: 1}, {a: 1, b: 2}, {a: 1}]).orderBy(r.desc('a'), r.desc('b'))",
            r#"[{"a":2,"b":1},{"a":1,"b":2},{"a":1,"b":1},{"a":1}]"#,
        ),
        (
            "r.expr([{a: 1}]).orderBy(x => r.random())",
            "Sorting by a non-deterministic function is not supported.",
        ),
        (
            "r.expr([1]).orderBy({index: 'a'})",
            "Indexed order_by can only be performed on a TABLE or TABLE_SLICE. Make sure order_by comes before any \
             transformations (such as map) or filters.",
        ),
    ];
    check_answers(&executor(), cases);
}

#[test]
fn joins_evaluate_the_right_side_lazily() {
    let cases = [
        ("r.expr([]).innerJoin(r.error('right'), (x, y) => true)", "[]"),
        ("r.expr([1]).innerJoin([], r.error('predicate'))", "[]"),
        ("r.expr([1]).outerJoin([], r.error('predicate'))", r#"[{"left":1}]"#),
        ("r.expr([1]).innerJoin(r.error('right'), (x, y) => true)", "right"),
        ("r.expr([1, 2]).innerJoin([2, 3], (x, y) => x.eq(y))", r#"[{"left":2,"right":2}]"#),
        ("r.expr([1, 2]).innerJoin([2], true).count()", "[2]"),
        ("r.expr([]).difference(5)", "[]"),
        ("r.expr([1, 2]).difference(null)", "[]"),
        ("r.expr([1, 2, 1, 3]).difference([1])", "[2,3]"),
        ("r.expr([1]).zip()", "Expected type OBJECT but found NUMBER."),
        ("r.expr([{a: 1}]).zip()", "ZIP can only be called on the result of a join."),
        ("r.expr([{a: 1}, {a: null}, {}, {a: 9}]).eqJoin('a', r.table('t'))('right')('id')", "[1]"),
        ("r.expr([{a: 1}]).eqJoin(x => x('a').add(1), r.table('t'))('right')('id')", "[2]"),
    ];
    check_answers(&executor(), cases);
}
