//! What the tables of a Raft group do for transactions and moves that another server runs.

use std::sync::Arc;

use bytes::Bytes;
use photondb_base::TableId;
use photondb_datum::{Datum, packed};
use photondb_storage::{Batch, Direction, Durability, Fork, KeyRange, Snapshot};

use super::Quotas;
use super::commit::{TableChanges, pass_gates, store};
use crate::local::effect::{Effect, Scratch};
use crate::local::rollup::Touched;
use crate::local::table::OpenTable;
use crate::local::{FoundEntry, LocalShards, keys, read_document};
use crate::{StoredRow, TableError};

type Result<T> = std::result::Result<T, TableError>;

impl LocalShards {
    /// Stores rows with their index entries in the local trees, without hooks, defaults or checks, and together with `extra`.
    /// Returns false if these rows, or anything else that was read from `fork`, have changed since it began.
    pub fn store_rows(
        &self,
        fork: Fork,
        rows: &[(TableId, &[StoredRow])],
        extra: Option<Batch>,
    ) -> Result<bool> {
        let mut rows = rows.to_vec();
        rows.sort_by_key(|(table, _)| *table);
        let tables: Vec<_> = rows.iter().map(|(id, _)| self.table(*id)).collect::<Result<_>>()?;
        tables.iter().try_for_each(|table| self.builder.record_stale(table))?;
        let gates = pass_gates(tables.iter(), |table| table.gate.enter_unless_paused())?;
        let trees = fork.snapshot();
        let mut changes = Vec::new();
        for (table, (_, rows)) in tables.iter().zip(rows) {
            table.check_open()?;
            let effects = effects(table, trees.as_ref(), rows)?;
            changes.push(TableChanges { table: Arc::clone(table), state: table.state(), effects });
        }
        let reads = fork.read_set();
        drop((trees, fork));
        let stored =
            store(self.engine(), &tables, &mut changes, (reads, &Quotas::new()), Durability::Hard, extra)?;
        drop(gates);
        tables.iter().for_each(|table| self.builder.keep_up_table(table));
        Ok(stored.is_some())
    }

    /// The same on the newest state, whatever the rows are there.
    pub fn force_rows(&self, rows: &[(TableId, &[StoredRow])], extra: &Batch) -> Result<()> {
        // Only their expiry can change them meanwhile.
        while !self.store_rows(Fork::new(self.engine().snapshot()), rows, Some(extra.clone()))? {
            TableError::check_cancelled()?;
        }
        Ok(())
    }

    /// The batch that would store rows with their index entries in some trees. It leaves out the tables that have been closed.
    pub fn rows_as_batch(&self, trees: &dyn Snapshot, rows: &[(TableId, Vec<StoredRow>)]) -> Result<Batch> {
        let mut batch = Batch::new();
        let mut scratch = Scratch::default();
        for (table, rows) in rows {
            let table = match self.table(*table) {
                Err(TableError::NoTable(_)) => continue,
                table => table?,
            };

            let state = table.state();
            for effect in effects(&table, trees, rows)? {
                effect.prepare(&state, &mut scratch).map_err(TableError::IndexQuery)?;
                effect.apply(&state, &mut batch, &scratch, &mut Touched::default(), false);
            }
        }
        Ok(batch)
    }

    /// Empties the local trees of a partitioned table, before its rows are copied there.
    pub fn reset_trees(&self, table: TableId) -> Result<()> {
        self.builder.reset_trees(&*self.table(table)?)
    }

    /// The keys of the documents that may share a unique value with one.
    pub fn rivals(&self, table: TableId, document: &Datum, trees: &dyn Snapshot) -> Result<Vec<Bytes>> {
        let mut found = Vec::new();
        for index in self.table(table)?.state().indexes.iter().filter(|index| index.unique) {
            // The server of the transaction refuses a document whose values cannot be computed.
            for value in index.values(document).unwrap_or_default() {
                let mut entries = trees.range(
                    index.tree,
                    KeyRange::prefix(keys::secondary(&value)?.bytes),
                    Direction::Forward,
                );
                while let Some((key, payload)) = entries.next()? {
                    found.extend(FoundEntry::parse(key, &payload).map(|entry| entry.primary()));
                }
            }
        }
        Ok(found)
    }
}

/// The changes that some rows make in some trees.
fn effects(table: &OpenTable, trees: &dyn Snapshot, rows: &[StoredRow]) -> Result<Vec<Effect>> {
    let mut effects = Vec::with_capacity(rows.len());
    for (key, new) in rows {
        let old = read_document(table, trees, key)?;
        let new = new.as_ref().map(packed::encode);
        if old.as_ref().map(packed::encode) != new {
            effects.push(Effect {
                key: key.clone(),
                old,
                new: new.map(packed::decode).transpose()?,
                origin: None,
            });
        }
    }
    Ok(effects)
}
