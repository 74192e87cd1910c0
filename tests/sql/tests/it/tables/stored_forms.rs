//! What ReQL sees of the values and names that only SQL has.

use serde_json::json;

use super::{check, reql, start_with, term};

#[test]
fn the_text_of_json_lasts_until_reql_changes_the_value() {
    let storage = tempfile::tempdir().expect("a folder");
    let database = start_with(&["--storage-root", storage.path().to_str().expect("UTF-8")]);
    let (server, client) = (&database.server, &mut database.connect());
    check(
        client,
        r#"CREATE TABLE forms (id int PRIMARY KEY, form json, n int) STORAGE local FLUSH ROWS 1000
        INSERT INTO forms VALUES (1, '{"z":1.0,"a":[]}', 0)"#,
    );
    assert_eq!(reql(server, "r.table('forms').get(1)"), json!({"id": 1, "form": {"a": [], "z": 1}, "n": 0}));

    assert_eq!(reql(server, "r.table('forms').get(1).update({form: {z: 1}})")["unchanged"], 1);
    reql(server, "r.table('forms').get(1).update({n: 1})");
    check(client, "FLUSH TABLE forms");
    check(client, r#"SELECT form, n FROM forms => {"z":1.0,"a":[]},1"#);

    reql(server, "r.table('forms').get(1).update({form: {z: 2}})");
    check(client, r#"SELECT form FROM forms => {"a": [], "z": 2}"#);
}

#[test]
fn reql_writes_and_orders_nan_and_infinities() {
    let database = start_with(&[]);
    let (server, client) = (&database.server, &mut database.connect());
    check(client, "CREATE TABLE readings (id int PRIMARY KEY, d float8)");
    let rows = "[{id: 4, d: 'nan'}, {id: 3, d: 'Infinity'}, {id: 2, d: 0}, {id: 1, d: '-Infinity'}]";
    reql(server, &format!("r.table('readings').insert({rows})"));

    assert_eq!(reql(server, "r.table('readings').orderBy('d')('id')"), json!([1, 2, 3, 4]));
    check(client, "SELECT d FROM readings ORDER BY id => -Infinity; 0; Infinity; NaN");

    // An undeclared field would become one of mixed types.
    reql(server, "r.tableCreate('loose').do(_ => r.table('loose').insert({id: 1, d: 0.5}))");
    check(client, "UPDATE loose SET d = 'NaN' => error 22003");
}

#[test]
fn only_sql_gives_a_table_an_unusual_name() {
    let database = start_with(&[]);
    let (server, client) = (&database.server, &mut database.connect());
    check(
        client,
        r#"CREATE TABLE "a:b" (id int PRIMARY KEY)
        CREATE TABLE "../up" (id int) => error 0A000
        ALTER TABLE "a:b" RENAME TO "a/b" => error 0A000"#,
    );
    assert_eq!(reql(server, "r.table('a:b').insert({id: 1})")["inserted"], 1);
    assert_eq!(reql(server, "r.table('a:b').config().update({durability: 'soft'})")["replaced"], 1);

    for query in ["r.table('a:c').count()", "r.tableCreate('a:c')", "r.tableCreate('a/c', {sql: {}})"] {
        let error = server.connect().expect("it connects").value(&term(query)).expect_err(query);
        assert!(error.to_string().contains("invalid"), "{query}: {error}");
    }
    assert_eq!(reql(server, "r.tableDrop('a:b')")["tables_dropped"], 1);
}
