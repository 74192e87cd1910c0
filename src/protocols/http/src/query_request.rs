//! Queries in requests: ReQL text or the drivers' JSON form, with options.

use std::collections::BTreeMap;
use std::fmt;

use bytes::Bytes;
use photondb_datum::json::{self, ParseLimits};
use photondb_reql::text::{Span, TextQuery};
use photondb_reql::{
    EXPLAIN_QUERY_TYPE, NODES_UNCOUNTED, Query, ReqlError, TermType, TreeBudget, decode_query,
    encode_canonical, encode_value, print_term,
};
use photondb_server::limits::OPTIONS_MAX;
use photondb_server::protocol::{ClientQuery, QueryError};
use photondb_span::{TRACEPARENT, parent_in_option};
use serde::de::{self, MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::value::RawValue;

use crate::error::HttpError;
use crate::stack::with_room;

/// Number of the term `DB` in the wire form.
const DB_TERM: u16 = TermType::Db.id();
/// Queries in the wire form that are longer than this, in bytes, are not printed in their errors.
const PRINTED_BYTES_MAX: usize = 1024 * 1024;

/// A query and its options.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct QueryRequest {
    /// A string with ReQL, or a term in the drivers' JSON form.
    pub query: Box<RawValue>,
    /// The run options by their names in the wire form, such as `read_mode`.
    #[serde(default, deserialize_with = "options")]
    pub options: BTreeMap<String, Box<RawValue>>,
    /// Whether to return the query plan instead of the result.
    #[serde(default)]
    pub explain: bool,
    /// Number of rows in each batch.
    #[serde(default)]
    pub batch_rows: Option<usize>,
}

/// A decoded query.
#[derive(Debug)]
pub(crate) struct Prepared {
    pub query: ClientQuery,
    pub source: QuerySource,
    pub explain: bool,
}

/// The text of the query in which errors show their position.
#[derive(Debug)]
pub(crate) enum QuerySource {
    /// Text written by the client.
    Text(String),
    /// The query in its wire form, from which the text is printed.
    Wire(Bytes),
    /// A query that would take too much memory to read again. Its errors have only a backtrace.
    Large,
}

impl QueryRequest {
    /// Returns a request for a query in ReQL without options.
    pub(crate) fn text(text: &str) -> Result<Self, HttpError> {
        let query = serde_json::value::to_raw_value(text)
            .map_err(|error| HttpError::bad_request(error.to_string()))?;
        Ok(Self { query, options: BTreeMap::new(), explain: false, batch_rows: None })
    }

    /// Decodes the query. The time depends on the size of the query.
    pub(crate) fn prepare(self, budget: &dyn TreeBudget) -> Result<Prepared, HttpError> {
        let Self { query, options, explain, batch_rows } = self;
        let options = wire_options(&options, batch_rows);
        if query.get().starts_with('"') {
            let text = serde_json::from_str(query.get())
                .map_err(|error| HttpError::bad_request(format!("The query is invalid: {error}.")))?;
            drop(query);
            return Prepared::from_text(text, &options, explain, budget);
        }
        let kind = if explain { EXPLAIN_QUERY_TYPE } else { 1 };
        let (parents, options): (Vec<_>, Vec<_>) = options.iter().partition(|(name, _)| *name == TRACEPARENT);
        let parent = parents.first().and_then(|(_, json)| parent_in_option(json));
        let options = options.iter().map(|(name, value)| format!("{}:{value}", json_string(name)));
        let options = options.collect::<Vec<_>>().join(",");
        let wire = Bytes::from([&format!("[{kind},"), query.get(), ",{", &options, "}]"].concat());
        drop(query);
        let is_printed = wire.len() <= PRINTED_BYTES_MAX;
        let source = if is_printed { QuerySource::Wire(wire.clone()) } else { QuerySource::Large };
        let decoded = with_room(|| ClientQuery::decode_within(wire, Some(budget)));
        Prepared::new(decoded.map(|query| query.with_parent(parent)), source, explain)
    }
}

impl Prepared {
    /// Parses a query in ReQL, whose options are in their wire form.
    pub(crate) fn from_text(
        text: String,
        options: &[(&str, String)],
        explain: bool,
        budget: &dyn TreeBudget,
    ) -> Result<Self, HttpError> {
        with_room(|| {
            let pairs = || options.iter().map(|(name, value)| (*name, value.as_str()));
            let ast = match TextQuery::parse_within(&text, ClientQuery::text_limits(pairs(), budget)) {
                Ok(parsed) => parsed.ast,
                Err(error) => return Err(HttpError::text(error, text)),
            };
            let source =
                if ast.len() <= NODES_UNCOUNTED { QuerySource::Text(text) } else { QuerySource::Large };
            Self::new(ClientQuery::with_options(ast, pairs(), explain, Some(budget)), source, explain)
        })
    }

    fn new(
        query: Result<ClientQuery, ReqlError>,
        source: QuerySource,
        explain: bool,
    ) -> Result<Self, HttpError> {
        match query {
            Ok(query) => Ok(Self { query, source, explain }),
            Err(error) => Err(source.locate(error)),
        }
    }
}

impl QuerySource {
    /// Converts an error of the query to a response that shows its position in the query's text.
    pub(crate) fn locate(&self, failure: impl Into<QueryError>) -> HttpError {
        let failure = failure.into();
        let outage = HttpError::outage(&failure);
        let mut located = with_room(|| self.locate_here(failure.error));
        located.status = outage.map_or(located.status, |outage| outage.status);
        located
    }

    fn locate_here(&self, error: ReqlError) -> HttpError {
        match self {
            Self::Text(text) => match TextQuery::parse(text) {
                Ok(query) => {
                    let span = query.span(&error.backtrace);
                    HttpError::reql(error, Some((text.clone(), span)), true)
                }
                Err(_) => HttpError::reql(error, None, true),
            },
            Self::Large => HttpError::reql(error, None, false),
            Self::Wire(wire) => {
                let printed = printed(wire, &error);
                HttpError::reql(error, printed, false)
            }
        }
    }
}

/// Deserializes the options of a query. Fails early if there are too many.
pub(crate) fn options<'de, D: Deserializer<'de>>(
    input: D,
) -> Result<BTreeMap<String, Box<RawValue>>, D::Error> {
    struct Options;

    impl<'de> Visitor<'de> for Options {
        type Value = BTreeMap<String, Box<RawValue>>;

        fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
            f.write_str("a map")
        }

        fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
            let mut options = BTreeMap::new();
            while let Some((name, value)) = map.next_entry()? {
                options.insert(name, value);
                if options.len() > OPTIONS_MAX {
                    return Err(de::Error::custom(format!("a query has more than {OPTIONS_MAX} options")));
                }
            }
            Ok(options)
        }
    }

    input.deserialize_map(Options)
}

/// Prints a query as text, and finds the part that an error refers to. `None` if parsing the text
/// would not return the same query.
fn printed(wire: &[u8], error: &ReqlError) -> Option<(String, Span)> {
    let Ok(Query::Start(start)) = decode_query(wire) else { return None };
    let text = print_term(&start.ast, start.ast.root());
    let parsed = TextQuery::parse(&text).ok()?;
    let same =
        encode_canonical(&parsed.ast, parsed.ast.root()) == encode_canonical(&start.ast, start.ast.root());
    let span = if same { parsed.span(&error.backtrace) } else { Span { start: 0, end: text.len() } };
    Some((text, span))
}

/// The names and values of the options in their wire form.
fn wire_options(options: &BTreeMap<String, Box<RawValue>>, batch_rows: Option<usize>) -> Vec<(&str, String)> {
    let batches = batch_rows
        .map(|rows| [("max_batch_rows", rows.to_string()), ("first_batch_scaledown_factor", "1".to_owned())]);
    let batches = batches.into_iter().flatten().filter(|(name, _)| !options.contains_key(*name));
    let given = options.iter().map(|(name, value)| (name.as_str(), option_value(name, value)));
    given.chain(batches).collect()
}

/// Converts the name of a database, and the `auth` of another user, to terms.
fn option_value(name: &str, value: &RawValue) -> String {
    let value = value.get();
    match name {
        "db" if value.starts_with('"') => format!("[{DB_TERM},[{value}]]"),
        "auth" => user_term(value).unwrap_or_else(|| value.to_owned()),
        _ => value.to_owned(),
    }
}

/// The wire form of an object with a `uid`, whose arrays would otherwise be read as terms.
fn user_term(text: &str) -> Option<String> {
    let auth = json::parse(text.as_bytes(), ParseLimits::default()).ok()?;
    auth.get("uid")?;
    let mut wire = Vec::new();
    with_room(|| encode_value(&auth, &mut wire));
    String::from_utf8(wire).ok()
}

pub(crate) fn json_string(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Unlimited;

    impl TreeBudget for Unlimited {
        fn take(&self, _: usize) -> Result<(), ReqlError> {
            Ok(())
        }
    }

    fn request(json: &str) -> QueryRequest {
        serde_json::from_str(json).expect("a request")
    }

    fn error(json: &str) -> serde_json::Value {
        match request(json).prepare(&Unlimited) {
            Ok(_) => panic!("{json} is a query"),
            Err(error) => error.to_json(),
        }
    }

    #[test]
    fn text_and_wire_form_are_the_same_query() {
        let text =
            request(r#"{"query": "r.table('x').count()", "options": {"db": "shop", "profile": true}}"#);
        let wire =
            request(r#"{"query": [43,[[15,["x"]]]], "options": {"db": [14,["shop"]], "profile": true}}"#);
        let (text, wire) = (text.prepare(&Unlimited).expect("text"), wire.prepare(&Unlimited).expect("wire"));
        assert_eq!(text.query.tree().expect("a tree"), wire.query.tree().expect("a tree"));
    }

    #[test]
    fn batch_size_is_an_option() {
        let prepared =
            request(r#"{"query": "r.range()", "batch_rows": 7}"#).prepare(&Unlimited).expect("a query");
        let query = prepared.query.tree().expect("a tree");
        let rows = query.constant_optarg("max_batch_rows").and_then(|rows| rows.as_number());
        assert_eq!(rows, Some(7.0));
    }

    #[test]
    fn errors_point_into_the_query() {
        let text = error(r#"{"query": "r.table('x')\n  .flter(1)"}"#);
        assert_eq!(text["kind"], "ReqlTextError");
        assert_eq!(text["position"]["line"], 2);
        let arity = error(r#"{"query": [15,[]]}"#);
        assert_eq!(arity["kind"], "ReqlServerCompileError");
        let unknown = error(r#"{"query": "r.now()", "options": {"speed": 3}}"#);
        assert!(unknown["message"].as_str().is_some_and(|message| message.contains("`speed`")), "{unknown}");
    }

    #[test]
    fn errors_of_wire_queries_are_shown_in_printed_form() {
        // r.expr(1).add(r.expr("a").upcase())
        let wire = request(r#"{"query": [24,[1,[141,["a"]]]]}"#).prepare(&Unlimited).expect("a query");
        let error = ReqlError::logic("x").at(vec![photondb_reql::Frame::Position(1)]);
        let shown = wire.source.locate(error).to_json();
        let (text, span) = (shown["query"].as_str().expect("text"), &shown["span"]);
        let part = |name: &str| span[name].as_u64().expect("a number") as usize;
        assert!(text[part("start")..part("end")].contains("upcase"), "{shown}");
        assert_eq!(shown["backtrace"], serde_json::json!([1]));
    }
}
