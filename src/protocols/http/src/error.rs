//! Error responses, which all are JSON objects of the same form.

use axum::Json;
use axum::http::header::RETRY_AFTER;
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use photondb_reql::text::{Span, TextError};
use photondb_reql::{ErrorKind, Frame, Reason, ReqlError};
use photondb_server::access::AccessError;
use photondb_server::protocol::{Cause, LoginError, QueryError};
use serde_json::{Value, json};

/// Maximum length in bytes of messages from this crate, which may quote the request.
const MESSAGE_BYTES_MAX: usize = 4096;
/// Maximum length in bytes of messages from the evaluator, which may quote values.
const REQL_MESSAGE_BYTES_MAX: usize = 64 * 1024;
/// Maximum length in bytes of the part of the query that an error shows.
const QUERY_BYTES_MAX: usize = 16 * 1024;

/// An error response.
#[derive(Clone, Debug)]
pub(crate) struct HttpError {
    pub status: StatusCode,
    /// The error's identifier for programs.
    kind: &'static str,
    reason: Reason,
    message: String,
    place: Option<Box<Place>>,
    retry_after_seconds: Option<u64>,
    /// The error of a file as data.
    details: Option<Box<Value>>,
}

/// The position of an error in a query.
#[derive(Clone, Debug, Default)]
struct Place {
    backtrace: Option<Vec<Frame>>,
    /// The query as text, and the part of it that caused the error.
    query: Option<(String, Span)>,
    /// Whether the text was written by the client, not printed from the wire form.
    is_own_text: bool,
}

impl HttpError {
    /// The error for a query that the cluster has not answered.
    pub(crate) fn outage(failure: &QueryError) -> Option<Self> {
        // A leader that steps down may still answer before its connection ends.
        let is_lost = failure.reason == Reason::LeaderLost && failure.kind == ErrorKind::OpIndeterminate;
        failure.cause.or(is_lost.then_some(Cause::LeaderLost)).map(|cause| match cause {
            Cause::NoLeader => Self::no_leader(),
            Cause::NotCurrent => Self { message: failure.message.clone(), ..Self::no_leader() },
            Cause::LeaderLost => Self::leader_lost(),
        })
    }

    pub(crate) fn leader_lost() -> Self {
        let message =
            "A server of the cluster has not answered. The request may or may not have taken effect.";
        Self::new(StatusCode::BAD_GATEWAY, "LeaderLost", message)
    }

    pub(crate) fn no_leader() -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "NoLeader", LoginError::Unavailable.to_string())
    }

    pub(crate) fn new(status: StatusCode, kind: &'static str, message: impl Into<String>) -> Self {
        let message = shorten(message.into(), MESSAGE_BYTES_MAX);
        Self {
            status,
            kind,
            reason: Reason::Other,
            message,
            place: None,
            retry_after_seconds: None,
            details: None,
        }
    }

    pub(crate) fn bad_request(message: impl Into<String>) -> Self {
        Self::new(StatusCode::BAD_REQUEST, "BadRequest", message)
    }

    pub(crate) fn unauthorized(message: impl Into<String>) -> Self {
        Self::new(StatusCode::UNAUTHORIZED, "Unauthorized", message)
    }

    pub(crate) fn forbidden(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, "Forbidden", message)
    }

    pub(crate) fn second_factor_required(message: impl Into<String>) -> Self {
        Self::new(StatusCode::FORBIDDEN, "SecondFactorRequired", message)
    }

    pub(crate) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, "NotFound", message)
    }

    pub(crate) fn too_large(message: impl Into<String>) -> Self {
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, "TooLarge", message)
    }

    pub(crate) fn timeout(status: StatusCode, message: impl Into<String>) -> Self {
        Self::new(status, "Timeout", message)
    }

    /// An error that asks the client to retry later.
    pub(crate) fn busy(message: impl Into<String>, retry_after_seconds: u64) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, "Busy", message).retry_after(retry_after_seconds)
    }

    pub(crate) fn retry_after(mut self, seconds: u64) -> Self {
        self.retry_after_seconds = Some(seconds);
        self
    }

    /// Adds the field `details`.
    pub(crate) fn with_details(self, details: Option<Value>) -> Self {
        Self { details: details.map(Box::new), ..self }
    }

    /// Returns the same error with a prefix before its message.
    pub(crate) fn within(&self, context: &str) -> Self {
        Self { message: format!("{context}: {}", self.message), ..self.clone() }
    }

    /// An error in the text of a query.
    pub(crate) fn text(error: TextError, text: String) -> Self {
        if let Some(kind) = error.kind {
            return Self::reql(ReqlError::new(kind, error.message), Some((text, error.span)), true);
        }
        let mut answer = Self::new(StatusCode::BAD_REQUEST, "ReqlTextError", error.message);
        let query = Some((text, error.span));
        answer.place = Some(Box::new(Place { query, is_own_text: true, ..Place::default() }));
        answer
    }

    /// An error of a query, with the query's text if it is known.
    pub(crate) fn reql(error: ReqlError, query: Option<(String, Span)>, is_own_text: bool) -> Self {
        let mut answer = Self::new(status_of(&error), error.kind.name(), "");
        answer.reason = error.reason;
        answer.retry_after_seconds = (error.reason == Reason::RateLimited).then_some(1);
        answer.message = shorten(error.message, REQL_MESSAGE_BYTES_MAX);
        answer.place = Some(Box::new(Place { backtrace: Some(error.backtrace), query, is_own_text }));
        answer
    }

    /// Returns the value of the field `error` of the response.
    pub(crate) fn to_json(&self) -> Value {
        let mut object = json!({ "kind": self.kind, "message": self.message });
        if self.reason != Reason::Other {
            object[Reason::FIELD] = json!(self.reason.name());
        }
        if let Some(details) = &self.details {
            object["details"] = Value::clone(details);
        }
        let Some(place) = &self.place else { return object };
        if let Some(backtrace) = &place.backtrace {
            object["backtrace"] = backtrace
                .iter()
                .map(|frame| match frame {
                    Frame::Position(position) => json!(position),
                    Frame::Optarg(name) => json!(name.as_str()),
                })
                .collect();
        }
        if let Some((text, span)) = &place.query {
            let (line, column) = span.line_and_column(text);
            if place.is_own_text {
                object["position"] = json!({ "offset": span.start, "line": line, "column": column });
            }
            let excerpt = excerpt(text, *span);
            object["query"] = json!(&text[excerpt.start..excerpt.end]);
            let end = span.end.min(excerpt.end);
            object["span"] = json!({ "start": span.start - excerpt.start, "end": end - excerpt.start });
            if excerpt.end - excerpt.start < text.len() {
                object["query_offset"] = json!(excerpt.start);
            }
        }
        object
    }
}

/// The status for the error of a query.
fn status_of(error: &ReqlError) -> StatusCode {
    match error.reason {
        Reason::RateLimited => StatusCode::TOO_MANY_REQUESTS,
        Reason::Conflict | Reason::AlreadyStored => StatusCode::CONFLICT,
        Reason::KeyReused => StatusCode::UNPROCESSABLE_ENTITY,
        Reason::PositionLost => StatusCode::GONE,
        Reason::NoTransaction | Reason::TransactionLost => StatusCode::NOT_FOUND,
        Reason::LeaderLost if error.kind == ErrorKind::OpIndeterminate => StatusCode::BAD_GATEWAY,
        Reason::LeaderLost | Reason::NeedsLeader | Reason::Paused => StatusCode::SERVICE_UNAVAILABLE,
        Reason::Other
        | Reason::Missing(_)
        | Reason::Dropped(_)
        | Reason::NameTaken
        | Reason::Violation(_)
        | Reason::ReadOnly
        | Reason::AcrossPartitions
        | Reason::TransactionTooLarge
        | Reason::Cancelled
        | Reason::Stopping
        | Reason::NoProcedure
        | Reason::Expired
        | Reason::OutOfMemory
        | Reason::Overloaded
        | Reason::DiskFull
        | Reason::Io
        | Reason::OutdatedStatement
        | Reason::RulesChanged
        | Reason::TemporaryTablesLost
        | Reason::NotTransactional
        | Reason::UnreadableMessage
        | Reason::Unterminated => match error.kind {
            ErrorKind::Permission => StatusCode::FORBIDDEN,
            ErrorKind::Internal => StatusCode::INTERNAL_SERVER_ERROR,
            _ => StatusCode::BAD_REQUEST,
        },
    }
}

/// Truncates a message that is too long.
fn shorten(mut message: String, bytes_max: usize) -> String {
    if message.len() > bytes_max {
        message.truncate(message.floor_char_boundary(bytes_max));
        message.push('…');
    }
    message
}

/// Returns the part of a query that an error shows: the whole text, or the surroundings of `span`
/// if it is long.
fn excerpt(text: &str, span: Span) -> Span {
    if text.len() <= QUERY_BYTES_MAX {
        return Span { start: 0, end: text.len() };
    }
    let shown = (span.end - span.start).min(QUERY_BYTES_MAX);
    let start = text.floor_char_boundary(span.start.saturating_sub((QUERY_BYTES_MAX - shown) / 2));
    Span { start, end: text.floor_char_boundary((start + QUERY_BYTES_MAX).min(text.len())) }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let mut response = (self.status, Json(json!({ "error": self.to_json() }))).into_response();
        if let Some(seconds) = self.retry_after_seconds {
            response.headers_mut().insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

impl From<ReqlError> for HttpError {
    fn from(error: ReqlError) -> Self {
        Self::reql(error, None, false)
    }
}

impl From<QueryError> for HttpError {
    fn from(failure: QueryError) -> Self {
        Self::outage(&failure).unwrap_or_else(|| failure.error.into())
    }
}

impl From<&AccessError> for HttpError {
    fn from(error: &AccessError) -> Self {
        match error {
            AccessError::Network(_) | AccessError::NoPassword => Self::forbidden(error.to_string()),
            AccessError::Connections { .. } | AccessError::Queries { .. } => {
                Self::new(StatusCode::TOO_MANY_REQUESTS, "TooManyRequests", error.to_string()).retry_after(1)
            }
        }
    }
}

impl From<LoginError> for HttpError {
    fn from(error: LoginError) -> Self {
        match error {
            LoginError::Wrong | LoginError::Credential(_) => Self::unauthorized(error.to_string()),
            LoginError::TooMany(seconds) => {
                Self::new(StatusCode::TOO_MANY_REQUESTS, "TooManyLogins", error.to_string())
                    .retry_after(seconds)
            }
            LoginError::Stopping | LoginError::Busy(_) => Self::busy(error.to_string(), 1),
            LoginError::Unavailable => Self::no_leader(),
            LoginError::Refused(reason) => Self::forbidden(reason),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_leader_that_steps_down_is_reported_like_one_that_fails() {
        let unknown = ReqlError::op_indeterminate("Why.");
        let answered = QueryError::from(unknown.clone().because(Reason::LeaderLost));
        for failure in [answered, QueryError::new(unknown, Cause::LeaderLost)] {
            let error = HttpError::from(failure);
            assert_eq!((error.status, error.kind), (StatusCode::BAD_GATEWAY, "LeaderLost"));
        }
        let failed = QueryError::from(ReqlError::op_failed("Why.").because(Reason::LeaderLost));
        assert_eq!(HttpError::from(failed).status, StatusCode::SERVICE_UNAVAILABLE);
    }

    #[test]
    fn errors_in_long_queries_are_short() {
        let text = format!("{}é.flter(1){}", "r.expr(1).add(1)".repeat(100_000), "ü".repeat(1_000_000));
        let start = text.find("flter").expect("the mistake");
        for span in [Span { start, end: start + 5 }, Span { start: 0, end: text.len() }] {
            let error = HttpError::reql(ReqlError::logic("x"), Some((text.clone(), span)), true).to_json();
            let shown = error["query"].as_str().expect("an excerpt");
            assert!(shown.len() <= QUERY_BYTES_MAX && error.to_string().len() < 2 * QUERY_BYTES_MAX);
            let part = |name: &str| error["span"][name].as_u64().expect("a number") as usize;
            let offset = error["query_offset"].as_u64().expect("a number") as usize;
            assert_eq!(offset + part("start"), span.start);
            assert!(text[span.start..span.end].starts_with(&shown[part("start")..part("end")]));
            assert_eq!(error["position"]["offset"], span.start);
        }
        let quoting = HttpError::bad_request(format!("unknown field `{}`", "é".repeat(1_000_000)));
        assert!(quoting.to_json().to_string().len() < 2 * MESSAGE_BYTES_MAX);
    }
}
