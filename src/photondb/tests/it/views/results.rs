//! What views contain.

use std::time::Duration;

use super::{apply, open, set_views, synced};
use crate::embedded::{answer, run, update_config, wait};

#[test]
fn sums_are_exact_and_empty_aggregates_have_a_row() {
    let database = open(&["t"]);
    let views = [
        ("sum", "r.table('t').sum('n')"),
        ("avg", "r.table('t').avg('n')"),
        ("min", "r.table('t').min('n')('n')"),
    ];
    assert_eq!(set_views(&database, "t", &views), "");
    let results = || views.map(|(view, _)| synced(&database, view, ".get('all')('reduction')"));
    assert_eq!(results(), ["0", "null", "null"]);
    apply(&database, "r.table('t').insert([{id: 1, n: 1.5}, {id: 2, n: 1e20}, {id: 3, n: 2}])");
    assert_eq!(results()[2], "1.5");
    apply(&database, "r.table('t').get(2).delete()");
    assert_eq!(results(), ["3.5", "1.75", "1.5"]);
    apply(&database, "r.table('t').delete()");
    assert_eq!(results(), ["0", "null", "null"]);
}

#[test]
fn failing_documents_and_groups_are_reported() {
    let database = open(&["t"]);
    apply(
        &database,
        "r.table('t').insert([{id: 1, g: 'a', n: 1}, {id: 2, g: 'a', n: 'secret'}, {id: 3, g: 'b', n: 1e308}, {id: 4, g: 'b', n: 1e308}])",
    );
    assert_eq!(
        set_views(
            &database,
            "t",
            &[("sums", "r.table('t').group('g').sum('n')"), ("numbers", "r.table('t')('n')")]
        ),
        ""
    );
    assert_eq!(set_views(&database, "sums", &[("groups", "r.table('sums').count()")]), "");
    for (view, read) in [("sums", ""), ("sums", ".get('a')"), ("sums", ".changes()"), ("groups", "")] {
        assert!(synced(&database, view, read).contains("is incomplete"), "{view}{read}");
    }
    assert_eq!(
        answer(&database, "r.table('sums').status()('view')"),
        r#"{"ready":true,"skipped":2,"source":"t"}"#
    );
    assert_eq!(synced(&database, "numbers", ".status()('view')('skipped')"), "4");
    assert_eq!(answer(&database, "r.table('sums', {acceptIncomplete: true})('reduction')"), "[1]");
    apply(&database, "r.tableDrop('numbers')");
    let issues = "r.db('rethinkdb').table('current_issues').filter({type: 'incomplete_view'})('info')";
    assert_eq!(answer(&database, issues), r#"[{"db":"test","skipped":2,"table":"sums"}]"#);
    apply(&database, "r.table('t').getAll(2, 4).update({n: 0})");
    assert_eq!(synced(&database, "sums", ".count()"), "2");
    assert_eq!(answer(&database, issues), "[]");
}

#[test]
fn changefeeds_end_when_a_view_or_a_rollup_becomes_incomplete() {
    let database = open(&["t"]);
    apply(&database, "r.table('t').insert({n: 1, ts: r.epochTime(0)})");
    assert_eq!(set_views(&database, "t", &[("total", "r.table('t').sum('n')")]), "");
    assert_eq!(set_views(&database, "total", &[("rows", "r.table('total').count()")]), "");
    let rollups = "{rollups: [{into: 'hours', time: 'ts', every: 3600, fields: ['n']}]}";
    assert_eq!(update_config(&database, "t", rollups), "");
    wait(&database, "r.table('hours')('count')", "[1]");
    assert_eq!(synced(&database, "rows", "('reduction')"), "[1]");

    let session = database.session("admin").expect("a session");
    let follow = |query: &str| session.query(&format!("{query}.changes()")).expect("a feed");
    let patience = Duration::from_secs(60);
    let feeds =
        ["r.table('total')", "r.table('total').count()", "r.table('rows')", "r.table('hours')"].map(follow);
    let mut accepting = follow("r.table('total', {acceptIncomplete: true})");

    // Of these tables, only the rollup has a row that changes.
    apply(&database, "r.table('t').insert({n: '2', ts: r.epochTime(0)})");
    for mut feed in feeds {
        let error = feed.next_within(patience).expect("it ends").expect_err("it has no row");
        assert!(error.to_string().contains("is incomplete"), "{error}");
    }

    apply(&database, "r.table('t').insert({n: 3, ts: r.epochTime(0)})");
    let change = accepting.next_within(patience).expect("it goes on").expect("a row");
    assert_eq!(change.get("new_val").and_then(|row| row.get("reduction")), Some(4.into()));
}

#[test]
fn views_have_indexes_and_feed_views_and_rollups() {
    let database = open(&["t"]);
    apply(
        &database,
        "r.table('t').insert(r.range(3000).map(i => ({id: i, g: i.mod(1500), ts: r.epochTime(i)})).coerceTo('array'))",
    );
    assert_eq!(
        set_views(&database, "t", &[("even", "r.table('t').filter(row => row('g').mod(2).eq(0))")]),
        ""
    );
    assert_eq!(set_views(&database, "even", &[("counts", "r.table('even').group('g').count()")]), "");
    assert_eq!(update_config(&database, "even", "{rollups: [{into: 'hours', time: 'ts', every: 3600}]}"), "");
    apply(&database, "r.table('counts').indexCreate('reduction')");
    apply(&database, "r.table('counts').indexWait()");
    assert_eq!(synced(&database, "counts", ".getAll(2, {index: 'reduction'}).count()"), "750");
    apply(&database, "r.table('t').between(0, 100).delete()");
    assert_eq!(synced(&database, "counts", ".getAll(1, {index: 'reduction'}).count()"), "50");
    // Without `sync`, too.
    apply(&database, "r.table('t').between(1500, 1600).delete()");
    wait(&database, "r.table('counts').count()", "700");
    wait(&database, "r.table('hours').sum('count')", "1400");
    assert_eq!(set_views(&database, "hours", &[("all", "r.table('hours').sum('count')")]), "");
    for (id, expected) in [(200, "[1399]"), (202, "[1398]")] {
        apply(&database, &format!("r.table('t').get({id}).delete()"));
        assert_eq!(synced(&database, "all", "('reduction')"), expected);
    }
    assert_eq!(answer(&database, "r.table('t').indexList()"), "[]");
}

#[test]
fn only_changed_rows_are_written() {
    let database = open(&["t", "u"]);
    apply(&database, "r.table('t').insert(r.range(200).map(i => ({id: i, n: i})).coerceTo('array'))");
    assert_eq!(
        set_views(
            &database,
            "t",
            &[("copy", "r.table('t').merge(row => ({u: r.table('u').get(row('n'))}))")]
        ),
        ""
    );
    assert_eq!(synced(&database, "copy", ".count()"), "200");
    let written = "r.db('rethinkdb').table('stats').filter({table: 'copy'}).hasFields('server')(0)('query_engine')('written_docs_total')";
    assert_eq!(answer(&database, written), "200");
    apply(&database, "r.table('u').insert([{id: 7}, {id: 'other'}])");
    assert_eq!(synced(&database, "copy", ".get(7)"), r#"{"_key":7,"id":7,"n":7,"u":{"id":7}}"#);
    assert_eq!(answer(&database, written), "201");
}

#[test]
fn expired_documents_leave_a_view() {
    let database = open(&["t"]);
    apply(&database, "r.table('t').insert([{until: r.epochTime(0)}, {}])");
    assert_eq!(set_views(&database, "t", &[("n", "r.table('t').count()")]), "");
    assert_eq!(synced(&database, "n", "('reduction')"), "[2]");
    assert_eq!(update_config(&database, "t", "{ttl: {field: 'until'}}"), "");
    wait(&database, "r.table('n')('reduction')", "[1]");
}

#[test]
fn views_are_read_only() {
    let database = open(&["t"]);
    assert_eq!(set_views(&database, "t", &[("n", "r.table('t').count()")]), "");
    let rows = synced(&database, "n", "");
    for write in ["insert({})", "get('all').update({a: 1})", "get('all').replace({id: 'all'})", "delete()"] {
        let error = run(&database, &format!("r.table('n').{write}")).expect_err(write);
        assert!(error.contains("Cannot write to a view."), "{error}");
    }
    assert_eq!(synced(&database, "n", ""), rows);
}

#[test]
fn an_update_beyond_one_batch_is_written_in_parts() {
    let database = open(&["t"]);
    let megabyte = "r.range(20).fold('x', (text, _) => text.add(text))";
    let fill = format!(
        "{megabyte}.do(text => r.range(60).forEach(id => r.table('t').insert({{id: id, text: text}})))"
    );
    apply(&database, &fill);
    for (end, rows) in [(60, "60"), (1, "1")] {
        let query = format!("r.table('t').filter(row => row('id').lt({end}))");
        assert_eq!(set_views(&database, "t", &[("copy", &query)]), "");
        apply(&database, "r.table('copy').wait()");
        assert_eq!(answer(&database, "r.table('copy').count()"), rows);
        assert_eq!(answer(&database, "r.table('copy').status()('view')('ready')"), "true");
    }
}

#[test]
fn equal_items_each_count_in_groups_with_multi() {
    let database = open(&["t"]);
    apply(
        &database,
        "r.table('t').insert([{id: 1, items: ['tea', 'tea', 'jam'], n: 5}, {id: 2, items: ['tea'], n: 7}])",
    );
    let totals = "r.table('t').group('items', {multi: true}).do(rows => [rows.count(), rows.sum('n'), rows.min('n')('id')])";
    assert_eq!(set_views(&database, "t", &[("totals", totals)]), "");

    for (write, expected) in [
        ("get(2).update({n: 6})", "[[1,5,1],[3,16,1]]"),
        ("get(1).update({items: ['tea']})", "[[2,11,1]]"),
        ("get(1).update({items: ['tea', 'tea', 'tea']})", "[[4,21,1]]"),
        ("get(1).delete()", "[[1,6,2]]"),
    ] {
        apply(&database, &format!("r.table('t').{write}"));
        assert_eq!(answer(&database, &format!("{totals}.ungroup()('reduction')")), expected, "{write}");
        assert_eq!(synced(&database, "totals", "('reduction')"), expected, "{write}");
    }
    let pairs =
        "r.expr([{a: [1, 1], b: [2, 2, 2]}]).group('a', 'b', {multi: true}).count().ungroup()('reduction')";
    assert_eq!(answer(&database, pairs), "[6]");
}
