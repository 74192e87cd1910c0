//! Terms on single values, with their results, or their errors with the backtrace.

use std::sync::Arc;

use crate::support::{Absent, executor, texts};

fn check(cases: &[(&str, &str)]) {
    texts(&executor(Arc::new(Absent)), cases);
}

const STRAY_LITERAL: &str = "Stray literal keyword found: literal is only legal inside of the object passed to \
                             merge or update and cannot nest inside other literals.";

#[test]
fn numbers() {
    check(&[
        ("r.expr(1).add(2, 3)", "6"),
        ("r.expr('a').add('b')", "\"ab\""),
        ("r.expr(1).add(true)", "Expected type NUMBER but found BOOL. @ []"),
        ("r.expr(1e308).add(1e308)", "Non-finite number: inf @ []"),
        ("r.expr([1, 2]).mul(2)", "[1,2,1,2]"),
        ("r.expr([1]).mul(-1)", "Cannot multiply an ARRAY by a negative number. @ []"),
        ("r.expr([]).mul(9007199254740992)", "[]"),
        ("r.expr(-5).mod(3)", "-2"),
        ("r.expr(5).mod(0)", "Cannot take a number modulo 0. @ []"),
        ("r.expr(-2.5).round()", "-3"),
        ("r.expr(-2).bitAnd(3)", "2"),
        ("r.expr(9007199254740992).bitAnd(0)", "Integer too large: 9007199254740992 @ []"),
        ("r.expr(2).bitSal(53).eq(18014398509481984)", "true"),
        ("r.expr(5).bitSal(-1)", "Cannot bit-shift by a negative value @ []"),
        ("r.expr(-9007199254740992).bitSar(54)", "-1"),
    ]);
}

#[test]
fn objects() {
    check(&[
        ("r.expr([{a: 1}, {b: 2}, null, {a: 3}]).getField('a')", "[1,3]"),
        (
            "r.expr([{a: 1}, 5]).getField('a')",
            "Cannot perform get_field on a non-object non-sequence `5`. @ []",
        ),
        ("r.expr([[1]])('a')", "Cannot perform bracket on a sequence of sequences. @ []"),
        ("r.now().getField('a')", "Cannot call `get_field` on objects of type `PTYPE<TIME>`. @ [0]"),
        ("r.expr([{a: 1}, {a: null}, null]).hasFields('a')", r#"[{"a":1}]"#),
        ("r.expr([{a: 1, b: 3}, {b: 2}]).withFields('a')", r#"[{"a":1}]"#),
        ("r.expr([]).pluck(1)", "[]"),
        ("r.expr([{}]).pluck(1)", "Invalid path argument `1`. @ []"),
        ("r.expr({a: {b: 1}}).merge({a: r.literal({c: 1})})", r#"{"a":{"c":1}}"#),
        ("r.expr({a: 1}).merge(r.literal(1))", &format!("{STRAY_LITERAL} @ []")),
        ("r.object('a', 1, 'a', 2)", "Duplicate key \"a\" in object.  (got 1 and 2 as values) @ []"),
    ]);
}

#[test]
fn arrays_and_strings() {
    check(&[
        ("r.expr([1, 2, 2]).setInsert(3)", "[1,2,3]"),
        ("r.expr([1, 2, 2]).setIntersection([2, 1])", "[2,1]"),
        ("r.expr([1, 2, 2, 3]).difference([2])", "[1,3]"),
        ("r.expr([1]).insertAt(4, 2)", "Index `4` out of bounds for array of size: `1`. @ []"),
        ("r.expr('a b').split(null, -2)", "Error: `split` size argument must be in range [-1, 99999]. @ []"),
        (
            "r.expr('abcd').match('b(c)|x(y)')",
            r#"{"end":3,"groups":[{"end":3,"start":2,"str":"c"},null],"start":1,"str":"bc"}"#,
        ),
        ("r.expr('abcd').match('^b')", "null"),
        (
            "r.json('[1')",
            "Failed to parse \"[1\" as JSON: Missing a comma or ']' after an array element. @ []",
        ),
        ("r.expr([1, {a: null}]).toJsonString()", "\"[1,{\\\"a\\\":null}]\""),
    ]);
}

#[test]
fn nesting_has_a_limit() {
    // Each call of the function nests the array one level deeper.
    let nested =
        |rounds: u32| format!("r.range({rounds}).map(n => []).reduce((nested, next) => [nested]).count()");
    check(&[(&nested(2_000), "1"), (&nested(20_002), "Nesting depth limit (20000) exceeded. @ [0,1,1]")]);
}

#[test]
fn times_and_places() {
    check(&[
        ("r.expr(1).year()", "Not a TIME pseudotype: `1`. @ [0]"),
        ("r.time(2013, 2, 30, 'Z')", "Error in time logic: Day of month is not valid for year. @ []"),
        ("r.epochTime(0).inTimezone('-07:30').hours()", "16"),
        (
            "r.epochTime(0).during(r.epochTime(0), r.epochTime(1), {leftBound: 'x'})",
            "Expected `open` or `closed` for optarg `left_bound` (got `\"x\"`). @ []",
        ),
        ("r.point(1, 0).intersects(r.line([0, 0], [2, 0]))", "true"),
        (
            "r.point(0, 0).includes(r.point(0, 0))",
            "Expected geometry of type `Polygon` but found `Point`. @ []",
        ),
        ("r.circle([0, 0], -1)", "Radius must be positive @ []"),
        ("r.circle([0, 0], 1).toGeojson()('coordinates')(0).count()", "33"),
    ]);
}

#[test]
fn invalid_arguments_of_args() {
    check(&[
        ("[0, r.args(7)]", "Expected type ARRAY but found NUMBER. @ [1]"),
        ("r.expr(1).add(r.args(null))", "Expected type ARRAY but found NULL. @ [1]"),
        // Only data can be used as arguments.
        (
            "r.expr(1).add(r.args(r.range(3)))",
            "Expected type DATUM but found SEQUENCE:\nVALUE SEQUENCE @ [1,0]",
        ),
    ]);
}
