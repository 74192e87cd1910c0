//! Who may set declarations, and how they meet row rules.

use photondb::Database;

use super::foreign_keys::shop;
use super::{accept, database, expect, refusal_with};

/// The error of a query of the user `bob`. Empty if there is none.
fn refusal_of_bob(database: &Database, query: &str) -> String {
    match database.session("bob").expect("a session").run(query) {
        Ok(rows) => rows[0].get("first_error").map_or_else(String::new, |error| error.print()),
        Err(error) => error.to_string(),
    }
}

#[test]
fn declarations_need_the_permissions_for_what_they_reveal_and_do() {
    let database = database(&[
        "[r.tableCreate('t'), r.tableCreate('parents')]",
        "r.db('rethinkdb').table('users').insert({id: 'bob', password: false})",
        "r.table('t').grant('bob', {config: true})",
    ]);
    let declare = "r.table('t').config().update({foreign_keys: [{columns: ['p'], table: 'parents', on_delete: 'cascade'}]})";
    for (table, missing) in [("t", "read"), ("parents", "read"), ("parents", "config"), ("t", "write")] {
        let message = refusal_of_bob(&database, declare);
        assert!(message.contains(&format!("required `{missing}` permission")), "{table}: {message}");
        accept(&database, &format!("r.table('{table}').grant('bob', {{{missing}: true}})"));
    }
    assert_eq!(refusal_of_bob(&database, declare), "");
    accept(&database, "r.table('parents').grant('bob', {read: false, config: false})");
    assert_eq!(refusal_of_bob(&database, "r.table('t').config().update({durability: 'soft'})"), "");
}

#[test]
fn rules_judge_the_completed_row_and_keys_see_all_rows() {
    let database = shop("on_delete: 'cascade'");
    accept(
        &database,
        "r.table('orders').config().update({columns: [{name: 'by', type: 'text'}, {name: 'state', type: 'text', default: 'new'}],
            rules: {owner: 'by', insert: '(auth, row) => row(\"state\").eq(\"new\")'}})",
    );
    let as_ann = |query: &str| refusal_with(&database, query, r#"{"auth":{"uid":"ann"}}"#);
    assert_eq!(as_ann("r.table('orders').insert({id: 9, customer: 2})"), "");
    expect(&database, "r.table('orders').get(9)", "{id: 9, customer: 2, by: 'ann', state: 'new'}");
    assert!(as_ann("r.table('orders').insert({customer: 8})").contains("refers to a missing document"));
    assert!(as_ann("r.table('orders').get(9).update({state: 1})").contains("has the type text"));

    accept(&database, "r.table('customers').config().update({rules: {read: true, delete: true}})");
    assert_eq!(as_ann("r.table('customers').get(1).delete()"), "");
    expect(&database, "r.table('orders').orderBy('id')('id')", "[3, 9]");
}
