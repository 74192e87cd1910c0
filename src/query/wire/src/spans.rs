//! The spans of the requests on a connection, and the frames that continue them at another server.
//!
//! A gateway sends a *context frame* before a request, which names the parent of its span and gets no answer. It does so
//! only if the server has asked for that with [`WANTS_CONTEXTS`].

use std::collections::HashMap;
use std::net::IpAddr;

use parking_lot::Mutex;
use photondb_frames::{BinaryMark, Frame, HEADER_BYTES, Token, split_header};
use photondb_reql::ErrorKind;
use photondb_span::{Outcome, Span, SpanContext, Subject, is_on, without_option};

use crate::gateway::{RequestKind, error_code, response_type};

/// The token of [`Notice::LoggedIn`](crate::gateway::Notice::LoggedIn) at a server that records spans. Earlier versions
/// send 0, and ignore the token of a notice.
pub const WANTS_CONTEXTS: Token = Token(1);

/// The request for the name of the server.
const SERVER_INFO: &[u8] = b"[5]";
/// Maximum number of open spans of a connection. With one more, they end early.
const OPEN_SPANS_MAX: usize = 4096;

/// Who sends the requests of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Requester {
    /// A driver with this address. Each query gets a span, and may have the option `traceparent`.
    Driver(IpAddr),
    /// A gateway, or the session of another protocol. Only requests after a context frame belong to a trace.
    ///
    /// The option stays an error here. The gateway of an earlier version cannot decode such a query, so it would take a
    /// write for something that it may send twice.
    Server,
}

/// The spans of the requests that have no response yet.
#[derive(Debug)]
pub struct RequestSpans {
    requester: Requester,
    /// `None` unless the process traces.
    open: Option<Box<Mutex<OpenSpans>>>,
}

#[derive(Debug, Default)]
struct OpenSpans {
    by_token: HashMap<Token, Span>,
    /// The parent for the next request.
    announced: Option<SpanContext>,
}

impl RequestSpans {
    /// The spans of a new connection.
    pub fn new(requester: Requester) -> Self {
        Self { requester, open: is_on().then(Box::default) }
    }

    /// Whether requests can have spans.
    #[inline]
    pub fn is_on(&self) -> bool {
        self.open.is_some()
    }

    /// Begins the span of a request, and returns that without its option `traceparent`. `None` for a context frame.
    #[inline]
    pub fn receive(&self, mut frame: Frame) -> Option<Frame> {
        let mut parent = None;
        if self.requester != Requester::Server
            && let Some((body, named)) = without_option(&frame.body)
        {
            frame.body = body.into();
            parent = named;
        }

        let Some(open) = &self.open else { return Some(frame) };
        let mut open = open.lock();
        match self.requester {
            Requester::Driver(client) => {
                if RequestKind::of(&frame.body) == RequestKind::Other && frame.body != SERVER_INFO {
                    open.add(frame.token, || {
                        Span::begin(parent, Some(client), || Subject::frame(&frame.body))
                    });
                }
            }
            Requester::Server => {
                if let Some(parent) = SpanContext::from_frame(&frame.body) {
                    open.announced = Some(parent);
                    return None;
                }
                if let Some(parent) = open.announced.take() {
                    open.add(frame.token, || continued(parent, &frame.body));
                }
            }
        }
        Some(frame)
    }

    /// The span of a request that has no response yet.
    #[inline]
    pub fn context(&self, token: Token) -> Option<SpanContext> {
        self.open.as_ref()?.lock().by_token.get(&token)?.context()
    }

    /// Hands out the span of a request that will get no response.
    #[inline]
    pub fn take(&self, token: Token) -> Option<Span> {
        self.open.as_ref()?.lock().by_token.remove(&token)
    }

    /// Ends the spans of the requests that some whole frames answer.
    #[inline]
    pub fn answered(&self, frames: &[u8]) {
        if let Some(open) = &self.open {
            open.lock().end(frames);
        }
    }
}

/// A request has one span in each process.
fn continued(parent: SpanContext, request: &[u8]) -> Span {
    if parent.is_remote {
        Span::begin(Some(parent), None, || Subject::frame(request))
    } else {
        Span::standing_for(parent)
    }
}

impl OpenSpans {
    fn add(&mut self, token: Token, begin: impl FnOnce() -> Span) {
        // The spans of queries with `noreply` that were lost with a leader must not keep out others for good.
        if self.by_token.len() >= OPEN_SPANS_MAX {
            self.by_token.clear();
        }
        self.by_token.insert(token, begin());
    }

    fn end(&mut self, mut frames: &[u8]) {
        // Before the first request, the bytes may be those of a handshake.
        while !self.by_token.is_empty()
            && let Some((header, rest)) = frames.split_first_chunk::<HEADER_BYTES>()
        {
            let (token, length) = split_header(header);
            let Some((body, rest)) = rest.split_at_checked(length as usize) else { return };
            frames = rest;

            if let Some(outcome) = outcome(body)
                && let Some(span) = self.by_token.remove(&token)
            {
                span.end(|| outcome);
            }
        }
    }
}

/// `None` for a notice, which answers no request.
fn outcome(response: &[u8]) -> Option<Outcome> {
    if BinaryMark::of(response) == Some(BinaryMark::Reply) {
        return Some(Outcome::Done);
    }
    let error = ErrorKind::from_wire(response_type(response)? as u8, error_code(response));
    Some(error.map_or(Outcome::Done, |kind| Outcome::Failed(kind.name())))
}
