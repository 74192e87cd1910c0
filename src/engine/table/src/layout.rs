//! The parts of a table and where they are stored.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::{IndexId, IndexKind, TableId, TreeId};
use photondb_datum::Text;
use photondb_storage::Durability;

use crate::change_log::ChangeLogLayout;
use crate::declarations::DeclarationLayout;

/// A table: where its documents and indexes are stored.
#[derive(Clone, Debug, PartialEq)]
pub struct TableLayout {
    /// The table.
    pub id: TableId,
    /// Name of the primary key field.
    pub primary_key: Text,
    /// Whether primary keys may be longer than in RethinkDB.
    pub long_keys: bool,
    /// The tree of the documents. Its keys are encoded primary keys.
    pub tree: TreeId,
    /// The durability of writes that do not specify one.
    pub durability: Durability,
    /// The secondary indexes.
    pub indexes: Vec<IndexLayout>,
    /// The stored write hook. Its format is only known to the evaluator.
    pub write_hook: Option<Bytes>,
    /// How documents expire, if they do.
    pub expiry: Option<ExpiryLayout>,
    /// The declarations that concern its writes, if there are any.
    pub declarations: Option<Arc<DeclarationLayout>>,
    /// Whether it can have [cold](crate::cold) documents, so that writes must note which ones are hot.
    pub is_tiered: bool,
    /// Its change log, if it has one.
    pub change_log: Option<ChangeLogLayout>,
    /// Whether it is an application's copy of a table on a server, so that its writes need an [`Outbox`](crate::Outbox).
    pub is_replica: bool,
    /// The groups that have its rows, unless they are in the same engine as the catalog.
    pub partitions: Option<crate::PartitionLayout>,
}

/// Provides the layouts of tables.
pub trait TableLayouts: Send + Sync {
    /// The current layout of a table. `None` if it does not exist.
    fn layout(&self, table: TableId) -> Option<TableLayout>;

    /// Where the deleted rows of a table are kept, if they are.
    fn deleted_rows(&self, _table: TableId) -> Option<crate::DeletedRows> {
        None
    }

    /// The table with the records of [files](crate::files), once there is one.
    fn file_records(&self) -> Option<TableId> {
        None
    }
}

/// How documents expire: a fixed time after the time in one of their fields. Documents in which
/// this field is missing or null never expire. Writes refuse other values that are no times.
#[derive(Clone, Debug, PartialEq)]
pub struct ExpiryLayout {
    /// Identifies the index of expiry times. A table that gets another rule gets a new id.
    pub id: IndexId,
    /// The tree of the index of expiry times.
    pub tree: TreeId,
    /// Name of the field.
    pub field: Text,
    /// Time in seconds between the time in the field and the expiry.
    pub after_seconds: f64,
    /// Whether the tree is complete. If not, it is rebuilt when the table is opened.
    pub ready: bool,
}

/// One secondary index.
#[derive(Clone, Debug, PartialEq)]
pub struct IndexLayout {
    /// The index.
    pub id: IndexId,
    /// Its name. Only used in messages.
    pub name: Text,
    /// The tree of its entries.
    pub tree: TreeId,
    /// Its kind.
    pub kind: IndexKind,
    /// The stored function. Its format is only known to the evaluator.
    pub function: Bytes,
    /// Whether the tree is complete. If not, it is rebuilt when the table is opened.
    pub ready: bool,
}

impl IndexLayout {
    /// Whether it has the notes for a view or the entries of a rollup. These are in the root even if the table is partitioned,
    /// because one worker reads them for all groups.
    pub fn stays_in_root(&self) -> bool {
        crate::ViewLayout::is_notes_index(self) || self.kind == crate::RollupRule::index_kind()
    }
}
