//! Writing through a table handle.

use std::sync::Arc;

use photondb_base::inline_budget;
use photondb_catalog::{AUTH_DATABASE, TREE_DATABASE, TREE_META_SUFFIX, Table};
use photondb_datum::Datum;
use photondb_reql::ReqlError;
use photondb_table::{Conflict, ProgramError, RowError, TableError, Verb, WriteKind, WriteOp, WriteSummary};

use super::write_rules::PrincipalRules;
use super::{Delete, FileReader, TableHandle, Write};
use crate::error::EvalError;
use crate::request::SystemWrite;
use crate::restricted::allowance;
use crate::rules::Referrers;

impl TableHandle<'_, Write> {
    /// Fails unless the principal may also delete rows.
    pub(crate) fn check_delete(&self) -> Result<(), EvalError> {
        self.query.open_table::<Delete>(self.table).map(drop)
    }

    /// Executes a write under the rules for the principal. The response to the query waits until it has the requested
    /// durability.
    pub(crate) fn write(&self, mut op: WriteOp) -> Result<WriteSummary, TableError> {
        if *self.table.database.name == *TREE_DATABASE {
            let checked = self.query.catalog().check_tree_write(op.table);
            checked.map_err(|error| ProgramError::from(EvalError::from(error)))?;
        }
        if self.query.is_restricted() {
            allowance::count_written(match &op.kind {
                WriteKind::Insert { documents, .. } => documents.len(),
                WriteKind::Replace { keys, .. } => keys.len(),
            })?;
        }
        let deletion_refusal = match &op.kind {
            WriteKind::Insert { conflict: Conflict::Error | Conflict::Replace, .. } => None,
            // Any function can return null.
            _ => self.check_delete().err().map(|error| RowError::new(error.message())),
        };
        let view = self.view_at(None);
        let referrers = self.referrers(&op).map_err(ProgramError::from)?;
        if referrers.is_some() || view.as_ref().is_some_and(|view| view.has_references()) || self.has_files()
        {
            // A lookup may have to wait, and by then the query could not be repeated on another thread.
            inline_budget::before_waiting().map_err(|error| ProgramError::from(EvalError::from(error)))?;
        }
        if view.is_some()
            || deletion_refusal.is_some()
            || self.table.needs_caller
            || self.may_reach_hidden_rows(&op)
        {
            let caller = self.table.needs_caller.then(|| self.query.principal.uid()).flatten();
            let files = self.table.needs_caller.then(|| FileReader::of_query(self.query));
            let rules = PrincipalRules::new(view.as_deref(), deletion_refusal).with_files(files);
            op.rules = Some(Arc::new(rules.with_caller(caller).with_referrers(referrers)));
        }
        if let (Some(view), Some(transaction)) = (self.view(), &self.query.services.transaction) {
            transaction.note_rules(self.table.id, view.rules().version());
        }
        self.query.services.watches.note_query(self.table, &op.kind);
        let summary = self.shards_for(op.table).write_in_parts(op).map_err(|(error, committed)| {
            self.query.acknowledge_after(committed);
            error
        })?;
        self.query.acknowledge_after(summary.acknowledgement);
        if let Some((view, views)) = view.as_ref().zip(self.query.views()) {
            views.note_write(self.table, &summary);
            view.check_lookups()?;
        }
        if self.controls_access() && summary.inserted + summary.replaced + summary.deleted > 0 {
            self.query
                .services
                .system_tables
                .note_access_write(&self.query.principal, &self.table.full_name());
        }
        Ok(summary)
    }

    /// The clauses that would show rows to a restricted principal because of the keys that a write inserts.
    fn referrers(&self, op: &WriteOp) -> Result<Option<Referrers>, EvalError> {
        let may_insert = match &op.kind {
            // An update of SQL may give its row another key.
            WriteKind::Replace { verb: Verb::Update | Verb::Delete, function, .. } => {
                function.assignment().is_some()
            }
            _ => true,
        };
        if !may_insert || !self.query.is_restricted() {
            return Ok(None);
        }
        Referrers::of(&self.query.catalog(), op.table, &self.query.services.tables.shards)
    }

    fn has_files(&self) -> bool {
        let has_indexes = |table: &Arc<Table>| !table.file_indexes.is_empty();
        self.table.needs_caller && self.query.catalog().table_by_id(self.table.id).is_some_and(has_indexes)
    }

    /// Whether the table has credentials, or the rules of a tree.
    fn controls_access(&self) -> bool {
        let database = &self.table.database.name;
        *database == *AUTH_DATABASE
            || *database == *TREE_DATABASE && self.table.name.ends_with(TREE_META_SUFFIX)
    }

    /// Whether foreign keys may carry a write on to rows that the principal cannot read. A write with rules quotes none.
    fn may_reach_hidden_rows(&self, op: &WriteOp) -> bool {
        if self.query.principal.is_admin()
            || matches!(op.kind, WriteKind::Insert { conflict: Conflict::Error, .. })
        {
            return false;
        }
        let state = self.query.catalog();
        let declared = state.table_by_id(op.table).and_then(|table| table.declared.as_ref());
        declared.is_some_and(|declared| !declared.referrers.is_empty())
    }

    /// Makes the response to the query wait until all earlier writes to the table are durable.
    pub(crate) fn sync(&self) -> Result<(), TableError> {
        self.query.wrote(self.shards().sync(self.table.id)?);
        Ok(())
    }

    /// Replaces a row of a system table. Returns its new state. A missing row is null.
    pub(crate) fn write_system_row(
        &self,
        key: &Datum,
        key_is_generated: bool,
        old: &Datum,
        new: &Datum,
    ) -> Result<Datum, ReqlError> {
        let identifiers = self.table.identifiers;
        let principal = &self.query.principal;
        let write = SystemWrite { key, key_is_generated, old, new, identifiers, principal };
        let row = self.query.services.system_tables.write(&self.table.name, write)?;
        if old != new {
            self.query.wrote_durably();
        }
        Ok(row)
    }
}
