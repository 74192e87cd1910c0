//! `eqJoin` with the option `outer`.

use std::sync::Arc;

use crate::support::{Absent, answer_of, executor, texts};

#[test]
fn rows_without_a_partner_keep_their_place() {
    let executor = executor(Arc::new(Absent));
    answer_of(&executor, "[r.tableCreate('t'), r.table('t').indexCreate('k'), r.table('t').indexWait()]");
    answer_of(&executor, "r.table('t').insert(r.range(40).map(n => ({id: n, k: n.mod(2)})))");
    texts(
        &executor,
        &[
            (
                "r.expr([{}, {k: 1}, {k: null}, {k: 99}, {k: 0}, {}]).eqJoin('k', r.table('t'), {outer: true}).zip()",
                r#"[{},{"id":1,"k":1},{"k":null},{"k":99},{"id":0,"k":0},{}]"#,
            ),
            ("r.expr([{}]).eqJoin('k', r.table('t'), {outer: true})", r#"[{"left":{}}]"#),
            ("r.expr([{}]).eqJoin('k', r.table('t'), {outer: false})", "[]"),
        ],
    );

    // Several batches, some of which have more matches than are kept in memory.
    for rest in ["coerceTo('array')", "count()", "skip(9001).limit(50).coerceTo('array')"] {
        let text = format!(
            "r.range(1100).eqJoin(n => n.mod(4), r.table('t'), {{index: 'k', outer: true}}).{rest}
                .eq(r.range(1100).outerJoin(r.table('t'), (n, row) => row('k').eq(n.mod(4))).{rest})"
        );
        assert_eq!(answer_of(&executor, &text), "true", "{rest}");
    }
}
