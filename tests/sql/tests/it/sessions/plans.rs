//! Cached plans follow declarations, documents and permissions, and never change an answer.

use photondb_sql::PhotonDb;

use super::{ACCOUNTS, assert_fails, connect_as, reql, run, state, try_run};

#[test]
fn prepared_statements_follow_their_tables() {
    let database = PhotonDb::start();
    let mut client = database.connect();
    run(&mut client, ACCOUNTS);
    let [sum, all] = ["sum", "*"]
        .map(|list| client.prepare(&format!("SELECT {list} FROM accounts WHERE id = $1")).expect(list));
    run(
        &mut client,
        "TRUNCATE accounts; ALTER TABLE accounts ADD note text; INSERT INTO accounts VALUES (1, 5)",
    );
    assert_eq!(client.query_one(&sum, &[&1]).expect("a row").get::<_, i32>(0), 5);
    assert_eq!(state(&client.query(&all, &[&1]).expect_err("another result type")), "0A000");
    run(&mut client, "CREATE SCHEMA other; SET search_path = other, public");
    run(&mut client, ACCOUNTS);
    assert_eq!(client.query_one(&sum, &[&1]).expect("a row").get::<_, i32>(0), 100);
}

#[test]
fn a_wide_document_does_not_hide_common_fields() {
    let database = PhotonDb::start();
    let server = &database.server;
    reql(server, "r.tableCreate('t')");
    let wide = "r.range(2000).map(n => [n.coerceTo('string'), n]).coerceTo('object').merge({id: 1})";
    reql(server, &format!("r.table('t').insert([{wide}, {{id: 2, price: 3}}, {{id: 3, price: 4}}])"));
    assert_eq!(run(&mut database.connect(), "SELECT sum(price), max(_doc->>'999') FROM t"), "7 999");
}

#[test]
#[ignore = "long run"]
fn inferred_columns_follow_the_documents_that_a_user_may_read() {
    let database = PhotonDb::start();
    let server = &database.server;
    reql(server, "r.tableCreate('notes')");
    reql(server, "r.table('notes').config().update({rules: {owner: 'author'}})");
    reql(
        server,
        "r.db('rethinkdb').table('users').insert([{id: 'ann', password: 'Blue sky 42', role: 'user'}, {id: 'bob', password: 'Blue sky 42'}])",
    );
    reql(server, "r.table('notes').insert({id: 'a', author: 'ann'})");
    let mut admin = database.connect();
    let [mut ann, mut bob] = ["ann", "bob"].map(|user| connect_as(server, user, "Blue sky 42"));
    let all = "SELECT * FROM notes WHERE id = 'a'";
    assert_eq!(run(&mut admin, all), "a ann");
    reql(server, "r.table('notes').insert({id: 'b', author: 'eve', secret: 1})");
    assert_eq!(run(&mut admin, all), "a ann NULL");
    assert_eq!(run(&mut ann, all), "a ann");
    assert_fails(&mut ann, "SELECT secret FROM notes", "42703");
    assert_fails(&mut bob, "SELECT * FROM notes LIMIT 0", "42501");

    run(&mut admin, "BEGIN; UPDATE notes SET title = 'new' WHERE id = 'a'");
    assert_eq!(run(&mut admin, all), "a ann NULL new");
    assert_eq!(run(&mut database.connect(), all), "a ann NULL");

    reql(server, "r.table('notes').grant('bob', {read: true, write: true})");
    run(&mut bob, "BEGIN; DELETE FROM notes");
    reql(server, "r.table('notes').grant('bob', {write: false})");
    assert_fails(&mut bob, "COMMIT", "42501");
}

/// Statements that only differ in their literals share a plan, unless they contain a comment.
#[test]
fn a_shared_plan_gives_the_answer_of_an_own_one() {
    let database = PhotonDb::start();
    let mut client = database.connect();
    run(
        &mut client,
        "CREATE TABLE t (id int PRIMARY KEY, a smallint, b varchar(3), c char(3), d numeric(4, 1), e date, f jsonb, g int[])",
    );
    run(&mut client, "INSERT INTO t VALUES (1, 1, 'ab', 'ab', 1.5, '2020-01-02', '1', '{1}')");
    let literals: Vec<_> = "1|2|-1|- 1|-1::text|1e+1|1.54|1.|007|40000|-2147483648|2147483648|99999999999999999999|'1'|'1.54'|'ab'|'ab   '|'abcd'|''\
        |'a''b'|'a'\n'b'|E'a\\'b'|'é'|'2020-01-02'|'{1}'|' = 1 '|date '2020-01-02'|NULL|1-1|1--1\n|1a|'|\"|é|(1)".split('|').collect();
    let shapes = [
        "SELECT @ = ?, @+? FROM t WHERE id = 1",
        "SELECT * FROM t WHERE id = 1 AND @=?",
        "SELECT ? = ? FROM t WHERE id = ?",
        "UPDATE t SET @ = ? WHERE id = 1 RETURNING *",
        "UPDATE t SET @ = @ + ? WHERE id = 1 RETURNING @",
        "INSERT INTO t (id, @) VALUES (2, ?) RETURNING *",
        "DELETE FROM t WHERE id = ? RETURNING id",
    ];
    let mut random = fastrand::Rng::with_seed(photondb_sample::seed());
    for _ in 0..photondb_sample::size(300, 20_000, "statements") {
        let mut sql = shapes[random.usize(..shapes.len())].replace('@', &random.char('a'..='g').to_string());
        while sql.contains('?') {
            sql = sql.replacen('?', literals[random.usize(..literals.len())], 1);
        }
        let [shared, own] = ["", "/**/"].map(|comment| {
            run(&mut client, "ROLLBACK; BEGIN");
            try_run(&mut client, &format!("{comment}{sql}")).map_err(|error| state(&error).to_owned())
        });
        assert_eq!(shared, own, "{sql}");
    }
}
