//! Restoring a backup into a running cluster.

use serde_json::json;

use super::{Site, run};
use crate::reql::photondb;

#[test]
#[ignore = "needs a cluster"]
fn a_backup_with_increments_is_restored_into_a_cluster() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    let server = site.server(1);
    let command = |words: &[&str]| photondb(site.folder.path(), server, words);
    let sorted = "orderBy('id').coerceTo('array')";
    let by_index = "r.table('renamed').between(r.minval, r.maxval, {index: 'n'})";
    let all = &format!("[{by_index}.{sorted}, r.table('plain').{sorted}, r.table('typed').{sorted}]");

    run(server, "r.table('t').indexCreate('n')");
    run(server, "r.tableCreate('plain').do(_ => r.table('plain').insert({id: 1}))");
    let mut client = site.sql(1);
    for statement in [
        "CREATE TABLE typed (id serial PRIMARY KEY, price numeric UNIQUE, at timestamptz) WITH (shards = 3)",
        "INSERT INTO typed (price, at) SELECT n + 0.10, '2026-01-31 12:00:00.000123Z' FROM generate_series(1, 20) n",
    ] {
        client.batch_execute(statement).expect(statement);
    }
    command(&["backup", "--into", "backups"]);

    for change in [
        "r.table('t').between(10, 50).delete()",
        "r.table('t').between(40, 90).update({n: 77})",
        "r.table('t').insert([{id: 20, n: 1}, {id: 1000, n: 2}])",
        "r.table('t').config().update({name: 'renamed'})",
        "r.table('typed').get(3).delete()",
    ] {
        run(server, change);
    }
    command(&["backup", "--into", "backups"]);
    let saved = run(server, all);

    run(server, "r.dbDrop('test')");
    let report = command(&["restore", "backups"]);
    assert!(report.contains("3 tables with 282 documents"), "{report}");
    assert_eq!(run(site.server(2), all), saved);
    assert_eq!(
        run(server, "r.db('rethinkdb').table('groups').concatMap(group => group('tables')).distinct()"),
        json!(["renamed", "typed"])
    );

    let row = site.sql(2).query_one("INSERT INTO typed (price) VALUES (0) RETURNING id", &[]).expect("a row");
    assert!(row.get::<_, i32>(0) > 20);
    assert!(site.sql(2).batch_execute("INSERT INTO typed (price) VALUES (1.1)").is_err());
}
