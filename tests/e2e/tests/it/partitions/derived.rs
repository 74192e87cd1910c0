//! Live views and rollups of partitioned tables, compared with queries of their sources.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use photondb_test_support::Server;
use serde_json::json;

use super::{Site, run};
use crate::reql::{Ask, ask, connect};

const ORDER: &str = "({id: id, customer: id.mod(7), amount: id.mod(13), at: r.epochTime(id.mul(10))})";
const SETTINGS: &str = r#"{
    views: [
        {into: 'totals', query: 'r.table("orders").group("customer").sum("amount")'},
        {into: 'joined', query: 'r.table("orders").eqJoin("customer", r.table("t")).map(it => ({amount: it("left")("amount"), n: it("right")("n")}))'},
        {into: 'by_index', query: 'r.table("orders").eqJoin("customer", r.table("t"), {index: "tag"}).count()'}
    ],
    rollups: [{into: 'hours', time: 'at', every: 3600, fields: ['amount']}]
}"#;

fn check(server: &Server) {
    let mut connection = connect(server);
    for table in ["totals", "joined", "by_index", "hours"] {
        ask(&mut connection, &format!("r.table('{table}').sync()"));
    }
    let pairs = "r.table('orders').eqJoin('customer', r.table('t'))";
    for (derived, direct) in [
        (
            "r.table('totals').orderBy('id')('reduction')".to_owned(),
            "r.table('orders').group('customer').sum('amount').ungroup()('reduction')".to_owned(),
        ),
        (
            "r.table('joined').sum(it => it('amount').mul(it('n')))".to_owned(),
            format!("{pairs}.sum(it => it('left')('amount').mul(it('right')('n')))"),
        ),
        (
            "r.table('by_index')(0)('reduction')".to_owned(),
            "r.table('orders').eqJoin('customer', r.table('t'), {index: 'tag'}).count()".to_owned(),
        ),
        (
            "[r.table('hours').sum('count'), r.table('hours').sum(it => it('amount')('sum'))]".to_owned(),
            "[r.table('orders').count(), r.table('orders').sum('amount')]".to_owned(),
        ),
    ] {
        assert_eq!(ask(&mut connection, &derived), ask(&mut connection, &direct), "{derived}");
    }
    assert_eq!(ask(&mut connection, "r.table('orders').status()('rollups')(0)('skipped')"), 0);
}

/// Inserts, changes and deletes rows of both tables at a server during some work. Writes may fail while servers do.
fn under_writes(server: &Server, work: impl FnOnce()) {
    let is_over = AtomicBool::new(false);
    let mut connection = connect(server);
    thread::scope(|scope| {
        scope.spawn(|| {
            for step in (0..).take_while(|_| !is_over.load(Ordering::Relaxed)) {
                let id = step * 37 % 1500;
                let write = match step % 4 {
                    0 => format!(
                        "r.table('orders').insert(r.expr({id}).do(id => {ORDER}), {{conflict: 'replace'}})"
                    ),
                    1 => format!(
                        "r.table('orders').get({id}).update({{amount: {step}, at: r.epochTime({step})}})"
                    ),
                    2 => format!("r.table('orders').get({id}).delete()"),
                    _ => format!("r.table('t').get({}).update({{n: {step}, tag: {}}})", step % 9, step % 5),
                };
                drop(connection.ask(&write));
            }
        });
        let outcome = std::panic::catch_unwind(std::panic::AssertUnwindSafe(work));
        is_over.store(true, Ordering::Relaxed);
        outcome.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
    });
}

fn start() -> Site {
    let site = Site::start(3);
    let server = site.server(1);
    run(server, "r.table('t').indexCreate('tag').do(_ => r.table('t').indexWait())");
    run(server, "r.tableCreate('orders', {shards: 3})");
    run(server, &format!("r.table('orders').insert(r.range(1200).map(id => {ORDER}))"));
    under_writes(site.server(2), || {
        run(server, &format!("r.table('orders').config().update({SETTINGS})"));
        run(server, "r.table('joined').sync()");
    });
    assert_eq!(run(server, "r.table('orders').config()('partition')"), json!("key"));
    site
}

#[test]
#[ignore = "needs a cluster"]
fn views_and_rollups_begin_under_writes() {
    let _turn = crate::cluster_turn();
    let site = start();
    check(site.server(0));

    let mut client = site.sql(2);
    for statement in [
        "CREATE TABLE sales (id int PRIMARY KEY, amount int) WITH (shards = 3)",
        "CREATE MATERIALIZED VIEW revenue WITH (live = true) AS SELECT amount > 5 AS large, count(*) AS sales FROM sales GROUP BY 1",
        "INSERT INTO sales SELECT n, n FROM generate_series(1, 20) n",
        "REFRESH MATERIALIZED VIEW revenue",
    ] {
        client.batch_execute(statement).expect(statement);
    }
    assert_eq!(
        client.query_one("SELECT sales FROM revenue WHERE large", &[]).expect("a row").get::<_, i64>(0),
        15
    );
}

#[test]
#[ignore = "long run"]
fn views_and_rollups_follow_moves_failovers_and_restores() {
    let _turn = crate::cluster_turn();
    let mut site = start();
    let backup = |site: &Site| {
        crate::reql::photondb(site.folder.path(), site.server(1), &["backup", "--into", "restored-backup"])
    };
    for options in
        ["shards: 2, replicas: 3", "shards: 1, replicas: 1, partition: null", "shards: 3, replicas: 3"]
    {
        under_writes(site.server(2), || {
            run(site.server(1), &format!("r.table('orders').reconfigure({{{options}}})"));
            ask(&mut connect(site.server(1)), "r.table('orders').wait()");
        });
        check(site.server(0));
    }

    under_writes(site.server(2), || drop(backup(&site)));
    let mut first = site.cluster.members[0].server.take();
    under_writes(site.server(2), || {
        first.take().expect("it runs").kill().expect("killed");
        ask(&mut connect(site.server(1)), "r.table('totals').sync()");
    });
    check(site.server(1));

    // This backup is an increment.
    let restored = site.restored("restored");
    check(&restored);
    run(&restored, "r.table('orders').between(0, 500).delete()");
    check(&restored);
}
