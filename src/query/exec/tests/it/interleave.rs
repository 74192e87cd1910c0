//! `union` with the option `interleave`.

use crate::support::spilling::{answer, check_answers, small_executor};

#[test]
fn ordered_inputs_are_merged() {
    const ODD: &str = "r.expr([{n: 1}, {n: 3}, {n: 5}])";
    const EVEN: &str = "r.expr([{n: 2}, {n: 4}, {n: 6}])";
    const UNORDERED: &str = "The streams given as arguments are not ordered by given ordering.";
    const ARGS: &str = "r.args is not supported in an order_by or union command yet.";
    let cases = [
        ("'n'", "[1,2,3,4,5,6]"),
        ("['n']", "[1,2,3,4,5,6]"),
        ("r.asc('n')", "[1,2,3,4,5,6]"),
        ("x => x('n')", "[1,2,3,4,5,6]"),
        ("[r.asc(x => x('n'))]", "[1,2,3,4,5,6]"),
        ("[x => 0, 'n']", "[1,2,3,4,5,6]"),
        ("false", "[1,3,5,2,4,6]"),
        ("[]", "[1,3,5,2,4,6]"),
        ("r.desc('n')", UNORDERED),
        ("[x => x('n').mul(-1)]", UNORDERED),
        ("r.args(['n'])", ARGS),
        ("[r.args(['n'])]", ARGS),
        ("x => r.random()", "Sorting by a non-deterministic function is not supported."),
    ];
    let query = |by: &str| format!("{ODD}.union({EVEN}, {{interleave: {by}}})('n')");
    check_answers(&small_executor(), cases.map(|(by, expected)| (query(by), expected.to_owned())));
    let descending = format!(
        "{ODD}.orderBy(r.desc('n')).union({EVEN}.orderBy(r.desc('n')), {{interleave: r.desc('n')}})('n')"
    );
    assert_eq!(answer(&small_executor(), &descending), "[6,5,4,3,2,1]");
}

#[test]
fn equal_rows_come_from_all_inputs_in_turn() {
    let rows = |count: usize, letter: char| {
        format!("r.range({count}).map(x => r.expr('{letter}').add(x.coerceTo('string')))")
    };
    let merged = |inputs: &[String]| {
        let (first, rest) = inputs.split_first().unwrap();
        answer(&small_executor(), &format!("{first}.union({}, {{interleave: x => 0}})", rest.join(", ")))
    };
    assert_eq!(merged(&[rows(3, 'a'), rows(2, 'b')]), r#"["a0","b0","a1","b1","a2"]"#);
    assert_eq!(merged(&[rows(2, 'a'), rows(1, 'b'), rows(2, 'c')]), r#"["a0","b0","c0","a1","c1"]"#);
}

#[test]
fn single_rows_are_not_compared() {
    let cases = [
        ("r.expr([5]).union([], {interleave: x => x('a')})", "[5]"),
        (
            "r.expr([5]).union([6], {interleave: x => x('a')})",
            "Cannot perform bracket on a non-object non-sequence `6`.",
        ),
    ];
    check_answers(&small_executor(), cases);
}
