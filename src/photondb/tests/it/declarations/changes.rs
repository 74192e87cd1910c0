//! Changing the declarations of a table that has documents.

use photondb::Database;

use super::{accept, database, expect, refusal, refuse};
use crate::embedded::answer;

fn filled() -> Database {
    database(&[
        "[r.tableCreate('t'), r.tableCreate('groups')]",
        "r.table('groups').insert(r.range(10).map(n => ({id: n})))",
        "r.table('t').insert(r.range(3000).map(n => ({id: n, n: n.div(2), group: n.mod(10), a: n.mod(2999), list: [null]})))",
    ])
}

fn declare(settings: &str) -> String {
    format!("r.table('t').config().update({{{settings}}})")
}

#[test]
fn a_violation_names_its_document_and_changes_nothing() {
    let database = filled();
    let before = answer(&database, "r.table('t').config()");
    for (settings, words) in [
        ("columns: [{name: 'n', type: 'int'}]", "primary key `1`: Column `n` has the type integer"),
        (
            "columns: [{name: 'n', type: 'numeric(9)'}]",
            "the value `0.5`, but the type numeric(9, 0) stores it as `1`",
        ),
        (
            "columns: [{name: 'x', type: 'int', nullable: false, default: 1}]",
            "`0`: Column `x` must have a value",
        ),
        (
            "checks: [{name: 'low', function: 'row => row(\"id\").lt(2999)'}]",
            "`2999`: The document fails the check",
        ),
        ("unique_keys: [{columns: ['a']}]", "the documents with the primary keys `0` and `2999` have it"),
        (
            "foreign_keys: [{columns: ['a'], table: 'groups'}]",
            "`10`: Foreign key `a` refers to a missing document",
        ),
        ("unique_keys: [{columns: ['id', 'list']}]", "`0`: Column `list` belongs to the unique key"),
        ("key_columns: ['a', 'n']", "must be the array of `a`, `n`"),
    ] {
        let message = refusal(&database, &declare(&format!("durability: 'soft', {settings}")));
        assert!(
            message.starts_with("The declarations were not changed.") && message.contains(words),
            "{message}"
        );
        assert_eq!(answer(&database, "r.table('t').config()"), before, "{settings}");
    }
    refuse(&database, &[(&declare("name: 'groups', columns: [{name: 'a', type: 'int'}]"), "already exists")]);
    accept(&database, "r.table('t').insert({id: 'any', a: 'thing', n: 0.25})");
    accept(&database, "r.tableDrop('groups')");
}

#[test]
fn verified_declarations_are_shown_and_can_be_removed() {
    let database = filled();
    let settings =
        "columns: [{name: 'id', type: 'BigSerial'}, {name: 'n', type: 'DECIMAL (6,1)', default: '0.25'}],
        unique_keys: [{columns: ['n']}], foreign_keys: [{columns: ['group'], table: 'groups'}]";
    accept(&database, &declare(settings));
    let shown = "{columns: [{name: 'id', type: 'bigint', nullable: false, identity: true},
                            {name: 'n', type: 'numeric(6, 1)', nullable: true, default: 0.3}],
        unique_keys: [{name: 'n', columns: ['n']}],
        foreign_keys: [{name: 'group', columns: ['group'], table: 'groups', references: ['id'],
                        on_delete: 'restrict', on_update: 'restrict'}]}";
    for description in ["config()", "info()"] {
        let fields = "'columns', 'checks', 'unique_keys', 'foreign_keys', 'key_columns'";
        expect(&database, &format!("r.table('t').{description}.pluck({fields})"), shown);
    }
    expect(&database, "r.table('t').indexStatus()('ready')", "[true, true]");
    expect(
        &database,
        "r.table('t').insert({}, {returnChanges: true})('changes')('new_val')",
        "[{id: 3000, n: 0.3}]",
    );
    accept(&database, &declare("durability: 'soft'"));
    refuse(&database, &[("r.table('groups').get(3).delete()", "still refers")]);

    accept(&database, &declare("columns: null, unique_keys: r.literal(), foreign_keys: []"));
    expect(&database, "r.table('t').config().hasFields('columns')", "false");
    accept(&database, "r.table('t').insert({id: 'any', n: 0.3, group: 'none'})");
    accept(&database, "r.table('groups').delete()");
}

#[test]
fn keys_use_existing_indexes_of_their_columns() {
    let database = filled();
    accept(&database, "r.table('t').indexCreate('group', r.row('group'))");
    accept(&database, "r.table('t').indexCreate('n', row => row('n').add(1))");
    accept(&database, "r.table('t').indexCreate('pair', row => [row('id'), row('a')], {unique: true})");
    refuse(
        &database,
        &[
            (&declare("unique_keys: [{columns: ['n']}]"), "Index `n` exists, but is not the one"),
            (&declare("unique_keys: [{columns: ['group']}]"), "Index `group` exists, but is not the one"),
            (
                &declare(
                    "foreign_keys: [{name: 'group', columns: ['group'], table: 't', references: ['a']}]",
                ),
                "no primary",
            ),
        ],
    );
    let keys = "foreign_keys: [{columns: ['group'], table: 'groups'}], unique_keys: [{name: 'pair', columns: ['id', 'a']}]";
    accept(&database, &declare(keys));
    expect(&database, "r.table('t').indexList()", "['group', 'n', 'pair']");
}

#[test]
fn a_foreign_key_outlives_the_unique_key_whose_index_it_shares() {
    let database = database(&[
        "r.tableCreate('users')",
        "r.tableCreate('t', {uniqueKeys: [{columns: ['user']}], foreignKeys: [{columns: ['user'], table: 'users'}]})",
        "[r.table('users').insert({id: 1}), r.table('t').insert({user: 1})]",
    ]);
    refuse(&database, &[("r.table('t').insert({user: 1})", "Duplicate value")]);
    accept(&database, &declare("unique_keys: []"));
    accept(&database, "r.table('t').insert({user: 1})");
    refuse(&database, &[("r.table('users').delete()", "still refers")]);
    expect(&database, "r.table('t').indexWait()('index')", "['user']");
}
