//! `count`, `sum`, `avg`, `min` and `max`, followed by `changes`.

use std::time::Duration;

use serde_json::json;

use super::{Shop, expand, failure, pending, to_json};

#[test]
fn values_and_groups_appear_change_and_disappear() {
    let shop = Shop::new();
    let options = "{includeInitial: true, includeStates: true, includeTypes: true}";
    let mut average = shop.feed(&format!("ORDERS.avg('total').changes({options})"));
    let mut cities = shop.feed("ORDERS.group('city').sum('total').changes()");
    assert_eq!(
        pending(&mut average),
        json!([
            {"state": "initializing", "type": "state"},
            {"new_val": null, "type": "initial"},
            {"state": "ready", "type": "state"},
        ])
    );
    shop.run("ORDERS.insert([{id: 1, city: 'Oslo', total: 10}, {id: 2, city: 'Oslo', total: 20}, {id: 3}])");
    assert_eq!(pending(&mut average), json!([{"old_val": null, "new_val": 15, "type": "add"}]));
    let oslo = json!({"group": "Oslo", "reduction": 30});
    assert_eq!(pending(&mut cities), json!([{"old_val": null, "new_val": oslo}]));
    shop.run("ORDERS.update({note: 'no part of the result'})");
    assert_eq!([pending(&mut average), pending(&mut cities)], [json!([]), json!([])]);
    shop.run("ORDERS.delete()");
    assert_eq!(pending(&mut average), json!([{"old_val": 15, "new_val": null, "type": "remove"}]));
    assert_eq!(pending(&mut cities), json!([{"old_val": oslo, "new_val": null}]));
}

#[test]
fn sums_are_exact() {
    let shop = Shop::new();
    let mut feed = shop.feed("ORDERS.sum('total').changes()('new_val')");
    for (write, sum) in
        [("insert({total: 0.1})", 0.1), ("insert({id: 1, total: 1e20})", 1e20), ("get(1).delete()", 0.1)]
    {
        shop.run(&format!("ORDERS.{write}"));
        assert_eq!(pending(&mut feed)[0].as_f64(), Some(sum));
    }
}

#[test]
fn a_feed_ends_with_the_error_of_its_query() {
    let shop = Shop::new();
    let queries =
        ["ORDERS.sum('total')", "ORDERS.map(order => order('none')).count()", "ORDERS.sum('large')"];
    let mut feeds = queries.map(|query| shop.feed(&format!("{query}.changes()")));
    shop.run("ORDERS.insert([{id: 1, total: 'much', large: 1e308}, {id: 2, large: 1e308}])");
    for (query, feed) in queries.iter().zip(&mut feeds) {
        let error = shop.refusal(query);
        assert_eq!(failure(feed), error);
        assert_eq!(shop.refusal(&format!("{query}.changes()")), error);
    }
    shop.run("ORDERS.delete()");
    assert_eq!(
        pending(&mut shop.feed("ORDERS.sum('total').changes({includeInitial: true})")),
        json!([{"new_val": 0}])
    );
}

#[test]
fn the_minimum_is_found_again_when_the_kept_rows_run_out() {
    let shop = Shop::new();
    shop.run("ORDERS.insert(r.range(120).map(n => ({id: n, total: n.div(2).floor()})))");
    let mut feed = shop.feed("ORDERS.min('total').changes()('new_val')('id')");
    for id in 0..119 {
        shop.run(&format!("ORDERS.get({id}).delete()"));
        assert_eq!(pending(&mut feed), json!([id + 1]));
    }
}

#[test]
fn lost_changes_are_made_up_for() {
    let shop = Shop::new();
    shop.run("ORDERS.insert([{id: 'a', city: 'Oslo'}, {id: 'b', city: 'Rome'}])");
    let mut feed = shop.feed("ORDERS.group('city').count().changes({changefeedQueueSize: 2})");
    shop.run("ORDERS.insert(r.range(50).map(n => ({city: 'Bern'})))");
    shop.run("ORDERS.get('a').delete()");
    assert_eq!(
        pending(&mut feed),
        json!([
            {"old_val": null, "new_val": {"group": "Bern", "reduction": 50}},
            {"old_val": {"group": "Oslo", "reduction": 1}, "new_val": null},
        ])
    );
}

#[test]
fn squash_holds_changes_back() {
    let shop = Shop::new();
    let [mut soon, mut late] =
        ["0.01", "1000"].map(|seconds| shop.feed(&format!("ORDERS.count().changes({{squash: {seconds}}})")));
    for count in [2, 4] {
        shop.run("[ORDERS.insert({}), ORDERS.insert({})]");
        let change = soon.next_within(Duration::from_secs(120)).expect("a row").expect("a change");
        assert_eq!(to_json(&change), json!({"old_val": count - 2, "new_val": count}));
        assert_eq!(pending(&mut late), json!([]));
    }
}

#[test]
fn equal_queries_share_their_steps() {
    let shop = Shop::new();
    let query = "ORDERS.count().changes({includeInitial: true})('new_val')";
    let (mut first, mut second) = (shop.feed(query), shop.feed(query));
    assert_eq!([pending(&mut first), pending(&mut second)], [json!([0]), json!([0])]);
    for count in 1..=2 {
        shop.run("ORDERS.insert({})");
        assert_eq!(pending(&mut first), json!([count]));
    }
    // With a result of its own, it would see both writes in one step.
    assert_eq!(pending(&mut second), json!([1, 2]));
    shop.run("ORDERS.insert({})");
    let other = shop.database.session("admin").expect("a session");
    let mut third = other.query(&expand(query)).expect("a feed");
    shop.session.cancel();
    shop.run("ORDERS.insert({})");
    assert_eq!(pending(&mut third), json!([3, 4]));

    shop.run("ORDERS.config().update({name: 'earlier'})");
    shop.run("r.tableCreate('orders')");
    assert_eq!(pending(&mut shop.feed(query)), json!([0]));
}

#[test]
fn groups_count_towards_the_memory_limit() {
    let shop = Shop::new();
    shop.run("ORDERS.insert({id: 1})");
    let query = "ORDERS.concatMap(order => r.range(order('n').default(0))).group(n => n).count()";
    let text =
        photondb_reql::text::TextQuery::parse(&expand(&format!("{query}.changes()"))).expect("a query");
    let term = String::from_utf8(photondb_reql::encode(&text.ast, text.ast.root())).expect("JSON");
    // The term and the options of a query in the form of drivers.
    let mut feed = shop.feed(&format!(r#"{term},{{"memory_limit":1048576}}"#));
    for count in [1000, 0, 1000, 0, 1000, 0, 1000, 0, 1000] {
        shop.run(&format!("ORDERS.update({{n: {count}}})"));
        assert_eq!(pending(&mut feed).as_array().map(Vec::len), Some(1000));
    }
    shop.run("ORDERS.update({n: 20000})");
    let error = failure(&mut feed);
    assert!(error.contains("memory") && error.contains("groups"), "{error}");
}

#[test]
fn other_queries_are_refused() {
    let shop = Shop::new();
    for (query, reason) in [
        ("ORDERS.count().changes({includeOffsets: true})", "Cannot include offsets"),
        ("ORDERS.sum(order => r.random()).changes()", "non-deterministic function"),
        ("ORDERS.filter(order => CUSTOMERS.count().gt(1)).count().changes()", "non-deterministic function"),
        ("ORDERS.merge({n: r.random()}).sum('n').changes()", "non-deterministic function"),
        ("ORDERS.limit(3).count().changes()", "unordered stream"),
        ("ORDERS.orderBy('total').limit(3).count().changes()", "eager stream"),
        ("ORDERS.group('a').group('b').count().changes()", "on the output of `group`"),
        ("r.db('rethinkdb').table('jobs').count().changes()", "System tables"),
        ("ORDERS.filter({a: CUSTOMERS.get(1)}).count().changes()", "cannot follow this subquery"),
        ("ORDERS.getAll(CUSTOMERS.count()).eqJoin('a', CUSTOMERS).changes()", "cannot follow this subquery"),
        (
            "ORDERS.union(ORDERS.between(0, CUSTOMERS.count())).sum('a').changes()",
            "cannot follow this subquery",
        ),
        ("ORDERS.between(0, r.now().toEpochTime()).count().changes()", "cannot follow `r.now`"),
        ("ORDERS.sum('total').div(100).changes()", "right after"),
        ("ORDERS.min('total')('total').changes()", "right after"),
        ("ORDERS.group('a').max('total')('total').changes()", "right after"),
        ("ORDERS.group('a').count().ungroup().orderBy('reduction').changes()", "right after"),
        ("ORDERS.group('a').do(rows => ({n: rows.count()})).changes()", "right after"),
        ("r.expr([1]).count().changes()", "Cannot convert NUMBER to SEQUENCE"),
    ] {
        let error = shop.refusal(query);
        assert!(error.contains(reason), "{query}: {error}");
    }
}

#[test]
fn values_that_are_not_followed_are_computed_first() {
    let shop = Shop::new();
    let mut feeds = [
        "CUSTOMERS.count().do(n => ORDERS.filter({a: n}).count().changes())('new_val')",
        "r.now().do(now => ORDERS.filter(order => now.year().gt(order('a'))).count().changes())('new_val')",
        "r.branch(CUSTOMERS.count().eq(0), ORDERS, CUSTOMERS).changes()('new_val')('id')",
        "ORDERS.max('a').changes()('new_val')('id')",
    ]
    .map(|query| shop.feed(query));
    shop.run("[CUSTOMERS.insert({}), ORDERS.insert({id: 1, a: 0})]");
    feeds.iter_mut().for_each(|feed| assert_eq!(pending(feed), json!([1])));
}
