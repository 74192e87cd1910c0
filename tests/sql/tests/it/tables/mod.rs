//! Reading and writing the documents of tables.

mod bodies;
mod definitions_for_sql;
mod dependencies;
mod descriptions;
mod documents;
mod function_locks;
mod index_choice;
mod indexes;
mod inference;
mod loads;
mod memory_streams;
mod permissions;
mod random_writes;
mod routines;
mod row_steps;
mod rule_reads;
mod rule_writes;
mod shards;
mod stored_forms;
mod table_types;
mod text_search;
mod two_users;
mod writes;

use photondb_reql::text::TextQuery;
use photondb_sql::PhotonDb;
use photondb_test_support::{Server, ServerOptions};
use postgres::error::DbError;
use postgres::{Client, Config, NoTls, SimpleQueryMessage};
use serde_json::Value;

const PASSWORD: &str = "a password for tests";

/// The wire form of ReQL text.
fn term(query: &str) -> String {
    let ast = TextQuery::parse(query).expect(query).ast;
    String::from_utf8(photondb_reql::encode(&ast, ast.root())).expect("UTF-8")
}

fn reql(server: &Server, query: &str) -> Value {
    let value = server.connect().expect("it connects").value(&term(query)).expect(query);
    assert!(value["first_error"].is_null(), "{query}: {value}");
    value
}

/// A server whose restricted users are not limited by time.
fn start_with(arguments: &[&str]) -> PhotonDb {
    let relaxed = ["--restricted-rate", "100000", "--restricted-time-ms", "120000"];
    let arguments = relaxed.iter().chain(arguments).map(ToString::to_string).collect();
    PhotonDb::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

fn config(server: &Server, user: &str, password: &str) -> Config {
    let port = server.postgres_port().expect("the port is announced");
    Config::new().host("127.0.0.1").port(port).dbname("test").user(user).password(password).clone()
}

/// Creates a user with further fields, and connects.
fn new_user(server: &Server, name: &str, fields: &str) -> Client {
    reql(
        server,
        &format!(
            "r.db('rethinkdb').table('users').insert({{{fields} id: '{name}', password: '{PASSWORD}'}}, {{conflict: 'update'}})"
        ),
    );
    config(server, name, PASSWORD).connect(NoTls).expect("the user connects")
}

fn restricted_user(server: &Server, name: &str) -> Client {
    new_user(server, name, "role: 'user',")
}

fn set_rules(server: &Server, table: &str, rules: &str) {
    reql(server, &format!("r.table('{table}').config().update({{rules: r.literal({rules})}})"));
}

/// The rows as `1,a; 2,NULL`, or else `count 2`, or `error 23505: message`.
fn outcome(client: &mut Client, sql: &str) -> String {
    let messages = match client.simple_query(sql) {
        Ok(messages) => messages,
        Err(error) => {
            let error = error.as_db_error().expect(sql);
            return format!("error {}: {}", error.code().code(), error.message());
        }
    };
    if let [SimpleQueryMessage::CommandComplete(count)] = messages[..] {
        return format!("count {count}");
    }
    let rows = messages.iter().filter_map(|message| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        Some((0..row.len()).map(|column| row.get(column).unwrap_or("NULL")).collect::<Vec<_>>().join(","))
    });
    rows.collect::<Vec<_>>().join("; ")
}

/// Runs lines of the form `statement => outcome`. Of an error, only the beginning is given. Other lines must succeed.
#[track_caller]
fn check(client: &mut Client, script: &str) {
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (sql, expected) =
            line.split_once(" =>").map_or((line, None), |(sql, rest)| (sql, Some(rest.trim())));
        let found = outcome(client, sql);
        assert!(is_expected(&found, expected), "{line}\nbut found: {found}");
    }
}

fn is_expected(found: &str, expected: Option<&str>) -> bool {
    match expected {
        None => !found.starts_with("error"),
        Some(error) if error.starts_with("error") => found.starts_with(error),
        Some(expected) => found == expected,
    }
}

#[track_caller]
fn failure(client: &mut Client, sql: &str) -> DbError {
    client.batch_execute(sql).expect_err(sql).as_db_error().expect(sql).clone()
}

/// The names and types of a query's columns.
fn columns(client: &mut Client, sql: &str) -> String {
    let statement = client.prepare(sql).expect(sql);
    let columns = statement.columns().iter().map(|column| format!("{} {}", column.name(), column.type_()));
    columns.collect::<Vec<_>>().join(", ")
}
