//! Databases with their schemas, and what ReQL finds of types and sequences.

use photondb_sql::PhotonDb;
use postgres::{Client, Config, NoTls};

use super::{assert_fails, reql, run};

fn open(database: &PhotonDb, name: &str) -> Client {
    Config::new()
        .host("127.0.0.1")
        .port(database.port())
        .user("admin")
        .dbname(name)
        .connect(NoTls)
        .expect("a connection")
}

#[test]
fn a_schema_belongs_to_its_database() {
    let database = PhotonDb::start();
    let test = &mut database.connect();
    run(
        test,
        "CREATE DATABASE shop; CREATE DATABASE shop_test; CREATE NAMESPACE common; CREATE TABLE common.c (n int)",
    );
    let [mut shop, mut copy] = ["shop", "shop_test"].map(|name| open(&database, name));
    run(&mut shop, "CREATE SCHEMA app; CREATE TABLE app.t AS SELECT 1 AS n; CREATE VIEW v AS TABLE app.t");
    for (statement, state) in [
        ("TABLE app.t", "42P01"),
        ("DROP SCHEMA app CASCADE", "3F000"),
        ("DROP SCHEMA common CASCADE", "3F000"),
        ("DROP SCHEMA shop CASCADE", "3F000"),
    ] {
        assert_fails(&mut copy, statement, state);
    }
    run(&mut copy, "CREATE SCHEMA IF NOT EXISTS app; CREATE TABLE app.t AS SELECT 2 AS n");
    assert_eq!(run(&mut copy, "TABLE app.t; TABLE shop.app.t; TABLE shop.v; TABLE common.c"), "2 1 1");
    assert_eq!(
        reql(
            &database.server,
            "r.expr([r.db('app').table('t').sum('n'), r.db('shop_test-app').table('t').sum('n')])"
        ),
        "[1,2]"
    );
    let schemas = "SELECT nspname FROM pg_namespace WHERE nspname !~ '^(pg_|information)' ORDER BY 1";
    assert_eq!(
        run(&mut copy, &format!("ALTER SCHEMA app RENAME TO other; {schemas}; TABLE other.t")),
        "other public 2"
    );
    assert_eq!(run(test, schemas), "common public");
    assert_eq!(run(&mut shop, "DROP SCHEMA public CASCADE; CREATE SCHEMA public; TABLE app.t"), "1");
    run(test, "DROP DATABASE shop");
    assert_eq!(reql(&database.server, "r.dbList()"), r#"["common","other","rethinkdb","shop_test","test"]"#);
}

#[test]
fn reql_obeys_enums_and_sequences() {
    let database = PhotonDb::start();
    let client = &mut database.connect();
    run(client, "CREATE TYPE size AS ENUM ('small'); CREATE SEQUENCE tens INCREMENT 10; CREATE SEQUENCE ids");
    run(
        client,
        "CREATE TABLE t (id int PRIMARY KEY DEFAULT nextval('ids'), s size, n int DEFAULT nextval('tens'))",
    );
    let inserted = |row: &str| reql(&database.server, &format!("r.table('t').insert({row})('inserted')"));
    assert_eq!(
        ["{id: 8, s: 'small', n: 0}", "{id: 9, s: 'large', n: 0}", "{id: 9}", "{n: 0}"].map(inserted),
        ["1", "0", "0", "0"]
    );
    run(client, "ALTER TYPE size ADD VALUE 'large'; ALTER SEQUENCE ids OWNED BY t.id");
    assert_eq!(inserted("{s: 'large', n: 0}"), "1");
    let row = client
        .query_one("INSERT INTO t (s) VALUES ($1::text::size) RETURNING id, n", &[&"large"])
        .expect("a row");
    assert_eq!((row.get(0), row.get(1)), (10, 1), "an identity continues after the stored numbers");
    let mut copy = client.copy_in("COPY t (s) FROM STDIN").expect("a copy");
    std::io::Write::write_all(&mut copy, b"small\n").expect("written");
    copy.finish().expect("it is stored");
    assert_eq!(run(client, "SELECT n FROM t WHERE id = 11"), "11");
}

#[test]
fn a_change_of_a_type_reaches_the_columns_of_open_transactions() {
    let database = PhotonDb::start();
    let [mut first, mut second, mut watcher] = [(); 3].map(|()| database.connect());
    run(&mut first, "CREATE TYPE e AS ENUM ('a', 'b')");
    for (open, waiting) in [
        ("CREATE TABLE one (e e); INSERT INTO one VALUES ('a')", "ALTER TYPE e RENAME VALUE 'a' TO 'c'"),
        ("ALTER TYPE e ADD VALUE 'd'", "CREATE TABLE two (e e)"),
    ] {
        run(&mut first, &format!("BEGIN; {open}"));
        std::thread::scope(|scope| {
            scope.spawn(|| run(&mut second, waiting));
            super::wait_until(|| run(&mut watcher, "SELECT count(*) FROM pg_locks WHERE NOT granted") == "1");
            run(&mut first, "COMMIT");
        });
    }
    assert_eq!(
        run(&mut first, "INSERT INTO two VALUES ('d'); TABLE one UNION ALL TABLE two ORDER BY 1"),
        "c d"
    );
    assert_fails(&mut first, "INSERT INTO one VALUES ('a')", "22P02");
}
