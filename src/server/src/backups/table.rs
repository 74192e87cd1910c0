//! Restoring a single table of a backup into the running server.

use std::path::Path;

use photondb_catalog::Principal;
use photondb_datum::Datum;

/// A table to restore.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TableRestore {
    /// The name of the backup set.
    pub set: String,
    /// The moment to restore, in milliseconds since 1970; `None` for the last one of the set.
    pub time_ms: Option<u64>,
    /// The table in the backup.
    pub source: TablePlace,
    /// The new table.
    pub target: TablePlace,
    /// Whether the new table gets no `ttl`. `None` leaves that to the restorer.
    pub pauses_expiry: Option<bool>,
    /// Whether its rows may go to other users with the names of their owners.
    pub allows_namesakes: bool,
    /// Who has requested it. The table is created and filled on behalf of this principal.
    pub principal: Principal,
}

/// The names of a database and a table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TablePlace {
    /// The database.
    pub database: String,
    /// The table.
    pub table: String,
}

/// The result of a restore.
#[derive(Clone, Debug)]
pub struct RestoredTable {
    /// Number of its documents.
    pub documents: u64,
    /// What could not be set, or was left out.
    pub notes: Vec<RestoreNote>,
    /// Its saved `ttl`, if its expiry is paused.
    pub paused_ttl: Option<Datum>,
}

/// A difference between a restored table and the saved one.
#[derive(Clone, Debug)]
pub struct RestoreNote {
    /// `note`, `warning` or `failure`.
    pub severity: &'static str,
    /// A sentence, which may quote documents.
    pub text: String,
}

/// Copies tables into the running server. It is defined by the crate that can open a second database.
pub trait TableRestorer: Send + Sync {
    /// Returns an error if the new table cannot be created.
    fn check(&self, restore: &TableRestore) -> Result<(), String>;

    /// Copies the table from a restored data directory, with its settings.
    /// `advance` receives the numbers of copied and of all documents, and returns false to cancel.
    /// Returns `None` if it was cancelled. After an error or a cancellation, the new table does not exist.
    fn copy(
        &self,
        data: &Path,
        restore: &TableRestore,
        advance: &mut dyn FnMut(u64, u64) -> bool,
    ) -> Result<Option<RestoredTable>, String>;
}

impl std::fmt::Display for TablePlace {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}.{}", self.database, self.table)
    }
}
