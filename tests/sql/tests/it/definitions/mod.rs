//! Definitions, beyond what can be compared with PostgreSQL.

mod checks;
mod owners;
mod permissions;
mod recovery;
mod view_permissions;
mod violations;
mod with_reql;

use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::Server;
use postgres::{Client, Config, NoTls, SimpleQueryMessage};

fn connect(server: &Server, user: &str) -> Client {
    let port = server.postgres_port().unwrap();
    Config::new().host("127.0.0.1").port(port).user(user).password("").dbname("test").connect(NoTls).unwrap()
}

/// The result of a ReQL query, as JSON.
#[track_caller]
fn reql(server: &Server, text: &str) -> String {
    let ast = TextQuery::parse(text).unwrap().ast;
    let term = String::from_utf8(encode(&ast, ast.root())).unwrap();
    server.connect().unwrap().value(&term).unwrap().to_string()
}

/// The rows of some statements in one line, or the SQLSTATE of their failure.
pub(crate) fn answer(client: &mut Client, sql: &str) -> String {
    let line = |message: SimpleQueryMessage| {
        let SimpleQueryMessage::Row(row) = message else { return None };
        Some((0..row.len()).map(|column| row.get(column).unwrap_or("NULL")).collect::<Vec<_>>().join("|"))
    };
    match client.simple_query(sql) {
        Ok(messages) => messages.into_iter().filter_map(line).collect::<Vec<_>>().join(" "),
        Err(error) => error.code().map_or("closed", |state| state.code()).to_owned(),
    }
}

#[track_caller]
fn run(client: &mut Client, sql: &str) {
    if let Err(error) = client.batch_execute(sql) {
        panic!("{sql}: {error:?}");
    }
}
