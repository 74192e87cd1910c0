//! `/api/changes`: a changefeed as server-sent events.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_reql::{Ast, ReqlError, TERMS, TermType};
use photondb_server::access::ConnectionCount;
use photondb_server::protocol::{ClientSession, FeedRow, QueryAnswer};
use photondb_web::text;
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;
use tokio::sync::mpsc::Sender;
use tokio::time::interval;
use uuid::Uuid;

use super::feed::{LiveFeed, LiveRows};
use super::resume::{Claimed, LiveFeeds};
use super::{ChannelBody, logged_events};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::extract::QueryParameters;
use crate::limits::{HEARTBEAT_INTERVAL, STREAM_PARTS_MAX};
use crate::query_request::{Prepared, QueryRequest, QuerySource};

/// Time in milliseconds after which browsers reconnect.
pub(super) const RETRY_MS: u64 = 2000;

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
    if resume.as_deref().is_some_and(LiveFeeds::is_over) {
        // Browsers reconnect even after the end of a stream, unless they receive this status.
        return Ok(StatusCode::NO_CONTENT.into_response());
    }
    let restart = parameters.restart;
    let Prepared { query, source, .. } =
        parameters.into_request()?.prepare(&shared.context.parse_budget())?;
    check_reads_only(&query.query().ast)?;
    let resume = resume.filter(|token| !token.is_empty());
    if logged_events::reads_log(&query.query().ast)? {
        return Box::pin(logged_events::stream(shared, caller, (query, source), resume.as_deref(), restart))
            .await;
    }
    let wire = query.wire().clone();
    let live = &shared.endpoint.live;
    let session = caller.session(&shared);
    let mut resumed = None;
    let mut restarted = false;
    if let Some(token) = resume {
        match live.resume(&token, &session, &wire).await {
            Ok(feed) => resumed = Some(feed),
            Err(error) if restart && error.status == StatusCode::GONE => restarted = true,
            Err(error) => return Err(error),
        }
    }
    // A stream that has handed over its feed no longer counts.
    let of_user = match caller.count_connection(&shared) {
        Ok(of_user) => of_user,
        Err(error) => {
            if let Some((feed, claimed)) = resumed {
                live.keep(feed, claimed);
            }
            return Err(error);
        }
    };
    let (feed, claimed) = match resumed {
        Some(resumed) => resumed,
        None => {
            let reply = session.run(query).await.map_err(|error| source.locate(error))?;
            let QueryAnswer::Feed(reader) = reply.answer else {
                return Err(HttpError::bad_request("This query is not a changefeed: send it to /api/query."));
            };
            let feed = LiveFeed::new(session.principal().clone(), wire, reader);
            let claimed = live.hold(&feed);
            (feed, claimed)
        }
    };
    let (out, body) = ChannelBody::open(STREAM_PARTS_MAX);
    let stream = EventStream { shared: Arc::clone(&shared), session, source, out, of_user };
    tokio::spawn(stream.run(feed, claimed, restarted));
    Ok(([(CONTENT_TYPE, "text/event-stream")], body).into_response())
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

/// A feed that is being sent to a client.
struct EventStream {
    shared: Arc<Shared>,
    session: ClientSession,
    source: QuerySource,
    out: Sender<std::io::Result<Bytes>>,
    of_user: ConnectionCount,
}

impl EventStream {
    async fn run(self, mut feed: LiveFeed, mut claimed: Claimed, restarted: bool) {
        let live = Arc::clone(&self.shared.endpoint.live);
        let mut heartbeat = interval(HEARTBEAT_INTERVAL);
        let mut part = self.opening(&live, &feed, restarted);
        loop {
            let sent = tokio::select! {
                biased;
                claimant = claimed.wait() => return hand_over(feed, claimant, self.of_user),
                () = self.shared.server.stopped() => return live.end(feed.id),
                sent = feed.hold(self.out.send(Ok(part))) => sent.is_ok(),
                // The client does not read, so it cannot receive the reason.
                _ = self.session.lease().ended() => return live.end(feed.id),
            };
            if !sent {
                return live.keep(feed, claimed);
            }
            let rows = tokio::select! {
                rows = feed.next() => Some(rows),
                reason = self.session.lease().ended() => Some(Err(ReqlError::permission(reason))),
                _ = heartbeat.tick() => None,
                () = self.out.closed() => return live.keep(feed, claimed),
                claimant = claimed.wait() => return hand_over(feed, claimant, self.of_user),
                () = self.shared.server.stopped() => return live.end(feed.id),
            };
            let written = match rows {
                None if self.shared.has_new_password(self.session.identity()) => return live.end(feed.id),
                None => Ok((b": here\n\n".to_vec(), true)),
                Some(rows) => rows.and_then(|rows| Ok((events(&live, feed.id, &rows)?, rows.more))),
            };
            let (bytes, more) = written.unwrap_or_else(|error| (self.failure(&live, feed.id, error), false));
            if !more {
                live.end(feed.id);
                // The client may be gone.
                drop(self.out.send(Ok(bytes.into())).await);
                return;
            }
            part = bytes.into();
        }
    }

    /// The first event, sent at once because there may never be a change.
    fn opening(&self, live: &LiveFeeds, feed: &LiveFeed, restarted: bool) -> Bytes {
        let event = if restarted { "restart" } else { "open" };
        let token = live.token(feed.id, feed.last_sent());
        format!("retry: {RETRY_MS}\nevent: {event}\nid: {token}\ndata: {{}}\n\n").into()
    }

    fn failure(&self, live: &LiveFeeds, feed: Uuid, error: ReqlError) -> Vec<u8> {
        let error = self.source.locate(error).to_json();
        format!("event: error\nid: {}\ndata: {error}\n\n", live.last_token(feed)).into_bytes()
    }
}

/// Writes an event for each row. The JSON contains no line breaks, which would end the field
/// `data`.
fn events(live: &LiveFeeds, feed: Uuid, rows: &LiveRows) -> Result<Vec<u8>, ReqlError> {
    let mut out = Vec::new();
    let first = rows.last + 1 - rows.rows.len() as u64;
    for (number, row) in (first..).zip(&rows.rows) {
        write_event(&live.token(feed, number), row, &mut out)?;
    }
    if !rows.more {
        out.extend_from_slice(
            format!("event: done\nid: {}\ndata: {{}}\n\n", live.last_token(feed)).as_bytes(),
        );
    }
    Ok(out)
}

fn write_event(token: &str, row: &FeedRow, out: &mut Vec<u8>) -> Result<(), ReqlError> {
    out.extend_from_slice(format!("event: change\nid: {token}\ndata: ").as_bytes());
    row.write_json(out)?;
    out.extend_from_slice(b"\n\n");
    Ok(())
}

fn hand_over(
    feed: LiveFeed,
    claimant: Option<tokio::sync::oneshot::Sender<LiveFeed>>,
    of_user: ConnectionCount,
) {
    drop(of_user);
    if let Some(claimant) = claimant {
        // If the other connection is gone too, the feed ends here.
        drop(claimant.send(feed));
    }
}
