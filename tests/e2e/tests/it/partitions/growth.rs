//! Partitioned tables that get large, numerous or empty again.

use std::io::Write;

use serde_json::json;

use super::feeds::{Feed, check_steps};
use super::{Site, run};
use crate::reql::{Ask, PATIENCE, connect, eventually, photondb, term_of};

const KEYS: usize = 8;

#[test]
#[ignore = "long run"]
fn a_table_splits_by_itself_under_a_feed_a_change_log_and_a_cursor() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    let server = site.server(1);
    run(server, "r.tableCreate('grown', {partition: 'key'})");
    run(server, "r.table('grown').config().update({change_log: {}})");
    run(
        server,
        &format!(
            "r.table('grown').insert(r.range(6000).map(id => ({{id: id, n: 0, text: '{}'}})))",
            "x".repeat(1000)
        ),
    );

    let mut feed = Feed::open(site.server(0), "r.table('grown').changes()");
    let mut logged = Feed::open(site.server(2), "r.table('grown').changes({includeInitial: {since: 'now'}})");
    let mut reader = connect(site.server(2));
    let scan = term_of("r.table('grown').orderBy({index: 'id'}).pluck('id', 'text')");
    let cursor = reader.send(&format!("[1,{scan},{{}}]")).expect("sent");
    let mut rows = reader.receive(cursor, PATIENCE).expect("a batch").rows;

    run(server, "r.db('rethinkdb').table('cluster_config').get('sharding').update({split_above_mb: 1})");
    let mut steps = 0;
    eventually(|| {
        run(
            server,
            &format!(
                "r.table('grown').getAll(r.args(r.range({KEYS}).coerceTo('array'))).update(row => ({{n: row('n').add(1)}}))"
            ),
        );
        steps += 1;
        let status = run(
            server,
            "r.table('grown').status().do(it => [it('shards').count(), it('status')('all_replicas_ready')])",
        );
        if status == json!([8, true]) { Ok(()) } else { Err(status.to_string()) }
    });
    check_steps(&feed.take(steps * KEYS), KEYS, 1);
    check_steps(&logged.take(steps * KEYS), KEYS, 1);
    assert_eq!(run(site.server(0), "r.table('grown').sum('n')"), steps * KEYS);

    assert!(rows.len() < 6000);
    while rows.len() < 6000 {
        reader.send_continue(cursor).expect("sent");
        let response = reader.receive(cursor, PATIENCE).expect("a batch");
        assert!(!response.is_error(), "{}", response.message());
        rows.extend(response.rows);
    }
    assert!(rows.iter().enumerate().all(|(id, row)| row["id"] == id));
}

#[test]
#[ignore = "long run"]
fn a_large_copy_is_atomic_and_its_space_returns() {
    const ROWS: i64 = 15_000;
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    let mut client = site.sql(1);
    client
        .batch_execute("CREATE TABLE big (id int PRIMARY KEY, body text) WITH (shards = 3)")
        .expect("a table");
    let count = |client: &mut postgres::Client| -> i64 {
        client.query_one("SELECT count(*) FROM big", &[]).expect("a count").get(0)
    };

    // This is more than a transaction can hold.
    let body = "x".repeat(10_000);
    for (end, kept) in [("ROLLBACK", 0), ("COMMIT", ROWS)] {
        client.batch_execute("BEGIN").expect("it begins");
        let mut copy = client.copy_in("COPY big FROM STDIN").expect("it begins");
        (0..ROWS).for_each(|id| writeln!(copy, "{id}\t{body}").expect("a row"));
        copy.finish().expect("it loads");
        assert_eq!([count(&mut client), count(&mut site.sql(2))], [ROWS, 0]);
        client.batch_execute(end).expect(end);
        assert_eq!(count(&mut site.sql(2)), kept);
    }
    let tables =
        "r.db('rethinkdb').table('groups').map(group => group('tables').orderBy(name => name)).distinct()";
    assert_eq!(run(site.server(0), tables), json!([["big", "t"]]));

    client.batch_execute("DROP TABLE big").expect("dropped");
    eventually(|| {
        let report = photondb(site.folder.path(), site.server(2), &["admin", "compact", "-o", "json"]);
        let report: serde_json::Value = serde_json::from_str(&report).expect("JSON");
        let bytes = report["data_bytes_after"].as_u64().expect("a size");
        if bytes < 40 << 20 { Ok(()) } else { Err(report.to_string()) }
    });
}

#[test]
#[ignore = "long run"]
fn a_table_with_more_shards_than_groups_answers_as_rethinkdb_does() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    let mut connection = connect(site.server(1));
    let mut ask = |query: &str| connection.ask(query).expect(query);
    ask("r.tableCreate('wide', {shards: 64})");
    ask("r.table('wide').insert(r.range(640).map(id => ({id: id})))");

    let counts = "r.expr([r.table('wide').config()('shards'), r.table('wide').status()('shards'), r.table('wide').info()('doc_count_estimates')]).map(it => it.count())";
    assert_eq!(ask(counts), json!([64, 64, 64]));
    assert_eq!(ask("r.table('wide').config().replace(row => row.without('partition'))('errors')"), 0);
    assert_eq!(ask("r.table('wide').reconfigure({shards: 50, replicas: 2})('reconfigured')"), 1);
    ask("r.table('wide').wait()");
    assert_eq!(ask(counts), json!([50, 50, 50]));
    assert_eq!(ask("r.table('wide').rebalance()('rebalanced')"), 1);
    assert_eq!(ask("r.db('rethinkdb').table('groups').count()"), 3);
    assert_eq!(
        run(
            &site.restored("restored"),
            "[r.table('wide').config()('shards').count(), r.table('wide').count()]"
        ),
        json!([50, 640])
    );
}
