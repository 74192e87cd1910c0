//! Which rows the clauses open, and which tables are closed.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_catalog::{Password, Role};
use photondb_datum::Datum;
use photondb_exec::{PreparedQuery, Principal};
use photondb_table::Budget;

use super::{Site, user};
use crate::support::{answer_text, query_of};

const ANN: &str = "{uid: 'ann'}";
const VISITOR: &str = "{uid: null}";
const NOTES: &str =
    "[{id: 1, by: 'ann'}, {id: 2, by: 'bob'}, {id: 3, by: null}, {id: 4}, {id: 5, by: 'ann'}]";

#[test]
fn owners_see_their_rows_and_null_matches_nothing() {
    let site = Site::with(NOTES, "{owner: 'by'}");
    assert_eq!(site.visible(ANN), "[1,5]");
    assert_eq!(site.visible("{uid: 'bob'}"), "[2]");
    for other in [VISITOR, "{}", "{uid: 'cy'}", "{uid: [null]}", "{uid: {}}"] {
        assert_eq!(site.visible(other), "[]");
    }
    assert_eq!(site.admin("r.table('t').count()"), "5");
}

#[test]
fn arrays_match_by_any_element() {
    let rows = "[{id: 1, tags: ['a', 'b', 'a']}, {id: 2, tags: 'b'}, {id: 3, tags: []}, {id: 4, tags: [null, {}, 'c']},
        {id: 5, tags: [['a', 'b']]}, {id: 6, tags: {a: 1}}]";
    let site = Site::with(rows, "{read: [{field: 'tags', auth: 'tags'}]}");
    for (tags, expected) in [
        ("'a'", "[1]"),
        ("['b', 'a', 'b']", "[1,2]"),
        ("['c', null]", "[4]"),
        ("[['a', 'b']]", "[5]"),
        ("[]", "[]"),
        ("[{}, {a: 1}, null]", "[]"),
    ] {
        assert_eq!(site.visible(&format!("{{uid: 'u', tags: {tags}}}")), expected);
    }
    site.admin("r.table('t').get(1).update({tags: ['c', 'c']})");
    assert_eq!(site.visible("{tags: ['a', 'c']}"), "[1,4]");
    site.assert_indexes_are_right();
}

#[test]
fn fields_can_be_nested_on_both_sides() {
    let rows = "[{id: 1, meta: {tenant: 7}}, {id: 2, meta: {tenant: '7'}}, {id: 3, meta: [{tenant: 7}]}, {id: 4, meta: 7}]";
    let site = Site::with(rows, "{read: [{field: 'meta.tenant', auth: 'app.tenant'}]}");
    assert_eq!(site.visible("{app: {tenant: 7}}"), "[1]");
    assert_eq!(site.visible("{'app.tenant': '7'}"), "[2]");
    assert_eq!(site.visible("{app: 7}"), "[]");
}

#[test]
fn the_primary_key_and_its_first_element_need_no_index() {
    let rows = "[{id: 'ann'}, {id: ['ann']}, {id: ['ann', 1]}, {id: ['anna', 1]}, {id: [['ann'], 2]}, {id: ['bob', 'ann']}, {id: []}]";
    let site = Site::with(rows, "{owner: 'id[0]'}");
    assert_eq!(site.visible(ANN), r#"[["ann"],["ann",1]]"#);
    assert_eq!(site.visible("{uid: [['ann'], 'bob']}"), r#"[[["ann"],2],["bob","ann"]]"#);
    assert!(site.services.catalog.state().table("test", "t").unwrap().rule_indexes().is_empty());
    let no_keys = format!("{{uid: ['{}', 'a\\u0000']}}", "a".repeat(300));
    assert_eq!(site.visible(&no_keys), "[]");
    site.set_rules("t", "{owner: 'id'}");
    assert_eq!(site.visible(ANN), r#"["ann"]"#);
    assert_eq!(site.visible(&no_keys), "[]");
}

#[test]
fn values_that_are_too_long_for_an_index_are_compared_completely() {
    let long = "a".repeat(300);
    let rows = format!(
        "[{{id: 1, by: '{long}1'}}, {{id: 2, by: '{long}2'}}, {{id: 3, by: ['{long}1', '{long}2']}}]"
    );
    let site = Site::with(&rows, "{owner: 'by'}");
    let auth = format!("{{uid: '{long}2'}}");
    assert_eq!(site.visible(&auth), "[2,3]");
    assert_eq!(site.ask(&auth, "r.table('t').nth(1)('id')"), "3");
}

#[test]
fn where_allows_only_with_true() {
    let rows = "[{id: 1, ok: true}, {id: 2, ok: false}, {id: 3, ok: 'yes'}, {id: 4}, {id: 5, ok: null}]";
    let site = Site::with(rows, "{read: [{where: '(auth, row) => row(\"ok\")'}]}");
    assert_eq!(site.visible(VISITOR), "[1]");
    site.set_rules("t", "{read: [{where: '(auth, row) => row(\"ok\").add(auth(\"uid\")).eq(\"yesann\")'}]}");
    assert_eq!(site.visible(ANN), "[3]");
    site.set_rules("t", "{read: [{where: '(auth, row) => r.error(\"no\")'}, {field: 'id', value: [2, 4]}]}");
    assert_eq!(site.visible(ANN), "[2,4]");
}

#[test]
fn a_claim_can_open_all_rows() {
    let site = Site::with(NOTES, "{owner: 'by', read: [{auth: 'roles', value: ['staff', 'boss']}]}");
    assert_eq!(site.visible("{uid: 'ann', roles: ['guest', 'staff']}"), "[1,2,3,4,5]");
    assert_eq!(site.visible("{uid: 'ann', roles: 'guest'}"), "[1,5]");
    site.set_rules("t", "{read: true}");
    assert_eq!(site.visible(VISITOR), "[1,2,3,4,5]");
    for closed in ["{}", "{read: false}", "{read: []}", "{insert: true}"] {
        site.set_rules("t", closed);
        assert_eq!(site.visible(ANN), "[]");
    }
}

#[test]
fn unknown_and_closed_tables_give_one_error() {
    let site = Site::with(NOTES, "{owner: 'by'}");
    site.admin("r.tableCreate('closed')");
    site.set_rules("t", "null");
    for (database, table) in [("test", "t"), ("test", "closed"), ("test", "missing"), ("rethinkdb", "users")]
    {
        let expected =
            format!("Table `{database}.{table}` does not exist, or has no rules that open it to you.");
        for rest in [".count()", ".get(1)", ".getAll(1, {index: 'none'})", ".limit(0)", ".typeOf()"] {
            let answer = site.ask(ANN, &format!("r.db('{database}').table('{table}'){rest}"));
            assert!(answer.starts_with(&expected), "{answer}");
        }
    }
    site.assert_indexes_are_right();
}

#[test]
fn the_role_user_is_restricted_until_a_grant_denies_it() {
    let site = Site::with(NOTES, "{owner: 'by'}");
    drop(site.services.catalog.edit().create_user("ann", Password::from("")).unwrap());
    drop(site.services.catalog.edit().set_role("ann", Some(Role::User)).unwrap());
    let ask = || answer_text(site.run(Principal::embedded("ann"), "r.table('t')('id')", "{}"));
    assert_eq!(ask(), "[1,5]");
    site.admin("r.table('t').grant('ann', {read: true})");
    assert_eq!(ask(), "[1,5]");
    site.admin("r.table('t').grant('ann', {read: false})");
    assert!(ask().starts_with("Table `test.t` does not exist, or"), "{}", ask());
}

#[test]
fn a_plan_serves_all_principals_and_follows_the_rules() {
    let site = Site::with(NOTES, "{owner: 'by'}");
    let query =
        query_of("r.expr([1, 2]).map(id => [r.table('t').get(id).ne(null), r.table('t').count()])", "{}");
    let (plan, bindings) = PreparedQuery::new(&query, &[]).unwrap();
    let ask = |principal| {
        answer_text(site.executor.run_prepared(
            &plan,
            bindings.clone(),
            principal,
            Cancel::default(),
            Arc::default(),
        ))
    };
    assert_eq!(ask(Principal::embedded_admin()), "[[true,5],[true,5]]");
    assert_eq!(ask(user(ANN)), "[[true,2],[false,2]]");
    assert_eq!(ask(user("{uid: 'bob'}")), "[[false,1],[true,1]]");
    site.set_rules("t", "{read: [{field: 'by', value: 'bob'}]}");
    assert_eq!(ask(user(ANN)), "[[false,1],[true,1]]");
}

#[test]
fn a_cursor_ends_when_its_rules_are_replaced() {
    let site = Site::with(NOTES, "{owner: 'by'}");
    let answer = site.run(user(ANN), "r.range(2).map(_ => r.table('t').count())", "{}").ok().unwrap();
    let photondb_exec::Outcome::Stream(mut stream) = answer.outcome else { panic!("no stream") };
    let (mut counts, one) = (Vec::new(), Budget { rows_max: 1, ..Budget::default() });
    stream.next_batch(&one, &mut counts).unwrap();
    assert_eq!(counts.len(), 1);
    site.set_rules("t", "{read: true}");
    let error = stream.next_batch(&one, &mut counts).unwrap_err();
    assert!(error.message.starts_with("The rules have changed"), "{error:?}");
    assert_eq!(counts, [Datum::from(2)]);
}

#[test]
fn rules_and_their_indexes_are_stored() {
    let site = Site::with(NOTES, "{owner: 'by', read: [{field: 'open', value: true}]}");
    let table = |site: &Site| Arc::clone(site.services.catalog.state().table("test", "t").unwrap());
    let before = table(&site);
    site.set_rules("t", "{owner: 'by', rows_max: 3}");
    let after = table(&site);
    assert_eq!(after.rule_indexes(), &before.rule_indexes()[..1]);
    assert_ne!(after.rules.as_ref().unwrap().version, before.rules.as_ref().unwrap().version);
    assert_eq!(site.admin("r.table('t').indexList()"), "[]");
    let reopened = Site::on(Arc::clone(&site.engine));
    assert_eq!(table(&reopened), after);
    assert_eq!(reopened.visible(ANN), "[1,5]");
    reopened.assert_indexes_are_right();
}
