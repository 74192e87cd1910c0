//! Queries in ReQL's text form for the test client, which only knows the wire form.

use photondb_reql::encode;
use photondb_reql::text::TextQuery;
use photondb_test_support::{Connection, Failure};
use serde_json::Value;

/// The wire form of a term.
pub fn term_of(text: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    String::from_utf8(encode(&query.ast, query.ast.root())).expect("JSON is text")
}

/// Adds queries in text form to the connection.
pub trait Ask {
    /// Runs a query and returns its value; a sequence is returned as an array.
    fn ask(&mut self, text: &str) -> Result<Value, Failure>;
}

impl Ask for Connection {
    fn ask(&mut self, text: &str) -> Result<Value, Failure> {
        self.value(&term_of(text))
    }
}
