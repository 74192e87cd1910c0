//! Loading tables: with ascending keys, which a transaction does not look up, and with disabled triggers.

use super::{check, reql, start_with};

#[test]
fn loads_find_taken_keys_and_see_their_own_rows() {
    let database = start_with(&[]);
    check(
        &mut database.connect(),
        "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE INDEX ON t (n)
        BEGIN
        INSERT INTO t SELECT n, n % 7 FROM generate_series(1, 1200) n => count 1200
        SAVEPOINT s
        INSERT INTO t SELECT generate_series(1200, 1400) => error 23505
        ROLLBACK TO s
        INSERT INTO t VALUES (1350)
        INSERT INTO t SELECT generate_series(1201, 1400) => error 23505
        ROLLBACK TO s
        INSERT INTO t SELECT generate_series(1201, 1400) => count 200
        SELECT count(*) FROM t WHERE n = 3 => 172
        UPDATE t SET n = 9 WHERE id > 1300 => count 100
        COMMIT
        INSERT INTO t SELECT generate_series(1400, 1500) => error 23505
        INSERT INTO t VALUES (1450); INSERT INTO t SELECT generate_series(1401, 1500) => error 23505
        SELECT count(*), count(n) FROM t => 1400,1300
        CREATE TABLE u (id int PRIMARY KEY, n int UNIQUE)
        INSERT INTO u SELECT n, n % 1000 FROM generate_series(1, 1001) n => error 23505
        CREATE TABLE keyless (n int)
        INSERT INTO keyless SELECT generate_series(1, 5000)
        SELECT count(DISTINCT n) FROM keyless => 5000",
    );
}

#[test]
fn a_load_conflicts_only_with_a_writer_of_its_own_keys() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(client, "CREATE TABLE t (id int PRIMARY KEY)");

    // An empty table is guarded by a range, and another one by each key.
    for (earlier_rows, rival, outcome) in
        [(0, 100, "error"), (0, 101, "count 0"), (1, 100, "error"), (1, 101, "count 0")]
    {
        check(client, &format!("DELETE FROM t; INSERT INTO t SELECT generate_series(1, {earlier_rows})"));
        check(client, "BEGIN; INSERT INTO t SELECT generate_series(2, 400, 2)");
        reql(&database.server, &format!("r.table('t').insert({{id: {rival}}})"));
        check(client, &format!("COMMIT => {outcome}"));

        let count = earlier_rows + if outcome == "error" { 1 } else { 201 };
        check(client, &format!("SELECT count(*) FROM t => {count}"));
    }
}

#[test]
fn disabled_triggers_leave_children_alone() {
    let database = start_with(&[]);
    let client = &mut database.connect();
    check(
        client,
        "CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1), (2)
        CREATE TABLE child (a int REFERENCES parent ON DELETE CASCADE ON UPDATE CASCADE, b int REFERENCES parent ON DELETE SET NULL)
        CREATE TABLE strict (id int REFERENCES parent ON DELETE RESTRICT DEFERRABLE)
        INSERT INTO child VALUES (1, 2); INSERT INTO strict VALUES (2)",
    );
    for (off, on) in [
        ("SET session_replication_role = replica", "RESET session_replication_role"),
        ("SET session_replication_role = replica; SET photondb.atomic = off", "RESET ALL"),
        (
            "ALTER TABLE parent DISABLE TRIGGER ALL; ALTER TABLE child ENABLE TRIGGER ALL",
            "ALTER TABLE parent ENABLE TRIGGER ALL",
        ),
    ] {
        check(client, off);
        check(
            client,
            "BEGIN; DELETE FROM parent; INSERT INTO parent VALUES (1), (2); COMMIT
            BEGIN; UPDATE parent SET id = 3 WHERE id = 1; INSERT INTO parent VALUES (1); DELETE FROM parent WHERE id = 3; COMMIT
            DELETE FROM parent WHERE id = 1 => error 23503
            SELECT * FROM child => 1,2",
        );
        check(client, on);
    }

    // The trigger that cascades is one of the parent.
    check(
        client,
        "ALTER TABLE child DISABLE TRIGGER ALL
        DELETE FROM parent WHERE id = 1 => count 1
        SELECT count(*) FROM child => 0",
    );
}
