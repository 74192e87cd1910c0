//! What readers and long statements see while others write to the same groups. The simulation has the failures.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use postgres::Client;
use postgres::error::SqlState;

use super::{Site, run};

const STEPS: i32 = 8;
const READS: usize = 40;

/// Repeats a write, with the numbers from 1 on, for as long as a check runs.
fn while_writing(mut write: impl FnMut(i32) + Send, check: impl FnOnce() + Send) {
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        scope.spawn(|| (1..).take_while(|_| !is_over.load(Ordering::Relaxed)).for_each(&mut write));
        let checked = scope.spawn(check).join();
        is_over.store(true, Ordering::Relaxed);
        checked.expect("the check passes");
    });
}

fn execute(client: &mut Client, statements: &str) {
    client.batch_execute(statements).expect(statements);
}

fn numbers(client: &mut Client, query: &str) -> Vec<i32> {
    client.query(query, &[]).expect(query).iter().map(|row| row.get(0)).collect()
}

/// One client stores 1, 2, 3 and so on in the rows by turns. At any moment, they have consecutive numbers.
fn queries_read_one_moment(site: &Site) {
    let mut writer = site.sql(0);
    let write = |number| {
        execute(&mut writer, &format!("UPDATE steps SET n = {number} WHERE id = {}", number % STEPS))
    };
    let by_key: Vec<_> = (0..STEPS).map(|id| format!("SELECT n FROM steps WHERE id = {id}")).collect();
    let check = |mut seen: Vec<i32>| {
        seen.sort_unstable();
        assert_eq!(seen, Vec::from_iter(seen[0]..seen[0] + STEPS));
    };

    while_writing(write, || {
        let mut reader = site.sql(1);
        for _ in 0..READS / 4 {
            check(numbers(&mut reader, "SELECT n FROM steps"));
            check(numbers(&mut reader, &by_key.join(" UNION ALL ")));

            execute(&mut reader, "BEGIN");
            check(numbers(&mut reader, &by_key.join(" UNION ALL ")));
            execute(&mut reader, "COMMIT");

            execute(&mut reader, "BEGIN ISOLATION LEVEL SERIALIZABLE");
            check(by_key.iter().flat_map(|query| numbers(&mut reader, query)).collect());
            execute(&mut reader, "COMMIT");
        }
    });
}

fn a_filter_on_an_index_sees_whole_transactions(site: &Site) {
    let mut writer = site.sql(0);
    execute(
        &mut writer,
        "CREATE TABLE workers (id int PRIMARY KEY, token int) WITH (partition = 'key', shards = 3, replicas = 3)",
    );
    execute(&mut writer, "INSERT INTO workers SELECT g, (g = 0)::int FROM generate_series(0, 2999) g");
    run(site.server(0), "r.table('workers').indexCreate('token').do(_ => r.table('workers').indexWait())");

    let pass_on = |turn: i32| {
        let statement = format!(
            "UPDATE workers SET token = 1 - token WHERE id IN ({}, {})",
            (turn - 1) % 3000,
            turn % 3000
        );
        execute(&mut writer, &statement);
    };
    while_writing(pass_on, || {
        for _ in 0..READS {
            assert_eq!(run(site.server(1), "r.table('workers').filter({token: 1}).count()"), 1);
        }
    });
}

fn a_long_statement_does_not_starve(site: &Site) {
    let write =
        |number| drop(run(site.server(1), &format!("r.table('steps').get(1).update({{n: {number}}})")));
    while_writing(write, || {
        let statement = "UPDATE steps SET n = n + 1 WHERE pg_sleep(0.3 + 0 * id)::text = ''";
        assert_eq!(site.sql(0).execute(statement, &[]).expect(statement), STEPS as u64);
    });
}

fn a_snapshot_sees_no_half_transfer_after_a_move(site: &Site) {
    let mut writer = site.sql(0);
    let mut reader = site.sql(1);
    execute(&mut writer, "CREATE TABLE savings (id int PRIMARY KEY, n int)");
    execute(&mut writer, "CREATE TABLE checking (id int PRIMARY KEY, n int)");
    execute(&mut writer, "INSERT INTO savings VALUES (1, 0); INSERT INTO checking VALUES (1, 100)");

    for change in
        ["SET (partition = 'key', shards = 3, replicas = 3)", "SET (shards = 1)", "RESET (partition)"]
    {
        execute(&mut reader, "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY");
        let saved = numbers(&mut reader, "SELECT n FROM savings")[0];

        execute(&mut writer, "UPDATE checking SET n = n - 30; UPDATE savings SET n = n + 30");
        execute(&mut writer, &format!("ALTER TABLE checking {change}"));
        run(site.server(0), "r.table('checking').wait()");

        match reader.query_one("SELECT n FROM checking", &[]) {
            Ok(row) => assert_eq!(saved + row.get::<_, i32>(0), 100, "{change}"),
            Err(error) => assert_eq!(error.code(), Some(&SqlState::T_R_SERIALIZATION_FAILURE), "{change}"),
        }
        execute(&mut reader, "ROLLBACK");
    }
}

/// The parts share a cluster, because starting one takes longer than most of them.
#[test]
#[ignore = "long run"]
fn readers_and_long_statements_are_isolated() {
    let _turn = crate::cluster_turn();
    let site = Site::start(3);
    let mut client = site.sql(0);
    execute(
        &mut client,
        "CREATE TABLE steps (id int PRIMARY KEY, n int) WITH (partition = 'key', shards = 3, replicas = 3)",
    );
    execute(
        &mut client,
        &format!("INSERT INTO steps SELECT g % {STEPS}, g - {STEPS} FROM generate_series(1, {STEPS}) g"),
    );

    queries_read_one_moment(&site);
    a_filter_on_an_index_sees_whole_transactions(&site);
    a_long_statement_does_not_starve(&site);
    a_snapshot_sees_no_half_transfer_after_a_move(&site);
}
