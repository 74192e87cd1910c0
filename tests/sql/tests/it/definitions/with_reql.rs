//! Definitions of one language, as the other one sees them.

use photondb_sql::PhotonDb;

use super::{answer, reql, run};

#[test]
fn constraints_hold_for_reql_and_name_themselves_in_sql() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TABLE t (id int PRIMARY KEY, mail varchar(60) NOT NULL UNIQUE, a int, b int, parent int REFERENCES t,
        CHECK (a > 0 AND b > 0));
        INSERT INTO t VALUES (1, 'x` of unique index `y`: z'); INSERT INTO t VALUES (2, 'm', 1, 1, 1); CREATE VIEW v AS TABLE t");
    for (fields, refusal) in [
        ("", "must have"),
        ("mail: 'm'", "t_mail_key"),
        ("mail: 'n', b: 0", "t_check"),
        ("mail: 'n', parent: 9", "t_parent_fkey"),
    ] {
        let error =
            reql(&database.server, &format!("r.table('t').insert({{id: 3, {fields}}})('first_error')"));
        assert!(error.contains(refusal), "{error}");
    }
    for (statement, expected) in [
        ("INSERT INTO t VALUES (3)", "23502 mail "),
        ("INSERT INTO t VALUES (1, 'n')", "23505 t_pkey Key (id)=(1) already exists."),
        (
            "INSERT INTO t SELECT 3, mail FROM t WHERE id = 1",
            "23505 t_mail_key Key (mail)=(x` of unique index `y`: z) already exists.",
        ),
        ("UPDATE t SET b = 0", "23514 t_check "),
        ("UPDATE t SET parent = 9", "23503 t_parent_fkey Key (parent)=(9) is not present in table \"t\"."),
        (
            "DELETE FROM t WHERE id = 1",
            "23503 t_parent_fkey Key (id)=(1) is still referenced from table \"t\".",
        ),
    ] {
        let error = client.batch_execute(statement).unwrap_err();
        let error = error.as_db_error().unwrap();
        let subject = error.constraint().or(error.column()).unwrap_or_default();
        assert_eq!(
            format!("{} {subject} {}", error.code().code(), error.detail().unwrap_or_default()),
            expected
        );
    }
    assert_eq!(
        answer(client, "INSERT INTO t (_doc) VALUES (jsonb_build_object('id', 3, 'mail', repeat('x', 61)))"),
        "22001"
    );
}

#[test]
fn tables_of_reql_can_be_altered() {
    let database = PhotonDb::start();
    let server = &database.server;
    let client = &mut database.connect();
    reql(server, "r.tableCreate('t', {ttl: {field: 'ends'}})");
    assert_eq!(answer(client, "SELECT id FROM t"), "");
    for call in [
        "insert([{id: 1, a: 5, body: 'red fox'}, {id: 2, body: 'dog', owner: 'ann'}])",
        "indexCreate('a')",
        "indexCreate('words', row => ({text: row('body')}))",
        "indexWait()",
        "config().update({rules: {owner: 'owner'}, durability: 'soft'})",
        "setWriteHook((context, old, row) => row.merge({hooked: true}))",
    ] {
        reql(server, &format!("r.table('t').{call}"));
    }
    assert_eq!(
        answer(client, "SELECT indexname FROM pg_indexes WHERE tablename = 't' ORDER BY 1"),
        "t_a_idx t_pkey t_words_idx"
    );
    let settings = "r.table('t').config().pluck('rules', 'ttl', 'durability', 'write_hook', 'indexes')";
    let before = (reql(server, settings), answer(client, "SELECT 't'::regclass::oid"));
    run(client, "ALTER TABLE t RENAME a TO b; ALTER TABLE t ADD c int DEFAULT 7");
    assert_eq!((reql(server, settings), answer(client, "SELECT 't'::regclass::oid")), before);
    assert_eq!(
        reql(server, "r.table('t').getAll(5, {index: 'a'})(0)"),
        r#"{"b":5,"body":"red fox","c":7,"id":1}"#
    );
    assert_eq!(answer(client, "SELECT b, c FROM t WHERE body @@ 'fox'"), "5|7");
    assert_eq!(answer(client, "ALTER TABLE t DROP owner"), "2BP01");
    assert_eq!(answer(client, "ALTER TABLE t RENAME body TO content"), "2BP01");
}

#[test]
fn special_indexes_and_live_views_are_those_of_the_core() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE EXTENSION IF NOT EXISTS vector; CREATE TABLE t (id int PRIMARY KEY, parent int, body text, v vector(2));
        CREATE INDEX near ON t USING hnsw (v vector_cosine_ops) WITH (m = 16);
        CREATE INDEX words ON t USING text (body) WITH (language = 'english');
        INSERT INTO t VALUES (1, 1, 'foxes', '[1,0]'), (2, 1, 'dogs', '[0,1]'); ALTER TABLE t RENAME v TO w;
        CREATE MATERIALIZED VIEW m WITH (live = true) AS SELECT p.body, sum(t.id) FROM t JOIN t p ON p.id = t.parent GROUP BY 1");
    let nearest = "SELECT id FROM t ORDER BY w <=> '[0.1,1]' LIMIT 1";
    assert_eq!(answer(client, nearest), "2");
    assert!(answer(client, &format!("EXPLAIN {nearest}")).contains("near"));
    assert_eq!(answer(client, "SELECT id FROM t WHERE body @@ 'fox'"), "1");
    reql(&database.server, "r.table('t').insert({id: 4, parent: 1}).do(_ => r.table('m').sync())");
    assert_eq!(answer(client, "SELECT * FROM m"), "foxes|7");
}
