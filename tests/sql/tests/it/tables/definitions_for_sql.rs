//! What PostgreSQL's recorded answers cannot show: the limits of values and definitions that only SQL understands.

use std::io::Write;

use super::{check, reql, start_with};

#[test]
fn arrays_of_several_dimensions_are_only_results() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE t (a int[]); INSERT INTO t VALUES ('{1,2}'), ('{3,NULL}')
        INSERT INTO t SELECT array_agg(a) FROM t => error 0A000
        SELECT (array_agg(a))[1] FROM t => error 0A000
        SELECT cardinality(array_agg(a)) FROM t => error 0A000
        SELECT array_agg(a) || 1 FROM t => error 0A000
        SELECT unnest(array_agg(a)) FROM t => error 0A000
        SELECT * FROM unnest((SELECT array_agg(a) FROM t), ARRAY[1]) => error 0A000",
    );

    // The binary form: dimensions, a flag for nulls, the type, each length with its lower bound, and the elements.
    let mut copied = Vec::new();
    let copy = client.copy_out("COPY (SELECT array_agg(a ORDER BY a) FROM t) TO STDOUT (FORMAT binary)");
    std::io::copy(&mut copy.expect("it begins"), &mut copied).expect("it ends");
    let expected = [2, 1, 23, 2, 1, 2, 1, 4, 1, 4, 2, 4, 3, -1].map(i32::to_be_bytes).concat();
    assert_eq!(copied[25..copied.len() - 2], expected);
}

#[test]
fn a_default_that_only_sql_computes_is_never_left_out() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE t (id int PRIMARY KEY, token text DEFAULT md5(random()::text))
        CREATE TABLE u (a text DEFAULT set_config('search_path', 'other', false)) => error 0A000",
    );

    let mut copy = client.copy_in("COPY t (id) FROM STDIN").expect("it begins");
    copy.write_all(b"1\n2\n").expect("it is sent");
    copy.finish().expect("it ends");
    check(client, "SELECT count(DISTINCT token) FROM t => 2");

    let refusal = reql(&database.server, "r.table('t').insert({id: 3})('first_error')").to_string();
    assert!(refusal.contains("is an expression of SQL"), "{refusal}");
    assert_eq!(reql(&database.server, "r.table('t').insert({id: 3, token: 'x'})('inserted')"), 1);
}
