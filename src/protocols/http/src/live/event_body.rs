//! The body of a response with server-sent events. The task of its connection reads the feed, whenever it has room.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use axum::body::{Body, Bytes};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use http_body::Frame;
use photondb_reql::ReqlError;
use photondb_server::protocol::{ClientSession, FeedRow};
use tokio::time::{Interval, MissedTickBehavior, interval};

use crate::endpoint::Shared;
use crate::limits::HEARTBEAT_INTERVAL;

/// Time in milliseconds after which browsers reconnect.
const RETRY_MS: u64 = 2000;

/// Turns a feed into events.
pub(super) trait Events: Send + Unpin + 'static {
    /// See [`FeedReader::poll_next`](photondb_server::protocol::FeedReader::poll_next).
    fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Part>;

    /// See [`FeedReader::pause`](photondb_server::protocol::FeedReader::pause).
    fn pause(&self);

    /// Ends the feed because of the server or the login. Returns the last events.
    fn end(&mut self, revocation: Option<ReqlError>) -> Vec<u8>;
}

/// Some events.
pub(super) enum Part {
    More(Vec<u8>),
    Last(Vec<u8>),
}

struct EventBody<E> {
    opening: Option<Bytes>,
    /// `None` after the last one.
    events: Option<E>,
    heartbeat: Interval,
    /// Ends with the login, and its error, or with the server.
    ending: BoxFuture<'static, Option<ReqlError>>,
    shared: Arc<Shared>,
    session: ClientSession,
}

/// The response. Its first event, with a name and an id, is sent at once because there may never be a change.
pub(super) fn respond(
    shared: Arc<Shared>,
    session: ClientSession,
    (name, id): (&str, &str),
    events: impl Events,
) -> Response {
    let opening = Some(format!("retry: {RETRY_MS}\nevent: {name}\nid: {id}\ndata: {{}}\n\n").into());
    let mut heartbeat = interval(HEARTBEAT_INTERVAL);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);

    let lease = session.lease().clone();
    let endpoint = Arc::clone(&shared);
    let ending = Box::pin(async move {
        tokio::select! {
            reason = lease.ended() => Some(ReqlError::permission(reason)),
            () = endpoint.server.stopped() => None,
        }
    });
    let body = EventBody { opening, events: Some(events), heartbeat, ending, shared, session };
    ([(CONTENT_TYPE, "text/event-stream")], Body::new(body)).into_response()
}

/// Appends the event for a row. The JSON contains no line breaks, which would end the field `data`.
pub(super) fn write_change(id: Option<&str>, row: &FeedRow, out: &mut Vec<u8>) -> Result<(), ReqlError> {
    out.extend_from_slice(b"event: change\n");
    if let Some(id) = id {
        ["id: ", id, "\n"].iter().for_each(|text| out.extend_from_slice(text.as_bytes()));
    }
    out.extend_from_slice(b"data: ");
    row.write_json(out)?;
    out.extend_from_slice(b"\n\n");
    Ok(())
}

impl<E: Events> EventBody<E> {
    fn poll_part(&mut self, context: &mut Context<'_>) -> Poll<Option<Part>> {
        let Some(events) = &mut self.events else { return Poll::Ready(None) };
        if let Poll::Ready(revocation) = self.ending.poll_unpin(context) {
            return Poll::Ready(Some(Part::Last(events.end(revocation))));
        }

        let part = if self.heartbeat.poll_tick(context).is_ready() {
            // The client may have no room for more after this.
            events.pause();
            Part::More(b": here\n\n".to_vec())
        } else {
            ready!(events.poll_next(context))
        };
        let has_new_password = self.shared.has_new_password(self.session.identity());
        Poll::Ready(Some(if has_new_password { Part::Last(events.end(None)) } else { part }))
    }
}

impl<E: Events> http_body::Body for EventBody<E> {
    type Data = Bytes;
    type Error = Infallible;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
        let bytes = match self.opening.take() {
            Some(opening) => opening,
            None => match ready!(self.poll_part(context)) {
                None => Bytes::new(),
                Some(Part::More(events)) => events.into(),
                Some(Part::Last(events)) => {
                    self.events = None;
                    events.into()
                }
            },
        };
        let has_ended = bytes.is_empty() && self.events.is_none();
        Poll::Ready((!has_ended).then(|| Ok(Frame::data(bytes))))
    }
}
