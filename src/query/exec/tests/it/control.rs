//! Control terms and aggregations: their results and their errors with backtraces.

use std::sync::Arc;

use crate::support::{Absent, executor, texts};

#[test]
fn default_replaces_missing_values() {
    let executor = executor(Arc::new(Absent));
    texts(
        &executor,
        &[
            ("r.expr({})('a').default(1)", "1"),
            ("r.expr({a: null})('a').default(1)", "1"),
            ("r.expr(false).default(1)", "false"),
            ("r.expr({})('a').default(e => e)", r#""No attribute `a` in object:\n{}""#),
            ("r.expr(null).default(e => e.typeOf())", r#""NULL""#),
            ("r.expr(null).map(x => x).default(1)", "1"),
            ("r.expr(1)('a').default(1)", "Cannot perform bracket on a non-object non-sequence `1`. @ [0,0]"),
            // An error without a message repeats the original one.
            ("r.expr(null).default(r.error())", "null"),
            ("r.expr({})('a').default(r.error())", "No attribute `a` in object:\n{} @ [0]"),
            ("r.expr({})('a').default(e => r.error())", "No attribute `a` in object:\n{} @ [0]"),
            ("r.expr({})('a').default(r.error('b'))", "b @ [1]"),
            ("r.error()", "Empty ERROR term outside a default block. @ []"),
        ],
    );
}

#[test]
fn only_data_can_be_spliced() {
    let executor = executor(Arc::new(Absent));
    texts(
        &executor,
        &[
            ("r.expr(1).add(r.args([2, 3]))", "6"),
            ("r.error(r.args([1]))", "Expected type STRING but found NUMBER. @ []"),
            ("r.expr(1).add(r.args(5))", "Expected type ARRAY but found NUMBER. @ [1]"),
            (
                "r.expr(1).add(r.args(r.range(3)))",
                "Expected type DATUM but found SEQUENCE:\nVALUE SEQUENCE @ [1,0]",
            ),
            ("r.expr([1, 2, 3]).limit(r.args([]))", "Expected 2 arguments but found 1. @ []"),
            // RethinkDB rewrites some terms to others.
            ("r.expr([1, 2, 3]).skip(r.args([2]))", "[3]"),
            ("r.expr([1, 2, 3]).skip(r.args([]))", "[3]"),
            (
                "r.expr([1, 2, 3]).skip(r.args([1, 2]))",
                "Expected between 2 and 3 arguments but found 4. @ []",
            ),
            ("r.expr([1]).innerJoin([2], r.args([]))", r#"[{"left":1,"right":2}]"#),
        ],
    );
}

#[test]
fn aggregations_skip_missing_values() {
    let executor = executor(Arc::new(Absent));
    let empty = |what: &str| {
        format!(
            "Cannot take the {what} of an empty stream.  (If you passed `{0}` a field name, it may be that no elements \
             of the stream had that field.) @ []",
            if what == "average" { "avg" } else { what }
        )
    };
    texts(
        &executor,
        &[
            ("r.expr([1, null, 2]).sum()", "3"),
            ("r.expr([{a: 1}, {a: null}, {}]).avg('a')", "1"),
            ("r.expr([{a: 1}, {}]).avg(x => null)", &empty("average")),
            ("r.expr([{b: 1}]).max('a')", &empty("max")),
            ("r.expr([1, 'a']).sum()", "Expected type NUMBER but found STRING. @ []"),
            ("r.expr([1]).sum(x => true)", "Expected type NUMBER but found BOOL. @ []"),
            ("r.expr([]).reduce((a, b) => a)", "Cannot reduce over an empty stream. @ [1,1]"),
            ("r.expr(1).min(r.error('a'))", "a @ [1]"),
            ("r.expr(1).min({index: 'a'})", "Expected type TABLE but found DATUM:\n1 @ [0]"),
            (
                "r.expr([1]).fold(0, x => x)",
                "The accumulator function passed to `fold` should expect 2 arguments @ []",
            ),
            ("r.expr([1, 2]).fold(0, (a, x) => a.add(x), {final_emit: a => [a]})", "[3]"),
            ("r.expr([1]).group()", "Cannot group by nothing. @ []"),
            ("r.expr(1).group()", "Cannot convert NUMBER to SEQUENCE @ []"),
            ("r.expr([1]).group({index: 'a'})", "Expected type TABLE but found DATUM:\n[\n\t1\n] @ [0]"),
            (
                "r.expr([1]).forEach([2])",
                "FOR_EACH expects one or more basic write queries.  Expected type OBJECT but found NUMBER. @ [1]",
            ),
        ],
    );
}

#[test]
fn the_first_stage_of_an_array_fails_first() {
    let executor = executor(Arc::new(Absent));
    texts(
        &executor,
        &[
            (
                "r.expr([{a: 1}, {}]).map(x => x('a')).map(x => x('b'))",
                "No attribute `a` in object:\n{} @ [0,1,1]",
            ),
            ("r.expr([{a: 'x'}, {}]).map(x => x('a')).sum()", "No attribute `a` in object:\n{} @ [0,1,1]"),
            (
                "r.expr([{a: 1, g: 2}, {g: 2}, {g: 1}]).group('g').map(x => x('a'))",
                "No attribute `a` in object:\n{\n\t\"g\":\t1\n} @ [1,1]",
            ),
            (
                "r.expr([{a: 1}, {a: 2}]).map(x => x('a')).map(x => x('b'))",
                "Cannot perform bracket on a non-object non-sequence `1`. @ [1,1,0]",
            ),
        ],
    );
}

#[test]
fn documents_are_not_sequences() {
    let executor = executor(Arc::new(Absent));
    texts(
        &executor,
        &[
            ("r.tableCreate('t')('tables_created')", "1"),
            ("r.table('t').insert([{id: 1, a: 5}, {id: 2, a: 4}])('inserted')", "2"),
            ("r.table('t').get(1).count()", "2"),
            ("r.table('t').get(3).typeOf()", r#""SELECTION<OBJECT>""#),
            (
                "r.table('t').get(3).map(x => x)",
                "Expected type SEQUENCE but found SINGLE_SELECTION:\nnull @ [0]",
            ),
            ("r.table('t').get(3).map(x => x).default(1)", "1"),
            // Only with an index does `min` return a row of the table.
            ("r.table('t').min('a').typeOf()", r#""OBJECT""#),
            (
                "r.table('t').min('a').delete()('deleted')",
                "Expected type SELECTION but found DATUM:\n{\n\t\"a\":\t4,\n\t\"id\":\t2\n} @ [0,0,0]",
            ),
            ("r.table('t').max().typeOf()", r#""SELECTION<OBJECT>""#),
            (
                "r.table('t').filter(true).max({index: 'id'})",
                "Expected type TABLE but found SELECTION:\nSELECTION ON table(t) @ [0]",
            ),
            ("r.table('t').delete()('deleted')", "2"),
            ("r.table('t').min()", "`min` found no entries in the specified index. @ []"),
        ],
    );
}
