//! The messages of a WebSocket.

use std::collections::BTreeMap;
use std::fmt;
use std::io::Write;

use photondb_datum::{Datum, json};
use photondb_reql::ReqlError;
use photondb_server::protocol::FeedRow;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::token::Token;
use crate::answer::write_rows;
use crate::error::HttpError;
use crate::query_request::QueryRequest;

/// Most messages with a change need no more.
const MESSAGE_BYTES_USUAL: usize = 1024;

/// A message from the client.
pub(crate) enum ClientMessage {
    /// Log in with a key or token, or renew the token.
    Auth(String),
    /// Run a query, or continue a feed.
    Query(QueryMessage),
    /// Send the next rows of a sequence.
    More(u64),
    /// Cancel a query.
    Cancel(u64),
    /// Describe a table.
    Describe(TableMessage),
    /// Give out a name with which the rows of a table end.
    Presence(TableMessage),
    /// Reply with `pong`.
    Ping,
}

/// A query from the client.
#[derive(Debug)]
pub(crate) struct QueryMessage {
    /// The client's id of the query.
    pub id: u64,
    pub request: QueryRequest,
    /// The token of the last received row of a feed.
    pub resume: Option<String>,
    /// Whether to start a new feed if the token has expired.
    pub restart: bool,
}

/// A request about a table.
pub(crate) struct TableMessage {
    /// The client's id of the request.
    pub id: u64,
    pub database: String,
    pub table: String,
}

/// The fields of all messages.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Fields {
    #[serde(rename = "type")]
    kind: String,
    id: Option<u64>,
    query: Option<Box<RawValue>>,
    #[serde(default, deserialize_with = "crate::query_request::options")]
    options: BTreeMap<String, Box<RawValue>>,
    #[serde(default)]
    explain: bool,
    batch_rows: Option<usize>,
    resume: Option<String>,
    #[serde(default)]
    restart: bool,
    token: Option<String>,
    db: Option<String>,
    table: Option<String>,
}

impl ClientMessage {
    /// Parses a message.
    pub(crate) fn parse(text: &str) -> Result<Self, HttpError> {
        let fields: Fields = serde_json::from_str(text)
            .map_err(|error| HttpError::bad_request(format!("The message is invalid: {error}.")))?;
        let missing = |name: &str| {
            HttpError::bad_request(format!(
                "A message of the type `{}` needs the field `{name}`.",
                fields.kind
            ))
        };
        let id = fields.id.ok_or_else(|| missing("id"));
        match fields.kind.as_str() {
            "auth" => Ok(Self::Auth(fields.token.clone().ok_or_else(|| missing("token"))?)),
            "ping" => Ok(Self::Ping),
            "more" => Ok(Self::More(id?)),
            "cancel" => Ok(Self::Cancel(id?)),
            kind @ ("describe" | "presence") => {
                let table = fields.table.clone().ok_or_else(|| missing("table"))?;
                let database = fields.db.clone().ok_or_else(|| missing("db"))?;
                let message = TableMessage { id: id?, database, table };
                Ok(if kind == "describe" { Self::Describe(message) } else { Self::Presence(message) })
            }
            "query" => {
                let (id, query) = (id?, fields.query.ok_or_else(|| missing("query"))?);
                let Fields { options, explain, batch_rows, resume, restart, .. } = fields;
                let request = QueryRequest { query, options, explain, batch_rows };
                Ok(Self::Query(QueryMessage { id, request, resume, restart }))
            }
            other => Err(HttpError::bad_request(format!(
                "There is no message type `{other}`; types are query, more, cancel, describe, presence, ping and auth."
            ))),
        }
    }
}

/// The fields of a message with rows, except the rows.
#[derive(Default)]
pub(super) struct RowsHead<'a> {
    pub id: u64,
    pub kind: &'a str,
    pub more: bool,
    pub resume: Option<Token>,
    pub restarted: bool,
    pub time_ms: Option<f64>,
    pub profile: Option<&'a Datum>,
}

impl RowsHead<'_> {
    /// Returns a message with rows of a value or a sequence.
    pub(super) fn with_rows(&self, rows: &[Datum]) -> Result<String, ReqlError> {
        self.write(|out| write_rows(rows, out))
    }

    /// Returns a message with rows of a feed.
    pub(super) fn with_changes(&self, rows: &[FeedRow]) -> Result<String, ReqlError> {
        self.write(|out| {
            out.push(b'[');
            for (position, row) in rows.iter().enumerate() {
                if position > 0 {
                    out.push(b',');
                }
                row.write_json(out)?;
            }
            out.push(b']');
            Ok(())
        })
    }

    fn write(&self, rows: impl FnOnce(&mut Vec<u8>) -> Result<(), ReqlError>) -> Result<String, ReqlError> {
        let Self { id, kind, more, .. } = self;
        let mut out = Vec::with_capacity(MESSAGE_BYTES_USUAL);
        append(&mut out, format_args!("{{\"id\":{id},\"type\":\"rows\",\"kind\":\"{kind}\",\"rows\":"));
        rows(&mut out)?;
        out.extend_from_slice(if *more { b",\"more\":true" } else { b",\"more\":false" });
        if let Some(resume) = &self.resume {
            append(&mut out, format_args!(",\"resume\":\"{resume}\""));
        }
        if self.restarted {
            out.extend_from_slice(b",\"restarted\":true");
        }
        if let Some(time_ms) = self.time_ms {
            append(&mut out, format_args!(",\"time_ms\":{time_ms:.3}"));
        }
        if let Some(profile) = self.profile {
            out.extend_from_slice(b",\"profile\":");
            json::write(profile, &mut out)?;
        }
        out.push(b'}');
        String::from_utf8(out).map_err(|_| ReqlError::internal("An answer is not UTF-8."))
    }
}

fn append(out: &mut Vec<u8>, text: fmt::Arguments<'_>) {
    // Writing to memory cannot fail.
    drop(out.write_fmt(text));
}

/// The message that ends a query.
pub(super) fn done(id: u64) -> String {
    format!("{{\"id\":{id},\"type\":\"done\"}}")
}

/// The message that ends a query with an error. Without an id, it is about an invalid message.
pub(super) fn error(id: Option<u64>, error: &HttpError) -> String {
    let mut message = json!({ "type": "error", "error": error.to_json() });
    if let Some(id) = id {
        message["id"] = json!(id);
    }
    message.to_string()
}
