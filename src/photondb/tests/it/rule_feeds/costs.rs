//! What the rules and filters of feeds cost, and who pays for it.

use std::time::Duration;

use photondb::Cursor;
use serde_json::json;

use super::{App, assert_ends, feed, pending};

const COUNTING: &str = r#"{read: [{where: "(auth, row) => r.range(row('n')).map(n => n.add(1)).sum().gt(0).and(row('open'))"}]}"#;

/// Waits for the next row or error.
fn next(feed: &mut Cursor) -> String {
    let row = feed.next_within(Duration::from_secs(120)).expect("a row or an error");
    row.map_or_else(|error| error.to_string(), |row| row.print())
}

#[test]
fn an_endless_rule_ends_its_feeds_and_delays_no_writer() {
    let app = App::with_rules(COUNTING);
    app.limit(|limits| limits.duration_max = Duration::from_millis(700));
    let mut feeds = ["NOTES", "NOTES.orderBy('n').limit(3)", "NOTES.count()"]
        .map(|query| feed(&app.ann, &format!("{query}.changes()")));

    app.run("NOTES.insert({n: 1e15, open: true})");
    app.run("NOTES.insert({n: 1, open: true})");
    for feed in &mut feeds {
        let error = next(feed);
        assert!(error.contains("Limit reached: the rules of a changefeed may run for 0.7 s"), "{error}");
    }
}

#[test]
fn a_rule_with_many_steps_still_decides_in_order() {
    let app = App::with_rules(COUNTING);
    app.limit(|limits| (limits.feed_steps_max, limits.duration_max) = (100, Duration::from_secs(100)));
    let mut feed = feed(&app.ann, "NOTES.changes()('new_val')('id')");

    for (id, n, open) in [(1, 5000, true), (2, 5000, false), (3, 1, false), (4, 1, true)] {
        app.run(&format!("NOTES.insert({{id: {id}, n: {n}, open: {open}}})"));
    }
    assert_eq!([next(&mut feed), next(&mut feed)], ["1", "4"]);
}

#[test]
fn a_rule_has_the_memory_of_its_user() {
    let app = App::with_rules(r#"{read: [{where: "(auth, row) => row('list').mul(90000).count().gt(0)"}]}"#);
    app.limit(|limits| (limits.memory_bytes_max, limits.duration_max) = (1 << 20, Duration::from_secs(100)));
    let mut feed = feed(&app.ann, "NOTES.changes()");

    app.run("NOTES.insert({list: ['a text that is repeated']})");
    assert!(next(&mut feed).contains("need more than the memory"));
}

#[test]
fn a_write_does_not_reach_feeds_whose_filters_exclude_it() {
    let app = App::with_rules("{owner: 'author'}");
    // Evaluating this would end the feed.
    let endless = "r.range(row('n')).map(n => n.add(1)).sum().gt(0)";
    let conditions = [
        "row('room').eq(1)",
        "row('room').lt(2)",
        "row('to')('id').eq(1)",
        "r.expr([0, 1]).contains(row('room'))",
    ];
    let mut feeds = Vec::new();
    for rest in ["", ".count()", ".orderBy('n').limit(1)"] {
        let open = |condition| {
            feed(&app.ann, &format!("NOTES.filter(row => {endless}.and({condition})){rest}.changes()"))
        };
        feeds.extend(conditions.map(open));
    }

    app.run("NOTES.insert({author: 'ann', n: 1e15, room: 2, to: {id: 2}})");
    feeds.iter_mut().for_each(|feed| assert_eq!(pending(feed), json!([])));
    app.run("NOTES.insert({author: 'ann', n: 1e15, room: 1, to: {id: 1}})");
    feeds[..4].iter_mut().for_each(|feed| assert_ends(feed, "Limit reached: the functions"));
}

#[test]
fn first_values_come_from_an_index() {
    let app = App::with_rules("{read: true}");
    app.run("NOTES.insert(r.range(2000).map(id => ({id: id, room: id})))");
    app.run("NOTES.indexCreate('room')");
    app.run("NOTES.indexWait()");
    app.limit(|limits| limits.rows_read_max = 10);

    for query in [
        "filter({room: 7})('id')",
        "filter(row => r.lt(6, row('room'), 8)).sum('id')",
        "filter({room: 7}).orderBy('at').map(row => row('id')).limit(5)",
    ] {
        let mut feed = feed(&app.ann, &format!("NOTES.{query}.changes({{includeInitial: true}})"));
        assert_eq!(pending(&mut feed), json!([{"new_val": 7}]), "{query}");
    }
}
