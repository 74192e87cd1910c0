//! Stores the rows that a replica has received. They pass no checks and no outbox, but indexes, views and feeds follow.

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::packed;
use photondb_storage::{Durability, Fork};

use super::Quotas;
use super::commit::{TableChanges, pass_gates, store};
use crate::error::TableError;
use crate::local::effect::Effect;
use crate::local::{LocalShards, read_document};
use crate::outbox::{Overwrite, PrepareOverwrite};

impl LocalShards {
    /// See [`Tables::overwrite`](crate::Tables::overwrite).
    pub(crate) fn overwrite_rows(
        &self,
        ids: &[TableId],
        prepare: PrepareOverwrite<'_>,
    ) -> Result<(), TableError> {
        let mut tables = ids.iter().map(|id| self.table(*id)).collect::<Result<Vec<_>, _>>()?;
        tables.sort_by_key(|table| table.id);
        tables.iter().try_for_each(|table| self.builder.record_stale(table))?;
        let gates = pass_gates(tables.iter(), |table| table.gate.close_unless_paused())?;
        let Overwrite { rows, mut batch } = prepare()?;
        let snapshot = self.engine().snapshot();
        let mut changes = BTreeMap::new();
        for table in &tables {
            changes.insert(
                table.id,
                TableChanges { table: Arc::clone(table), state: table.state(), effects: Vec::new() },
            );
        }
        for (table, key, new) in rows {
            let changes = changes.get_mut(&table).ok_or(TableError::NoTable(table))?;
            let old = read_document(&changes.table, snapshot.as_ref(), &key)?;
            let new = new.as_ref().map(packed::encode);
            if old.as_ref().map(packed::encode) != new {
                changes.effects.push(Effect {
                    key,
                    old,
                    new: new.map(packed::decode).transpose()?,
                    origin: None,
                });
            }
        }
        let mut changes: Vec<_> = changes.into_values().collect();
        for TableChanges { state, effects, .. } in &changes {
            self.tables.recorder.log(state, effects, &mut batch);
        }
        let no_reads = Fork::new(snapshot).read_set();
        let stored = store(
            self.engine(),
            &tables,
            &mut changes,
            (no_reads, &Quotas::new()),
            Durability::Soft,
            Some(batch),
        )?;
        drop(gates);
        for table in &tables {
            self.builder.keep_up_table(table);
        }
        Ok(stored.ok_or(TableError::Conflict)?.wait(self.engine())?)
    }
}
