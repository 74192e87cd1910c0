//! Foreign keys and their actions.

use photondb::{Database, DatabaseOptions};
use photondb_datum::json;

use super::{SERIALIZABLE, accept, database, expect, refusal_with, refuse};

/// Two customers with three orders. `options` are those of the foreign key.
pub(super) fn shop(options: &str) -> Database {
    database(&[
        "r.tableCreate('customers', {uniqueKeys: [{columns: ['code']}]})",
        &format!(
            "r.tableCreate('orders', {{foreignKeys: [{{columns: ['customer'], table: 'customers', {options}}}]}})"
        ),
        "r.table('customers').insert([{id: 1, code: 1}, {id: 2, code: 2}])",
        "r.table('orders').insert([{id: 1, customer: 1}, {id: 2, customer: 1}, {id: 3, customer: null}])",
    ])
}

const CUSTOMERS_OF_ORDERS: &str =
    "r.table('orders').orderBy('id').map(order => order('customer').default(null))";

#[test]
fn references_must_exist() {
    let database = shop("");
    let missing = "Foreign key `customer` refers to a missing document: the referenced table has none with `9` in `id`.";
    let in_use = "Foreign key `customer` of table `orders` still refers to `1` in `id`.";
    refuse(
        &database,
        &[
            ("r.table('orders').insert({customer: 9})", missing),
            ("r.table('orders').get(3).update({customer: 9})", missing),
            ("r.table('orders').insert({id: 3, customer: 9}, {conflict: 'replace'})", missing),
            ("r.table('orders').insert({customer: {id: 1}})", "refers to a missing document"),
            (
                &format!("r.table('orders').insert({{customer: '{}'}})", "k".repeat(5000)),
                "refers to a missing document",
            ),
            ("r.table('customers').get(1).delete()", in_use),
            ("r.table('customers').get(1).replace(null)", in_use),
            ("r.table('customers').insert({id: 1}, {conflict: (id, old, row) => null})", in_use),
        ],
    );
    expect(&database, CUSTOMERS_OF_ORDERS, "[1, 1, null]");
    let delete = "r.table('customers').delete({returnChanges: 'always'})";
    expect(
        &database,
        &format!("{delete}('changes').orderBy(c => c('old_val')('id'))('new_val')"),
        "[{id: 1, code: 1}, null]",
    );
    accept(&database, "r.table('orders').getAll(1, {index: 'customer'}).delete()");
    accept(&database, "r.table('customers').delete()");
}

#[test]
fn a_batch_loses_only_its_dangling_rows() {
    let database = shop("");
    let insert = "r.table('orders').insert(r.range(10, 1510).map(n => ({id: n, customer: r.branch(n.mod(100).eq(0), 7, 2)})))";
    expect(&database, &format!("{insert}.pluck('inserted', 'errors')"), "{inserted: 1485, errors: 15}");
    expect(&database, "r.table('orders').getAll(2, {index: 'customer'}).count()", "1485");
}

#[test]
fn deletions_cascade_or_set_null() {
    for (action, expected) in [("cascade", "[null]"), ("set_null", "[null, null, null]")] {
        let database = shop(&format!("on_delete: '{action}'"));
        let session = database.session("admin").expect("a session");
        let feed = session.query("r.table('orders').changes()('old_val')('id')").expect("a feed");
        expect(&database, "r.table('customers').get(1).delete()('deleted')", "1");
        expect(&database, CUSTOMERS_OF_ORDERS, expected);
        let changed: Vec<String> =
            feed.take(2).map(|id| json::to_string(&id.expect("a change")).expect("JSON")).collect();
        assert_eq!(changed, ["1", "2"]);
    }
}

#[test]
fn changes_of_a_unique_key_are_refused_or_followed() {
    let update = "r.table('customers').get(1).update({code: 5})";
    refuse(&shop("references: ['code']"), &[(update, "still refers to `1` in `code`")]);
    for (action, expected) in [("cascade", "[5, 5, null]"), ("set_null", "[null, null, null]")] {
        let database = shop(&format!("references: ['code'], on_update: '{action}'"));
        accept(&database, "r.table('customers').update({name: 'unrelated'})");
        accept(&database, update);
        expect(&database, CUSTOMERS_OF_ORDERS, expected);
    }
}

#[test]
fn a_cascade_is_undone_if_any_part_is_refused() {
    let database = shop("on_delete: 'cascade'");
    accept(&database, "r.tableCreate('invoices', {foreignKeys: [{columns: ['order'], table: 'orders'}]})");
    accept(&database, "r.table('invoices').insert({order: 2})");
    refuse(&database, &[("r.table('customers').get(1).delete()", "of table `invoices` still refers to `2`")]);
    accept(&database, "r.table('invoices').delete()");
    accept(
        &database,
        "r.table('orders').setWriteHook((c, old, row) => r.branch(old('id').eq(2), r.error('secret'), row))",
    );
    let message = refusal_with(&database, "r.table('customers').get(1).delete()", "{}");
    assert!(message.contains("its write hook refuse") && !message.contains("secret"), "{message}");
    expect(&database, CUSTOMERS_OF_ORDERS, "[1, 1, null]");
    expect(&database, "r.table('customers').count()", "2");
}

#[test]
fn documents_refer_to_their_own_table_in_any_order() {
    let database = database(&[
        "r.tableCreate('t', {foreignKeys: [{columns: ['parent'], table: 't', on_delete: 'cascade'}]})",
        "r.table('t').insert([{id: 'a', parent: 'b'}, {id: 'b', parent: 'a'}, {id: 0, parent: 0}])",
        "r.table('t').insert(r.range(1, 3000).map(n => ({id: n, parent: n.sub(1)})))",
        "r.table('t').insert(r.range(3000, 5000).map(n => ({id: n, parent: 7})))",
        "r.table('t').get(5).delete()",
        "r.table('t').get('a').delete()",
    ]);
    expect(&database, "r.table('t').orderBy('id')('id')", "[0, 1, 2, 3, 4]");
}

#[test]
fn keys_have_several_columns_and_cross_databases() {
    let database = database(&[
        "r.dbCreate('stock')",
        "r.db('stock').tableCreate('bins', {primaryKey: '_key', keyColumns: ['aisle', 'n']})",
        "r.tableCreate('items', {foreignKeys: [{columns: ['a', 'b'], db: 'stock', table: 'bins', on_delete: 'set_null'}]})",
        "r.db('stock').table('bins').insert({aisle: 'x', n: 1})",
        "r.table('items').insert([{id: 1, a: 'x', b: 1}, {id: 2, a: 'unknown'}])",
    ]);
    refuse(
        &database,
        &[
            ("r.table('items').insert({a: 'x', b: 2})", "none with `[\"x\",2]` in `aisle`, `n`"),
            ("r.dbDrop('stock')", "Table `bins` can't be dropped"),
        ],
    );
    accept(&database, "r.db('stock').table('bins').delete()");
    expect(&database, "r.table('items').get(1)", "{id: 1, a: null, b: null}");
    accept(&database, "r.dbDrop('test')");
    accept(&database, "r.db('stock').tableDrop('bins')");
}

#[test]
fn transactions_see_their_own_references() {
    let database = shop("");
    let both = "[r.table('customers').insert({id: 3}), r.table('orders').insert({id: 4, customer: 3})]";
    assert_eq!(refusal_with(&database, both, SERIALIZABLE), "");
    let dangling = "[r.table('customers').get(2).delete(), r.table('orders').insert({id: 5, customer: 2})]";
    assert!(refusal_with(&database, dangling, SERIALIZABLE).contains("refers to a missing document"));
    expect(&database, "r.table('customers').orderBy('id')('id')", "[1, 2, 3]");
}

#[test]
fn a_referenced_table_keeps_its_documents_and_keys() {
    let database = shop("references: ['code']");
    let view = "{views: [{into: 'orders', query: 'r.table(\"other\").count()'}]}";
    accept(&database, "[r.tableCreate('other'), r.table('orders').delete()]");
    refuse(
        &database,
        &[
            ("r.tableDrop('customers')", "because foreign key `customer` of table `orders` refers to it"),
            ("r.table('customers').config().update({ttl: {field: 'at'}})", "can't have a `ttl`"),
            ("r.table('customers').config().update({unique_keys: []})", "needs a primary key or one of its"),
            ("r.table('orders').indexDrop('customer')", "Remove that from `foreign_keys` first."),
            (&format!("r.table('other').config().update({view})"), "Table `orders` can't contain a view"),
        ],
    );
    accept(&database, "r.table('orders').config().update({foreign_keys: []})");
    expect(&database, "r.table('orders').indexList()", "['customer']");
    accept(&database, "r.tableDrop('customers')");
}

#[test]
fn keys_follow_renamed_tables_and_survive_a_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = DatabaseOptions::directory(folder.path());
    let database = Database::open(&options).expect("opens");
    for query in [
        "r.tableCreate('a')",
        "r.tableCreate('b', {foreignKeys: [{columns: ['a'], table: 'a'}, {columns: ['b'], table: 'b'}]})",
        "[r.table('a').insert({id: 1}), r.table('b').insert({id: 1, a: 1})]",
        "r.table('a').config().update({name: 'parents'})",
        "r.table('b').config().update({name: 'children'})",
    ] {
        accept(&database, query);
    }
    database.close().expect("closes");
    let database = Database::open(&options).expect("opens");
    refuse(&database, &[("r.table('parents').delete()", "of table `children` still refers")]);
    expect(&database, "r.table('children').config()('foreign_keys')('table')", "['parents', 'children']");
    accept(&database, "r.tableDrop('children')");
    accept(&database, "r.table('parents').delete()");
}
