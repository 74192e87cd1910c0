//! Every term is applied to grouped data once for each group.

use std::sync::Arc;

use photondb_reql::{Grouping, TERMS, TermType};

use crate::support::{Absent, answer, executor, term_of, texts};

/// Terms whose first argument is not a value.
const WITHOUT_VALUE: &[TermType] = &[
    TermType::Datum,
    TermType::Var,
    TermType::Func,
    TermType::Funcall,
    TermType::Args,
    TermType::Asc,
    TermType::Desc,
];

#[test]
fn terms_apply_to_each_group() {
    let executor = executor(Arc::new(Absent));
    let rows = term_of("r.expr([{a: 1}, {a: 2}]).group('a')");
    let data = term_of("r.expr([{a: 1}, {a: 2}]).group('a').count()");
    for info in TERMS.iter().filter(|info| info.grouping != Grouping::Whole) {
        if info.arity.max() == Some(0) || WITHOUT_VALUE.contains(&info.term) {
            continue;
        }
        for grouped in [&rows, &data] {
            let mut arguments = vec![grouped.as_str()];
            arguments.resize(info.arity.min().max(1), "1");
            let found = answer(&executor, &format!("[{},[{}]]", info.id, arguments.join(",")));
            let groups = found.starts_with("{\"$reql_type$\":\"GROUPED_DATA\"");
            // Errors about the value of a group or about other arguments are fine.
            let value = found.contains(" @ [") && !found.contains("GROUPED") && !found.contains("of `group`");
            assert!(groups || value, "{}: {found}", info.name);
        }
    }
}

#[test]
fn grouped_data_is_passed_through_chains_of_terms() {
    let executor = executor(Arc::new(Absent));
    let grouped = "r.expr([{a: 1, b: 2}, {a: 2}]).group('a')";
    texts(
        &executor,
        &[
            (&format!("{grouped}('b')"), r#"{"$reql_type$":"GROUPED_DATA","data":[[1,[2]]]}"#),
            (&format!("{grouped}.getField('b').count()"), r#"{"$reql_type$":"GROUPED_DATA","data":[[1,1]]}"#),
            (&format!("{grouped}(0)('a')"), r#"{"$reql_type$":"GROUPED_DATA","data":[[1,1],[2,2]]}"#),
            (&format!("{grouped}.nth(0)('a')"), r#"{"$reql_type$":"GROUPED_DATA","data":[[1,1],[2,2]]}"#),
            (&format!("{grouped}('b').limit(0)"), r#"{"$reql_type$":"GROUPED_DATA","data":[[1,[]]]}"#),
            (&format!("[{grouped}.count()]"), r#"{"$reql_type$":"GROUPED_DATA","data":[[1,[1]],[2,[1]]]}"#),
            (
                &format!("{grouped}.count().do(n => n.add(1))"),
                r#"{"$reql_type$":"GROUPED_DATA","data":[[1,2],[2,2]]}"#,
            ),
            (
                &format!("r.do(1, x => {grouped}).count()"),
                r#"{"$reql_type$":"GROUPED_DATA","data":[[1,1],[2,1]]}"#,
            ),
            (&format!("{grouped}.typeOf()"), r#""GROUPED_STREAM""#),
            (&format!("{grouped}.count().typeOf()"), r#""GROUPED_DATA""#),
            // A group contains data, not a sequence.
            (
                &format!("{grouped}.union(r.range(1))"),
                "Expected type DATUM but found SEQUENCE:\nVALUE SEQUENCE @ []",
            ),
            (&format!("{grouped}.keys()"), "Cannot call `keys` on objects of type `ARRAY`. @ []"),
            (&format!("{{k: {grouped}}}"), "Expected type DATUM but found SEQUENCE:\nVALUE SEQUENCE @ [k]"),
            (
                &format!("{grouped}.group('b')"),
                "Cannot call `group` on the output of `group` (did you mean to `ungroup`?). @ [0]",
            ),
            (
                &format!("r.expr([1]).union({grouped}).coerceTo('array')"),
                "Cannot treat the output of `group` as a stream (did you mean to `ungroup`?). @ [0,1]",
            ),
        ],
    );
}

#[test]
fn groups_of_several_values_are_arrays() {
    let executor = executor(Arc::new(Absent));
    // Functions are compiled after some rows, so these must be more.
    let rows =
        "r.range(24).coerceTo('array').map(n => r.branch(n.eq(5), {n: n}, {n: n, a: n.mod(2), b: 'x'}))";
    let data = "[[[0,\"x\"],12],[[1,\"x\"],11],[null,1]]";
    let with_null = "[[[null,null],1],[[0,\"x\"],12],[[1,\"x\"],11]]";
    let grouped = |data: &str| format!(r#"{{"$reql_type$":"GROUPED_DATA","data":{data}}}"#);
    texts(
        &executor,
        &[
            (&format!("{rows}.group(row => [row('a'), row('b')]).count()"), &grouped(data)),
            (&format!("{rows}.group('a', row => row('b')).count()"), &grouped(with_null)),
            (&format!("{rows}.group('a', 'b').count()"), &grouped(with_null)),
            (
                &format!("{rows}.group(row => [row('n').mod(2), [row('n').mod(2)], 1, 2, 3]).count()"),
                &grouped("[[[0,[0],1,2,3],12],[[1,[1],1,2,3],12]]"),
            ),
        ],
    );
}
