//! Server-sent events from a change log. Their ids are positions, so a client resumes at any server, at any time.

use std::sync::Arc;

use axum::body::Bytes;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use photondb_datum::Datum;
use photondb_reql::{Ast, ReqlError, StartQuery, TermId, TermType};
use photondb_server::protocol::{ClientQuery, FeedBatch, QueryAnswer};
use tokio::time::interval;

use super::ChannelBody;
use super::events::RETRY_MS;
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
use crate::limits::{HEARTBEAT_INTERVAL, STREAM_PARTS_MAX};
use crate::query_request::QuerySource;

const OPTION: &str = "include_initial";

/// Whether a query reads a change log. Fails if its rows might lack their positions.
pub(super) fn reads_log(ast: &Ast) -> Result<bool, HttpError> {
    let has_since = |option: TermId| {
        ast.optarg(option, "since").is_some()
            || ast.constant(option).is_some_and(|option| option.get("since").is_some())
    };
    let is_logged = |&(id, term): &(TermId, TermType)| {
        term == TermType::Changes && ast.optarg(id, OPTION).is_some_and(has_since)
    };
    match ast.terms().find(is_logged) {
        Some((feed, _)) if feed != ast.root() => Err(HttpError::bad_request(
            "In an event stream, `changes` with `since` must come last, so that each event has its position. Filter before it.",
        )),
        found => Ok(found.is_some()),
    }
}

/// The same feed from another position.
fn since(query: &ClientQuery, position: &str) -> Result<ClientQuery, ReqlError> {
    let StartQuery { ast: given, optargs, .. } = query.query();
    let mut ast = Ast::new();
    let args = given.args(given.root()).iter().map(|argument| ast.copy_subtree(given, *argument)).collect();
    let options = given.optargs(given.root()).iter().map(|(name, value)| {
        let start = || Datum::object([("since", Datum::from(position))]);
        (
            name.clone(),
            if name.as_str() == OPTION { ast.add_constant(start()) } else { ast.copy_subtree(given, *value) },
        )
    });
    let options = options.collect();
    let root = ast.add_term(TermType::Changes, args, options);
    let optargs =
        optargs.iter().map(|(name, value)| (name.clone(), ast.copy_subtree(given, *value))).collect();
    ast.set_root(root);
    StartQuery::of_tree(ast, optargs, false).map(ClientQuery::of_tree)
}

/// Streams a query after the id of an event, or from its own start. With `restarts`, it does that if the id is lost.
pub(super) async fn stream(
    shared: Arc<Shared>,
    caller: Caller,
    (query, source): (ClientQuery, QuerySource),
    last_id: Option<&str>,
    restarts: bool,
) -> Result<Response, HttpError> {
    let of_user = caller.count_connection(&shared)?;
    let session = caller.session(&shared);
    let resumed = last_id
        .map_or_else(|| Ok(query.clone()), |id| since(&query, id))
        .map_err(|error| source.locate(error))?;
    let (reply, opening) = match session.run(resumed).await.map_err(|error| source.locate(error)) {
        Err(error) if restarts && last_id.is_some() && error.status == StatusCode::GONE => {
            (session.run(query).await.map_err(|error| source.locate(error))?, "restart")
        }
        reply => (reply?, "open"),
    };
    let QueryAnswer::Feed(mut reader) = reply.answer else {
        return Err(HttpError::bad_request("This query is not a changefeed."));
    };
    // Some clients forget their last id when they receive an event before the first new one.
    let id = last_id.filter(|_| opening == "open").unwrap_or_default();
    let mut part = Ok(Bytes::from(format!("retry: {RETRY_MS}\nevent: {opening}\nid: {id}\ndata: {{}}\n\n")));
    let (out, body) = ChannelBody::open(STREAM_PARTS_MAX);
    tokio::spawn(async move {
        let _of_user = of_user;
        let mut heartbeat = interval(HEARTBEAT_INTERVAL);
        let sending = async {
            loop {
                let has_failed = part.is_err();
                // The client reconnects, and is refused then if the error lasts.
                let failure = |error: ReqlError| {
                    format!("event: error\ndata: {}\n\n", source.locate(error).to_json()).into()
                };
                if out.send(Ok(part.unwrap_or_else(failure))).await.is_err() || has_failed {
                    return;
                }
                part = tokio::select! {
                    batch = reader.next() => batch.and_then(events),
                    _ = heartbeat.tick() => Ok(Bytes::from_static(b": here\n\n")),
                };
                if shared.has_new_password(session.identity()) {
                    return;
                }
            }
        };
        tokio::select! {
            () = sending => {}
            () = out.closed() => {}
            _ = session.lease().ended() => {}
            () = shared.server.stopped() => {}
        }
    });
    Ok(([(CONTENT_TYPE, "text/event-stream")], body).into_response())
}

fn events(batch: FeedBatch) -> Result<Bytes, ReqlError> {
    let mut out = Vec::new();
    for row in batch.rows {
        out.extend_from_slice(b"event: change\n");
        if let Some(Datum::String(position)) = row.datum().get("position") {
            out.extend_from_slice(format!("id: {position}\n").as_bytes());
        }
        out.extend_from_slice(b"data: ");
        row.write_json(&mut out)?;
        out.extend_from_slice(b"\n\n");
    }
    Ok(out.into())
}
