//! The locks of a change, and what differs within a transaction.
//!
//! A change that cannot go on beside writes waits for the transactions that have written its tables. Within a transaction,
//! that is true of every change, and the tables stay locked and frozen until the end. The rows of that transaction are not
//! stored yet, so they are moved to each new definition, and verified there.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{Command, State, Table};
use photondb_sql_plan::procedural::called_names;
use photondb_sql_plan::{Destination, TableLockMode};
use photondb_sql_value::Result;
use photondb_table::WritePause;

use super::Change;
use crate::calls::Home;
use crate::dependents::view_note;
use crate::draft::Draft;
use crate::enums::with_oid;
use crate::errors::{catalog_error, conflict, table_error};
use crate::host::Host;
use crate::notes::Notes;
use crate::routines::holds_functions;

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
    let mut tables = Vec::new();
    for (old, new) in before.changed_tables(&after) {
        let Some(old) = old else { continue };
        // An open transaction may have created a view with the former name.
        if new.is_none_or(|new| (&new.name, new.database) != (&old.name, old.database)) {
            host.lock(old.id, TableLockMode::AccessExclusive)?;
        }
        tables.push(old.id);
    }
    if host.open_work().is_some() {
        return freeze(host, &tables).map(drop);
    }
    tables.into_iter().try_for_each(|table| host.lock(table, TableLockMode::ShareUpdateExclusive))
}

impl Change<'_> {
    /// Locks the tables that it changes or drops, and those that it builds on.
    pub(super) fn lock_tables(&self) -> Result<()> {
        let work = self.host.open_work();
        let foundations = self.foundations();
        foundations.iter().try_for_each(|table| self.host.lock(*table, TableLockMode::AccessShare))?;
        let altered = self.drafts.values().filter_map(|draft| {
            let has_no_rows = draft.notes.enumeration.is_some()
                || !draft.notes.functions.is_empty()
                || draft.notes.view.as_ref().is_some_and(|view| !view.is_materialized);
            Some((draft.old.as_ref()?.id, draft.is_staged() || has_no_rows))
        });
        let tables: BTreeSet<_> = altered.chain(self.dropped.iter().map(|table| (table.id, true))).collect();
        for (table, is_exclusive) in &tables {
            let mode = if *is_exclusive || work.is_some() {
                TableLockMode::AccessExclusive
            } else if self.drafts.get(table).is_some_and(changes_triggers) {
                // Each row must be visible afterwards, or else pass the new triggers.
                TableLockMode::ShareRowExclusive
            } else {
                TableLockMode::ShareUpdateExclusive
            };
            self.host.lock(*table, mode)?;
        }
        let has_exclusive = tables.iter().any(|(_, is_exclusive)| *is_exclusive);
        if let Some(work) = work {
            work.hold(&Vec::from_iter(tables.into_iter().map(|(table, _)| table)))?;
        }
        self.check_dependencies(&foundations, has_exclusive)
    }

    /// The tables that its views read, the types and sequences of its columns, and the functions that it calls.
    fn foundations(&self) -> BTreeSet<TableId> {
        let mut tables: BTreeSet<_> = self.read_tables.iter().copied().collect();
        for draft in self.drafts.values() {
            tables.extend(called_functions(self.state, draft));
            for note in draft.notes.columns.values() {
                let ty =
                    note.enumeration.as_ref().and_then(|own| with_oid(self.state, draft.database, own.oid));
                let sequences = note
                    .used_sequences
                    .iter()
                    .filter_map(|name| self.state.table(&draft.table.schema, name).ok());
                tables.extend(ty.map(|(table, _)| table).into_iter().chain(sequences).map(|table| table.id));
            }
        }
        tables
    }

    /// Begins the statement again if, before it had its locks, others have changed what it builds on, or perhaps have built on what it changes.
    fn check_dependencies(&self, foundations: &BTreeSet<TableId>, has_exclusive: bool) -> Result<()> {
        let newest = self.host.catalog().state();
        let mut changed = self.drafts.values().filter_map(|draft| draft.old.as_ref()).chain(&self.dropped);
        let changes_functions = changed.any(|table| holds_functions(table));
        let has_mattered =
            self.state.changed_tables(&newest).into_iter().filter(|(old, new)| old != new).any(
                |(old, new)| {
                    let is_dependent = |table: &Arc<Table>| {
                        view_note(table).is_some()
                            || changes_functions && table.declarations().sql.is_some()
                            || Notes::has_column_field(table, &["enumeration", "used_sequences"])
                    };
                    old.is_some_and(|old| foundations.contains(&old.id))
                        || has_exclusive && new.is_some_and(is_dependent)
                },
            );
        if has_mattered { Err(conflict()) } else { Ok(()) }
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

/// The tables of the functions that the texts of a draft call.
fn called_functions(state: &State, draft: &Draft<'_>) -> Vec<TableId> {
    if !state.may_have_triggers() {
        return Vec::new();
    }
    let home = Home::new(state, &draft.table.schema);
    let mut notes = draft.notes.clone();
    let names = notes.texts().into_iter().flat_map(|(_, text)| called_names(text));
    names.flat_map(|(_, name)| home.overloads(&name)).map(|routine| TableId(routine.place.table)).collect()
}

fn changes_triggers(draft: &Draft<'_>) -> bool {
    draft.old.as_ref().is_some_and(|old| Notes::read(old).triggers != draft.notes.triggers)
}

/// Whether the open transaction has changed rows of a table.
pub(super) fn has_open_writes(host: &dyn Host, table: TableId) -> bool {
    host.open_work().is_some_and(|work| work.fork().has_written(table))
}
