//! Loads that outgrow the cache are sorted and pass the log by. Long inserts of literals need no syntax tree.

use std::io::Write;
use std::path::Path;

use photondb_sql::PhotonDb;
use photondb_test_support::Server;
use postgres::Client;

use super::{connect, options, run, state, try_run};

const ROWS: u64 = 12_000;
const TABLE: &str = "CREATE TABLE t (id bigint PRIMARY KEY, n bigint UNIQUE, kind int, body text);
    CREATE INDEX ON t (kind)";

fn start(directory: &Path) -> Server {
    Server::start_with(directory, &options(&["--postgres-port=0", "--cache-size=16"])).expect("a server")
}

/// Loads rows of 1 kB whose keys pass through the table many times, and then some `last` lines.
fn load(client: &mut Client, last: &str) -> Result<u64, postgres::Error> {
    let mut copy = client.copy_in("COPY t FROM STDIN")?;
    for row in 0..ROWS {
        let line = format!("{}\t{}\t{}\t{}\n", row * 601 % ROWS, row, row % 10, "x".repeat(1000));
        copy.write_all(line.as_bytes()).expect("it is sent");
    }
    copy.write_all(last.as_bytes()).expect("it is sent");
    copy.finish()
}

#[track_caller]
fn assert_loaded(client: &mut Client) {
    let facts = "SELECT count(*), count(DISTINCT id), sum(length(body)) FROM t;
        SELECT count(*) FROM t WHERE kind = 3;
        SELECT id FROM t WHERE n = 1;
        SELECT count(*) FROM t WHERE n BETWEEN 100 AND 199";
    assert_eq!(run(client, facts), "12000 12000 12000000 1200 601 100");
}

#[test]
fn a_kill_after_the_commit_keeps_all_rows_and_one_before_it_leaks_nothing() {
    let directory = tempfile::tempdir().expect("a directory");
    let server = start(directory.path());
    let client = &mut connect(&server);
    run(client, &format!("BEGIN; {TABLE}"));
    load(client, "").expect("it is loaded");
    assert_loaded(client);
    server.kill().expect("it ends");

    start(directory.path()).stop("TERM").expect("it ends");
    let report = photondb_storage::check(directory.path(), None).expect("a report");
    assert!(report.problem_count == 0 && report.entries < 100, "{report:?}");

    let server = start(directory.path());
    let client = &mut connect(&server);
    run(client, &format!("BEGIN; {TABLE}"));
    load(client, "").expect("it is loaded");
    run(client, "COMMIT");
    server.kill().expect("it ends");
    assert_loaded(&mut connect(&start(directory.path())));
}

#[test]
fn the_copy_refuses_duplicates_that_only_the_sort_finds() {
    let directory = tempfile::tempdir().expect("a directory");
    let server = start(directory.path());
    let client = &mut connect(&server);
    run(client, &format!("BEGIN; {TABLE}; SAVEPOINT empty"));

    // The first row is stored at once, and the last one waits in a run.
    for (last, key) in [
        ("0\t-1\t0\t\n", "(id)=(0)"),
        ("11399\t-1\t0\t\n", "(id)=(11399)"),
        ("-1\t11999\t0\t\n", "(n)=(11999)"),
    ] {
        let error = load(client, last).expect_err(key);
        let detail = error.as_db_error().and_then(|error| error.detail()).unwrap_or_default();
        assert!(state(&error) == "23505" && detail.contains(key), "{error:?}");
        assert_eq!(
            error.as_db_error().and_then(|error| error.where_()),
            Some("COPY t"),
            "it is found at the end"
        );
        assert_eq!(run(client, "ROLLBACK TO empty; SELECT count(*) FROM t"), "0");
    }

    let error = load(client, "x\t-1\t0\t\n").expect_err("no number");
    assert!(error.as_db_error().and_then(|error| error.where_()).is_some_and(|it| it.contains("line 12001")));
}

#[test]
fn a_primary_key_is_added_to_rows_in_any_order() {
    let directory = tempfile::tempdir().expect("a directory");
    let server = start(directory.path());
    let client = &mut connect(&server);
    run(client, "BEGIN; CREATE TABLE t (id bigint, n bigint, kind int, body text); CREATE INDEX ON t (kind)");
    load(client, "7\t-1\t0\t\n").expect("it is loaded");
    run(client, "COMMIT");

    let add = "ALTER TABLE t ADD PRIMARY KEY (id)";
    assert_eq!(state(&try_run(client, add).expect_err("a duplicate")), "23505");
    run(client, &format!("DELETE FROM t WHERE n = -1; {add}"));
    server.kill().expect("it ends");
    assert_loaded(&mut connect(&start(directory.path())));
}

#[test]
fn literal_rows_are_inserted_as_those_of_a_syntax_tree() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    let types = [
        "int",
        "bigint",
        "numeric(5, 1)",
        "numeric",
        "real",
        "varchar(3)",
        "char(4)",
        "bool",
        "date",
        "jsonb",
    ];
    let literals = [
        ["1", "-2", "NULL"],
        ["1", "3000000000", "-0"],
        ["1.50", "7", "-0.25"],
        ["99999999999999999999", "1", "1"],
        ["'1'", "' 2'", "null"],
        ["'it''s'", "'a\\b'", "''"],
        ["TRUE", "false", "NULL"],
        ["'2024-02-29'", "'2024-03-01'", "NULL"],
        ["NULL", "NULL", "NULL"],
        ["1", "'1'", "true"],
    ];

    for ty in types {
        run(client, &format!("CREATE TABLE t (id serial PRIMARY KEY, v {ty}, pad text, k int DEFAULT 4)"));
        for literals in literals {
            let rows =
                literals.iter().cycle().take(18).map(|value| format!("({value}, '{}')", "x".repeat(120)));
            let rows = rows.collect::<Vec<_>>().join(", ");
            // Only the parser reads comments.
            let [by_template, by_tree] = ["", "/* */"].map(|comment| {
                run(client, "TRUNCATE t RESTART IDENTITY");
                let inserted = try_run(client, &format!("INSERT INTO t (v, pad) {comment} VALUES {rows}"));
                (
                    inserted.map_err(|error| state(&error).to_owned()),
                    run(client, "SELECT id, v, k FROM t ORDER BY id"),
                )
            });
            assert_eq!(by_template, by_tree, "{ty} {literals:?}");
        }
        run(client, "DROP TABLE t");
    }
}
