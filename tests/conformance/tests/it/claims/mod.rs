//! Tests for the claims of `docs/compatibility.md` that no other suite checks, and the list of the
//! tests for all claims.

mod evidence;
mod queries;
mod server;

use std::time::Duration;

use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Connection, Response, Server, ServerOptions, kind};
use serde_json::Value;

const TIMEOUT: Duration = Duration::from_secs(300);

/// A server with the table `t`, whose documents have the keys 1 to 3, and a connection to it.
struct Fixture {
    connection: Connection,
    server: Server,
    folder: tempfile::TempDir,
}

impl Fixture {
    fn start() -> Self {
        Self::start_with(&ServerOptions::default())
    }

    fn start_with(options: &ServerOptions) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let server = Server::start_with(&folder.path().join("data"), options).expect("the server starts");
        let connection = server.connect().expect("a connection");
        let mut fixture = Self { connection, server, folder };
        fixture.value("r.tableCreate('t')");
        fixture.value("r.table('t').insert([{id: 3, other: 1}, {id: 1, other: 3}, {id: 2, other: 2}])");
        fixture
    }

    /// Returns the result of a query in text form; a sequence is returned as an array.
    fn value(&mut self, text: &str) -> Value {
        let mut response = self.connection.run(&wire(text, "{}"), TIMEOUT).expect("an answer").response;
        assert!(!response.is_error(), "{text}: {}", response.message());
        if response.kind == kind::ATOM { response.rows.remove(0) } else { Value::Array(response.rows) }
    }

    /// Sends a query with run options in their wire form. Returns its token and its first response.
    fn open(&mut self, text: &str, options: &str) -> (u64, Response) {
        let token = self.connection.send(&wire(text, options)).expect("the query is sent");
        (token, self.connection.receive(token, TIMEOUT).expect("an answer"))
    }

    fn first_response(&mut self, text: &str, options: &str) -> Response {
        self.open(text, options).1
    }

    #[track_caller]
    fn assert_refused(&mut self, text: &str, message: &str) {
        let response = self.first_response(text, "{}");
        assert!(response.is_error(), "{text} is not refused");
        assert!(response.message().contains(message), "{text}: {}", response.message());
    }
}

/// Converts a query in text form to the message of a driver.
fn wire(text: &str, options: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    let term = String::from_utf8(encode(&query.ast, query.ast.root())).expect("JSON is text");
    format!("[1,{term},{options}]")
}
