//! `/api/changes`: a changefeed as server-sent events.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_reql::{Ast, ReqlError, TERMS, TermType};
use photondb_server::protocol::QueryAnswer;
use photondb_web::text;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

use super::event_body::{Events, Part, respond, write_change};
use super::logged_events;
use super::resume::{FeedEnd, LiveFeed, LiveRows};
use super::token::Token;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::QueryParameters;
use crate::query_request::{Prepared, QueryRequest, QuerySource};

/// The parameters in the query string.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Parameters {
    /// ReQL, or a term in the drivers' JSON form.
    query: String,
    /// The database of tables that are given without one.
    #[serde(default)]
    db: Option<String>,
    /// The token of the last received row. Browsers send it in `Last-Event-ID` instead.
    #[serde(default)]
    resume: Option<String>,
    /// Whether to start a new feed if the token has expired.
    #[serde(default)]
    restart: bool,
}

/// Streams the changes of a query.
pub(crate) async fn changes(
    State(shared): State<Arc<Shared>>,
    caller: Caller,
    headers: HeaderMap,
    QueryParameters(parameters): QueryParameters<Parameters>,
) -> Result<Response, HttpError> {
    let resume = text(&headers, "last-event-id").map(str::to_owned).or_else(|| parameters.resume.clone());
    if resume.as_deref().is_some_and(Token::is_of_end) {
        // Browsers reconnect even after the end of a stream, unless they receive this status.
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let restart = parameters.restart;
    let Prepared { query, source, .. } =
        parameters.into_request()?.prepare(&shared.context.parse_budget())?;
    check_reads_only(&query.tree()?.ast)?;
    let resume = resume.filter(|token| !token.is_empty());
    let reads_log = logged_events::reads_log(&query.tree()?.ast)?;
    if reads_log {
        return Box::pin(logged_events::stream(shared, caller, (query, source), resume.as_deref(), restart))
            .await;
    }

    let live = &shared.endpoint.live;
    let hash = live.hash(query.wire());
    let session = caller.session(&shared);
    let (resumed, opening) = match resume.map(|token| live.resume(&token, &session, hash)).transpose() {
        Err(error) if restart && error.status == StatusCode::GONE => (None, "restart"),
        resumed => (resumed?, "open"),
    };
    // Only now, because a stream that has handed over its feed no longer counts.
    let connection = caller.count_connection(&shared)?;
    let feed = match resumed {
        Some(feed) => feed,
        None => {
            let reply = session.run(query).await.map_err(|error| source.locate(error))?;
            let QueryAnswer::Feed(reader) = reply.answer else {
                return Err(HttpError::bad_request("This query is not a changefeed: send it to /api/query."));
            };
            live.add(session.principal().clone(), hash, reader)
        }
    };
    feed.count_as(connection);
    let token = feed.first_token().to_string();
    Ok(respond(shared, session, (opening, &token), FeedEvents { feed, source }))
}

impl Parameters {
    fn into_request(self) -> Result<QueryRequest, HttpError> {
        let raw = |text: String| {
            RawValue::from_string(text).map_err(|error| {
                HttpError::bad_request(format!(
                    "The query starts with a bracket, but is not valid JSON: {error}."
                ))
            })
        };
        let is_wire = self.query.trim_start().starts_with('[');
        let mut request = if is_wire {
            QueryRequest { query: raw(self.query)?, ..QueryRequest::text("")? }
        } else {
            QueryRequest::text(&self.query)?
        };
        let db = self.db.map(|db| raw(json!(db).to_string())).transpose()?;
        request.options = BTreeMap::from_iter(db.map(|db| ("db".to_owned(), db)));
        Ok(request)
    }
}

/// Rejects queries that write. Any page can send a GET request, so it must not change anything.
fn check_reads_only(ast: &Ast) -> Result<(), HttpError> {
    let writes = TERMS.iter().find(|info| info.effect.is_write() && ast.has(info.term));
    if let Some(info) = writes {
        let method = info.method;
        return Err(HttpError::bad_request(format!(
            "A changefeed must not write, but this one contains `{method}`."
        )));
    }
    if !ast.has(TermType::Changes) {
        return Err(HttpError::bad_request("This query is not a changefeed: send it to /api/query."));
    }
    Ok(())
}

/// The events of a feed that can be resumed.
struct FeedEvents {
    feed: LiveFeed,
    source: QuerySource,
}

impl Events for FeedEvents {
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Part> {
        let part = match ready!(self.feed.poll_next(context)) {
            Ok(rows) => self.events(&rows),
            Err(FeedEnd::Failed(error)) => Err(error),
            Err(FeedEnd::ResumedElsewhere) => Ok(Part::Last(Vec::new())),
        };
        Poll::Ready(part.unwrap_or_else(|error| Part::Last(self.end(Some(error)))))
    }

    fn pause(&self) {
        self.feed.pause();
    }

    fn end(&mut self, error: Option<ReqlError>) -> Vec<u8> {
        self.feed.end();
        error.map(|error| self.last_event("error", &self.source.locate(error).to_json())).unwrap_or_default()
    }
}

impl FeedEvents {
    fn events(&self, rows: &LiveRows) -> Result<Part, ReqlError> {
        let mut out = Vec::new();
        let first = rows.last + 1 - rows.rows.len() as u64;
        for (number, row) in (first..).zip(&rows.rows) {
            write_change(Some(&self.feed.token(number).to_string()), row, &mut out)?;
        }
        if rows.more {
            return Ok(Part::More(out));
        }

        self.feed.end();
        out.extend(self.last_event("done", &json!({})));
        Ok(Part::Last(out))
    }

    fn last_event(&self, name: &str, data: &serde_json::Value) -> Vec<u8> {
        format!("event: {name}\nid: {}\ndata: {data}\n\n", self.feed.token(0).of_end()).into_bytes()
    }
}
