//! Rollups: tables with aggregates of other tables.

mod chains;
mod closing;
mod inputs;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use photondb::{Database, DatabaseOptions};
use photondb_base::{Random, SeededRandom};

use crate::embedded::{answer, run, update_config, wait};

fn configure(database: &Database, rollups: &str) -> String {
    update_config(database, "m", &format!("{{rollups: {rollups}}}"))
}

const RULE: &str = "{into: 'm_60', time: 'ts', every: 60, by: ['dev'], fields: ['t', 'u']}";

/// What the rollup must contain: the aggregates as ReQL calculates them.
const DIRECT: &str = "r.table('m')
    .group(m => [m('dev').default(['$null']), m('ts').toEpochTime().div(60).floor().mul(60)]).ungroup().map(g => ({
        id: g('group'), dev: g('reduction')(0)('dev'), ts: r.epochTime(g('group')(1)), count: g('reduction').count()
    }).merge(r.expr(['t', 'u']).concatMap(f => r.do(
        g('reduction').filter(m => m(f).typeOf().eq('NUMBER')), rows => r.branch(rows.isEmpty(), [], [[f, {
            count: rows.count(), sum: rows.sum(f), min: rows.min(f)(f), max: rows.max(f)(f),
            first: rows.min('ts')(f), last: rows.max('ts')(f)
        }]]))).coerceTo('object'))).orderBy('id')";

/// Waits until the rollup equals the direct calculation.
fn wait_equal(database: &Database) {
    let start = Instant::now();
    loop {
        let (found, expected) = (answer(database, "r.table('m_60').orderBy('id')"), answer(database, DIRECT));
        if found == expected {
            return;
        }
        assert!(start.elapsed() < Duration::from_secs(30), "\n{found}\n{expected}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// A random change of the table. All times are different, so that the first and the last value are certain.
fn change(random: &SeededRandom, next: &mut u64) -> String {
    let (id, value) = (random.below(*next + 1), random.below(1000));
    match random.below(10) {
        0 => format!("r.table('m').get({id}).delete()"),
        1 => format!("r.table('m').get({id}).update({{t: {value}}})"),
        2 => format!("r.table('m').get({id}).update({{dev: 'late', other: {value}}})"),
        3 => format!("r.table('m').get({id}).replace(m => m.without('u'))"),
        4 => format!("r.table('m').filter(m => m('t').eq({value})).delete()"),
        _ => {
            let rows: Vec<String> = (0..random.below(40))
                .map(|_| {
                    *next += 1;
                    let seconds = (*next * 7919 % 10_007) as f64 / 8.0 - 100.0;
                    let time = format!("r.epochTime({seconds})");
                    let t =
                        if (*next).is_multiple_of(9) { "null".to_owned() } else { (*next % 37).to_string() };
                    let dev = ["'a'", "'b'", "5", "null"][(*next % 4) as usize];
                    format!("{{id: {next}, ts: {time}, dev: {dev}, t: {t}, u: {}}}", *next as f64 / 4.0)
                })
                .collect();
            format!("r.table('m').insert([{}])", rows.join(", "))
        }
    }
}

#[test]
fn rollups_equal_the_direct_calculation() {
    let folder = tempfile::tempdir().expect("a folder");
    let random = SeededRandom::new(5);
    let mut next = 0;
    for round in 0..4 {
        let database = Database::open(&DatabaseOptions::directory(folder.path())).expect("opens");
        if round == 0 {
            run(&database, "r.tableCreate('m')").expect("created");
        }
        for step in 0..60 {
            // Some documents exist before the rollup.
            if round == 0 && step == 20 {
                assert_eq!(configure(&database, &format!("[{RULE}]")), "");
            }
            run(&database, &change(&random, &mut next)).expect("changed");
        }
        // Every second time, the worker has to continue after a restart.
        if round % 2 == 0 {
            wait_equal(&database);
        }
        database.close().expect("closed");
    }
    let database = Database::open(&DatabaseOptions::directory(folder.path())).expect("opens");
    wait_equal(&database);
    run(&database, "r.table('m').delete()").expect("deleted");
    wait(&database, "r.table('m_60').count()", "0");
}

#[test]
fn targets_are_created_and_filled() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('m')").expect("created");
    // More windows than are stored at once.
    run(&database, "r.table('m').insert(r.range(3000).map(i => ({ts: r.epochTime(i.mul(60)), dev: i.mod(3), t: i})).coerceTo('array'))")
        .expect("inserted");
    assert_eq!(configure(&database, &format!("[{RULE}]")), "");
    wait(&database, "r.table('m_60').count().default(0)", "3000");
    let config = answer(&database, "r.table('m').config()('rollups')");
    assert_eq!(config, r#"[{"by":["dev"],"every":60,"fields":["t","u"],"into":"m_60","time":"ts"}]"#);
    assert_eq!(answer(&database, "r.table('m').indexList()"), "[]");
    // A dropped target is created again with the next change.
    run(&database, "r.tableDrop('m_60')").expect("dropped");
    run(&database, "r.table('m').insert({ts: r.epochTime(0), dev: 0, t: 100})").expect("inserted");
    wait(&database, "r.table('m_60').sum('count').default(0)", "3001");
    assert_eq!(answer(&database, "r.table('m_60').get([0, 0])('t')('sum')"), "100");
    // The source can have another name.
    let rename =
        "r.db('rethinkdb').table('table_config').filter({name: 'm'}).update({name: 'n'})('replaced')";
    assert_eq!(answer(&database, rename), "1");
    run(&database, "r.table('n').filter({dev: 1}).delete()").expect("deleted");
    wait(&database, "r.table('m_60').sum('count')", "2001");
    let back = "r.db('rethinkdb').table('table_config').filter({name: 'n'}).update({name: 'm'})('replaced')";
    assert_eq!(answer(&database, back), "1");
    // Without the setting, the target remains as it is.
    assert_eq!(configure(&database, "null"), "");
    assert_eq!(answer(&database, "r.table('m').config().hasFields('rollups')"), "false");
    run(&database, "r.table('m').delete()").expect("deleted");
    std::thread::sleep(Duration::from_millis(600));
    assert_eq!(answer(&database, "r.table('m_60').sum('count')"), "2001");
    // Dropping source and target leaves nothing behind.
    run(&database, "r.table('m_60').delete()").expect("deleted");
    assert_eq!(configure(&database, &format!("[{RULE}]")), "");
    run(&database, "r.tableDrop('m_60')").expect("dropped");
    run(&database, "r.tableDrop('m')").expect("dropped");
    std::thread::sleep(Duration::from_millis(600));
    assert_eq!(answer(&database, "r.tableList()"), "[]");
}

#[test]
fn expired_documents_still_count() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('m', {ttl: {field: 'until'}})").expect("created");
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 60, fields: ['t']}]"), "");
    let rows = "r.range(100).map(i => ({id: i, ts: r.epochTime(i), t: i, until: r.branch(i.mod(2).eq(0), \
                r.now().add(1), null)})).coerceTo('array')";
    run(&database, &format!("r.table('m').insert({rows})")).expect("inserted");
    wait(&database, "r.table('m').count()", "50");
    // The window is calculated again.
    run(&database, "r.table('m').insert({id: 1000, ts: r.epochTime(30.5), t: 1000})").expect("inserted");
    run(&database, "r.table('m').get(59).delete()").expect("deleted");
    wait(
        &database,
        "r.table('sums').get(0)('t')",
        r#"{"count":60,"first":0,"last":58,"max":1000,"min":0,"sum":2711}"#,
    );
    assert_eq!(answer(&database, "r.table('sums').get(60)('count')"), "40");
}

#[test]
fn an_ended_rollup_can_be_resumed() {
    const RULE: &str = "into: 'sums', time: 'ts', every: 1, fields: ['t']";
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('m', {ttl: {field: 'until'}})").expect("created");
    assert_eq!(configure(&database, &format!("[{{{RULE}}}]")), "");
    // More windows than a step has. Each has an expired document, and every other one also a present one.
    let expired = "r.range(3000).map(i => ({ts: r.epochTime(i), t: 1, until: r.epochTime(0)}))";
    let present = "r.range(1500).map(i => ({id: i, ts: r.epochTime(i.mul(2).add(0.5)), t: 10}))";
    run(&database, &format!("r.table('m').insert({expired}.union({present}))")).expect("inserted");
    wait(&database, "r.table('m').count()", "1500");
    let total = "r.table('sums').sync().do(_ => r.table('sums')('t')('sum').sum())";
    wait(&database, total, "18000");
    for _ in 0..2 {
        assert_eq!(configure(&database, "null"), "");
        assert!(configure(&database, &format!("[{{{RULE}}}]")).contains("`resume: true`"));
        assert_eq!(configure(&database, &format!("[{{{RULE}, resume: true}}]")), "");
        wait(&database, total, "18000");
    }
    assert!(!answer(&database, "r.table('m').config()('rollups')").contains("resume"));
    run(&database, "r.table('m').delete()").expect("deleted");
    run(&database, "r.table('m').insert({ts: r.epochTime(2999.5), t: 5})").expect("inserted");
    wait(&database, total, "3005");
    let last = r#"{"count":2,"first":1,"last":5,"max":5,"min":1,"sum":6}"#;
    assert_eq!(answer(&database, "r.table('sums').get(2999)('t')"), last);
}

/// The index of a rollup is the only place with the numbers of expired documents, so none may expire while a
/// restart would build it again.
#[test]
fn documents_that_expire_during_a_restart_count() {
    let folder = tempfile::tempdir().expect("a folder");
    let open = || Database::open(&DatabaseOptions::directory(folder.path())).expect("opens");
    let mut database = open();
    run(&database, "r.tableCreate('m')").expect("created");
    for part in 0..6 {
        let rows = format!(
            "r.range(5000).map(i => ({{id: i.add({}), ts: r.epochTime(i)}})).coerceTo('array')",
            part * 5000
        );
        run(&database, &format!("r.table('m').insert({rows}, {{durability: 'soft'}})")).expect("inserted");
    }
    let config = "r.db('rethinkdb').table('table_config').filter({name: 'm'})";
    let update = "{ttl: {field: 'ts', seconds: 1}, rollups: [{into: 'sums', time: 'ts', every: 60}]}";
    run(&database, &format!("{config}.update({update})")).expect("configured");
    for pause_ms in [100, 300, 600] {
        std::thread::sleep(Duration::from_millis(pause_ms));
        database.close().expect("closed");
        database = open();
    }
    wait(&database, "r.table('m').count()", "0");
    wait(&database, "r.table('sums').sum('count').default(0)", "30000");
}

#[test]
fn targets_must_be_empty_and_unique() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    for table in ["m", "n", "orders"] {
        run(&database, &format!("r.tableCreate('{table}')")).expect("created");
    }
    run(&database, "r.tableCreate('counts', {primaryKey: 'count'})").expect("created");
    run(&database, "r.table('orders').insert({id: 0})").expect("inserted");
    let needs_empty = "needs an empty table with the primary key `id`";
    for into in ["orders", "counts"] {
        let refused = configure(&database, &format!("[{{into: '{into}', time: 'ts', every: 60}}]"));
        assert!(refused.contains(needs_empty), "{refused}");
    }
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 60}]"), "");
    run(&database, "r.table('m').insert({ts: r.epochTime(5)})").expect("inserted");
    wait(&database, "r.table('sums').count().default(0)", "1");
    // The windows of a changed rule can lack documents that have expired.
    let refused = configure(&database, "[{into: 'sums', time: 'ts', every: 60, fields: ['t']}]");
    assert!(refused.contains(needs_empty), "{refused}");
    let other = "r.db('rethinkdb').table('table_config').filter({name: 'n'}).update({rollups: [{into: 'sums', time: \
                 'ts', every: 60}]})('first_error')";
    let refused = answer(&database, other);
    assert!(refused.contains("`sums` already contains a rollup of table `m`"), "{refused}");
}

/// A database in which the table `m` has one document, and a rollup into `sums` that contains it.
fn with_rollup(options: &DatabaseOptions) -> Database {
    let database = Database::open(options).expect("opens");
    run(&database, "r.tableCreate('m')").expect("created");
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 1}]"), "");
    run(&database, "r.table('m').insert({id: 1, ts: r.epochTime(1)})").expect("inserted");
    wait(&database, "r.table('sums').count().default(0)", "1");
    database
}

#[test]
fn no_other_table_takes_the_name_of_a_target() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = DatabaseOptions::directory(folder.path());
    let database = with_rollup(&options);
    run(&database, "[r.tableCreate('invoices'), r.dbCreate('far'), r.db('far').tableCreate('sums')]")
        .expect("created");
    // The target itself may get its name back.
    for (from, to) in [("sums", "aside"), ("aside", "sums"), ("sums", "aside")] {
        let renamed = answer(&database, &format!("r.table('{from}').config().update({{name: '{to}'}})"));
        // A rollup that was still at work may have created a new target.
        assert!(renamed.contains(r#""replaced":1"#) || renamed.contains("already exists"), "{renamed}");
    }
    database.close().expect("closed");
    let database = Database::open(&options).expect("opens");
    for attempt in [
        "r.tableCreate('sums')",
        "r.db('rethinkdb').table('table_config').insert({db: 'test', name: 'sums'})",
        "r.table('invoices').config().update({name: 'sums'})",
        "r.db('far').table('sums').config().update({db: 'test'})",
    ] {
        let refused = answer(&database, attempt);
        let is_reserved = refused.contains("`sums` is reserved for a rollup of table `m`");
        assert!(is_reserved || refused.contains("already exists"), "{attempt}: {refused}");
    }
    // The next change creates a new target, and the former one stays as it is.
    run(&database, "r.table('m').insert({ts: r.epochTime(2)})").expect("inserted");
    wait(&database, "r.table('sums').count().default(0)", "2");
    assert_eq!(answer(&database, "r.table('aside').count()"), "1");
}

#[test]
fn documents_of_users_in_a_target_are_kept() {
    let database = with_rollup(&DatabaseOptions::in_memory());
    let own = r#"{"customer":"Ann","id":2}"#;
    run(&database, &format!("r.table('sums').insert({own})")).expect("inserted");
    run(&database, "r.table('m').insert({id: 2, ts: r.epochTime(2)})").expect("inserted");
    let issues = "r.db('rethinkdb').table('current_issues').filter({type: 'stopped_rollup'})('info')('into')";
    wait(&database, issues, r#"["sums"]"#);
    assert_eq!(answer(&database, "r.table('sums').get(2)"), own);
    run(&database, "r.table('m').get(2).delete()").expect("deleted");
    wait(&database, issues, "[]");
    assert_eq!(answer(&database, "r.table('sums').get(2)"), own);
    // The rollup catches up when the document is gone.
    run(&database, "r.table('m').insert({id: 2, ts: r.epochTime(2)})").expect("inserted");
    wait(&database, issues, r#"["sums"]"#);
    run(&database, "r.table('sums').get(2).delete()").expect("deleted");
    wait(&database, "r.table('sums').get(2)('count').default(0)", "1");
    wait(&database, issues, "[]");
}

#[test]
fn rollups_form_chains_but_no_cycles() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.expr(['a', 'b', 'c']).forEach(name => r.tableCreate(name))").expect("created");
    let roll = |from: &str, into: &str| {
        let rule = format!("{{rollups: [{{into: '{into}', time: 'ts', every: 60}}]}}");
        answer(&database, &format!("r.table('{from}').config().update({rule})('first_error').default('')"))
    };
    assert_eq!([roll("a", "b"), roll("b", "c")], [r#""""#; 2]);
    assert!(roll("c", "a").contains("rollups of `a` lead back to it"));
    assert!(roll("b", "a").contains("rollups of `a` lead back to it"));
    run(&database, "r.table('a').insert({ts: r.epochTime(5)})").expect("inserted");
    wait(&database, "r.table('c').count()", "1");
}

#[test]
fn mistakes_are_refused() {
    let database = Database::open(&DatabaseOptions::in_memory()).expect("opens");
    run(&database, "r.tableCreate('m')").expect("created");
    run(&database, "r.tableCreate('other')").expect("created");
    let cases: BTreeMap<&str, &str> = [
        ("'m_60'", "`rollups` must be an array of objects, or null (got STRING)."),
        (
            "[{into: 'm', time: 'ts', every: 60}]",
            "A rollup of the table `m` can't be written to the same table.",
        ),
        (
            "[{into: 'a b', time: 'ts', every: 60}]",
            "Table name `a b` invalid (Use A-Z, a-z, 0-9, _ and - only).",
        ),
        (
            "[{into: 'a', time: 'ts', every: 0}]",
            "`every` in `rollups` must be a number of seconds, at least 0.001, or a number of the calendar's `unit`.",
        ),
        (
            "[{into: 'a', time: 'ts', every: 60, hours: 1}]",
            "Unexpected key `hours` in `rollups`; a rollup has `into`, `time`, `every`, `unit`, `timezone`, `by`, `fields`, `merge` and `resume`.",
        ),
    ]
    .into();
    for (rollups, error) in cases {
        let refused = configure(&database, rollups);
        assert!(refused.ends_with(error), "{rollups}: {refused}");
    }
    assert_eq!(answer(&database, "r.table('m').config().hasFields('rollups')"), "false");
}
