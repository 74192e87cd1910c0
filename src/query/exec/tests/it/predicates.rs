//! Objects as predicates: which terms compare them with rows field by field.

use crate::support::spilling::{check_answers, small_executor};

/// The rows, followed by predicates with the ids of the rows that they match.
const ROWS: &str = "[{id: 0, a: 1, b: 1}, {id: 1, a: 1, b: 2}, {id: 2, a: {x: 1, y: 2}, b: {x: 1}}, \
                    {id: 3, a: r.epochTime(5), b: r.epochTime(5)}, {id: 4, a: null}]";

const PREDICATES: &[(&str, &str)] = &[
    ("{a: 1}", "[0,1]"),
    ("row => ({a: 1})", "[0,1]"),
    ("row => ({a: row('b')})", "[0,2,3]"),
    ("row => ({id: row('id'), a: 1})", "[0,1]"),
    ("row => ({a: {x: row('id').sub(1)}})", "[2]"),
    ("row => ({id: row('id'), a: {y: 2}})", "[2]"),
    ("{a: r.literal({x: 1})}", "[]"),
    ("{a: r.literal({x: 1, y: 2})}", "[2]"),
    ("{a: r.epochTime(5)}", "[3]"),
    ("{a: r.epochTime(5).inTimezone('+01:00')}", "[]"),
    ("{a: {epoch_time: 5}}", "[3]"),
    ("{a: null}", "[4]"),
    ("{missing: 1}", "[]"),
    ("row => ({a: row('missing')})", "[]"),
    // No row has the fields of these objects.
    ("r.epochTime(5)", "[]"),
    ("r.point(1, 2)", "[]"),
    ("r.literal({a: 1})", "[]"),
    // Values other than objects count as true or false.
    ("{}", "[0,1,2,3,4]"),
    ("row => ({})", "[0,1,2,3,4]"),
    ("row => row", "[0,1,2,3,4]"),
    ("row => row('a')", "[0,1,2,3]"),
    ("row => r.epochTime(5)", "[0,1,2,3,4]"),
    ("r.binary('x')", "[0,1,2,3,4]"),
    ("'text'", "[0,1,2,3,4]"),
    ("0", "[0,1,2,3,4]"),
    ("null", "[]"),
    ("false", "[]"),
];

#[test]
fn filters_compare_objects_field_by_field() {
    let cases = PREDICATES.iter().flat_map(|(predicate, found)| {
        // The second query calls the function often enough for it to be compiled.
        let repeated = format!("r.range(20).concatMap(x => r.expr({ROWS}))");
        [
            (format!("r.expr({ROWS}).filter({predicate})('id')"), (*found).to_owned()),
            (format!("{repeated}.filter({predicate})('id').distinct()"), (*found).to_owned()),
        ]
    });
    check_answers(&small_executor(), cases);
}

#[test]
fn functions_of_count_and_offsets_of_are_predicates() {
    let functions = PREDICATES.iter().filter(|(predicate, _)| predicate.starts_with("row"));
    let cases = functions.flat_map(|(predicate, found)| {
        let count = found.matches(|character: char| character.is_ascii_digit()).count();
        [
            (format!("r.expr({ROWS}).count({predicate})"), format!("[{count}]")),
            (format!("r.expr({ROWS}).offsetsOf({predicate})"), (*found).to_owned()),
        ]
    });
    check_answers(&small_executor(), cases);
}

#[test]
fn other_values_are_compared_for_equality() {
    let cases = [
        ("count({a: 1})", "[1]"),
        ("offsetsOf({a: 1})", "[0]"),
        ("contains({a: 1})", "[true]"),
        ("contains({b: 2})", "[false]"),
        ("count(r.epochTime(5).inTimezone('+01:00'))", "[1]"),
        // The result of a function in `contains` only counts as true or false.
        ("limit(1).contains(row => ({a: 2}))", "[true]"),
    ];
    let query = |term: &str| format!("r.expr([{{a: 1}}, {{a: 1, b: 2}}, r.epochTime(5)]).{term}");
    check_answers(&small_executor(), cases.map(|(term, expected)| (query(term), expected.to_owned())));
}

#[test]
fn patterns_require_elements_with_fields() {
    let cases = [
        ("r.expr([1]).filter({a: 1})", "Expected type OBJECT but found NUMBER."),
        ("r.expr([{a: 1}, 'x']).filter({a: 1})", "Expected type OBJECT but found STRING."),
        ("r.expr(['x']).filter(row => ({a: 1}))", "Expected type OBJECT but found STRING."),
        ("r.range(9).filter(row => ({a: row}))", "Expected type OBJECT but found NUMBER."),
        (
            "r.expr([{a: 1}]).filter(row => ({a: r.literal(1)}))",
            "Stray literal keyword found: literal is only legal inside of the object passed to merge or update and \
             cannot nest inside other literals.",
        ),
        ("r.expr([null]).filter({a: 1})", "[]"),
        ("r.expr([null]).filter({a: 1}, {default: true})", "[null]"),
        ("r.expr([1, null]).filter({})", "[1,null]"),
        ("r.expr([{b: 1}]).filter({a: 1}, {default: r.error()})", "No attribute `a` in object."),
        ("r.expr([{}]).filter(row => ({a: 1}), {default: r.error()})", "No attribute `a` in object."),
    ];
    check_answers(&small_executor(), cases);
}

#[test]
fn defaults_are_evaluated_for_rows_that_need_them() {
    let cases = [
        ("[{a: 1}]", "r.error('own')", r#"[{"a":1}]"#),
        ("[]", "r.error('own')", "[]"),
        ("[{}]", "r.error('own')", "own"),
        ("[5]", "r.error('own')", "Cannot perform bracket on a non-object non-sequence `5`."),
        ("[{}]", "r.error()", "No attribute `a` in object:\n{}"),
        ("[{}]", "r.branch(true, r.error(), 1)", "No attribute `a` in object:\n{}"),
        ("[{}]", "r.expr(1).eq(1)", "[{}]"),
        ("[{}]", "r.expr([1]).contains(2)", "[]"),
        ("[{}]", "null", "[]"),
        ("[{}]", "0", "[{}]"),
    ];
    let query =
        |rows: &str, default: &str| format!("r.expr({rows}).filter(row => row('a'), {{default: {default}}})");
    let cases = cases.map(|(rows, default, expected)| (query(rows, default), expected.to_owned()));
    check_answers(&small_executor(), cases);
}

#[test]
fn contains_counts_repeated_values() {
    let cases = [
        ("r.expr([1, 2]).contains(2, 2)", "[false]"),
        ("r.expr([2, 1, 2]).contains(2, 2)", "[true]"),
        ("r.expr([1, 2]).contains(2, x => x.eq(2))", "[true]"),
        ("r.expr([1, 2]).contains(x => x.eq(2), x => x.eq(2))", "[false]"),
        ("r.expr([1]).contains()", "[true]"),
        ("r.expr([]).contains()", "[false]"),
        ("r.expr([{}]).contains(row => row('a'))", "No attribute `a` in object:\n{}"),
        ("r.expr([{a: 1}, {}]).contains(row => row('a'))", "[true]"),
        ("r.range(40).contains(r.args(r.range(30).coerceTo('array')))", "[true]"),
        ("r.range(40).contains(39, r.args(r.range(40).coerceTo('array')))", "[false]"),
    ];
    check_answers(&small_executor(), cases);
    // The same within a compiled function.
    let rows = "r.range(20).map(x => ({l: [2, 1, 2]}))";
    let cases = [("2, 2", "[20]"), ("2, 2, 2", "[0]"), ("2, 1", "[20]"), ("", "[20]")];
    let query = |wanted: &str| format!("{rows}.filter(x => x('l').contains({wanted})).count()");
    check_answers(&small_executor(), cases.map(|(wanted, expected)| (query(wanted), expected.to_owned())));
}
