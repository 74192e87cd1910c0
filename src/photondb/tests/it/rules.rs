//! The setting `rules` of tables.

use photondb::{Database, DatabaseOptions};
use photondb_datum::json;

use crate::embedded::{answer, run_with, update_config, wait};

const ROWS: &str = "[{id: 1, by: 'ann', n: 1, ts: r.now()}, {id: 2, by: 'bob', n: 2, ts: r.now()}]";
const CLOSED: &str = "does not exist, or has no rules that open it to you.";

fn open(options: &DatabaseOptions) -> Database {
    let database = Database::open(options).expect("opens");
    answer(&database, "r.tableCreate('t')");
    answer(&database, &format!("r.table('t').insert({ROWS})"));
    database
}

/// The result or the error of a query of the restricted user `ann`.
fn as_ann(database: &Database, text: &str) -> String {
    let result = run_with(database, text, r#"{"auth":{"uid":"ann"}}"#);
    result.map_or_else(|error| error, |value| json::to_string(&value).expect("JSON"))
}

#[test]
fn rules_are_replaced_as_a_whole_and_removed() {
    let database = open(&DatabaseOptions::in_memory());
    let stored = || answer(&database, "r.table('t').config()('rules').default('none')");
    for (update, expected) in [
        ("{owner: 'by'}", r#"{"owner":"by"}"#),
        ("{read: true, with: {a: 'auth => 1'}}", r#"{"read":true,"with":{"a":"auth => 1"}}"#),
        ("{with: {b: 'auth => 2'}}", r#"{"with":{"b":"auth => 2"}}"#),
        ("{owner: 'by', read: null, insert: r.literal()}", r#"{"owner":"by"}"#),
        ("r.literal({insert: true})", r#"{"insert":true}"#),
        ("null", r#""none""#),
        ("{}", "{}"),
        ("r.literal()", r#""none""#),
    ] {
        assert_eq!(update_config(&database, "t", &format!("{{rules: {update}}}")), "");
        assert_eq!(stored(), expected);
    }
    assert!(as_ann(&database, "r.table('t')").contains(CLOSED));
    let error =
        update_config(&database, "t", "{rules: {read: [{where: 'row => true'}]}, durability: 'soft'}");
    assert!(error.starts_with("In `rules.read[0].where`: Expected a function"), "{error}");
    assert_eq!(answer(&database, "r.table('t').config()('durability')"), r#""hard""#);
}

#[test]
fn no_write_to_the_configuration_keeps_old_rules() {
    let database = open(&DatabaseOptions::in_memory());
    for write in [
        "r.table('t').config().update(old => ({rules: {owner: 'by'}}))",
        "r.table('t').config().update({rules: {owner: r.table('t').count().do(_ => 'by')}}, {nonAtomic: true})",
        "CONFIG.filter({name: 't'}).update({rules: {owner: 'by'}})",
        "CONFIG.insert({id: r.table('t').config()('id'), rules: {owner: 'by'}}, {conflict: 'update'})",
    ] {
        assert_eq!(update_config(&database, "t", "{rules: {read: true, delete: true}}"), "");
        answer(&database, &write.replace("CONFIG", "r.db('rethinkdb').table('table_config')"));
        assert_eq!(answer(&database, "r.table('t').config()('rules')"), r#"{"owner":"by"}"#, "{write}");
    }

    // Documents have no such field.
    let update =
        "r.table('t').insert([{id: 'x', rules: {a: 1}}, {id: 'x', rules: {b: 2}}], {conflict: 'update'})";
    answer(&database, update);
    assert_eq!(answer(&database, "r.table('t').get('x')('rules')"), r#"{"a":1,"b":2}"#);
}

#[test]
fn a_table_can_be_created_with_rules() {
    let database = open(&DatabaseOptions::in_memory());
    let row = "{db: 'test', name: 'u', primary_key: 'key', rules: {owner: 'key[0]', read: [{field: 'open', value: true}]}}";
    assert_eq!(
        answer(&database, &format!("r.db('rethinkdb').table('table_config').insert({row})('inserted')")),
        "1"
    );
    answer(&database, "r.table('u').insert([{key: ['ann', 1]}, {key: ['bob', 1]}, {key: 3, open: true}])");
    assert_eq!(as_ann(&database, "r.table('u')('key')"), r#"[["ann",1],3]"#);
}

#[test]
fn probable_mistakes_are_warnings() {
    let database = open(&DatabaseOptions::in_memory());
    let warnings = |settings: &str| {
        answer(&database, &format!("r.table('t').config().update({settings})('warnings').default([])"))
    };
    assert_eq!(
        warnings("{rules: {owner: 'buy', with: {a: 'auth => r.table(\"none\").count()'}}}"),
        r#"["`rules.owner` compares the field `buy`, which no sampled row has (2 sampled).","`rules.with` reads the table `test.none`, which does not exist."]"#
    );
    assert_eq!(warnings("{durability: 'soft'}"), "[]");
    // Only the end of the table has the field.
    answer(
        &database,
        "r.table('t').insert(r.range(3, 3000).map(id => r.branch(id.lt(2700), {id: id}, {id: id, late: 1})))",
    );
    assert_eq!(warnings("{rules: r.literal({owner: 'late'})}"), "[]");
}

#[test]
fn views_and_rollups_are_closed_until_they_have_rules() {
    let database = open(&DatabaseOptions::in_memory());
    let settings =
        "{rules: {owner: 'by'}, views: [{into: 'v', query: 'r.table(\"t\").group(\"by\").sum(\"n\")'}],
        rollups: [{into: 'sums', time: 'ts', every: 60}]}";
    assert_eq!(update_config(&database, "t", settings), "");
    wait(&database, "r.tableList().contains('v', 'sums')", "true");
    for table in ["v", "sums"] {
        assert!(as_ann(&database, &format!("r.table('{table}')")).contains(CLOSED));
    }
    assert_eq!(update_config(&database, "v", "{rules: {owner: 'group'}}"), "");
    answer(&database, "[r.table('t').insert({by: 'ann', n: 10}), r.table('v').sync()]");
    assert_eq!(as_ann(&database, "r.table('v')('reduction')"), "[11]");
    assert_eq!(as_ann(&database, "r.table('v').count()"), "1");
}

#[test]
fn expired_rows_leave_the_hidden_index() {
    let database = open(&DatabaseOptions::in_memory());
    assert_eq!(update_config(&database, "t", "{rules: {owner: 'by'}, ttl: {field: 'until'}}"), "");
    answer(&database, "r.table('t').insert({by: 'ann', until: r.now()})");
    wait(&database, "r.table('t').count()", "2");
    assert_eq!(as_ann(&database, "[r.table('t').count(), r.table('t')('id').coerceTo('array')]"), "[1,[1]]");
}

#[test]
fn the_error_of_an_index_quotes_no_rows() {
    let database = open(&DatabaseOptions::in_memory());
    answer(&database, "r.table('t').insert([{id: 3, mail: 'secret'}, {id: 4, mail: 'secret'}])");
    assert_eq!(update_config(&database, "t", "{rules: {owner: 'by'}}"), "");
    answer(&database, "r.table('t').indexCreate('mail', {unique: true})");
    wait(&database, "r.table('t').indexStatus('mail')(0).hasFields('error')", "true");
    let query = "r.table('t').getAll('a', {index: 'mail'})";
    assert!(answer(&database, query).contains("secret"), "{}", answer(&database, query));
    let error = as_ann(&database, query);
    assert!(error.contains("`mail`") && !error.contains("secret"), "{error}");
}

#[test]
fn rules_hold_after_a_restart_during_the_build_of_their_index() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = DatabaseOptions::directory(folder.path());
    let database = open(&options);
    answer(
        &database,
        "r.table('t').insert(r.range(3, 5000).map(id => ({id: id, by: r.branch(id.mod(100).eq(0), 'ann', 'bob')})))",
    );
    assert_eq!(update_config(&database, "t", "{rules: {owner: 'by'}}"), "");
    assert_eq!(as_ann(&database, "r.table('t').count()"), "50");
    drop(database);
    let database = Database::open(&options).expect("opens");
    assert_eq!(as_ann(&database, "r.table('t').count()"), "50");
}
