//! Definitions within a transaction.
//!
//! A branch is a private catalog with private tables. Its commands are only recorded, and nothing that they drop is removed.
//! The commit applies them to the stored metadata, in the batch that has the rows of the transaction. So others see all of
//! it at one moment, and a rollback or a crash has nothing to restore.
//!
//! Four things reach the engine before the commit, and are removed unless the commit claims them:
//! * The contents of new tables and indexes, in [reserved trees](trees).
//! * New fields of existing documents, noted as leftovers.
//! * New indexes of partitioned tables, as their [pending](crate::Partitioning::pending) ones. A branch holds such a table until
//!   it has withdrawn them, so all pending indexes of a table belong to one branch.
//! * Copies of partitioned tables, as staged tables, because only a stored table has groups.

mod pending;
mod trees;

use std::sync::Arc;

use photondb_base::TableId;
use photondb_table::{Acknowledgement, LocalShards, Transaction};

pub(crate) use self::pending::Pending;
pub(crate) use self::trees::{reserve, reserved};
use crate::catalog::Catalog;
use crate::error::CatalogError;
use crate::principal::Principal;

type Result<T> = std::result::Result<T, CatalogError>;

/// The metadata as one transaction sees it. It must end with [`CatalogBranch::commit`] or [`CatalogBranch::abandon`].
#[derive(Clone)]
pub struct CatalogBranch {
    catalog: Arc<Catalog>,
    pending: Arc<Pending>,
}

/// A point to which a branch can return. The default is its beginning.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BranchSavepoint {
    commands: usize,
    held: usize,
    added: usize,
    announced: usize,
    staged: usize,
}

impl CatalogBranch {
    /// Begins with the current metadata.
    pub fn new(parent: &Arc<Catalog>) -> Self {
        let tables = parent.tables.branch();
        let pending = Arc::new(Pending::new(Arc::clone(parent), Arc::clone(&tables)));
        let catalog = parent.with_pending(tables, Arc::clone(&pending));
        catalog.tables.open_when_used(Arc::new(crate::catalog::StoredLayouts(Arc::downgrade(&catalog))));
        Self { catalog, pending }
    }

    /// The private catalog.
    pub fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// The tables that follow it.
    pub fn tables(&self) -> &Arc<LocalShards> {
        &self.pending.tables
    }

    /// Makes the other writers of some tables wait until it ends. A command does that for the tables that it changes.
    pub fn hold(&self, tables: &[TableId]) -> Result<()> {
        self.pending.hold(tables)
    }

    /// Whether it has recorded a command.
    pub fn has_changes(&self) -> bool {
        self.savepoint().commands > 0
    }

    /// Whether it has written fields to stored documents, which a rollback has to remove.
    pub fn has_added_fields(&self) -> bool {
        self.savepoint().added > 0
    }

    /// Whether others may be waiting for it.
    pub fn holds_tables(&self) -> bool {
        self.savepoint().held > 0
    }

    /// Whether the stored metadata has changed since the last refresh.
    pub fn is_behind(&self) -> bool {
        self.pending.is_behind()
    }

    /// Applies its commands to the newest stored metadata. Fails if they no longer fit.
    pub fn refresh(&self) -> Result<()> {
        self.pending.refresh(&self.catalog)
    }

    /// The current point.
    pub fn savepoint(&self) -> BranchSavepoint {
        self.pending.savepoint()
    }

    /// Undoes everything after a savepoint. May take as long as rewriting a table.
    pub fn roll_back_to(&self, savepoint: BranchSavepoint) -> Result<()> {
        self.pending.roll_back_to(&self.catalog, savepoint)
    }

    /// Stores its commands and the rows of a transaction on its tables in one batch. After a conflict, both can be
    /// refreshed and committed again.
    pub fn commit(&self, author: &Principal, rows: &Transaction) -> Result<Acknowledgement> {
        self.pending.commit(author, rows)
    }

    /// Removes what it has stored, and releases its tables. If that fails, the next start or the next leader does it.
    pub fn abandon(&self) {
        if let Err(error) = self.pending.abandon(&self.catalog) {
            tracing::warn!(%error, "what a transaction has prepared for its definitions stays until a restart");
        }
    }
}
