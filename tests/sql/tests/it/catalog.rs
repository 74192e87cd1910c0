//! The system catalogs, as psql, SQLAlchemy, asyncpg and JDBC read them. The scripts are in `scripts/catalog`, each with
//! the output that it has with PostgreSQL.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_sql::{PhotonDb, Postgres, is_blessing};
use photondb_test_support::{PythonClient, Script};
use postgres::{Client, Config, NoTls};

const TIMEOUT: Duration = Duration::from_secs(600);
const SCHEMA: &str = include_str!("../../scripts/catalog/schema.sql");
const JDBC_DRIVER: &str = "/usr/share/java/postgresql.jar";

fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("scripts/catalog").join(name)
}

fn start() -> PhotonDb {
    let server = PhotonDb::start();
    server.connect().batch_execute(SCHEMA).expect("the tables");
    server
}

fn run(mut client: Command, port: u16) -> String {
    for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"PG")) {
        client.env_remove(name);
    }
    client.envs([("PGHOST", "127.0.0.1"), ("PGUSER", "admin"), ("PGDATABASE", "test"), ("LC_ALL", "C")]);
    client.env("PGPORT", port.to_string());
    let output = Script::new(client, TIMEOUT).run().expect("the client can be started");
    assert!(output.success, "{}\n{}", output.stdout, output.stderr);
    output.stdout
}

/// Runs a script with a client, and compares its output with the recorded one.
fn compare(name: &str, client: impl Fn() -> Command) {
    let output = |port| {
        let mut client = client();
        client.arg(script(name));
        run(client, port)
    };
    let recording = script(name).with_extension("out");
    if let Some(postgres) = is_blessing().then(Postgres::start) {
        postgres.connect().batch_execute(SCHEMA).expect("the tables");
        fs::write(&recording, output(postgres.port())).expect("the output is recorded");
    }
    let expected = fs::read_to_string(recording).expect("the recorded output");
    let actual = output(start().port());
    for (position, (actual, expected)) in actual.lines().zip(expected.lines()).enumerate() {
        assert_eq!(actual, expected, "line {} of the output of {name}", position + 1);
    }
    assert_eq!(actual, expected);
}

fn psql(arguments: &[&str]) -> Command {
    let mut psql = Command::new(Postgres::program_path("psql"));
    psql.args(["--no-psqlrc", "--quiet", "--set=ON_ERROR_STOP=1"]).args(arguments);
    psql
}

/// The texts that a query returns in its first column, sorted.
fn texts(client: &mut Client, query: &str) -> Vec<String> {
    let mut texts: Vec<String> =
        client.query(query, &[]).expect(query).iter().map(|row| row.get(0)).collect();
    texts.sort();
    texts
}

#[test]
#[ignore = "needs PostgreSQL"]
fn psql_describes_tables() {
    compare("psql.sql", || psql(&["--file"]));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn tables_and_functions_match_postgresql() {
    compare("queries.sql", || psql(&["--file"]));
}

#[test]
#[ignore = "needs PostgreSQL"]
fn psql_lists_databases_and_users() {
    let server = start();
    for (command, expected) in [
        ("\\l", "test|admin|UTF8|C|C||libc|\n"),
        ("\\dn", "billing|admin\npublic|admin\n"),
        ("\\du", "admin|Superuser, Create role, Create DB, Bypass RLS|{}\n"),
        ("\\dt+ customers", "public|customers|table|admin|permanent|heap|0 bytes|People who buy\n"),
    ] {
        assert_eq!(
            run(psql(&["--no-align", "--tuples-only", "--command", command]), server.port()),
            expected
        );
    }
}

#[test]
#[ignore = "long run; needs Python"]
fn sqlalchemy_and_asyncpg() {
    let packages = ["sqlalchemy==2.1.9", "psycopg[binary]==3.3.10", "asyncpg==0.32.0"];
    let python =
        PythonClient::fetch_packages("sqlalchemy-2.1.9-3.3.10-0.32.0", &packages).expect("the packages");
    compare("reflection.py", || python.command());
}

#[test]
#[ignore = "needs Java"]
fn jdbc_metadata() {
    compare("Metadata.java", || {
        let mut java = Command::new("java");
        java.args(["-XX:TieredStopAtLevel=1", "--class-path", JDBC_DRIVER]);
        java
    });
}

#[test]
fn no_system_table_reveals_what_a_user_may_not_see() {
    let server = start();
    let users = r#"[56,[[15,[[14,["rethinkdb"]],"users"]],[2,[{"id":"clerk","password":"p"},{"id":"auditor","password":"p"}]]]]"#;
    server.server.connect().expect("a connection").value(users).expect("the users");
    let mut admin = server.connect();
    admin.batch_execute("grant select on orders to clerk").expect("the grant");
    let mut clerk = Config::new()
        .host("127.0.0.1")
        .port(server.port())
        .user("clerk")
        .password("p")
        .dbname("test")
        .connect(NoTls)
        .expect("a login");
    let tables = texts(&mut clerk, "select oid::regclass::text from pg_class where oid < 16384");
    let everything = |client: &mut Client| {
        tables
            .iter()
            .flat_map(|table| texts(client, &format!("select t::text from {table} t")))
            .collect::<String>()
    };
    let for_admin = everything(&mut admin);
    let for_clerk = everything(&mut clerk);
    assert!(for_clerk.contains("orders_by_day"));
    for secret in ["customers", "Full name", "People who buy", "adults", "distinct_codes", "auditor"] {
        assert!(for_admin.contains(secret) && !for_clerk.contains(secret), "{secret}");
    }
    let oid = texts(&mut admin, "select 'customers'::regclass::oid::text").concat();
    let functions = format!(
        "select row(to_regclass('customers'), {oid}::regclass, obj_description({oid}), \
         has_table_privilege('orders', 'select'), has_table_privilege('orders', 'update'))::text"
    );
    assert_eq!(texts(&mut clerk, &functions), [format!("(,{oid},,t,f)")]);
}

#[test]
fn sizes_are_estimated_and_missing_statistics_are_refused() {
    let server = start();
    let mut client = server.connect();
    client.batch_execute("insert into customers (mail) values (repeat('x', 80))").expect("a row");
    let sizes =
        "select relname::text from pg_class where pg_table_size(oid) between 80 and pg_database_size('test')";
    assert_eq!(texts(&mut client, sizes), ["customers"]);
    let error = client.batch_execute("select * from pg_stat_activity").expect_err("there is no such table");
    assert_eq!(error.code().map(|state| state.code()), Some("0A000"));
}

#[test]
fn oids_do_not_depend_on_other_objects_or_on_the_connection() {
    let server = start();
    let query = "select relname || oid::text from pg_class where relname not like 'another%' \
        union all select conname || oid::text from pg_constraint where conname not like 'another%'";
    server.connect().batch_execute("create table billing.another_first (n int)").expect("a table");
    let before = texts(&mut server.connect(), query);
    let mut billing = Config::new()
        .host("127.0.0.1")
        .port(server.port())
        .user("admin")
        .dbname("billing")
        .connect(NoTls)
        .expect("a login");
    billing
        .batch_execute(
            "drop table another_first; create table another (id serial primary key); truncate lines",
        )
        .expect("the changes");
    assert_eq!(texts(&mut server.connect(), query), before);
    let own = texts(&mut billing, query);
    assert!(own.iter().any(|name| name.starts_with("lines")) && own.iter().all(|name| before.contains(name)));
    let names = "select schemaname || '.' || tablename from pg_tables where schemaname <> 'pg_catalog'";
    assert_eq!(texts(&mut billing, names), ["public.another", "public.lines"]);
}
