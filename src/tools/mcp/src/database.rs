//! What the tools need of a database.

use crate::{Access, Deadline, Output};

/// A text in ReQL or SQL.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Query<'a> {
    /// One or more statements.
    pub text: &'a str,
    /// The database of tables that are named without one.
    pub database: &'a str,
    /// Whether it may write.
    pub access: Access,
}

/// Why a call has not succeeded. What it has added to its output is still shown.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Failure {
    /// Its deadline has passed.
    Stopped,
    /// An explanation for the assistant.
    Message(String),
}

/// The database behind the tools. Each method runs on a thread of its own, and may block until its deadline.
pub trait Database: Send + Sync + 'static {
    /// Lists the tables of one database, or else of all.
    fn list_tables(
        &self,
        database: Option<&str>,
        deadline: &Deadline,
        output: &mut Output,
    ) -> Result<(), Failure>;

    /// Describes the fields, keys and indexes of a table.
    fn describe_table(
        &self,
        database: &str,
        table: &str,
        deadline: &Deadline,
        output: &mut Output,
    ) -> Result<(), Failure>;

    /// Runs ReQL.
    fn run_reql(&self, query: Query<'_>, deadline: &Deadline, output: &mut Output) -> Result<(), Failure>;

    /// Gives the plan of ReQL, without running it.
    fn explain_reql(&self, query: Query<'_>, deadline: &Deadline, output: &mut Output)
    -> Result<(), Failure>;

    /// Runs SQL in a session of its own.
    fn run_sql(&self, query: Query<'_>, deadline: &Deadline, output: &mut Output) -> Result<(), Failure>;
}
