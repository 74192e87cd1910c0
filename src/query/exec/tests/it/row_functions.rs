//! Functions that are called for many rows return the same results as for one row.

use std::sync::Arc;

use crate::support::{Absent, answer_of, executor, texts};
use photondb_exec::Executor;

/// Number of documents before the tested one, enough for functions to be compiled.
const ORDINARY: usize = 20;

/// Creates a table of ordinary documents and a last one.
fn table(last: &str) -> Executor {
    let executor = executor(Arc::new(Absent));
    assert!(answer_of(&executor, "r.tableCreate('t')").contains("tables_created"));
    for id in 0..ORDINARY {
        let (a, tag) = (id * 2, id % 3);
        insert(&executor, &format!("{{id: {id}, a: {a}, b: {{c: 'x'}}, d: [1, 2], tag: 't{tag}'}}"));
    }
    insert(&executor, last);
    executor
}

fn insert(executor: &Executor, document: &str) {
    let answer = answer_of(executor, &format!("r.table('t').insert({document})"));
    assert!(answer.contains("\"inserted\":1"), "{answer}");
}

/// The rows in the order of their ids, so that the tested document is the last one.
const ROWS: &str = "r.table('t').orderBy({index: 'id'})";
#[test]
fn errors_do_not_depend_on_the_number_of_rows() {
    let lasts =
        ["{id: 99}", "{id: 99, a: null}", "{id: 99, a: 'text'}", "{id: 99, a: {x: 1}}", "{id: 99, a: [3]}"];
    let functions = [
        "row => row('a')",
        "row => row('a').gt(3)",
        "row => row('a').add(1)",
        "row => row('a').mod(3)",
        "row => r.expr(1).div(row('a'))",
        "row => row('a').floor()",
        "row => row('a')('x')",
        "row => row('a')(0)",
        "row => row('a').contains(3)",
        "row => ({x: row('a').add(1)})",
        "row => row.merge({x: row('a')})",
        "row => row('a').pluck('x')",
        "row => r.branch(row('id').eq(99), r.error('last'), row('a'))",
        "row => row('a').default(r.error())",
    ];
    for last in lasts {
        let executor = table(last);
        for function in functions {
            for stage in [
                format!("map({function})"),
                // Raise errors in filters instead of skipping the row.
                format!("filter({function}, {{default: r.error()}})"),
            ] {
                let all = answer_of(&executor, &format!("{ROWS}.{stage}"));
                let one = answer_of(&executor, &format!("r.expr([{last}]).{stage}"));
                let ordinary = answer_of(&executor, &format!("{ROWS}.limit({ORDINARY}).{stage}"));
                // An ordinary document failed, possibly before the last one.
                if ordinary.contains(" @ ") {
                    continue;
                }
                if one.contains(" @ ") {
                    assert_eq!(all, one, "{stage} of {last}");
                } else {
                    let row = one.trim_start_matches('[');
                    assert!(all.ends_with(row), "{stage} of {last}: {all} {one}");
                }
            }
        }
    }
}

#[test]
fn aggregations_skip_rows_that_lack_the_field() {
    let executor = table("{id: 99, tag: 't9'}");
    let cases = [
        ("r.table('t').sum('a')", "380"),
        ("r.table('t').sum(row => row('a'))", "380"),
        ("r.table('t').avg('a')", "19"),
        ("r.table('t').max(row => row('a'))('id')", "19"),
        ("r.table('t').min(row => row('a'))('id')", "0"),
        ("r.table('t').count(row => row('a').gt(5))", "17"),
        ("r.table('t').filter(row => row('a').gt(5), {default: true}).count()", "18"),
        ("r.table('t').count({tag: 't9'})", "0"),
        ("r.table('t').filter({tag: 't9'}).count()", "1"),
        ("r.table('t').filter({b: {c: 'x'}}).count()", "20"),
        ("r.table('t').hasFields({b: 'c'}).count()", "20"),
        ("r.table('t').getField('a').count()", "20"),
        ("r.table('t').concatMap(row => row('d').default([])).count()", "40"),
        ("r.table('t').map(row => row('a').default(0)).reduce((x, y) => x.add(y))", "380"),
    ];
    texts(&executor, &cases);
    let groups = answer_of(&executor, "r.table('t').group('tag').sum('a')");
    assert!(
        groups.contains(r#"["t0",126]"#) && groups.contains(r#"["t1",140]"#) && !groups.contains("t9"),
        "{groups}"
    );
    let groups = answer_of(&executor, "r.table('t').group(row => row('a')).count()");
    assert!(groups.contains("[null,1]") && groups.contains("[38,1]"), "{groups}");
}

#[test]
fn compiled_transformations_return_the_same_rows() {
    let executor = table("{id: 99, b: {c: [{e: 1}, {f: 2}]}, z: 1}");
    let cases = [
        ("pluck('z', 'id')", r#"{"id":19},{"id":99,"z":1}]"#),
        ("without('b', 'd', 'a')", r#"{"id":19,"tag":"t1"},{"id":99,"z":1}]"#),
        ("pluck({b: {c: 'e'}})", r#"{"b":{}},{"b":{"c":[{"e":1},{}]}}]"#),
        ("without({b: {c: 'e'}}, 'd')", r#"{"b":{"c":[{},{"f":2}]},"id":99,"z":1}]"#),
        ("withFields('z', 'b')", r#"[{"b":{"c":[{"e":1},{"f":2}]},"z":1}]"#),
        ("merge({b: 1, d: 1})", r#"{"a":38,"b":1,"d":1,"id":19,"tag":"t1"},{"b":1,"d":1,"id":99,"z":1}]"#),
    ];
    for (transformation, end) in cases {
        let found = answer_of(&executor, &format!("{ROWS}.{transformation}"));
        assert!(found.ends_with(end), "{transformation}: {found}");
    }
}

#[test]
fn terms_of_captured_variables_belong_to_their_closure() {
    let points = "r.range(8).map(x => r.point(x, 0))";
    let of_radius =
        format!("r.expr([150000, 450000]).map(n => {points}.count(p => p.intersects(r.circle([0, 0], n))))");
    let circles = "r.expr([150000, 450000]).map(n => ({area: r.circle([0, 0], n)}))";
    let of_field = format!("{circles}.map(c => {points}.count(p => c('area').includes(p)))");
    let of_second = format!("{circles}.fold([], (all, c) => all.append(c('area').includes(r.point(3, 0))))");
    let cases = [
        (of_radius.as_str(), "[2,5]"),
        (&of_field, "[2,5]"),
        (
            "r.expr([20, 30]).map(n => r.range(n).coerceTo('array')).map(a => r.range(50).count(n => a.contains(r.expr([n]).sum())))",
            "[20,30]",
        ),
        (&of_second, "[false,true]"),
        (
            "r.expr(['a b', 'c d']).map(s => r.expr([0, 1]).map(n => s.split()(n)))",
            r#"[["a","b"],["c","d"]]"#,
        ),
        ("r.expr(1).do(a => r.expr([2, 3]).map(n => [r.expr([a]).map(b => b.add(n))]))", "[[[3]],[[4]]]"),
        ("r.expr(0).do(a => r.expr([1, 2]).map(n => r.branch(n.lt(3), n, r.expr(1).div(a))))", "[1,2]"),
        ("r.expr(1e15).do(a => r.range(3).map(n => n.mul(0).add(r.random(a))).distinct().count())", "3"),
    ];
    texts(&executor(Arc::new(Absent)), &cases);
}
