//! What a table needs to know to keep its deleted rows in a second table.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::Datum;

use crate::read::Source;

/// Where the deleted rows of a table are kept, and whose they are.
pub struct DeletedRows {
    /// The table that has them.
    pub table: TableId,
    /// `None` if rows have no owners.
    pub owners: Option<Arc<dyn RowOwners>>,
    /// How many the deletions of a restricted writer leave to each owner.
    pub rows_max: Option<u64>,
}

/// Names the owners of rows.
pub trait RowOwners: Send + Sync {
    /// The owners of a row.
    fn of(&self, row: &Datum) -> BTreeSet<Datum>;

    /// Whether rows with the same primary key have the same owner.
    fn are_in_key(&self) -> bool;

    /// A range of primary keys with all rows of an owner, and perhaps others.
    fn keys_of(&self, owner: &Datum) -> Source;
}

/// Who deletes rows.
#[derive(Clone, Copy)]
pub enum Deleter<'a> {
    /// A writer to whom no row rules apply.
    Unrestricted,
    /// A writer under row rules. The function says whether they may remove a deleted row of a table for good.
    Restricted(&'a dyn Fn(TableId, &Datum) -> bool),
    /// The erasure of an account, which must leave nothing behind.
    Erasure,
}
