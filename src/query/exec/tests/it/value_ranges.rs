//! Aggregations over a large part of an index read the whole table. The results are those of a filter.

use std::sync::Arc;

use crate::support::{Absent, answer_of, executor};

/// Values of every type, some of which are missing.
const VALUES: &str = "r.branch(
    n.mod(11).eq(0), {id: n},
    n.mod(13).eq(0), {id: n, v: n.coerceTo('string')},
    n.mod(17).eq(0), {id: n, v: [n]},
    n.mod(19).eq(0), {id: n, v: null},
    n.mod(2).eq(0), {id: n, v: r.epochTime(n)},
    {id: n, v: n.div(4)})";

#[test]
fn aggregations_equal_those_of_filters() {
    let executor = executor(Arc::new(Absent));
    let setup = [
        "r.tableCreate('t')".to_owned(),
        "r.table('t').indexCreate('v')".to_owned(),
        "r.table('t').indexCreate('twice', row => row('v').mul(2))".to_owned(),
        "r.table('t').indexWait()".to_owned(),
        format!("r.table('t').insert(r.range(2000).coerceTo('array').map(n => {VALUES}))('inserted')"),
    ];
    let answers: Vec<String> = setup.iter().map(|text| answer_of(&executor, text)).collect();
    assert_eq!(answers.last().map(String::as_str), Some("2000"), "{answers:?}");

    let times = ("r.epochTime(50)", "r.epochTime(1950)");
    let numbers = ("0", "498.5");
    let aggregations = [
        "count(row => row('id').ge(0))",
        "sum('id')",
        "avg('id')",
        "group(row => row('id').mod(5)).sum('id')",
        "group(row => [row('id').mod(2), row('id').mod(3)]).count()",
        "map(row => row('id').mod(7)).distinct()",
    ];
    let bounds = [("closed", "open", "ge", "lt"), ("open", "closed", "gt", "le")];
    for (left, right) in [times, numbers] {
        for (left_bound, right_bound, above, below) in bounds {
            for aggregation in aggregations {
                let options =
                    format!("{{index: 'v', leftBound: '{left_bound}', rightBound: '{right_bound}'}}");
                let range = format!("r.table('t').between({left}, {right}, {options}).{aggregation}");
                let filter = format!(
                    "r.table('t').filter(row => row('v').typeOf().eq(r.expr({left}).typeOf())
                        .and(row('v').{above}({left})).and(row('v').{below}({right}))).{aggregation}"
                );
                let (found, expected) = (answer_of(&executor, &range), answer_of(&executor, &filter));
                assert_eq!(found, expected, "{range}");
                assert!(found.len() > 2 && !found.contains(" @ "), "{range}: {found}");
            }
        }
    }
    // The function of this index is no field.
    let twice = "r.table('t').between(0, 997, {index: 'twice'}).sum('id')";
    let once = "r.table('t').between(0, 498.5, {index: 'v'}).sum('id')";
    assert_eq!(answer_of(&executor, twice), answer_of(&executor, once));
}
