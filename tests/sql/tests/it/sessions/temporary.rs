//! Temporary tables within transactions.

use photondb_sql::PhotonDb;
use postgres::Client;

use super::{CONFLICT, assert_fails, reql, run, wait_until};

const ROWS: &str = "SELECT * FROM k ORDER BY id";
const NAMES: &str =
    "SELECT relname FROM pg_class WHERE relpersistence = 't' AND relkind IN ('r', 'v') ORDER BY 1";

fn start() -> (PhotonDb, Client) {
    let database = PhotonDb::start();
    let mut client = database.connect();
    run(&mut client, "CREATE TABLE k (id int PRIMARY KEY, n int); INSERT INTO k VALUES (1, 1)");
    (database, client)
}

#[test]
fn staging_commits_nothing_and_survives_the_commits_of_others() {
    let (database, mut client) = start();
    let other = &mut database.connect();
    run(other, "CREATE USER ann");
    for (change, end) in [
        ("CREATE INDEX ON s (n)", "DROP TABLE s"),
        ("ALTER TABLE s ADD PRIMARY KEY (id), ADD CHECK (n > 0)", "DISCARD TEMP"),
        ("ALTER TABLE s RENAME n TO m; ALTER TABLE s ALTER m TYPE bigint", "TRUNCATE s; DROP TABLE s"),
        ("ALTER TABLE s RENAME TO r; CREATE TEMP VIEW s AS SELECT * FROM r", "DROP TABLE r CASCADE"),
        ("GRANT SELECT ON s TO ann; CREATE UNIQUE INDEX i ON s (n); DROP INDEX i", "DROP TABLE s"),
    ] {
        let script = format!(
            "BEGIN; UPDATE k SET n = n + 1; CREATE TEMP TABLE s (id int, n int); INSERT INTO s VALUES (2, 7);
            {change}; INSERT INTO k SELECT * FROM s; {end}"
        );
        assert_eq!(run(&mut client, &format!("{script}; ROLLBACK; {ROWS}; {NAMES}")), "1 1", "{change}");
        run(&mut client, &script);
        run(other, "INSERT INTO k VALUES (3, 3)");
        assert_eq!(run(&mut client, &format!("COMMIT; {ROWS}; {NAMES}")), "1 2 2 7 3 3", "{change}");
        run(other, "DELETE FROM k; INSERT INTO k VALUES (1, 1)");
    }
    let tables = "r.db('rethinkdb').table('table_config').count(row => row('db').match('^pg_temp').ne(null))";
    wait_until(|| reql(&database.server, tables) == "0");
}

#[test]
fn a_rollback_removes_new_tables_and_views() {
    let (_database, mut client) = start();
    for creation in ["TABLE k (LIKE k)", "TABLE k AS SELECT 5 AS id", "VIEW k AS SELECT 5 AS id"] {
        let create = format!("CREATE TEMP {creation}");
        assert_eq!(run(&mut client, &format!("BEGIN; {create}; {NAMES}; ROLLBACK; {ROWS}")), "k 1 1");
        assert_fails(&mut client, &format!("{create}; SELECT 1 / 0"), "22012");
        run(&mut client, &format!("BEGIN; UPDATE k SET n = 2; SAVEPOINT a; {create}; {ROWS}; ROLLBACK TO a"));
        assert_eq!(run(&mut client, &format!("{ROWS}; UPDATE k SET n = 1; COMMIT; {NAMES}")), "1 2");
    }
}

#[test]
fn a_rollback_restores_earlier_tables() {
    let (_database, mut client) = start();
    run(&mut client, "CREATE TEMP TABLE s (id serial, n int); INSERT INTO s (n) VALUES (5)");
    for change in [
        "DROP TABLE s; CREATE TEMP TABLE s (word text)",
        "ALTER TABLE s DROP n",
        "ALTER TABLE s RENAME TO k",
        "DISCARD TEMP",
    ] {
        run(&mut client, &format!("BEGIN; DELETE FROM k; UPDATE s SET n = 6; SAVEPOINT a; {change}"));
        assert_eq!(run(&mut client, "ROLLBACK TO a; TABLE s"), "1 6", "{change}");
        assert_eq!(run(&mut client, &format!("{change}; ROLLBACK; TABLE s; {ROWS}")), "1 5 1 1", "{change}");
    }
    run(&mut client, "BEGIN; INSERT INTO s (n) VALUES (6); ALTER TABLE s ADD UNIQUE (n); COMMIT");
    assert_eq!(run(&mut client, "INSERT INTO s (n) VALUES (7); SELECT id FROM s ORDER BY n"), "1 2 3");
    assert_fails(&mut client, "INSERT INTO s (n) VALUES (6)", "23505");
}

#[test]
fn foreign_keys_begin_and_end_with_their_tables() {
    let (_database, mut client) = start();
    run(&mut client, "CREATE TEMP TABLE parent (id int PRIMARY KEY)");
    run(
        &mut client,
        "BEGIN; INSERT INTO parent VALUES (1); CREATE TEMP TABLE child (id int REFERENCES parent)",
    );
    assert_fails(&mut client, "SAVEPOINT a; INSERT INTO child VALUES (2)", "23503");
    run(&mut client, "ROLLBACK TO a; INSERT INTO child VALUES (1); COMMIT");
    run(&mut client, "BEGIN; DROP TABLE child; DELETE FROM parent; ROLLBACK");
    assert_fails(&mut client, "DELETE FROM parent", "23503");
}

#[test]
fn a_copy_with_outdated_rows_is_a_conflict() {
    let (database, mut client) = start();
    run(
        &mut client,
        "BEGIN ISOLATION LEVEL SERIALIZABLE; CREATE TEMP TABLE s (LIKE k); INSERT INTO s SELECT * FROM k",
    );
    run(&mut client, "CREATE INDEX ON s (n); UPDATE k SET n = (SELECT n + 1 FROM s)");
    reql(&database.server, "r.table('k').update({n: 10})");
    assert_fails(&mut client, "COMMIT", CONFLICT);
    assert_eq!(run(&mut client, &format!("{ROWS}; {NAMES}")), "1 10");
}

#[test]
fn permanent_and_temporary_definitions_commit_together() {
    let (_database, mut client) = start();
    run(&mut client, "BEGIN; CREATE TEMP VIEW v AS SELECT n FROM k; ALTER TABLE k RENAME TO renamed");
    run(&mut client, "CREATE TEMP TABLE s AS SELECT * FROM v; CREATE TABLE kept AS SELECT * FROM s");
    run(&mut client, "CREATE TEMP TABLE r (n int); DROP TABLE r, renamed CASCADE; COMMIT");
    assert_eq!(run(&mut client, &format!("TABLE kept; {NAMES}")), "1 s");
}
