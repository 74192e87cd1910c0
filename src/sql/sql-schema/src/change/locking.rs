//! The locks of a change, and what differs within a transaction.
//!
//! A change that cannot go on beside writes waits for the transactions that have written its tables. Within a transaction,
//! that is true of every change, and the tables stay locked and frozen until the end. The rows of that transaction are not
//! stored yet, so they are moved to each new definition, and verified there.

use std::collections::BTreeSet;

use photondb_base::TableId;
use photondb_catalog::Command;
use photondb_sql_plan::TableLockMode;
use photondb_sql_value::Result;
use photondb_table::WritePause;

use super::Change;
use crate::draft::Draft;
use crate::errors::{catalog_error, table_error};
use crate::host::Host;

/// Locks some tables against writers, and holds back those of other protocols.
pub(super) fn freeze(host: &dyn Host, tables: &[TableId]) -> Result<WritePause> {
    let Some(work) = host.open_work() else {
        return host.catalog().tables().freeze(tables).map_err(table_error);
    };
    tables.iter().try_for_each(|table| host.lock(*table, TableLockMode::ShareRowExclusive))?;
    work.hold(tables).map(|()| WritePause::default())
}

/// Locks all tables whose records some commands change, such as those that new foreign keys refer to.
pub(super) fn lock_affected(host: &dyn Host, commands: &[Command]) -> Result<()> {
    let before = host.catalog().state();
    let after = host.catalog().edit_as(host.principal()).preview(Command::Sequence(commands.to_vec()));
    let after = after.map_err(catalog_error)?;
    let tables: Vec<_> =
        before.changed_tables(&after).into_iter().filter_map(|(old, _)| Some(old?.id)).collect();
    if host.open_work().is_some() {
        return freeze(host, &tables).map(drop);
    }
    tables.into_iter().try_for_each(|table| host.lock(table, TableLockMode::ShareUpdateExclusive))
}

impl Change<'_> {
    /// Locks the tables that it changes or drops.
    pub(super) fn lock_tables(&self) -> Result<()> {
        let work = self.host.open_work();
        let altered =
            self.drafts.values().filter_map(|draft| Some((draft.old.as_ref()?.id, draft.is_staged())));
        let tables: BTreeSet<_> = altered.chain(self.dropped.iter().map(|table| (table.id, true))).collect();
        for (table, changes_rows) in &tables {
            let excludes_writes = *changes_rows || work.is_some();
            let mode = if excludes_writes {
                TableLockMode::AccessExclusive
            } else {
                TableLockMode::ShareUpdateExclusive
            };
            self.host.lock(*table, mode)?;
        }
        work.map_or(Ok(()), |work| work.hold(&Vec::from_iter(tables.into_iter().map(|(table, _)| table))))
    }

    /// Whether a change that stages no table leaves everything as it is.
    pub(super) fn changes_nothing(&mut self) -> Result<bool> {
        for draft in self.drafts.values_mut() {
            let Some(old) = draft.old.as_ref().filter(|_| !draft.is_staged()) else { return Ok(false) };
            let mut former = Draft::from_table(self.host, self.state, old);
            former.notes.infers_columns = draft.notes.infers_columns;
            if draft.settings_command().is_some() || former.definition().ok() != Some(draft.definition()?) {
                return Ok(false);
            }
        }
        Ok(self.dropped.is_empty() && self.commands.is_empty())
    }

    /// Chooses a copy for the tables whose stored documents do not suit what the transaction has made of them.
    pub(super) fn copy_where_needed(&mut self) {
        for draft in self.drafts.values_mut() {
            let Some(old) = draft.old.clone() else { continue };
            let reuses_name = old.leftovers().iter().any(|name| draft.declarations.column(name).is_some());
            if reuses_name || self.prefers_copies && draft.is_requested && has_open_writes(self.host, old.id)
            {
                draft.rewrite(None);
            }
        }
    }
}

/// Whether the open transaction has changed rows of a table.
pub(super) fn has_open_writes(host: &dyn Host, table: TableId) -> bool {
    host.open_work().is_some_and(|work| work.fork().has_written(table))
}
