//! Multi indexes on arrays that contain a value more than once.

use std::sync::Arc;

use crate::support::{Absent, answer_of, executor, texts};

#[test]
fn repeated_values_return_a_document_repeatedly() {
    let executor = executor(Arc::new(Absent));
    answer_of(&executor, "r.tableCreate('t')");
    texts(&executor, &[("r.table('t').indexCreate('a', {multi: true})", r#"{"created":1}"#)]);
    answer_of(&executor, "r.table('t').indexWait()");
    texts(
        &executor,
        &[
            ("r.table('t').insert([{id: 1, a: [7, 8, 7]}, {id: 2, a: [7]}])('inserted')", "2"),
            ("r.table('t').getAll(7, {index: 'a'})('id')", "[1,1,2]"),
            ("r.table('t').between(r.minval, r.maxval, {index: 'a'})('id')", "[1,1,2,1]"),
            ("r.table('t').getAll(7, {index: 'a'}).count()", "3"),
            ("r.table('t').distinct({index: 'a'})", "[7,8]"),
            // A document whose array loses one of two equal values is found once instead of twice.
            ("r.table('t').get(1).update({a: [7, 9]})('replaced')", "1"),
            ("r.table('t').getAll(7, {index: 'a'})('id')", "[1,2]"),
            ("r.table('t').getAll(8, {index: 'a'})('id')", "[]"),
        ],
    );
}
