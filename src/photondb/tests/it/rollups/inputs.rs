//! The fields and times that rollups read, and the documents that they leave out.

use photondb::{Database, DatabaseOptions};

use super::{answer, configure, run, update_config, wait};

fn with_documents(options: &DatabaseOptions, documents: &str) -> Database {
    let database = Database::open(options).expect("opens");
    run(&database, "r.tableCreate('m')").expect("created");
    run(&database, &format!("r.table('m').insert({documents})")).expect("inserted");
    database
}

const ISSUES: &str =
    "r.db('rethinkdb').table('current_issues').filter(issue => issue('type').match('_rollup'))('type')";

#[test]
fn paths_lead_to_nested_fields() {
    let database = with_documents(
        &DatabaseOptions::in_memory(),
        "[{id: 1, meta: {at: r.epochTime(1)}, tags: {host: 'a'}, fields: {load: 1}},
          {id: 2, 'meta.at': r.epochTime(2), 'tags.host': 'a', 'fields.load': 2, fields: {load: 50}}]",
    );
    let rule = "[{into: 'sums', time: 'meta.at', every: 60, by: ['tags.host'], fields: ['fields.load']}]";
    assert_eq!(configure(&database, rule), "");
    let sums =
        "r.table('sums').map(w => [w('meta.at').toEpochTime(), w('tags.host'), w('fields.load')('sum')])";
    wait(&database, sums, r#"[[0,"a",3]]"#);
    run(&database, "r.table('m').get(1).update({fields: {load: 10}})").expect("updated");
    wait(&database, sums, r#"[[0,"a",12]]"#);
    run(&database, "r.table('m').get(1).update({tags: {host: 'b'}})").expect("updated");
    wait(&database, sums, r#"[[0,"a",2],[0,"b",10]]"#);
}

#[test]
fn skipped_documents_are_counted() {
    let database = with_documents(
        &DatabaseOptions::in_memory(),
        "[{id: 1, ts: 5, dev: 'a'}, {id: 2, ts: '1970-01-01', dev: 'a'}, {id: 3, ts: r.epochTime(1), dev: {}},
          {id: 4, ts: r.epochTime(1), dev: {}}, {id: 5, ts: r.epochTime(1), dev: ['$null']}]",
    );
    assert_eq!(answer(&database, "r.table('m').status().hasFields('rollups')"), "false");
    let rule = "into: 'sums', time: 'ts', every: 60, by: ['dev'], fields: ['n']";
    assert_eq!(configure(&database, &format!("[{{{rule}}}]")), "");
    let status = "r.table('m').status()('rollups')";
    wait(&database, status, r#"[{"into":"sums","outdated":false,"ready":true,"skipped":5}]"#);
    wait(&database, ISSUES, r#"["empty_rollup"]"#);
    run(&database, "r.table('m').get(3).update({dev: 'a', n: 20})").expect("updated");
    wait(&database, ISSUES, r#"["incomplete_rollup"]"#);
    run(&database, "r.table('sums').sync()").expect("synced");
    assert!(answer(&database, "r.table('sums').count()").contains("is incomplete"));
    // Times that are numbers or strings never expire. Only a restore accepts a `ttl` over them.
    for change in ["{data: {unfinished_restore: true}}", "{ttl: {field: 'ts', seconds: 1}}", "{data: null}"] {
        assert_eq!(update_config(&database, "m", change), "");
    }
    wait(&database, "r.table('m')('id')", "[1,2]");
    assert_eq!(answer(&database, &format!("{status}('skipped')")), "[4]");
    assert!(answer(&database, "r.table('sums').count()").contains("is incomplete"));
    // The expired documents cannot be corrected any more, so only the stored ones matter.
    run(&database, "r.table('m').delete()").expect("deleted");
    assert_eq!(answer(&database, "r.table('sums')('count')"), "[1]");
    assert_eq!(answer(&database, &format!("{status}('skipped')")), "[2]");
    // A document that is sent again counts twice.
    run(&database, "r.table('m').insert({id: 3, ts: r.epochTime(1), dev: 'a'})").expect("inserted");
    wait(&database, "r.table('sums')('count')", "[2]");
    // Results that have expired were not left out.
    assert_eq!(update_config(&database, "sums", "{ttl: {field: 'ts', seconds: 1}}"), "");
    wait(&database, "r.table('sums').count()", "0");
    assert_eq!(answer(&database, ISSUES), "[]");
}

#[test]
fn a_document_without_a_time_is_in_no_window() {
    let documents = "[{ts: r.epochTime(1)}, {ts: null}, {}]";
    let database = with_documents(&DatabaseOptions::in_memory(), documents);
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 60}]"), "");
    wait(&database, "r.table('sums')('count')", "[1]");
    assert_eq!(answer(&database, "r.table('m').status()('rollups')('skipped')"), "[2]");
    assert_eq!(answer(&database, ISSUES), "[]");
}

#[test]
fn a_wrong_value_stops_reads_until_it_is_gone() {
    let database = with_documents(&DatabaseOptions::in_memory(), "[{id: 1, ts: r.epochTime(1), n: 10}]");
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 60, fields: ['n']}]"), "");
    let totals = "r.table('sums').map(w => [w('count'), w('n')('sum')])";
    wait(&database, totals, "[[1,10]]");

    let spoil = || {
        let insert = "r.table('m').insert({id: 2, ts: r.epochTime(2), n: '20'}, {conflict: 'replace'})";
        run(&database, insert).expect("inserted");
        assert!(answer(&database, totals).contains("is incomplete"));
        wait(&database, ISSUES, r#"["incomplete_rollup"]"#);
    };
    for (remedy, expected) in [
        ("r.table('m').get(2).update({n: 20})", "[[2,30]]"),
        ("r.table('m').get(2).delete()", "[[1,10]]"),
        ("r.table('m').config().update({ttl: {field: 'ts', seconds: 1}})", "[[2,10]]"),
    ] {
        spoil();
        run(&database, remedy).expect("applied");
        wait(&database, totals, expected);
        wait(&database, ISSUES, "[]");
    }
}

#[test]
fn null_is_a_group() {
    let documents = "r.expr([{dev: 'a'}, {dev: null}, {}]).merge({ts: r.epochTime(1)})";
    let database = with_documents(&DatabaseOptions::in_memory(), documents);
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 60, by: ['dev']}]"), "");
    let groups = "r.table('sums').orderBy('dev').map(w => [w('id'), w('dev'), w('count')])";
    wait(&database, groups, r#"[[[["$null"],0],null,2],[["a",0],"a",1]]"#);
}

#[test]
fn windows_of_late_times_are_exact() {
    let documents = "r.range(-3, 3).map(n => ({ts: r.epochTime(n.div(1000).add(1700000000000))}))";
    let database = with_documents(&DatabaseOptions::in_memory(), documents);
    assert_eq!(configure(&database, "[{into: 'sums', time: 'ts', every: 1}]"), "");
    wait(&database, "r.table('sums')('count')", "[3,3]");
}

#[test]
fn calendar_windows_outlast_a_restart() {
    let folder = tempfile::tempdir().expect("a folder");
    let options = DatabaseOptions::directory(folder.path());
    let hours = "r.range(47).map(n => ({id: n, ts: r.time(2026, 3, 29, '+01:00').add(n.mul(3600))}))";
    let database = with_documents(&options, hours);
    let rules = r#"[{"by":[],"every":1,"fields":[],"into":"days","time":"ts","timezone":"Europe/Berlin","unit":"day"}]"#;
    assert_eq!(configure(&database, rules), "");
    let days = "r.table('days').map(day => [day('ts').toISO8601(), day('count')])";
    wait(&database, days, r#"[["2026-03-29T00:00:00+01:00",23],["2026-03-30T00:00:00+02:00",24]]"#);
    database.close().expect("closed");

    let database = Database::open(&options).expect("opens");
    assert_eq!(answer(&database, "r.table('m').config()('rollups')"), rules);
    // The second document is beyond the calendar.
    run(&database, "r.table('m').between(0, 23).delete()").expect("deleted");
    run(
        &database,
        "r.table('m').insert([{ts: r.time(2026, 3, 30, 'Z')}, {id: 99, ts: r.epochTime(1.7e12)}])",
    )
    .expect("inserted");
    wait(&database, "r.table('m').status()('rollups')('skipped')", "[1]");
    run(&database, "r.table('m').get(99).delete()").expect("deleted");
    wait(&database, days, r#"[["2026-03-30T00:00:00+02:00",25]]"#);
}
