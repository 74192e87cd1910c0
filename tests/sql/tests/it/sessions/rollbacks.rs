//! Definitions and `TRUNCATE` within transactions.

use photondb_sql::PhotonDb;
use postgres::Client;

use super::{assert_fails, reql, run};

const TABLES: &str =
    "CREATE TABLE t (id serial PRIMARY KEY, n int, word text); CREATE INDEX by_word ON t (word);
    CREATE TABLE u (id int PRIMARY KEY, n int);
    INSERT INTO t (n) VALUES (1), (2); INSERT INTO u VALUES (1, 1), (2, 1)";
const ROWS: &str = "SELECT id, n FROM t ORDER BY id";

fn start() -> (PhotonDb, Client) {
    let database = PhotonDb::start();
    let mut client = database.connect();
    run(&mut client, TABLES);
    (database, client)
}

#[test]
fn a_failed_definition_commits_nothing() {
    let (_database, mut client) = start();
    for (statement, state) in [
        ("ALTER TABLE absent ADD x int", "42P01"),
        ("CREATE TABLE t (id int)", "42P07"),
        ("CREATE UNIQUE INDEX ON u (n)", "23505"),
        ("CREATE UNIQUE INDEX ON t (n)", "23505"),
        ("ALTER TABLE t ADD CHECK (id < 9)", "23514"),
        ("ALTER TABLE t ALTER word SET NOT NULL", "23502"),
        ("ALTER TABLE t ALTER word TYPE int USING word::int", "22P02"),
        ("ALTER TABLE u ADD FOREIGN KEY (n) REFERENCES t", "23503"),
        ("ALTER TABLE u ADD other int DEFAULT 1 REFERENCES t", "23503"),
        ("CREATE TABLE v AS SELECT 1 / (id - 9) AS x FROM t", "22012"),
        ("SET LOCAL statement_timeout = 50; CREATE TABLE v AS SELECT pg_sleep(600)::text", "57014"),
        ("GRANT SELECT ON t TO nobody", "42704"),
        ("CREATE USER admin", "42710"),
        ("DROP STORAGE absent", "25001"),
        ("BACKUP DATABASE absent TO 'copy'", "25001"),
    ] {
        run(
            &mut client,
            "BEGIN; DELETE FROM t WHERE id = 1; INSERT INTO t VALUES (9, 2, 'nine'); SAVEPOINT a",
        );
        assert_fails(&mut client, statement, state);
        assert_eq!(run(&mut client, &format!("ROLLBACK TO a; {ROWS}")), "2 2 9 2", "{statement}");
        assert_eq!(run(&mut client, &format!("ROLLBACK; {ROWS}")), "1 1 2 2", "{statement}");
    }
    assert_fails(&mut client, "DELETE FROM t; DROP TABLE absent", "42P01");
    assert_eq!(run(&mut client, ROWS), "1 1 2 2");
}

#[test]
fn definitions_without_effect_and_temporary_tables_commit_nothing() {
    let (_database, mut client) = start();
    run(&mut client, "CREATE USER ann; GRANT SELECT ON t TO ann");
    for statement in [
        "CREATE TABLE IF NOT EXISTS t (id int)",
        "CREATE INDEX IF NOT EXISTS by_word ON t (word)",
        "ALTER TABLE t ADD COLUMN IF NOT EXISTS n int, DROP CONSTRAINT IF EXISTS absent",
        "DROP TABLE IF EXISTS absent; DROP USER IF EXISTS absent",
        "CREATE SCHEMA IF NOT EXISTS test; CREATE EXTENSION vector",
        "GRANT SELECT ON t TO ann",
        "REVOKE ALL ON u FROM ann; REVOKE CREATE ON SCHEMA test FROM ann",
        "CREATE TEMP TABLE a (x int); CREATE INDEX ON a (x); INSERT INTO a VALUES (1)",
    ] {
        let script = format!("BEGIN; DELETE FROM t; {statement}; TABLE t; ROLLBACK; {ROWS}");
        assert_eq!(run(&mut client, &script), "1 1 2 2", "{statement}");
    }
    let hiding = "BEGIN; UPDATE t SET n = n + 1; CREATE TEMP TABLE t AS SELECT id, n * 10 AS n FROM t";
    assert_eq!(run(&mut client, &format!("{hiding}; {ROWS}")), "1 20 2 30");
    assert_eq!(run(&mut client, &format!("COMMIT; DROP TABLE t; {ROWS}")), "1 2 2 3");
}

#[test]
fn a_definition_sees_the_rows_of_its_transaction() {
    let (database, mut client) = start();

    run(&mut client, "BEGIN; UPDATE u SET n = 7 WHERE id = 2; CREATE UNIQUE INDEX ON u (n)");
    run(&mut client, "INSERT INTO t VALUES (7, 7); ALTER TABLE u ADD FOREIGN KEY (n) REFERENCES t");
    run(&mut client, "UPDATE t SET word = n; ALTER TABLE t ALTER word SET NOT NULL");
    run(&mut client, "UPDATE t SET n = 0 WHERE id = 1");
    assert_fails(&mut database.connect(), "SET lock_timeout = 20; INSERT INTO t VALUES (8, 8, '8')", "55P03");
    run(&mut client, "ALTER TABLE t ALTER word TYPE int USING word::int + n; COMMIT");
    assert_eq!(run(&mut client, "SELECT word FROM t ORDER BY id"), "1 4 14");
    assert_fails(&mut client, "INSERT INTO u VALUES (3, 7)", "23505");
    let id = || reql(&database.server, "r.table('u').config()('id')");
    let before = id();
    run(&mut client, "BEGIN; INSERT INTO u VALUES (3, 2); CREATE UNIQUE INDEX ON u (n, id); COMMIT");
    assert_eq!(id(), before, "an index does not replace its table");
}

#[test]
fn truncate_rolls_back_with_identities_hooks_and_cycles() {
    let (database, mut client) = start();
    run(
        &mut client,
        "ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES u; ALTER TABLE u ADD FOREIGN KEY (n) REFERENCES t",
    );
    reql(&database.server, "r.table('u').setWriteHook((context, old, row) => r.error('closed'))");
    let restart = "TRUNCATE t RESTART IDENTITY CASCADE";
    let insert = "INSERT INTO t DEFAULT VALUES RETURNING id";
    assert_eq!(
        run(&mut client, &format!("BEGIN; {restart}; TABLE u; {insert}; SELECT nextval('t_id_seq')")),
        "1 2"
    );
    assert_eq!(run(&mut client, &format!("ROLLBACK; {ROWS}; {insert}")), "1 1 2 2 3");
    let undone =
        format!("BEGIN; {insert}; SAVEPOINT a; {restart}; {insert}; ROLLBACK TO a; {insert}; COMMIT");
    assert_eq!(run(&mut client, &undone), "4 1 5");
    assert_fails(&mut client, "TRUNCATE t, u; SELECT 1 / 0", "22012");

    assert_eq!(run(&mut client, &format!("BEGIN; {restart}; {insert}")), "1");
    assert_eq!(run(&mut database.connect(), "SELECT nextval('t_id_seq'), count(*) FROM t"), "6 5");
    assert_eq!(run(&mut client, &format!("COMMIT; {insert}; {ROWS}")), "2 1 NULL 2 NULL");
}

#[test]
fn truncate_rolls_back_however_large_its_table_is() {
    let (_database, mut client) = start();
    run(&mut client, "CREATE TABLE large AS SELECT repeat('x', 10000) FROM generate_series(1, 500)");
    run(&mut client, "SET photondb.memory_limit = '1MB'");
    assert_fails(&mut client, "INSERT INTO large VALUES ('y'); TRUNCATE large; SELECT 1 / 0", "22012");
    assert_eq!(
        run(&mut client, "BEGIN; TRUNCATE large; TABLE large; ROLLBACK; SELECT count(*) FROM large"),
        "500"
    );
    assert_eq!(run(&mut client, "BEGIN; TRUNCATE large; COMMIT; TABLE large"), "");
}

#[test]
fn administration_does_not_split_a_block_of_do() {
    let (_database, mut client) = start();
    assert_fails(&mut client, "DO $$ BEGIN DELETE FROM t; EXECUTE 'FLUSH ALL'; END $$", "25001");
    assert_eq!(run(&mut client, ROWS), "1 1 2 2");

    // Between the statements of a text, it commits. A later error says so.
    let error =
        client.batch_execute("DELETE FROM t WHERE id = 1; FLUSH ALL; SELECT 1 / 0").expect_err("it fails");
    let detail = error.as_db_error().and_then(|error| error.detail()).unwrap_or_default();
    assert!(detail.contains("has been committed"), "{error:?}");
    assert_eq!(run(&mut client, ROWS), "2 2");
}

#[test]
fn refresh_belongs_to_its_transaction() {
    let (database, mut client) = start();
    let other = &mut database.connect();
    for query in [
        "WITH (live = true) AS SELECT n, count(*) FROM u GROUP BY n",
        "AS SELECT DISTINCT n, count(*) OVER () FROM u",
    ] {
        run(&mut client, &format!("CREATE MATERIALIZED VIEW m {query}"));
        let refresh =
            "BEGIN; UPDATE t SET n = n + 1; DELETE FROM u WHERE id = 2; REFRESH MATERIALIZED VIEW m; TABLE m";
        assert_eq!(run(&mut client, refresh), "1 1", "{query}");
        assert_eq!(run(other, "TABLE m"), "1 2");
        assert_eq!(run(&mut client, "ROLLBACK; TABLE m; SELECT count(*) FROM u"), "1 2 2");
        run(&mut client, refresh);
        run(other, "INSERT INTO t VALUES (9, 9); DELETE FROM t WHERE id = 9");
        assert_eq!(run(&mut client, &format!("COMMIT; TABLE m; UPDATE t SET n = id; {ROWS}")), "1 1 1 1 2 2");
        run(&mut client, "DROP MATERIALIZED VIEW m; INSERT INTO u VALUES (2, 1)");
    }
}

#[test]
fn a_failed_or_large_refresh_commits_nothing() {
    let (_database, mut client) = start();
    run(
        &mut client,
        "CREATE MATERIALIZED VIEW m AS SELECT i, repeat('x', 1000) FROM t, generate_series(2, n) i",
    );
    run(&mut client, "CREATE UNIQUE INDEX ON m (i); SET photondb.memory_limit = '4MB'");
    let refresh =
        |update| format!("BEGIN; UPDATE t SET {update}; REFRESH MATERIALIZED VIEW m; SELECT count(*) FROM m");
    let rollback = format!("ROLLBACK; {ROWS}; SELECT i FROM m");
    assert_fails(&mut client, &refresh("n = 2"), "23505");
    assert_eq!(run(&mut client, &rollback), "1 1 2 2 2");
    // These rows exceed the memory of the transaction.
    assert_eq!(run(&mut client, &refresh("n = 5000 WHERE id = 2")), "4999");
    assert_eq!(run(&mut client, &rollback), "1 1 2 2 2");
}
