//! Server-sent events from a change log. Their ids are positions, so a client resumes at any server, at any time.

use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::http::StatusCode;
use axum::response::Response;
use photondb_datum::Datum;
use photondb_reql::{Ast, ReqlError, StartQuery, TermId, TermType};
use photondb_server::access::ConnectionCount;
use photondb_server::protocol::{ClientQuery, FeedBatch, FeedReader, QueryAnswer};

use super::event_body::{Events, Part, respond, write_change};
use crate::caller::Caller;
use crate::endpoint::Shared;
use crate::error::HttpError;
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
    let query = query.tree()?;
    let StartQuery { ast: given, optargs, .. } = query.as_ref();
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
    let QueryAnswer::Feed(reader) = reply.answer else {
        return Err(HttpError::bad_request("This query is not a changefeed."));
    };
    // Some clients forget their last id when they receive an event before the first new one.
    let id = last_id.filter(|_| opening == "open").unwrap_or_default();
    Ok(respond(shared, session, (opening, id), LoggedEvents { reader, source, _of_user: of_user }))
}

struct LoggedEvents {
    reader: FeedReader,
    source: QuerySource,
    _of_user: ConnectionCount,
}

impl Events for LoggedEvents {
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Part> {
        // The client reconnects, and is refused then if the error lasts.
        let failure = |error: ReqlError| {
            Part::Last(
                format!("event: error\ndata: {}\n\n", self.source.locate(error).to_json()).into_bytes(),
            )
        };
        Poll::Ready(ready!(self.reader.poll_next(context)).and_then(events).unwrap_or_else(failure))
    }

    fn pause(&self) {
        self.reader.pause();
    }

    fn end(&mut self, _revocation: Option<ReqlError>) -> Vec<u8> {
        Vec::new()
    }
}

fn events(batch: FeedBatch) -> Result<Part, ReqlError> {
    let mut out = Vec::new();
    for row in &batch.rows {
        write_change(row.datum().get("position").as_ref().and_then(Datum::as_str), row, &mut out)?;
    }
    Ok(if batch.more { Part::More(out) } else { Part::Last(out) })
}
