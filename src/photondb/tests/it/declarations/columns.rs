//! Types, defaults, checks, and primary and unique keys.

use photondb::{Database, DatabaseOptions};

use super::{SERIALIZABLE, accept, database, expect, refusal_with, refuse};
use crate::embedded::{answer, run_with};

const PEOPLE: &str = "r.tableCreate('t', {
    columns: [{name: 'id', type: 'serial'}, {name: 'name', type: 'varchar(5)', nullable: false},
              {name: 'age', type: 'smallint'}, {name: 'state', type: 'text', default: 'new'}],
    checks: [{name: 'adult', function: 'row => row(\"age\").ge(18)'}]})";

#[test]
fn every_kind_of_write_is_validated() {
    let database = database(&[PEOPLE, "r.table('t').insert({name: 'ann', age: 30, more: [1]})"]);
    refuse(
        &database,
        &[
            ("r.table('t').insert({})", "Column `name` must have a value."),
            ("r.table('t').insert({name: null})", "Column `name` must have a value."),
            ("r.table('t').insert({name: 'Annabel'})", "expected a string of at most 5 characters"),
            ("r.table('t').insert({id: 'a', name: 'a'})", "Column `id` has the type integer"),
            ("r.table('t').insert({id: 1, age: '31'}, {conflict: 'update'})", "but found `\"31\"`"),
            ("r.table('t').insert({id: 1}, {conflict: 'replace'})", "`name` must have a value"),
            ("r.table('t').get(1).update({age: 17})", "The document fails the check `adult`."),
            ("r.table('t').update({age: r.random()}, {nonAtomic: true})", "a whole number from -32768"),
            ("r.table('t').update({name: r.literal()})", "`name` must have a value"),
            ("r.table('t').replace(row => row.without('name'))", "`name` must have a value"),
            ("r.table('t').get(7).replace({id: 7})", "`name` must have a value"),
            ("r.table('t').insert({}, {ignoreWriteHook: true})", "`name` must have a value"),
            ("r.table('t').get(1).replace(3)", "Inserted value must be an OBJECT"),
        ],
    );
    let both = "[r.table('t').get(1).update({age: 40}), r.table('t').get(1).update({age: 4})]";
    assert!(refusal_with(&database, both, SERIALIZABLE).contains("fails the check"));
    expect(&database, "r.table('t')", "[{id: 1, name: 'ann', age: 30, state: 'new', more: [1]}]");
    let mixed = "r.table('t').insert([{id: 50, name: 'Åsa é'}, {id: 51}, {id: 52, name: 'b', age: null}])";
    expect(&database, &format!("{mixed}.pluck('inserted', 'errors')"), "{inserted: 2, errors: 1}");
    expect(&database, "r.table('t').delete()('deleted')", "3");
}

#[test]
fn defaults_complete_new_rows_before_the_hook_and_validation_follows_it() {
    let database = database(&[
        PEOPLE,
        "r.table('t').setWriteHook((context, old, row) => row.merge({seen: row('state').default('nothing')}, \
         r.branch(row('name').eq('bad'), {age: 1}, {})))",
        "r.table('t').insert([{name: 'a'}, {name: 'b', state: null}, {name: 'c', state: 'old'}])",
        "r.table('t').insert({id: 3, age: 20}, {conflict: 'update'})",
    ]);
    expect(&database, "r.table('t').orderBy('id')('seen')", "['new', 'nothing', 'old']");
    accept(&database, "r.table('t').insert({id: 3, name: 'c'}, {conflict: 'replace'})");
    expect(&database, "r.table('t').get(3)('state')", "'new'");
    refuse(&database, &[("r.table('t').insert({name: 'bad'})", "fails the check `adult`")]);
}

#[test]
fn default_functions_use_the_time_of_the_query_and_chance() {
    let database = database(&["r.tableCreate('t', {columns: [
        {name: 'id', type: 'uuid', default_function: '() => r.uuid()'},
        {name: 'at', type: 'timestamptz', default_function: '() => r.now()'}],
        checks: [{name: 'past', function: 'row => row(\"at\").le(r.now())'}]})"]);
    let insert = "r.table('t').insert([{}, {}], {returnChanges: true}).do(result => [
        result('generated_keys').distinct().count(), result('changes')('new_val')('id').eq(result('generated_keys')),
        result('changes')('new_val')('at').eq([r.now(), r.now()])])";
    expect(&database, insert, "[2, true, true]");
    refuse(&database, &[("r.table('t').insert({at: r.now().add(5)})", "fails the check `past`")]);
}

#[test]
fn a_check_passes_if_its_result_is_unknown() {
    for (function, row, words) in [
        ("row('a').gt(0)", "{}", ""),
        ("row('a').gt(0)", "{a: null}", ""),
        ("row('a').add(1).gt(row('b'))", "{a: 1, b: null}", ""),
        ("row('a').match('@')", "{}", ""),
        ("row('a').match('@')", "{a: 'a@b'}", ""),
        ("row('a').match('@')", "{a: 'ab'}", "The document fails the check `c`."),
        ("row('a').gt(0).default(false)", "{a: null}", "The document fails the check `c`."),
        ("r.error('Too bad.')", "{}", "The document fails the check `c`. Too bad."),
    ] {
        let database = database(&[&format!(
            "r.tableCreate('t', {{checks: [{{name: 'c', function: \"row => {function}\"}}]}})"
        )]);
        assert_eq!(
            refusal_with(&database, &format!("r.table('t').insert({row})"), "{}"),
            words,
            "{function}"
        );
    }
}

#[test]
fn checks_compare_long_numbers_as_numbers() {
    let database = database(&[
        "r.tableCreate('t', {columns: [{name: 'a', type: 'numeric'}, {name: 'b', type: 'bigint[]'}],
            checks: [{name: 'a', function: 'row => row(\"a\").gt(0)'}, {name: 'b', function: 'row => row(\"b\").min().gt(0)'}]})",
        "r.table('t').insert({a: 5, b: ['9223372036854775807']})",
    ]);
    refuse(
        &database,
        &[
            ("r.table('t').insert({a: -5})", "fails the check `a`"),
            ("r.table('t').insert({b: [1, '-9223372036854775807']})", "fails the check `b`"),
        ],
    );
    accept(
        &database,
        "r.table('t').config().update({checks: [{name: 'c', function: 'row => row(\"a\").le(100)'}]})",
    );
}

#[test]
fn an_identity_never_replaces_a_document() {
    let database = database(&[PEOPLE, "r.table('t').insert({id: 1, name: 'mine'})"]);
    refuse(
        &database,
        &[("r.table('t').insert({name: 'new'}, {conflict: 'replace'})", "Duplicate primary key")],
    );
    expect(&database, "r.table('t')('name')", "['mine']");
}

#[test]
fn identities_count_from_one_and_never_repeat() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = DatabaseOptions::directory(folder.path());
    let database = Database::open(&options).expect("opens");
    accept(&database, PEOPLE);
    let insert = |database: &Database, count: u32| {
        let rows = format!("r.range({count}).map(n => ({{name: 'a'}}))");
        answer(
            database,
            &format!("r.table('t').insert({rows})('generated_keys').do(ids => [ids(0), ids(-1)])"),
        )
    };
    assert_eq!([insert(&database, 1), insert(&database, 2500)], ["[1,1]", "[2,2501]"]);
    accept(&database, "r.table('t').delete()");
    database.close().expect("closes");

    let database = Database::open(&options).expect("opens");
    assert_eq!(insert(&database, 2), "[3001,3002]");
    accept(&database, "r.table('t').config().update({columns: [{name: 'id', type: 'serial', start: 3500}]})");
    assert_eq!(insert(&database, 1), "[3500,3500]");
    let many = "r.table('t').insert(r.range(5).map(n => ({})))('warnings')(0)";
    let warning = run_with(&database, many, r#"{"array_limit":3}"#).expect("it runs");
    assert_eq!(warning.as_str(), Some("Too many generated keys (5), array truncated to 3."));
    accept(&database, "r.tableDrop('t')");
    accept(&database, PEOPLE);
    assert_eq!(insert(&database, 1), "[1,1]");
}

#[test]
fn a_key_is_generated_only_if_its_type_can_hold_it() {
    let database = database(&[
        "r.tableCreate('numbers', {columns: [{name: 'id', type: 'integer'}]})",
        "r.tableCreate('uuids', {columns: [{name: 'id', type: 'uuid'}]})",
    ]);
    refuse(&database, &[("r.table('numbers').insert({})", "Column `id` must have a value.")]);
    expect(&database, "r.table('uuids').insert({})('generated_keys')(0).count()", "36");
    accept(&database, "r.table('uuids').insert({id: 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'})");
    refuse(
        &database,
        &[("r.table('uuids').insert({id: 'a0eebc999c0b4ef8bb6d6bb9bd380a11'})", "Duplicate primary key")],
    );
}

#[test]
fn several_columns_form_a_primary_key() {
    let database = database(&["r.tableCreate('t', {primaryKey: '_key', keyColumns: ['shop', 'n'],
        columns: [{name: 'shop', type: 'char(3)'}, {name: 'n', type: 'serial'}]})"]);
    expect(
        &database,
        "r.table('t').insert([{shop: 'a '}, {shop: 'b', n: 9}])('generated_keys')",
        "[['a', 1]]",
    );
    accept(&database, "r.table('t').get(['b', 9]).update({note: 1})");
    accept(&database, "r.table('t').insert({shop: 'b', n: 9, note: 2}, {conflict: 'update'})");
    expect(&database, "r.table('t').get(['b', 9])", "{_key: ['b', 9], shop: 'b', n: 9, note: 2}");
    refuse(
        &database,
        &[
            ("r.table('t').insert({shop: 'b', n: 9})", "Duplicate primary key"),
            ("r.table('t').insert({n: 9})", "Column `shop` must have a value."),
            ("r.table('t').insert({_key: 1, shop: 'c'})", "must be the array of `shop`, `n`"),
            ("r.table('t').get(['b', 9]).update({n: 10})", "these columns cannot be changed"),
        ],
    );
}

#[test]
fn unique_keys_are_indexes_that_ignore_nulls() {
    let database = database(&[
        "r.tableCreate('t', {columns: [{name: 'price', type: 'numeric(20, 2)'}],
            uniqueKeys: [{columns: ['price']}, {name: 'pair', columns: ['a', 'b']}]})",
        "r.table('t').insert([{id: 1, price: 1.5, a: 1, b: 1}, {a: 1, b: 2}, {a: 1}, {a: 1, b: null}, {a: 1, b: null}])",
    ]);
    expect(&database, "r.table('t').getAll([1, 1], {index: 'pair'})('price')", "['1.50']");
    refuse(
        &database,
        &[
            ("r.table('t').insert({price: '01.499'})", "Duplicate value `\"1.50\"` of unique index `price`"),
            ("r.table('t').insert({a: 1, b: 2})", "Duplicate value `[1,2]` of unique index `pair`"),
            ("r.table('t').insert({a: {}, b: 2})", "Column `a` belongs to the unique key `pair`"),
            ("r.table('t').insert({a: 1, b: [null]})", "cannot contain objects, or arrays with null"),
            ("r.table('t').indexDrop('pair')", "Remove that from `unique_keys` first."),
            ("r.table('t').indexRename('price', 'other')", "belongs to a key of table `t`"),
            ("r.table('t').indexRename('price', 'pair', {overwrite: true})", "belongs to a key of table `t`"),
        ],
    );
    accept(&database, "r.table('t').config().update({unique_keys: [{columns: ['price']}]})");
    accept(&database, "r.table('t').insert({a: 1, b: 2})");
    expect(&database, "r.table('t').indexList()", "['price']");
}

#[test]
fn mistakes_in_declarations_name_their_place() {
    let database = database(&["r.tableCreate('other')"]);
    for (settings, words) in [
        ("columns: {a: 'text'}", "In `columns`: Expected an array, but found OBJECT."),
        ("columns: ['a']", "In `columns[0]`: Expected an object with name, type"),
        ("columns: [{name: 'a'}]", "In `columns[0].type`: It is missing."),
        ("columns: [{name: 'a', type: 'string'}]", "There is no type `string`. The types are boolean"),
        ("columns: [{name: 'a', type: 'numeric(1001)'}]", "p must be from 1 to 1000"),
        ("columns: [{name: 'a', type: 'int', required: true}]", "Unexpected key `required`."),
        ("columns: [{name: 'a', type: 'int'}, {name: 'a', type: 'int'}]", "The name `a` is used twice."),
        ("columns: [{name: 'id', type: 'int', nullable: true}]", "always has a value"),
        ("columns: [{name: 'a', type: 'text', identity: true}]", "An identity must be a smallint"),
        ("columns: [{name: 'a', type: 'serial', default: 1}]", "Choose one of"),
        ("columns: [{name: 'a', type: 'date', default: 'r.now()'}]", "use `default_function`"),
        ("columns: [{name: 'a', type: 'int', default_function: '() => r.now()'}]", "but it returned"),
        ("columns: [{name: 'a', type: 'int', default_function: '1'}]", "of the form `() => ...`"),
        (
            "columns: [{name: 'a', type: 'int', default_function: '() => r.js(\"1\")'}]",
            "`js` cannot be used here",
        ),
        (
            "checks: [{name: 'c', function: 'row => r.table(\"other\").isEmpty()'}]",
            "`table` cannot be used here",
        ),
        ("checks: [{name: 'c', function: 'row => r.random().gt(0)'}]", "In `checks[0].function`: `random`"),
        ("keyColumns: ['a']", "A key of one column is set with `primary_key`."),
        ("keyColumns: ['id', 'a']", "another `primary_key`, such as `_key`"),
        ("uniqueKeys: [{columns: ['id']}]", "is unique anyway"),
        ("uniqueKeys: [{columns: []}]", "A key has 1 to 32 columns."),
        ("foreignKeys: [{columns: ['a'], table: 'none'}]", "Table `test.none` does not exist."),
        ("foreignKeys: [{columns: ['a', 'b'], table: 'other'}]", "Expected one column for each of `id`"),
        (
            "foreignKeys: [{columns: ['a'], table: 'other', references: ['b']}]",
            "Table `other` needs a primary key or",
        ),
        ("foreignKeys: [{columns: ['a'], table: 't', references: ['b']}]", "no primary or unique key on `b`"),
        (
            "foreignKeys: [{columns: ['id'], table: 'other', on_delete: 'set_null'}]",
            "`set_null` is impossible",
        ),
        (
            "foreignKeys: [{columns: ['a'], table: 'other', on_delete: 'drop'}]",
            "In `foreign_keys[0].on_delete`",
        ),
    ] {
        refuse(&database, &[(&format!("r.tableCreate('t', {{{settings}}})"), words)]);
    }
    expect(&database, "r.tableList()", "['other']");
}
