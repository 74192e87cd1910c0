//! A log message for each query, for development. Like all logging, it is set for the whole process.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Instant;

use bytes::Bytes;
use photondb_exec::Failure;
use photondb_reql::{Query, decode_query};

use crate::disclosure::RecordedQuery;

/// The target of the messages. They contain values, so they must not reach the table `logs`.
pub const TARGET: &str = "queries";
/// Maximum number of characters of a query that are logged.
const TEXT_LENGTH_MAX: usize = 2000;
/// Longer queries, in bytes, are logged only with their size.
const WIRE_BYTES_MAX: usize = 256 * 1024;

static IS_ON: AtomicBool = AtomicBool::new(false);

/// Logs all queries from now on.
pub fn turn_on() {
    IS_ON.store(true, Ordering::Relaxed);
}

/// Logs a SQL statement that has ended, if queries are logged. `statement` returns the result of
/// [`RecordedQuery::encode_statement`], and `error` is a SQLSTATE.
#[inline]
pub fn log_statement(user: &str, began: Instant, error: Option<&str>, statement: impl FnOnce() -> Bytes) {
    if IS_ON.load(Ordering::Relaxed)
        && let Some(query) = RecordedQuery::of_statement(&statement(), TEXT_LENGTH_MAX)
    {
        let time = format!("{:.2}ms", began.elapsed().as_secs_f64() * 1000.0);
        tracing::info!(target: TARGET, user, %time, error, "{}", query.text().replace(char::is_control, " "));
    }
}

/// A running query that will be logged.
pub(crate) struct LoggedQuery<'a> {
    wire: &'a [u8],
    began: Instant,
}

impl<'a> LoggedQuery<'a> {
    /// Returns `None` if queries are not logged.
    #[inline]
    pub(crate) fn begin(wire: &'a [u8]) -> Option<Self> {
        IS_ON.load(Ordering::Relaxed).then(|| Self { wire, began: Instant::now() })
    }

    /// Logs the query with the time until its first rows. Of an error, only the kind is logged,
    /// because its message may quote a password.
    #[cold]
    pub(crate) fn end(self, user: &str, failure: Option<&Failure>) {
        let milliseconds = self.began.elapsed().as_secs_f64() * 1000.0;
        let Some(query) = self.recorded() else { return };
        let (db, error) = (query.database.as_deref(), failure.map(|failure| failure.error.kind.name()));
        let time = format_args!("{milliseconds:.2}ms");
        tracing::info!(target: TARGET, user, db, %time, error, "{}", query.text());
    }

    fn recorded(&self) -> Option<RecordedQuery> {
        if self.wire.len() > WIRE_BYTES_MAX {
            return Some(RecordedQuery::described(format!("(a query of {} kB)", self.wire.len() / 1000)));
        }
        let Ok(Query::Start(query)) = decode_query(self.wire) else { return None };
        Some(RecordedQuery::new(&query, self.wire, TEXT_LENGTH_MAX))
    }
}
