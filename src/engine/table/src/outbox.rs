//! The interface of tables that are an application's replicas of those on a server.

use bytes::Bytes;
use photondb_base::TableId;
use photondb_datum::Datum;
use photondb_storage::Batch;

use crate::derivation::Origin;
use crate::error::TableError;

/// A change that the application has made to a row of a replica.
#[derive(Clone, Debug)]
pub struct LocalWrite {
    /// The table.
    pub table: TableId,
    /// The primary key.
    pub key: Datum,
    /// The row before.
    pub old: Option<Datum>,
    /// The row after.
    pub new: Option<Datum>,
    /// How it has come by its values.
    pub origin: Origin,
}

/// Keeps local writes until the server has them.
pub trait Outbox: Send + Sync {
    /// Adds the writes of a commit to its batch, which may still be discarded. An error fails the commit.
    fn add(&self, writes: Vec<LocalWrite>, batch: &mut Batch) -> Result<(), TableError>;
}

/// Rows that a replica takes over from its server, in one commit.
#[derive(Default)]
pub struct Overwrite {
    /// Each has a table, an encoded primary key that occurs once, and a document unless it is deleted.
    pub rows: Vec<(TableId, Bytes, Option<Datum>)>,
    /// Changes of other trees.
    pub batch: Batch,
}

/// Computes an [`Overwrite`] while local writers wait.
pub type PrepareOverwrite<'a> = &'a mut dyn FnMut() -> Result<Overwrite, TableError>;
