//! `fold` changes the fields of its accumulator in place. Results and errors must not show that.

use std::sync::Arc;

use crate::support::{Absent, answer_of, executor, texts};

/// An object that is computed, because a constant one is packed and never changes in place.
const BASE: &str = "r.object('a', [], 'b', [], 's', '', 'o', {n: 0})";

#[test]
fn results_do_not_depend_on_changes_in_place() {
    let executor = executor(Arc::new(Absent));
    let key = "r.branch(x.mod(2).eq(0), 'a', 'b')";
    for body in [
        "acc.merge({a: acc('a').append(x)})",
        "acc.merge({a: acc('a').append(x), b: acc('a'), s: acc('s').add('x')})",
        "acc.merge({a: acc('b').append(x), b: acc('a').prepend(x)})",
        "acc.merge({b: acc('a').append(x)})",
        "acc.merge({o: acc('o').without('n').merge({x: x})})",
        "acc.merge({a: acc('a').append(acc.keys())})",
        "acc.merge({a: acc('a').append(x), b: r.expr([1]).map(n => acc('a').count())})",
        "acc.merge({a: acc('a').append(x)}).merge({b: acc('a')})",
        "acc.merge({a: acc('a').append(x), b: r.expr([1, 2])(x)}).default(acc)",
        "acc.merge({a: acc('a').append(x), b: r.branch(x.eq(4), acc('missing'), 0)})",
        "acc.merge({a: acc('a').append(x), s: acc('missing').default(message => message.count())})",
        "acc.merge({a: r.literal(acc('a').append(x)), b: r.literal()})",
        "r.branch(acc('a').contains(2), acc, acc.merge({a: acc('a').append(x)}))",
        "r.branch(acc('a').count().gt(acc('b').count()), acc.merge({b: [x]}), acc.merge({a: [x, x]}))",
        "r.branch(x.eq(2), [acc], acc.merge({a: acc('a').append(x)}))",
        "x.do(y => acc.merge({a: acc('a').append(y)}))",
        "acc.do(own => own.merge({a: own('a').append(x), b: acc('a')}))",
        "r.expr({a: acc('a').append(x), b: acc('b').add(acc('a')), s: acc('s').add('x')})",
        "r.expr({a: acc('a').append(x), b: acc(KEY)})",
        "r.expr({o: acc('o').merge(r.object(KEY, x)), s: acc('s')})",
        "acc.merge(r.object(KEY, acc(KEY).append(x)))",
        "acc.merge(r.object(KEY, acc('a').append(x)))",
        "acc.merge(r.object(KEY, acc(KEY).append(acc('b').count())))",
        "acc.merge(r.object(acc('s').add('k'), acc('k').default([]).append(x)))",
    ] {
        let body = body.replace("KEY", key);
        let fold = |body: &str| {
            let answer = answer_of(&executor, &format!("r.range(6).fold({BASE}, (acc, x) => {body})"));
            answer.split(" @ ").next().unwrap_or_default().to_owned()
        };
        // A later use of the whole accumulator prevents all changes in place.
        assert_eq!(fold(&body), fold(&format!("r.expr([{body}, acc])(0)")), "{body}");
    }
}

#[test]
fn earlier_accumulators_stay_unchanged() {
    let fold = format!("r.range(3).fold({BASE}, (acc, x) => acc.merge({{a: acc('a').append(x)}})");
    let of_old = format!("{fold}, {{emit: (old, x, next) => [old]}})('a')");
    let of_new = format!("{fold}, {{emit: (old, x, next) => [next('a')]}})");
    texts(&executor(Arc::new(Absent)), &[(&of_old, "[[],[0],[0,1]]"), (&of_new, "[[0],[0,1],[0,1,2]]")]);
}

#[test]
fn arrays_change_in_place() {
    let fold = |base: &str, body: &str| format!("r.range(3).fold({base}, (a, x) => {body})");
    let cases = [
        (fold("[[], []]", "[a(0).append(x), a(1).prepend(x)]"), "[[0,1,2],[2,1,0]]"),
        (fold("[[], []]", "[a(0).append(x), a(0)]"), "[[0,1,2],[0,1]]"),
        (fold("[[], []]", "[a(0).append(x), a(-2)]"), "[[0,1,2],[0,1]]"),
        (fold("[{n: 5}, {}]", "[a(0), {all: a('n')}]"), r#"[{"n":5},{"all":[5]}]"#),
        (fold("[[], 9]", "a.changeAt(0, a(0).append(x))"), "[[0,1,2],9]"),
        (fold("[7, 8, 9]", "r.expr([x, 'x']).add(a)"), r#"[2,"x",1,"x",0,"x",7,8,9]"#),
        ("r.range(30000).fold([0, 0], (a, x) => a.changeAt(0, a).changeAt(0, x))".to_owned(), "[29999,0]"),
        (fold("[]", "a.spliceAt(-1, [x, x])"), "[0,0,1,1,2,2]"),
        (fold("[]", "a.setInsert(1).changeAt(-1, x.add(5))"), "[5,6,7]"),
    ];
    texts(&executor(Arc::new(Absent)), &cases.each_ref().map(|(query, result)| (query.as_str(), *result)));
}
