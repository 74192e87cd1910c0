//! Requests for tests, from queries in ReQL's text form.

use photondb_reql::encode;
use photondb_reql::text::TextQuery;

/// The request of a query, with options in their wire form.
pub(crate) fn request_of(text: &str, options: &str) -> String {
    format!("[1,{},{options}]", term_of(text))
}

/// The wire form of a term.
pub(crate) fn term_of(text: &str) -> String {
    let query = TextQuery::parse(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
    String::from_utf8(encode(&query.ast, query.ast.root())).expect("JSON is text")
}
