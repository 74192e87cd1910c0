//! What a change of definitions needs to take the writes of its transaction into account.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use photondb_base::TableId;
use photondb_datum::{Reshaping, Text};

use super::Transaction;
use crate::declarations::Declarations;
use crate::error::TableError;
use crate::local::declared::has_any_field;
use crate::local::table::OpenTable;
use crate::local::write::reshape_on_fork;
use crate::shards::Tables;
use crate::violation::RefusedRow;

impl Transaction {
    pub(super) fn is_frozen_by_others(&self, table: &OpenTable) -> bool {
        let is_own = self.partitions.passes_fences
            || self.shards.branch.as_ref().is_some_and(|branch| branch.holds(table.id));
        table.freezes.load(Ordering::Acquire) > is_own.into()
    }

    /// Whether its own definitions have removed a table.
    pub(super) fn has_dropped(&self, table: TableId) -> bool {
        self.shards
            .branch
            .as_ref()
            .is_some_and(|branch| branch.is_private(table) && branch.table(table).is_err())
    }

    /// Like [`Tables::has_any_field`], with the changes of this attempt.
    pub fn has_any_field(&self, table: TableId, names: &[Text]) -> Result<bool, TableError> {
        if self.shards.has_any_field(table, names)? {
            return Ok(true);
        }
        if !self.has_written(table) {
            return Ok(false);
        }
        let state = self.table(table)?.state();
        has_any_field(self.trees_for(&state).as_ref(), state.layout.tree, names)
    }

    /// Like [`Tables::verify_proposal`], but the tables that this attempt has written are read with its changes.
    pub fn verify_proposal(
        &self,
        table: TableId,
        proposed: &Declarations,
    ) -> Result<Option<RefusedRow>, TableError> {
        self.shards.find_violation(table, proposed, Some(self))
    }

    /// Like [`Tables::reshape`], for the documents that this attempt has written.
    pub fn reshape(&self, table: TableId, reshaping: Reshaping) -> Result<Option<RefusedRow>, TableError> {
        let mut keys = BTreeSet::new();
        for write in self.progress.lock().writes.iter().filter(|write| write.table.id == table) {
            keys.extend(write.effects.iter().map(|effect| effect.key.clone()));
        }
        reshape_on_fork(self, &self.table(table)?, reshaping, &Vec::from_iter(keys))
    }
}
