//! Joins, folds and their like after `changes`.

use photondb::Cursor;
use serde_json::{Value, json};

use super::{App, ROOMS, feed, pending};

const EMIT_ALL: &str = "fold(0, (n, row) => n, {emit: (a, row, b) => [row]})";

/// Waits for some rows. An error is a string.
fn next(feed: &mut Cursor, count: usize) -> Value {
    let rows = std::iter::from_fn(|| feed.next_within(std::time::Duration::from_secs(60))).take(count);
    rows.map(|row| match row {
        Ok(row) => serde_json::from_str(&row.print()).expect("JSON"),
        Err(error) => Value::from(error.to_string()),
    })
    .collect()
}

#[track_caller]
fn assert_fails(feed: &mut Cursor, message: &str) {
    let rows = next(feed, 1);
    assert!(rows[0].as_str().is_some_and(|error| error.contains(message)) && feed.has_ended(), "{rows}");
}

#[test]
fn an_interrupted_feed_gives_the_rows_of_the_plain_query() {
    let app = App::with_rules("{read: true}");
    app.set_rules("MEMBERS", "{read: true}");
    app.run("MEMBERS.insert(r.range(6).map(n => ({id: n, user: n.mod(3)})))");
    let queries = [
        "IDS.eqJoin(n => n, MEMBERS, {index: 'user'}).skip(1).eqJoin('left', MEMBERS)",
        "IDS.skip(2).limit(3).fold(0, (a, n) => a.add(n), {emit: (a, n, b) => [a, b], finalEmit: a => [a]})",
        "IDS.concatMap(n => r.range(n)).offsetsOf(1)",
        "IDS.outerJoin(MEMBERS, (n, row) => row('user').eq(n))",
        "r.map(r.range(), IDS, IDS.filter(n => n.gt(2)), (a, b, c) => [a, b, c])",
        "IDS.limit(8).union([1.5, 3.5], {interleave: n => n})",
        "IDS.filter(n => n.lt(0)).union(IDS).eqJoin(n => n, MEMBERS)",
    ];
    let mut feeds = queries
        .map(|query| (feed(&app.ann, &query.replace("IDS", "NOTES.changes()('new_val')('id')")), Vec::new()));
    for id in 0..8 {
        app.run(&format!("NOTES.insert({{id: {id}}})"));
        for (feed, rows) in &mut feeds {
            rows.extend_from_slice(pending(feed).as_array().expect("rows"));
        }
    }

    for (query, (mut live, mut rows)) in queries.into_iter().zip(feeds) {
        let expected = next(&mut feed(&app.ann, &query.replace("IDS", "r.range(8)")), usize::MAX);
        let missing = expected.as_array().expect("rows").len().saturating_sub(rows.len());
        rows.extend_from_slice(next(&mut live, missing).as_array().expect("rows"));
        assert!(rows.len() > 3, "{query}: {rows:?}");
        assert_eq!(Value::from(rows), expected, "{query}");
    }
}

#[test]
fn a_join_never_shows_a_hidden_row() {
    for revocation in [
        "MEMBERS.get(0).update({user: 'bob'})",
        "NOTES.config().update({rules: {read: [{field: 'room', value: 'c'}]}})",
    ] {
        let app = App::with_rooms(ROOMS);
        app.set_rules("MEMBERS", "{read: true}");
        app.run("[NOTES.insert([{id: 1, room: 'a'}, {id: 2, room: 'b'}]), MEMBERS.insert({id: 0, user: 'ann', room: 'a'})]");
        let queries = [
            "MEMBERS.changes()('new_val').eqJoin('note', NOTES)('right')('room')".to_owned(),
            format!(
                "MEMBERS.changes()('new_val')('note').{EMIT_ALL}.concatMap(id => NOTES.getAll(id))('room')"
            ),
        ];
        let mut unread = feed(&app.ann, &queries[0]);
        let mut feeds = queries.map(|query| feed(&app.ann, &query));
        app.run("[MEMBERS.insert({note: 2}), MEMBERS.insert({note: 1})]");
        feeds.iter_mut().for_each(|feed| assert_eq!(next(feed, 1), json!(["a"])));

        app.run(revocation);
        app.run("MEMBERS.insert({note: 1})");
        feeds.iter_mut().chain([&mut unread]).for_each(|feed| assert_fails(feed, "The rules have changed"));
    }
}

#[test]
fn endless_work_ends_with_the_time_of_a_query() {
    let app = App::with_rules("{read: true}");
    let mut joined =
        feed(&app.ann, "NOTES.changes().eqJoin(change => r.range(change('new_val')('n')).sum(), NOTES)");
    let mut mixed = feed(&app.ann, "NOTES.changes().union(r.range().filter(n => n.lt(0)))");
    app.limit(|limits| limits.duration_max /= 100);
    app.run("NOTES.insert({n: 1e15})");
    assert_fails(&mut joined, "Limit reached: a query may run");
    assert_fails(&mut mixed, "Limit reached: a query may run");
}

#[test]
fn no_stage_hides_lost_changes() {
    let app = App::with_rules("{read: true}");
    let open = |rest: &str| feed(&app.ann, &format!("NOTES.changes({{changefeedQueueSize: 2}}){rest}"));
    let dropping = [
        "('new_val').eqJoin('id', NOTES)",
        ".offsetsOf(change => change.hasFields('new_val'))",
        ".fold(0, (n, row) => n.add(1), {emit: (a, row, b) => [b]})",
        ".map(r.range(), (change, n) => change('new_val'))",
        ".skip(1)",
        ".limit(99)('new_val')",
        ".union([]).pluck('new_val')",
    ]
    .map(open);
    let keeping = [".limit(99).merge({a: 1})", ".union([])", &format!(".{EMIT_ALL}")].map(open);
    app.run("NOTES.insert(r.range(20).map(id => ({id: id})))");

    for mut feed in dropping {
        assert_fails(&mut feed, "Changefeed cache over array size limit");
    }
    for mut feed in keeping {
        assert!(next(&mut feed, 1)[0]["error"].as_str().is_some_and(|error| error.contains("skipped")));
    }
}
