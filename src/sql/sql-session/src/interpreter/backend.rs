//! What runs the SQL of a body: a session for `DO`, or the host of a statement that has called a stored function.

use std::sync::Arc;

use photondb_base::Cancel;
use photondb_sql_exec::Row;
use photondb_sql_plan::{Enumeration, OutputColumn};
use photondb_sql_value::budget::MemoryBudget;
use photondb_sql_value::{Environment, Error, Result, Type};

use super::CallSite;
use crate::reply::Notice;
use crate::request::Inputs;
use crate::statement::Statement;

/// A statement that has begun.
pub(crate) enum Started<R> {
    /// It returns rows with these columns.
    Rows(R, Vec<OutputColumn>),
    /// It has ended, and has changed so many rows.
    Done(u64),
}

/// Runs statements within one transaction.
pub(crate) trait Backend: Send {
    /// The unread rows of a statement.
    type Rows: Send;

    fn environment(&self) -> &dyn Environment;

    fn parse(&mut self, text: String) -> impl Future<Output = Result<Vec<Statement>>> + Send;

    fn describe(
        &mut self,
        statement: Statement,
        types: Arc<[Type]>,
    ) -> impl Future<Output = Result<Vec<OutputColumn>>> + Send;

    fn start(
        &mut self,
        statement: &Statement,
        inputs: Inputs,
    ) -> impl Future<Output = Result<Started<Self::Rows>>> + Send;

    /// Returns no rows only at the end.
    fn next_rows(
        &mut self,
        rows: &mut Self::Rows,
        rows_max: usize,
    ) -> impl Future<Output = Result<Vec<Row>>> + Send;

    /// Fails if the statement was cancelled, or has run out of time.
    fn check_cancelled(&mut self) -> impl Future<Output = Result<()>> + Send;

    fn add_savepoint(&mut self) -> Result<()>;

    /// Removes the last savepoint, and keeps what was done after it.
    fn release_savepoint(&mut self) -> Result<()>;

    /// Returns to the last savepoint, and removes it.
    fn roll_back(&mut self) -> impl Future<Output = Result<()>> + Send;

    /// Whether a handler may see an error. The others make the whole statement wait, run again or stop.
    fn may_catch(&self, error: &Error) -> bool;

    fn notify(&mut self, notice: Notice);

    /// An enum type, if it has the catalog at hand.
    fn enumeration(&self, _oid: u32) -> Option<Arc<Enumeration>> {
        None
    }

    /// The statement of another body within which this one runs.
    fn callers(&self) -> Option<Arc<CallSite>> {
        None
    }

    /// Learns where its next statements come from, if it can pass that on to the functions within them.
    fn set_call_site(&mut self, _site: CallSite) {}

    /// The memory for all that a body keeps or builds between its statements, and the flag that cancels that work.
    fn limits(&self) -> (Arc<dyn MemoryBudget>, Cancel);
}
