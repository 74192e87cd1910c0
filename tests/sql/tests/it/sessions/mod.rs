//! Sessions: their transactions, their limits, and their way through a cluster.

mod cluster;
mod cold_files;
mod cold_tier;
mod conflicts;
mod databases;
mod declared_values;
mod forwarding;
mod freshness;
mod full_disk;
mod interleavings;
mod large_loads;
mod limits;
mod locks;
mod memory;
mod migrations;
mod objects;
mod plans;
mod rights;
mod rollbacks;
mod sorted_loads;
mod temporary;
mod transactional_definitions;
mod versions;

use std::time::{Duration, Instant};

use photondb_test_support::{Server, ServerOptions};
use postgres::{Client, Config, NoTls, SimpleQueryMessage};

const CONFLICT: &str = "40001";
const ACCOUNTS: &str = "CREATE TABLE accounts (id int PRIMARY KEY, sum int NOT NULL);
    INSERT INTO accounts SELECT n, 100 FROM generate_series(1, 4) n;
    CREATE TABLE transfers (id serial PRIMARY KEY, source int, target int)";

fn options(arguments: &[&str]) -> ServerOptions {
    ServerOptions {
        arguments: arguments.iter().map(|argument| (*argument).to_owned()).collect(),
        ..ServerOptions::default()
    }
}

fn connect_as(server: &Server, user: &str, password: &str) -> Client {
    let port = server.postgres_port().expect("a port");
    Config::new()
        .host("127.0.0.1")
        .port(port)
        .user(user)
        .password(password)
        .dbname("test")
        .connect(NoTls)
        .expect("a connection")
}

fn connect(server: &Server) -> Client {
    connect_as(server, "admin", "")
}

/// The values of all rows, separated by spaces.
fn try_run(client: &mut Client, sql: &str) -> Result<String, postgres::Error> {
    let mut values = Vec::new();
    for message in client.simple_query(sql)? {
        if let SimpleQueryMessage::Row(row) = message {
            values.extend((0..row.len()).map(|index| row.get(index).unwrap_or("NULL").to_owned()));
        }
    }
    Ok(values.join(" "))
}

#[track_caller]
fn run(client: &mut Client, sql: &str) -> String {
    try_run(client, sql).expect(sql)
}

fn state(error: &postgres::Error) -> &str {
    error.code().map_or("no answer", |state| state.code())
}

#[track_caller]
fn assert_fails(client: &mut Client, sql: &str, expected: &str) {
    let error = try_run(client, sql).expect_err(sql);
    assert_eq!(state(&error), expected, "{sql}: {error:?}");
}

fn term(text: &str) -> String {
    let ast = photondb_reql::text::TextQuery::parse(text).expect(text).ast;
    String::from_utf8(photondb_reql::encode(&ast, ast.root())).expect("JSON")
}

/// Runs a ReQL query as `admin`, and returns its result as JSON.
#[track_caller]
fn reql(server: &Server, text: &str) -> String {
    server.connect().expect("a connection").value(&term(text)).expect(text).to_string()
}

#[track_caller]
fn wait_until(mut condition: impl FnMut() -> bool) {
    let deadline = Instant::now() + Duration::from_secs(120);
    while !condition() {
        assert!(Instant::now() < deadline, "the condition never held");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// Moves a unit between two random accounts, with a round trip for each statement. Returns the id of the transfer.
fn transfer(client: &mut Client) -> Result<String, postgres::Error> {
    let mut accounts = [(); 2].map(|()| fastrand::i32(1..=4));
    // Locking them in one order avoids deadlocks.
    accounts.sort_unstable();
    let [source, target] = accounts;
    client.batch_execute("BEGIN")?;
    client.execute("UPDATE accounts SET sum = sum - 1 WHERE id = $1", &[&source])?;
    let id = try_run(
        client,
        &format!("INSERT INTO transfers (source, target) VALUES ({source}, {target}) RETURNING id"),
    )?;
    client.batch_execute(&format!("UPDATE accounts SET sum = sum + 1 WHERE id = {target}"))?;
    client.batch_execute("COMMIT").map(|()| id)
}

/// Checks that every account agrees with the stored transfers, and that these include the acknowledged ones.
#[track_caller]
fn assert_balanced(client: &mut Client, acknowledged: &[String]) {
    let wrong = "SELECT * FROM accounts a WHERE sum <> 100
        + (SELECT count(*) FROM transfers WHERE target = a.id) - (SELECT count(*) FROM transfers WHERE source = a.id)";
    assert_eq!(run(client, wrong), "");
    let stored = format!("SELECT count(*) FROM transfers WHERE id = ANY ('{{{}}}')", acknowledged.join(","));
    assert_eq!(run(client, &stored), acknowledged.len().to_string());
}
