//! The spans of a session's queries, calls and statements.

use std::net::IpAddr;
use std::pin::Pin;

use bytes::Bytes;
use photondb_frames::QueryError;
use photondb_span::{Outcome, Span, Subject, is_on, parent_in_comment};

use super::query::ClientQuery;
use super::session::ClientSession;
use crate::auth::INTERNAL_CLIENT;
use crate::disclosure::RecordedQuery;
use crate::procedures::Call;

impl ClientSession {
    /// Begins the span of a SQL statement. `job` returns the result of [`RecordedQuery::encode_statement`].
    #[inline]
    pub fn statement_span(&self, text: &str, database: &str, job: impl FnOnce() -> Bytes) -> StatementSpan {
        if !is_on() {
            return StatementSpan(Span::default());
        }
        StatementSpan(Span::begin(parent_in_comment(text), self.client_ip(), || Subject::Statement {
            outline: RecordedQuery::of_statement(&job(), usize::MAX).unwrap_or_default().outline,
            database: database.to_owned(),
        }))
    }

    /// Begins the span of a query, unless the server itself has made that.
    pub(super) fn query_span(&self, query: &ClientQuery) -> Span {
        if !is_on() || self.client_ip().is_none() {
            return Span::default();
        }
        Span::begin(query.parent, self.client_ip(), || Subject::frame(&query.wire))
    }

    /// Begins the span of a call, unless that is the server's own work, or a part of a statement.
    pub(super) fn call_span(&self, call: &Call) -> Span {
        if !is_on() {
            return Span::default();
        }
        let procedure = self.context().process.procedures.find(call.procedure());
        let outline = procedure.and_then(|procedure| procedure.outline(self.principal(), call.request()));
        let Some(outline) = outline else { return Span::default() };

        Span::begin(None, self.client_ip(), || Subject::Procedure {
            name: call.procedure().to_owned(),
            outline: outline.into_text(),
        })
    }

    /// `None` for an internal session.
    fn client_ip(&self) -> Option<IpAddr> {
        let client = self.principal().client()?;
        (client != INTERNAL_CLIENT).then(|| client.ip())
    }
}

/// The span of a SQL statement.
#[derive(Debug)]
pub struct StatementSpan(Span);

impl StatementSpan {
    /// Makes the work of a future a part of the statement, also at other servers.
    pub fn around<F: Future>(&self, future: Pin<&mut F>) -> impl Future<Output = F::Output> {
        self.0.around(future)
    }

    /// Ends the span. `error` is a SQLSTATE.
    pub fn end(self, error: Option<&str>) {
        self.0.end(|| error.map_or(Outcome::Done, |code| Outcome::SqlState(code.to_owned())));
    }
}

/// How a query or a call has ended.
pub(super) fn outcome<T>(result: &Result<T, QueryError>) -> Outcome {
    match result {
        Ok(_) => Outcome::Done,
        Err(error) => Outcome::Failed(error.kind.name()),
    }
}
