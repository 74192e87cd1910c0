//! Definitions under concurrent statements, across crashes, and in dumps.

use std::process::Command;
use std::time::Duration;

use photondb_sql::PhotonDb;
use photondb_test_support::{Server, ServerOptions, server_binary};
use postgres::NoTls;
use tempfile::TempDir;

use super::{answer, connect, reql, run};

/// Counts staged tables, too.
const TABLE_COUNT: &str = "r.db('rethinkdb').table('table_config').count()";

#[test]
fn an_interrupted_rewrite_leaves_the_table_as_it_was() {
    let directory = TempDir::new().unwrap();
    let options = ServerOptions {
        arguments: ["--postgres-port", "0"].map(String::from).into(),
        ..ServerOptions::default()
    };
    let start = || Server::start_with(&directory.path().join("data"), &options).unwrap();
    let stalled_rewrite = |server: &Server| {
        let mut client = connect(server, "admin");
        let token = client.cancel_token();
        let sql = "ALTER TABLE t ALTER a TYPE text USING CASE WHEN id = 900 THEN pg_sleep(id)::text ELSE a::text END";
        let rewrite = std::thread::spawn(move || answer(&mut client, sql));
        while reql(server, TABLE_COUNT) == "1" && !rewrite.is_finished() {
            std::thread::sleep(Duration::from_millis(10));
        }
        (rewrite, token)
    };
    let server = start();
    let mut client = connect(&server, "admin");
    run(
        &mut client,
        "CREATE TABLE t (id serial PRIMARY KEY); INSERT INTO t SELECT generate_series(1, 1000);
        ALTER TABLE t ADD a int DEFAULT 1 CHECK (a IS NOT NULL)",
    );
    let (rewrite, token) = stalled_rewrite(&server);
    assert_eq!(answer(&mut client, "SELECT sum(a) FROM t"), "1000");
    assert_eq!(reql(&server, "r.tableList()"), r#"["t"]"#);
    assert_eq!(answer(&mut client, "SET statement_timeout = 50; INSERT INTO t VALUES (0, 5)"), "57014");
    token.cancel_query(NoTls).unwrap();
    assert_eq!(rewrite.join().unwrap(), "57014");
    assert_eq!(reql(&server, TABLE_COUNT), "1");
    reql(&server, "r.table('t').insert({id: 0})");

    let (rewrite, _) = stalled_rewrite(&server);
    // This makes the unfinished copy durable.
    reql(&server, "r.dbCreate('other')");
    server.kill().unwrap();
    assert_eq!(rewrite.join().unwrap(), "closed");
    let server = start();
    let client = &mut connect(&server, "admin");
    assert_eq!(reql(&server, TABLE_COUNT), "1");
    assert_eq!(answer(client, "UPDATE t SET a = NULL"), "23514");
    assert_eq!(answer(client, "ALTER TABLE t RENAME a TO b; SELECT sum(b) FROM t"), "1001");
}

#[test]
fn concurrent_writes_and_definitions_all_take_effect() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(
        client,
        "CREATE TABLE t (id serial PRIMARY KEY); CREATE TABLE child (id int REFERENCES t); INSERT INTO t VALUES (0)",
    );
    std::thread::scope(|scope| {
        for (sql, count) in [
            ("INSERT INTO t DEFAULT VALUES", 60),
            ("INSERT INTO child VALUES (0), (0)", 60),
            ("SELECT 1 / count(*) FROM t", 60),
            ("ALTER TABLE t ADD a# int DEFAULT 1", 5),
            ("ALTER TABLE t ADD b# int UNIQUE", 5),
        ] {
            let mut client = database.connect();
            scope.spawn(move || {
                (0..count).for_each(|round| run(&mut client, &sql.replace('#', &round.to_string())))
            });
        }
    });
    let totals = "SELECT sum(a0 * a1 * a2 * a3 * a4), count(b0 + b1 + b2 + b3 + b4), (SELECT count(*) FROM child) FROM t";
    assert_eq!(answer(client, totals), "61|0|120");
}

#[test]
fn a_dump_keeps_definitions_and_microseconds() {
    let directory = TempDir::new().unwrap();
    let tool = |command: &[&str], database: &PhotonDb| {
        let mut tool = Command::new(server_binary());
        tool.args(command).arg(directory.path().join("dump.tar.gz"));
        let output =
            tool.args(["--connect", &format!("127.0.0.1:{}", database.server.port())]).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    let [source, target] = [PhotonDb::start(), PhotonDb::start()];
    run(&mut source.connect(), "CREATE TABLE sensors (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, name text UNIQUE DEFAULT 'new', v vector(2));
        CREATE TABLE readings (sensor int REFERENCES sensors, at timestamptz, value numeric CHECK (value > 0), seen timestamp[],
        PRIMARY KEY (sensor, at)); CREATE INDEX ON readings (sensor, value); COMMENT ON TABLE sensors IS 'All of them';
        INSERT INTO sensors DEFAULT VALUES; INSERT INTO readings VALUES (1, '2030-01-01 00:00:00.000001', 1.50, NULL),
        (1, '2030-01-01', 2, '{1969-12-31 23:59:59.999999,NULL,9999-12-31 23:59:59.999999}');
        CREATE VIEW v AS SELECT * FROM readings; CREATE MATERIALIZED VIEW m WITH (live = true) AS SELECT sensor, count(*) FROM readings GROUP BY 1");
    tool(&["dump", "--file"], &source);
    tool(&["restore"], &target);
    let client = &mut target.connect();
    let everything = "SELECT * FROM v ORDER BY at; TABLE m; SELECT obj_description('sensors'::regclass, 'pg_class');
        SELECT indexdef FROM pg_indexes ORDER BY 1; SELECT conname, pg_get_constraintdef(oid) FROM pg_constraint ORDER BY 1;
        SELECT * FROM information_schema.columns WHERE table_name IN ('sensors', 'readings') ORDER BY column_name";
    let restored = answer(client, everything);
    assert!(
        restored.contains(":00.000001") && restored.contains("1.50") && restored.contains(":59.999999"),
        "{restored}"
    );
    assert_eq!(restored, answer(&mut source.connect(), everything));
    assert_eq!(answer(client, "INSERT INTO sensors (name) VALUES ('next') RETURNING id"), "2");
    assert_eq!(
        answer(client, "DELETE FROM readings WHERE value = 2; REFRESH MATERIALIZED VIEW m; TABLE m"),
        "1|1"
    );
}
