//! Unique values across partitions, and migrations within transactions.

use std::thread;

use serde_json::json;

use super::{Site, refusal, run};
use crate::reql::{Ask, connect};

const UNIQUE_VIOLATION: &str = "23505";

fn state_of(client: &mut postgres::Client, statement: &str) -> String {
    let error = client.batch_execute(statement).expect_err(statement);
    error.code().unwrap_or_else(|| panic!("{statement}: {error:?}")).code().to_owned()
}

fn count(client: &mut postgres::Client, query: &str) -> i64 {
    client.query_one(query, &[]).expect(query).get(0)
}

fn check_migrations(site: &Site) {
    let mut client = site.sql(1);
    client
        .batch_execute(
            "BEGIN;
             CREATE TABLE people (id int PRIMARY KEY, email text UNIQUE, name text) WITH (partition = 'key', shards = 3, replicas = 3);
             INSERT INTO people SELECT g, 'p' || g, 'name' || g % 10 FROM generate_series(1, 30) g;
             COMMIT",
        )
        .expect("the first migration");
    run(site.server(1), "r.table('people').wait()");
    assert_eq!(state_of(&mut client, "INSERT INTO people VALUES (99, 'p7', NULL)"), UNIQUE_VIOLATION);

    // The equal names are in different groups.
    assert_eq!(
        state_of(&mut client, "BEGIN; ALTER TABLE people ADD age int; CREATE UNIQUE INDEX ON people (name)"),
        UNIQUE_VIOLATION
    );
    client.batch_execute("ROLLBACK").expect("it ends");
    assert_eq!(state_of(&mut client, "SELECT age FROM people"), "42703");

    client
        .batch_execute(
            "BEGIN;
             ALTER TABLE people ADD code int NOT NULL DEFAULT 0;
             UPDATE people SET code = id;
             CREATE UNIQUE INDEX people_code ON people (code);
             ALTER TABLE people RENAME email TO address;
             COMMENT ON TABLE people IS 'migrated';
             COMMIT",
        )
        .expect("the second migration");
    let mut other = site.sql(2);
    assert_eq!(count(&mut other, "SELECT count(*) FROM people WHERE code = 7 AND address = 'p7'"), 1);
    assert_eq!(state_of(&mut other, "UPDATE people SET code = 7 WHERE id = 8"), UNIQUE_VIOLATION);
    assert_eq!(state_of(&mut other, "UPDATE people SET address = 'p7' WHERE id = 8"), UNIQUE_VIOLATION);
    assert_eq!(run(site.server(2), "r.table('people').config()('shards').count()"), 3);

    client
        .batch_execute("CREATE MATERIALIZED VIEW names AS SELECT name, count(*) FROM people GROUP BY name")
        .expect("a view");
    client
        .batch_execute("DELETE FROM people WHERE name = 'name1'; REFRESH MATERIALIZED VIEW names")
        .expect("refreshed");
    assert_eq!(count(&mut other, "SELECT count(*) FROM names"), 9);
}

/// The copy of a table gets its groups within the transaction, so a snapshot that was read before cannot show it.
fn check_serializable_rewrite(site: &Site) {
    let mut client = site.sql(1);
    let begin = "BEGIN ISOLATION LEVEL SERIALIZABLE";
    let rewrite = "ALTER TABLE people ALTER code TYPE bigint USING code + 100";
    assert_eq!(state_of(&mut client, &format!("{begin}; SELECT count(*) FROM people; {rewrite}")), "0A000");
    client.batch_execute("ROLLBACK").expect("it ends");

    let migration = format!("{begin}; {rewrite}; UPDATE people SET code = 0 WHERE code = 107; COMMIT");
    client.batch_execute(&migration).expect("the third migration");
    assert_eq!(count(&mut client, "SELECT code FROM people WHERE id = 7"), 0);
}

/// Each transaction first reads the parent for its foreign key, and then waits for the lock on that row.
fn check_counter_of_children(site: &Site) {
    let table = "CREATE TABLE visits (id serial PRIMARY KEY, person int REFERENCES people) WITH (partition = 'key', shards = 3, replicas = 3)";
    site.sql(1).batch_execute(table).expect("a table");
    // A change of a unique column would wait for the others' foreign keys, which is a deadlock in PostgreSQL, too.
    site.sql(1).batch_execute("ALTER TABLE people ADD visits int NOT NULL DEFAULT 0").expect("a column");
    thread::scope(|scope| {
        for number in 0..3 {
            let mut client = site.sql(number);
            scope.spawn(move || {
                let visit = [
                    "BEGIN",
                    "INSERT INTO visits (person) VALUES (30)",
                    "UPDATE people SET visits = visits + 1 WHERE id = 30",
                    "COMMIT",
                ];
                for statement in visit.repeat(10) {
                    client.batch_execute(statement).expect(statement);
                }
            });
        }
    });
    assert_eq!(run(site.server(0), "r.table('people').get(30)('visits')"), 30);
}

/// Writers at all servers race for the same values, while the table moves and the leader fails.
fn check_racing_writers(site: &mut Site) {
    const VALUES: usize = 120;

    site.sql(1).batch_execute("CREATE TABLE seats (id text PRIMARY KEY, seat int UNIQUE) WITH (partition = 'key', shards = 3, replicas = 3)").expect("a table");
    let leader = site.cluster.leader().expect("a leader");
    let doomed = site.cluster.members[leader].server.take().expect("it runs");
    let survivors: Vec<_> =
        (0..3).filter(|number| *number != leader).map(|number| site.server(number)).collect();

    let take_seats = |writer: usize| {
        let mut connection = connect(survivors[writer % 2]);
        for seat in 0..VALUES {
            let insert = format!("r.table('seats').insert({{id: '{writer}-{seat}', seat: {seat}}})");
            while connection.ask(&insert).is_err() {}
        }
    };
    let wait_for_seats = |wanted: usize| {
        let query = format!("r.table('seats').count().ge({wanted})");
        crate::reql::eventually(|| {
            (connect(survivors[0]).ask(&query).ok() == Some(json!(true))).then_some(()).ok_or(query.clone())
        });
    };
    thread::scope(|scope| {
        for writer in 0..4 {
            scope.spawn(move || take_seats(writer));
        }
        wait_for_seats(VALUES / 8);
        run(survivors[0], "r.table('seats').reconfigure({shards: 2, replicas: 3})");
        wait_for_seats(VALUES / 2);
        doomed.kill().expect("killed");
    });

    let seats =
        crate::reql::ask(&mut connect(survivors[0]), "r.table('seats')('seat').orderBy(seat => seat)");
    assert_eq!(seats, json!((0..VALUES).collect::<Vec<_>>()));
    assert!(refusal(survivors[1], "r.table('seats').insert({id: 'late', seat: 5})").contains("nique"));
}

#[test]
#[ignore = "long run"]
fn unique_values_hold_through_migrations_moves_and_failovers() {
    let _turn = crate::cluster_turn();
    let mut site = Site::start(3);
    check_migrations(&site);
    check_serializable_rewrite(&site);
    check_counter_of_children(&site);
    check_racing_writers(&mut site);
}
