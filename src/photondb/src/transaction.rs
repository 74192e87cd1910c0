//! Transactions of an embedding program.

use photondb_catalog::ADMIN;
use photondb_client::Queryable;
use photondb_datum::Datum;
use photondb_reql::{READ_MODE, ReqlError, encode_start};

use crate::database::{Database, START_QUERY_TYPE};
use crate::error::RunError;
use crate::session::Session;
use crate::term_text;

/// An open transaction of an embedded database. Its method `run` takes the same terms as [`Database::run`]. Dropping it
/// rolls it back.
pub type Transaction = photondb_client::Transaction<Session>;

impl Database {
    /// Runs `work` in a transaction as `admin`; see [`Session::transaction`].
    ///
    /// ```
    /// # use photondb::{Database, DatabaseOptions, RunError};
    /// # let database = Database::open(&DatabaseOptions::in_memory())?;
    /// database.run("r.tableCreate('accounts')")?;
    /// database.transaction(|t| {
    ///     t.run("r.table('accounts').insert({id: 'ann', sum: -10})")?;
    ///     t.run("r.table('accounts').insert({id: 'bob', sum: 10})")
    /// })?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn transaction<T, E: From<RunError>>(
        &self,
        work: impl FnMut(&mut Transaction) -> Result<T, E>,
    ) -> Result<T, E> {
        self.session(ADMIN)?.transaction(work)
    }

    /// Begins a transaction as `admin`; see [`Session::begin`].
    pub fn begin(&self) -> Result<Transaction, RunError> {
        self.session(ADMIN)?.begin()
    }
}

impl Session {
    /// Calls `work` in a transaction, and commits it if the result is `Ok`. An error or a panic rolls it back. After a
    /// conflict, `work` is called again, 20 times at most. So it should have no other effects than its queries.
    pub fn transaction<T, E: From<RunError>>(
        &self,
        work: impl FnMut(&mut Transaction) -> Result<T, E>,
    ) -> Result<T, E> {
        Transaction::retry(self.clone(), work)
    }

    /// Begins a transaction that the caller commits, and repeats after a conflict.
    pub fn begin(&self) -> Result<Transaction, RunError> {
        Transaction::begin(self.clone())
    }
}

impl Queryable for Session {
    type Term = str;
    type Error = RunError;

    fn run_in_mode(&mut self, term: &str, read_mode: Option<Datum>) -> Result<Vec<Datum>, RunError> {
        let (mut query, _) = term_text::read(START_QUERY_TYPE, term)?;
        if let Some(read_mode) = read_mode {
            query.set_option(READ_MODE, read_mode);
        }
        let wire = encode_start(&query);
        self.start(query, wire)?.into_rows()
    }

    fn query_error(error: &RunError) -> Option<&ReqlError> {
        match error {
            RunError::Query(error) => Some(error),
            RunError::Endless | RunError::NotDurable(_) => None,
        }
    }
}
