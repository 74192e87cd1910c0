//! `eqJoin`, `get` and `getAll`, followed by `changes`.

use serde_json::json;

use super::{Shop, expand, failure, pending};

const JOINED: &str = "ORDERS.eqJoin('customer', CUSTOMERS).zip().changes()";
const MERGED: &str = "ORDERS.merge(order => ({buyer: CUSTOMERS.get(order('customer'))})).changes()";

fn shop() -> Shop {
    let shop = Shop::new();
    shop.index("ORDERS", "'customer'");
    shop.run("[ORDERS.insert({id: 1, customer: 'ida'}), CUSTOMERS.insert({id: 'ida', city: 'Oslo'})]");
    shop
}

#[test]
fn both_sides_are_followed() {
    let shop = shop();
    let (mut inner, mut outer) = (shop.feed(JOINED), shop.feed(&format!("{MERGED}('new_val')")));
    let row = |city| json!({"id": "ida", "customer": "ida", "city": city});
    shop.run("CUSTOMERS.update({city: 'Rome'})");
    assert_eq!(pending(&mut inner), json!([{"old_val": row("Oslo"), "new_val": row("Rome")}]));
    assert_eq!(
        pending(&mut outer),
        json!([{"id": 1, "customer": "ida", "buyer": {"id": "ida", "city": "Rome"}}])
    );
    shop.run("[CUSTOMERS.update({city: 'Bern'}), ORDERS.update({customer: 'unknown'})]");
    assert_eq!(pending(&mut inner), json!([{"old_val": row("Rome"), "new_val": null}]));
    assert_eq!(pending(&mut outer), json!([{"id": 1, "customer": "unknown", "buyer": null}]));
}

#[test]
fn a_change_has_the_same_partner_on_both_sides() {
    let shop = shop();
    shop.run("ORDERS.insert({id: 2, customer: 'ida'})");
    let mut feed = shop
        .feed("CUSTOMERS.eqJoin('id', ORDERS, {index: 'customer'})('right').without('customer').changes()");
    shop.run(
        "[ORDERS.get(1).delete(), ORDERS.update({paid: true}), ORDERS.insert({id: 3, customer: 'ida'})]",
    );
    assert_eq!(
        pending(&mut feed),
        json!([
            {"old_val": {"id": 1}, "new_val": null},
            {"old_val": {"id": 2}, "new_val": {"id": 2, "paid": true}},
            {"old_val": null, "new_val": {"id": 3}},
        ])
    );
}

#[test]
fn the_refusal_names_the_index_that_makes_it_work() {
    let shop = Shop::new();
    for (query, arguments) in [
        (JOINED, r#""customer""#),
        ("ORDERS.map(o => CUSTOMERS.get(o('to')('id'))).changes()", r#""to_id", row => row("to")("id")"#),
        ("ORDERS.map(o => CUSTOMERS.getAll(r.args(o('cc'))).count()).changes()", r#""cc", {multi: true}"#),
    ] {
        let (error, create) =
            (shop.refusal(query), format!(r#"r.db("test").table("orders").indexCreate({arguments})"#));
        assert!(error.contains(&create), "{error}");
        shop.index("ORDERS", arguments);
        assert!(shop.feed(query).is_feed());
    }
}

#[test]
fn other_joins_are_refused() {
    let shop = shop();
    for (query, reason) in [
        (
            "ORDERS.eqJoin('customer', CUSTOMERS).zip().eqJoin('customer', CUSTOMERS)",
            "not an unchanged field",
        ),
        ("ORDERS.merge({customer: 'ida'}).eqJoin('customer', CUSTOMERS)", "not an unchanged field"),
        ("ORDERS.map(o => CUSTOMERS.get(o('customer').add('x')))", "not an unchanged field"),
        ("ORDERS.map(o => [CUSTOMERS.get(o('customer')), r.random()])", "non-deterministic function"),
        ("ORDERS.map(o => r.table(o('kind')).get(o('customer')))", "non-deterministic function"),
        ("ORDERS.eqJoin('customer', CUSTOMERS, {index: 'none'})", "Index `none` was not found"),
        ("ORDERS.eqJoin('customer', r.db('rethinkdb').table('users'))", "System tables"),
        ("ORDERS.eqJoin('customer', CUSTOMERS).concatMap(pair => [pair])", "after `concat_map`"),
        ("ORDERS.eqJoin('customer', CUSTOMERS).group('left')", "after `group`"),
    ] {
        let error = shop.refusal(&format!("{query}.changes()"));
        assert!(error.contains(reason), "{query}: {error}");
    }
}

#[test]
fn lost_changes_are_reported_and_later_ones_delivered() {
    let shop = shop();
    let mut feed =
        shop.feed("ORDERS.eqJoin('customer', CUSTOMERS)('right')('city').changes({changefeedQueueSize: 2})");
    shop.run("r.range(3).forEach(n => CUSTOMERS.update({city: n}))");
    let error = "Changefeed cache over array size limit, skipped 3 elements.";
    assert_eq!(pending(&mut feed), json!([{"error": error}]));
    shop.run("CUSTOMERS.update({city: 'Rome'})");
    assert_eq!(pending(&mut feed), json!([{"old_val": 2, "new_val": "Rome"}]));
}

#[test]
fn a_row_for_which_the_query_fails_ends_the_feed_unless_it_is_repaired() {
    let shop = shop();
    shop.run("ORDERS.insert({id: 2})");
    let mut feed = shop.feed(MERGED);
    shop.run("ORDERS.get(2).update({customer: 'unknown'})");
    let repaired = json!({"id": 2, "customer": "unknown", "buyer": null});
    assert_eq!(pending(&mut feed), json!([{"old_val": null, "new_val": repaired}]));
    shop.run("ORDERS.insert({id: 3})");
    assert!(failure(&mut feed).contains("No attribute `customer`"));
}

#[test]
fn each_reader_needs_the_permission_for_each_table() {
    let shop = shop();
    for (user, table) in [("left", "ORDERS"), ("right", "CUSTOMERS")] {
        let error = shop.reader(user, &[table]).query(&expand(MERGED)).err().expect("refused").to_string();
        assert!(error.contains("`read` permission"), "{error}");
    }
    let readers = ["ida", "max"].map(|user| shop.reader(user, &["ORDERS", "CUSTOMERS"]));
    let [mut first, mut second] =
        readers.each_ref().map(|reader| reader.query(&expand(MERGED)).expect("a feed"));
    shop.run("[CUSTOMERS.grant('ida', {read: false}), CUSTOMERS.update({city: 'Rome'})]");
    assert!(failure(&mut first).contains("`read` permission"));
    assert_eq!(pending(&mut second)[0]["new_val"]["buyer"]["city"], "Rome");
}

#[test]
fn a_feed_ends_when_a_table_or_an_index_is_gone() {
    for (change, reason) in [
        ("r.tableDrop('customers')", "table unavailable"),
        ("r.tableDrop('orders')", "table unavailable"),
        ("[ORDERS.indexDrop('customer'), CUSTOMERS.delete()]", "index unavailable"),
        (
            "[CUSTOMERS.config().update({name: 'old'}), r.tableCreate('customers'), ORDERS.update({n: 1})]",
            "replaced",
        ),
    ] {
        let shop = shop();
        let mut feed = shop.feed(MERGED);
        shop.run(change);
        let error = failure(&mut feed);
        assert!(error.contains(reason), "{change}: {error}");
    }
}

#[test]
fn the_plan_names_both_tables() {
    let plan = shop().database.explain(&expand(MERGED)).expect("a plan").print();
    assert!(plan.contains("test.orders") && plan.contains("test.customers"), "{plan}");
}
