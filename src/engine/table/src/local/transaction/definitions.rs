//! What a change of definitions needs to take the writes of a transaction into account before they are committed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use photondb_base::TableId;
use photondb_datum::{Datum, Text};

use super::Transaction;
use crate::declarations::Declarations;
use crate::error::TableError;
use crate::local::declared::has_any_field;
use crate::local::table::OpenTable;
use crate::shards::{Tables, WritePause};
use crate::violation::RefusedRow;

impl Transaction {
    /// Holds back the other writers of some tables. Meanwhile, a commit has a conflict instead of waiting for the freeze of
    /// another caller, which may be waiting too.
    pub fn freeze(&self, tables: &[TableId]) -> Result<WritePause, TableError> {
        let written = self.progress.lock().written.clone();
        for table in written.iter().filter_map(|id| self.shards.table(*id).ok()) {
            table.wait_until_thawed()?;
        }
        let frozen = Arc::new(BTreeSet::from_iter(tables.iter().copied()));
        let pause = self.shards.freeze(&Vec::from_iter(frozen.iter().copied()))?;
        *self.frozen.lock() = Arc::downgrade(&frozen);
        Ok(WritePause::new(move || drop((frozen, pause))))
    }

    /// Whether the result of [`Transaction::freeze`] still exists.
    pub fn holds_freeze(&self) -> bool {
        self.frozen.lock().strong_count() > 0
    }

    pub(super) fn is_frozen_by_others(&self, table: &OpenTable) -> bool {
        let is_own = self.frozen.lock().upgrade().is_some_and(|frozen| frozen.contains(&table.id));
        table.freezes.load(Ordering::Acquire) > is_own.into()
    }

    /// The last version of each document that this attempt has written to the tables that it has frozen.
    pub fn frozen_changes(&self) -> BTreeMap<(TableId, Bytes), Option<Datum>> {
        let frozen = self.frozen.lock().upgrade().unwrap_or_default();
        let mut changes = BTreeMap::new();
        for write in self.progress.lock().writes.iter().filter(|write| frozen.contains(&write.table.id)) {
            for effect in &write.effects {
                changes.insert((write.table.id, effect.key.clone()), effect.new.clone());
            }
        }
        changes
    }

    /// Like [`Tables::has_any_field`], with the changes of this attempt.
    pub fn has_any_field(&self, table: TableId, names: &[Text]) -> Result<bool, TableError> {
        if !self.has_written(table) {
            return self.shards.has_any_field(table, names);
        }
        has_any_field(self.trees().as_ref(), self.table(table)?.state().layout.tree, names)
    }

    /// Like [`Tables::verify_proposal`], but the tables that this attempt has written are read with its changes.
    pub fn verify_proposal(
        &self,
        table: TableId,
        proposed: &Declarations,
    ) -> Result<Option<RefusedRow>, TableError> {
        self.shards.find_violation(table, proposed, Some(self))
    }
}
