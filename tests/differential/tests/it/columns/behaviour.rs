//! When the cache is used, and what it costs.

use photondb_datum::{Datum, json};
use photondb_storage::Engine;
use photondb_table::{ColumnOptions, Shards};

use super::begin;
use super::subject::{ON, Subject, TINY, wire};

const SUM: &str = "r.table('t').sum('n')";

fn filled(columns: ColumnOptions, rows: u64) -> Subject {
    let subject = Subject::with_table(columns);
    let row = "{id: i, n: i.mod(50), s: i.mod(7).coerceTo('string'), o: {t: r.epochTime(i)}}";
    subject.run(&format!("r.table('t').insert(r.range({rows}).map(i => ({row})))"));
    subject
}

#[test]
fn repeated_scans_need_few_documents() {
    let subject = filled(ColumnOptions::default(), 10_000);
    subject.run(SUM);
    assert_ne!(subject.tables.column_statistics().bytes, 0, "the first scan builds the columns");
    assert_eq!(subject.served(SUM), 10_000);
    subject.run("r.table('t').get(5000).update({n: 1})");
    assert!((9_800..10_000).contains(&subject.served(SUM)), "an update costs one leaf");
    for scan in [
        "filter({s: '3'}).count()",
        "filter(d => d('s').match('3').and(d('n').add(1).gt(7))).avg('n')",
        "filter(d => d('o')('t').during(r.epochTime(10), r.epochTime(20)))",
        "hasFields('s').group('s', 'n').count()",
        "group('s').max('n')",
        "getField('s').distinct()",
        "orderBy(r.desc('n')).limit(10)",
    ] {
        let served = [(); 3].map(|()| subject.served(&format!("r.table('t').{scan}")));
        assert!(served[2] > 9_800, "{scan}: {served:?}");
    }

    let explained = |text| json::to_string(&subject.database.explain(&wire(text)).unwrap()).unwrap();
    assert!(explained("r.table('t').group('s').max(d => d('o')('t'))").contains(r#""columns":["s","o.t"]"#));
    assert!(!explained("r.table('t').between(0, 100).sum('n')").contains("column"));
    subject.run("r.tableDrop('t')");
    assert_eq!(subject.tables.column_statistics().bytes, 0);
}

#[test]
fn a_full_cache_keeps_its_fields_until_they_are_no_longer_used() {
    let subject = filled(TINY, 2000);
    let other = "r.table('t').sum('id')";
    let in_turns = [(); 20].map(|()| (subject.served(SUM), subject.served(other)));
    assert_eq!(in_turns[19], (2000, 0));
    assert_eq!([(); 40].map(|()| subject.served(other))[39], 2000);
}

#[test]
fn new_leaves_in_the_slots_of_cached_ones_are_read() {
    let subject = filled(ON, 500);
    let mut value = 0;
    for checkpoints in [1, 1, 2, 3, 4, 2, 2] {
        for _ in 0..checkpoints {
            value += 1;
            subject.run(&format!("r.table('t').update({{n: {value}}})"));
            subject.engine.checkpoint().unwrap();
        }
        assert_eq!(subject.run(SUM), Datum::from(500 * value));
    }
}

#[test]
fn a_transaction_conflicts_with_changes_of_cached_rows() {
    let subject = filled(ON, 500);
    let sum = "r.table('t').between(0, 400).sum('n')";
    for (changed, is_committed) in [(450, true), (200, false)] {
        assert_eq!([(); 3].map(|()| subject.served(sum))[2], 400);
        let options = begin(&subject);
        assert_eq!(subject.answer(sum, &options), "[9800]");
        subject.answer(&format!("r.table('t').insert({{id: 'after {changed}'}})"), &options);
        subject.run(&format!("r.table('t').get({changed}).update({{n: 99}})"));
        let commit =
            subject.answer("r.db('rethinkdb').table('transactions').update({state: 'committed'})", "{}");
        assert_eq!(
            !subject.run(&format!("r.table('t').get('after {changed}')")).is_null(),
            is_committed,
            "{commit}"
        );
    }
}
