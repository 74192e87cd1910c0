//! Claims about the answers to queries, and about their limits.

use photondb_reql::text::TextQuery;
use photondb_test_support::kind;
use serde_json::json;

use super::{Fixture, TIMEOUT};

#[test]
fn reads_joins_and_unions_have_a_fixed_order() {
    let mut fixture = Fixture::start();
    assert_eq!(fixture.value("r.table('t')('id')"), json!([1, 2, 3]));
    assert_eq!(fixture.value("r.table('t').eqJoin('other', r.table('t'))('right')('id')"), json!([3, 2, 1]));
    let union = "r.table('t')('other').union(r.table('t')('id'))";
    assert_eq!(fixture.value(union), json!([3, 2, 1, 1, 2, 3]));
}

#[test]
fn the_array_limit_applies_to_sorts_only_if_it_is_set() {
    let mut fixture = Fixture::start();
    let sort = "r.range(100001).orderBy(n => n.mul(-1))";
    let response = fixture.first_response(sort, "{}");
    assert_eq!((response.kind, &response.rows[0]), (kind::PARTIAL, &json!(100_000)));
    assert!(fixture.first_response(sort, r#"{"array_limit":100000}"#).is_error());
    fixture.assert_refused("r.range(100001).group(n => n.mod(2))", "100000");
}

#[test]
fn a_feed_filters_after_its_limit() {
    let mut fixture = Fixture::start();
    let rows = "r.table('t').orderBy({index: 'id'}).limit(2).filter(row => row('other').lt(3))";
    assert_eq!(fixture.value(&format!("{rows}('id')")), json!([2]));
    let feed = format!("{rows}.changes({{includeInitial: true, includeStates: true}}).limit(3)");
    let expected = json!([{"state": "initializing"}, {"new_val": {"id": 2, "other": 2}}, {"state": "ready"}]);
    assert_eq!(fixture.value(&feed), expected);
}

#[test]
fn terms_that_read_a_sequence_can_follow_a_feed() {
    let mut fixture = Fixture::start();
    let feed = "r.table('t').get(1).changes({includeInitial: true})('new_val')";
    let terms = [
        (
            ".eqJoin('other', r.table('t'))",
            json!({"left": {"id": 1, "other": 3}, "right": {"id": 3, "other": 1}}),
        ),
        (".offsetsOf(row => true)", json!(0)),
        (".fold(0, (sum, row) => sum.add(row('other')), {emit: (before, row, sum) => [sum]})", json!(3)),
        (".map(r.range(), (row, n) => [row('id'), n])", json!([1, 0])),
    ];
    for (term, first) in &terms {
        assert_eq!(fixture.value(&format!("{feed}{term}.limit(1)")), json!([first]), "{term}");
        let reason = if term.starts_with(".eqJoin") { "needs an index" } else { "on an eager stream" };
        fixture.assert_refused(&format!("r.table('t'){term}.changes()"), reason);
    }
}

#[test]
fn feeds_with_joins_are_not_limited_by_threads() {
    let mut fixture = Fixture::start();
    let feed = "r.table('t').changes()('new_val').eqJoin('other', r.table('t'))";
    for _ in 0..300 {
        assert_eq!(fixture.first_response(feed, "{}").kind, kind::PARTIAL);
    }
}

/// The page lists no difference for these feeds, so they are refused as in RethinkDB.
#[test]
fn feeds_refuse_non_deterministic_functions() {
    let mut fixture = Fixture::start();
    let script = "r.js('(function (row) { return row; })')";
    for stage in [
        format!("filter({script})"),
        format!("map({script})"),
        format!("merge({script})"),
        format!("orderBy({{index: 'id'}}).filter({script}).limit(1)"),
        format!("union(r.table('t').filter({script}))"),
        "filter(row => r.js('true'))".to_owned(),
        "filter(row => ({other: r.random()}))".to_owned(),
        "filter(row => row('missing'), {default: r.random().gt(0.5)})".to_owned(),
        "difference(r.table('t'))".to_owned(),
    ] {
        fixture
            .assert_refused(&format!("r.table('t').{stage}.changes()"), "after a non-deterministic function");
    }
    for feed in [
        "r.table('t').filter({other: r.random()}).changes()".to_owned(),
        "r.table('t').filter(row => row('missing'), {default: r.expr(1).gt(0)}).changes()".to_owned(),
        "r.table('t').hasFields('other').difference([1]).changes()".to_owned(),
        "r.table('t')('place').intersects(r.point(1, 2)).changes()".to_owned(),
        format!("r.table('t').changes().filter({script})"),
    ] {
        assert_eq!(fixture.first_response(&feed, "{}").kind, kind::PARTIAL, "{feed}");
    }
}

/// The page lists no difference for dates.
#[test]
fn years_have_the_range_of_rethinkdb() {
    let mut fixture = Fixture::start();
    assert_eq!(
        fixture.value("[r.time(1400, 1, 1, 'Z').year(), r.time(9999, 1, 1, 'Z').year()]"),
        json!([1400, 9999])
    );
    for time in ["r.time(1399, 1, 31, 'Z')", "r.ISO8601('1066-10-14T00:00:00Z')"] {
        fixture.assert_refused(time, "Year is out of valid range: 1400..9999");
    }
}

#[test]
fn random_numbers_and_samples_are_in_range() {
    let mut fixture = Fixture::start();
    assert_eq!(fixture.value("r.range(500).map(n => r.random(3)).distinct()"), json!([0, 1, 2]));
    assert_eq!(fixture.value("r.table('t').sample(3).orderBy('id')('id')"), json!([1, 2, 3]));
}

#[test]
fn patterns_have_the_syntax_of_re2() {
    let mut fixture = Fixture::start();
    assert_eq!(fixture.value(r"r.expr('Aé.1').match('(?i)(?P<x>a)\\pL\\Q.\\E[[:digit:]]')('str')"), "Aé.1");
    fixture.assert_refused(r"r.expr('aa').match('(a)\\1')", "invalid escape sequence");
}

#[test]
fn generated_keys_are_in_the_order_of_their_inserts() {
    let mut fixture = Fixture::start();
    let keys: Vec<String> = (0..20)
        .map(|_| {
            // Keys contain the time in milliseconds.
            std::thread::sleep(std::time::Duration::from_millis(2));
            let key = fixture.value("r.table('t').insert({})('generated_keys')(0)");
            key.as_str().expect("a string").to_owned()
        })
        .collect();
    assert!(keys.is_sorted() && keys.iter().all(|key| key.as_bytes()[14] == b'7'), "{keys:?}");
}

#[test]
fn nesting_is_limited() {
    let mut fixture = Fixture::start();
    let nested = |levels| format!("r.range({levels}).fold(1, (inner, n) => [inner]).count()");
    assert_eq!(fixture.value(&nested(20_000)), 1);
    assert!(fixture.first_response(&nested(20_001), "{}").is_error());
    for (levels, is_allowed) in [(20_990, true), (21_010, false)] {
        // `not(not(…))`
        let query = format!("[1,{}true{},{{}}]", "[23,[".repeat(levels), "]]".repeat(levels));
        let response = fixture.connection.run(&query, TIMEOUT).expect("an answer").response;
        assert_eq!(!response.is_error(), is_allowed, "{levels} levels");
    }
    let parse = |levels| TextQuery::parse(&format!("{}1{}", "[".repeat(levels), "]".repeat(levels))).is_ok();
    let stack = std::thread::Builder::new().stack_size(64 << 20);
    assert!(stack.spawn(move || parse(490) && !parse(510)).expect("a thread").join().expect("no panic"));
}

#[test]
fn values_documents_and_keys_are_limited() {
    let mut fixture = Fixture::start();
    let text = |bits| format!("r.range({bits}).fold('x', (text, n) => text.add(text))");
    assert_eq!(fixture.value(&format!("{}.typeOf()", text(26))), "STRING");
    assert!(fixture.first_response(&format!("{}.typeOf()", text(28)), "{}").is_error());
    for (document, inserted) in [
        (format!("{{text: {}}}", text(25)), 1),
        (format!("{{text: {}}}", text(26)), 0),
        (format!("{{id: '{}'}}", "k".repeat(126)), 1),
        (format!("{{id: '{}'}}", "k".repeat(128)), 0),
        ("{id: r.range(12).coerceTo('array')}".to_owned(), 1),
    ] {
        let query = format!("r.table('t').insert({document}, {{durability: 'soft'}})('inserted')");
        assert_eq!(fixture.value(&query), inserted, "{document}");
    }
}

#[test]
fn batches_follow_their_options_up_to_a_limit() {
    let mut fixture = Fixture::start();
    let mut second_batch = |text: &str, options: &str| {
        let (token, _) = fixture.open(text, options);
        fixture.connection.send_continue(token).expect("the request is sent");
        fixture.connection.receive(token, TIMEOUT).expect("an answer").rows.len()
    };
    assert_eq!(second_batch("r.range()", r#"{"max_batch_rows":10,"max_batch_seconds":1000}"#), 10);
    assert_eq!(second_batch("r.range()", r#"{"max_batch_rows":100000,"max_batch_seconds":1000}"#), 4096);
    assert!(second_batch("r.range()", r#"{"min_batch_rows":20,"max_batch_seconds":0}"#) >= 20);
    let large = format!("r.range().map(n => '{}')", "x".repeat(100_000));
    assert!(second_batch(&large, r#"{"min_batch_rows":1,"max_batch_bytes":250000}"#) <= 3);
    assert!(second_batch(&large, r#"{"max_batch_bytes":100000000}"#) <= 11);
}

#[test]
fn all_read_modes_read_the_current_state() {
    let mut fixture = Fixture::start();
    for mode in ["single", "majority", "outdated"] {
        fixture.value(&format!("r.table('t').get(1).update({{mode: '{mode}'}}, {{durability: 'soft'}})"));
        assert_eq!(fixture.value(&format!("r.table('t', {{readMode: '{mode}'}}).get(1)('mode')")), mode);
    }
}

#[test]
fn scripts_can_use_es2023() {
    let mut fixture = Fixture::start();
    assert_eq!(fixture.value("r.js('[3, 1, 2].toSorted().with(0, 0).findLast(x => x < 3) ?? 0')"), 2);
}

#[test]
fn strings_are_unicode() {
    let mut fixture = Fixture::start();
    let response = fixture.connection.run(r#"[1,"\ude00 cut",{}]"#, TIMEOUT).expect("an answer").response;
    assert!(response.message().contains("half of a surrogate pair"), "{}", response.message());
    let part = fixture.value(r"r.expr('é').match('\\C').without('groups')");
    assert_eq!(part, json!({"start": 0, "end": 1, "str": "\u{FFFD}"}));
}

#[test]
fn the_array_limit_does_not_apply_to_an_object_from_a_stream() {
    let mut fixture = Fixture::start();
    let object = "r.range(20).map(n => [n.coerceTo('string'), n]).coerceTo('object').count()";
    assert_eq!(fixture.first_response(object, r#"{"array_limit":10}"#).rows, [json!(20)]);
    fixture.assert_refused("r.range(2).map(n => ['a', n]).coerceTo('object')", "Duplicate key");
}

#[test]
fn an_index_whose_function_fails_for_many_documents_says_so() {
    let mut fixture = Fixture::start();
    for query in [
        "insert(r.range(4, 41).map(id => ({id: id, other: r.branch(id.gt(20), 'secret', id)})))",
        "indexCreate('failing', row => row('other').add(1))",
        "indexCreate('sparse', row => row('rare').add(1))",
        "indexCreate('partial', row => r.branch(row('id').lt(3), 1, r.error('no')))",
        "indexCreate('rarely_failing', row => r.expr(1).div(row('id').sub(9)))",
    ] {
        fixture.value(&format!("r.table('t').{query}"));
    }
    let statuses = "r.table('t').indexWait().hasFields('failures').pluck('index', 'failures')";
    let issues = "r.db('rethinkdb').table('current_issues').filter({type: 'incomplete_index'})";

    let failures = json!({"failed": 20, "sampled": 40, "error": "Expected type STRING but found NUMBER."});
    assert_eq!(fixture.value(statuses), json!([{"index": "failing", "failures": failures}]));
    let info = json!({"db": "test", "table": "t", "index": "failing", "failed": 20, "sampled": 40});
    assert_eq!(fixture.value(&format!("{issues}('info')")), json!([info]));

    fixture.value("r.table('t').update({other: 0})");
    assert_eq!([fixture.value(statuses), fixture.value(issues)], [json!([]), json!([])]);
}
