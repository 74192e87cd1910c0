//! Storing a change.
//!
//! New constraints and indexes of a table are proposed and verified while its writes go on. If its documents change, its
//! writes wait. They are changed [in place](super::in_place), or else written to a staged table that replaces it. In all cases
//! the last command decides, so an error, a crash or a failover before it leaves everything as it was.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use photondb_base::{Cancel, IndexId, TableId};
use photondb_catalog::{
    AUTH_DATABASE, CatalogEditor, CatalogError, Command, Definition, IndexOptions, Permission, Table,
    TableChoice, TableOptions, is_temporary_database,
};
use photondb_datum::Text;
use photondb_exec::DeclarationTarget;
use photondb_reql::ErrorKind;
use photondb_sql_value::{Error, Result};
use photondb_table::{ColumnDefault, DeclarationLayout, Declarations, RefusedRow, RowError, TableError};

use super::Change;
use super::copy::{fill, now_seconds};
use super::locking::{freeze, has_open_writes, lock_affected};
use crate::describe::{describe_with_columns, table_oid};
use crate::draft::{Content, Draft, Step};
use crate::errors::{catalog_error, conflict, reql_error, table_error};
use crate::host::{Host, OpenWork};
use crate::violations::Violations;

/// Interval at which the builds of indexes are checked.
const WAIT_INTERVAL: Duration = Duration::from_millis(2);

/// Drops staged tables, unless they were published.
pub(super) struct Staging<'a> {
    pub editor: CatalogEditor<'a>,
    pub tables: Vec<TableId>,
}

impl Staging<'_> {
    /// Creates and fills the table of a draft, and returns the number of its documents.
    pub fn add(&mut self, draft: &mut Draft<'_>) -> Result<u64> {
        let mut options = draft.options()?;
        // Rows may refer to later ones, and other kinds of indexes are built faster at once.
        options.declarations.declarations.foreign_keys.clear();
        options.declarations.indexes.retain(|index| index.kind.is_ordered());
        for column in &mut options.declarations.declarations.columns {
            if draft.ruled_columns.contains(&column.name) && !column.is_identity() {
                column.default = None;
            }
        }

        let original = draft.old.as_ref().map(|old| old.id);
        self.editor.stage_table(draft.id, &draft.table.schema, options, original).map_err(catalog_error)?;
        self.tables.push(draft.id);
        if let Some(work) = draft.host.open_work()
            && draft.host.catalog().state().is_partitioned(draft.id)
        {
            work.include_new_partitions()?;
        }
        fill(draft)
    }
}

impl Drop for Staging<'_> {
    fn drop(&mut self) {
        for table in &self.tables {
            // If this server cannot do it any more, the next start or the next leader does.
            drop(self.editor.drop_table_by_id(*table));
        }
    }
}

impl Change<'_> {
    /// Stores the change, and returns how many documents were written.
    pub fn commit(mut self) -> Result<u64> {
        self.drafts.values_mut().filter(|draft| draft.is_requested).for_each(Draft::record_version);
        if self.host.open_work().is_some() {
            self.copy_where_needed();
        }
        self.follow_deleted_rows()?;
        let verified = self.prepare()?;
        self.check_rules()?;
        if self.host.open_work().is_some() && self.changes_nothing()? {
            return Ok(0);
        }
        self.lock_tables()?;
        let locks = self.lock_shapes()?;
        if self.drafts.values().any(Draft::is_staged) {
            return match self.freeze_in_place()? {
                Some(_pause) => self.commit_in_place(verified, &locks).map(|()| 0),
                None => self.commit_staged(),
            };
        }
        self.commit_definitions(verified).map(|()| 0)
    }

    /// Stores a change whose documents stay as they are.
    pub(super) fn commit_definitions(mut self, verified: Option<TableId>) -> Result<()> {
        if let Some(old) = verified.and_then(|id| self.state.table_by_id(id)) {
            return self.commit_verified(old);
        }

        let commands = self.commands()?;
        if !commands.is_empty() {
            lock_affected(self.host, &commands)?;
            self.host
                .catalog()
                .edit_as(self.host.principal())
                .execute_all(commands)
                .map_err(catalog_error)?;
        }
        Ok(())
    }

    /// Stores a change for which the documents of one table are verified in place.
    fn commit_verified(mut self, old: &Arc<Table>) -> Result<()> {
        let host = self.host;
        lock_affected(host, &self.commands()?)?;
        let mut draft = self.drafts.remove(&old.id).ok_or_else(|| Error::internal("a draft is missing"))?;
        let definition = draft.definition()?;
        let added: Vec<Text> = added_indexes(old, &definition).map(|index| index.name.clone()).collect();
        let refuses_rows = added_indexes(old, &definition).any(|index| index.kind.is_unique())
            || !definition.declarations.beyond(old.declarations()).is_empty();
        // Otherwise their commits would fail, although their writes were accepted.
        if refuses_rows && !self.is_concurrent && host.open_work().is_none() {
            host.wait_for_writers(old.id)?;
        }
        let mut commands = self.commands()?;
        commands.extend(index_drops(old, &definition));
        commands.extend(draft.settings_command());
        let mut failure = None;
        let verify = |proposed: &Declarations| match host.open_work() {
            None => host.catalog().tables().verify_proposal(old.id, proposed),
            Some(work) => verify_with_open_rows(host, work, old.id, &added, proposed).map_err(|error| {
                failure = Some(error);
                TableError::Cancelled
            }),
        };
        let complete = || match host.open_work() {
            None => verify_indexes(host, old.id, &added).map(|()| commands),
            Some(_) => Ok(commands),
        };
        let declared = host.catalog().edit_as(host.principal()).declare(old, definition, verify, complete);
        declared.map_err(|error| failure.unwrap_or_else(|| draft.verification_error(error)))
    }

    /// Checks the permissions for all drafts, and returns the one whose documents have to be verified in place.
    pub(super) fn prepare(&mut self) -> Result<Option<TableId>> {
        let lookup = self.lookup();
        let loses_references = self.drafts.values().any(|draft| {
            let count = draft.old.as_ref().map(|old| old.declarations().foreign_keys.len());
            !draft.is_requested && count > Some(draft.declarations.foreign_keys.len())
        });
        let mut verified = None;
        for draft in self.drafts.values_mut().filter(|draft| draft.is_requested) {
            let definition = draft.definition()?;
            draft.check(&definition)?;
            let Some(old) = draft.old.clone() else { continue };
            let added: Vec<_> = added_indexes(&old, &definition).collect();
            if added.iter().any(|index| index.kind.is_unique()) {
                lookup.require(&old, &[Permission::Read])?;
            }
            // A rename is the only change of its statement, and documents meet the renamed declarations.
            let unverified = definition.declarations.beyond(&draft.met_declarations(&old));
            if !draft.renames_column() && (!added.is_empty() || !unverified.is_empty()) {
                // A proposal is in force beside the current definition, so the two must not contradict each other.
                let replaces_index =
                    added.iter().any(|index| old.confirmed_indexes().any(|known| known.name == index.name));
                if replaces_index || loses_references || verified.is_some() {
                    draft.rewrite(None);
                }
                verified = Some(old.id);
            }
            if draft.is_staged() {
                lookup.require(&old, &[Permission::Read, Permission::Write])?;
            }
        }
        Ok(verified)
    }

    fn commit_staged(mut self) -> Result<u64> {
        let catalog = self.host.catalog();
        let replaced: Vec<_> = self
            .drafts
            .values()
            .filter(|draft| draft.is_staged())
            .filter_map(|draft| draft.old.clone())
            .collect();
        let are_values_changed = self
            .drafts
            .values()
            .flat_map(Draft::steps)
            .any(|step| matches!(step, Step::Compute(..) | Step::Convert(..)));
        let mut frozen: Vec<TableId> = replaced.iter().map(|table| table.id).collect();
        for table in &replaced {
            self.check_replaceable(table)?;
            frozen.extend(self.adapt(table).declarations.foreign_keys.iter().map(|key| key.table));
            for referrer in self.referrers(table) {
                frozen.push(self.adapt(referrer).id);
            }
        }
        let pause = freeze(self.host, &frozen)?;
        let successors: BTreeMap<TableId, TableId> =
            replaced.iter().map(|table| (table.id, catalog.new_table_id())).collect();
        self.drafts.values_mut().for_each(|draft| draft.follow_successors(&successors));
        let mut staging = Staging { editor: catalog.edit(), tables: Vec::new() };
        let mut count = 0;
        for draft in self.drafts.values_mut().filter(|draft| draft.is_staged()) {
            count += staging.add(draft)?;
        }
        for draft in self.drafts.values_mut().filter(|draft| draft.is_staged() || are_values_changed) {
            draft.verify()?;
        }
        self.drafts.values_mut().try_for_each(Draft::inherit)?;
        let commands = self.commands()?;
        // Rules may have been set while the tables were copied.
        self.check_rules()?;
        lock_affected(self.host, &commands)?;
        let published = std::mem::take(&mut staging.tables);
        let result = catalog.edit_as(self.host.principal()).execute_all(commands);

        // A command can take effect and still report an error.
        let state = catalog.state();
        let is_hidden = |id: &TableId| {
            state
                .table_by_id(*id)
                .is_some_and(|table| state.table(&state.database_name(table), &table.name).is_err())
        };
        staging.tables = published.into_iter().filter(is_hidden).collect();
        result.map_err(catalog_error)?;
        drop(pause);
        for draft in self.drafts.values().filter(|draft| draft.is_staged()) {
            let names: Vec<Text> = draft.indexes.values().map(|index| index.name.clone()).collect();
            if let Err(error) = wait_for_indexes(self.host, draft.id, &names) {
                self.host.notice(format!("an index of \"{}\" is not ready: {error}", draft.table.name));
            }
        }
        Ok(count)
    }

    pub(super) fn check_replaceable(&self, table: &Table) -> Result<()> {
        let mut rollups = self.state.tables_of(table.database).flat_map(|source| &source.rollups);
        if !table.rollups.is_empty()
            || rollups.any(|rollup| rollup.rule.into == table.name)
            || table.view.is_some()
        {
            return Err(Error::unsupported(format!(
                "rewriting \"{}\", which has rollups or is computed,",
                table.name
            )));
        }
        if self.state.database_name(table) == *AUTH_DATABASE {
            return Err(Error::unsupported("rewriting a table with credentials"));
        }
        Ok(())
    }

    /// The commands for all drafts, whose documents are known to meet their declarations.
    pub(super) fn commands(&mut self) -> Result<Vec<Command>> {
        let known = self.drafts.values().filter_map(|draft| draft.old.clone());
        let mut commands: Vec<Command> = known.map(Command::ExpectTable).collect();
        commands.extend(self.revisions.iter().cloned());
        // A table cannot be dropped while a live view joins it.
        self.dropped.sort_by_key(|table| table.view.is_none());
        commands.extend(self.dropped.iter().map(|table| Command::DropTable(TableChoice::Id(table.id))));
        for draft in self.drafts.values_mut() {
            let id = draft.id;
            let name = draft.table.name.as_str().into();
            let definition = Box::new(draft.definition()?);
            match &draft.old {
                old if draft.is_staged() => {
                    commands.push(Command::SetDeclarations { table: id, definition });
                    commands.push(Command::PublishTable {
                        id,
                        name,
                        replaced: old.as_ref().map(|old| old.id),
                    });
                }
                Some(old) => {
                    let drops = index_drops(old, &definition);
                    commands.push(Command::SetDeclarations { table: id, definition });
                    commands.extend(drops);
                }
                None => {
                    let mut options = Box::new(draft.options()?);
                    options.declarations.indexes.retain(|index| index.kind.is_ordered());
                    let database = draft.table.schema.as_str().into();
                    commands.push(Command::CreateTable {
                        id,
                        database,
                        name,
                        options,
                        expiry: IndexId(id.0),
                        rollups: Vec::new(),
                    });
                    commands.push(Command::SetDeclarations { table: id, definition });
                }
            }
        }
        commands.extend(self.drafts.values().filter_map(Draft::settings_command));
        commands.extend(self.first_owners());
        commands.extend(self.commands.iter().cloned());
        Ok(commands)
    }
}

impl Draft<'_> {
    pub(super) fn is_staged(&self) -> bool {
        !matches!(self.content, Content::Unchanged)
    }

    /// Fails if a document violates the columns, checks or foreign keys. Those of an open transaction count.
    pub(super) fn verify(&mut self) -> Result<()> {
        let declarations = self.stored_declarations();
        let found = match self.host.open_work() {
            Some(work) => work.fork().verify_proposal(self.id, &declarations),
            None => self.host.catalog().tables().verify_proposal(self.id, &declarations),
        };
        found.map_err(table_error)?.map_or(Ok(()), |violation| Err(self.violation(&violation)))
    }

    /// The error of a proposal, or of the build of an index.
    pub(super) fn verification_error(&mut self, error: CatalogError) -> Error {
        match error {
            CatalogError::Violated(row) => self.violation(&row),
            error => self.host.environment().check_cancelled().err().unwrap_or_else(|| catalog_error(error)),
        }
    }

    fn options(&mut self) -> Result<TableOptions> {
        Ok(TableOptions {
            primary_key: self.stored_primary_key(),
            long_keys: self.old.as_ref().is_none_or(|old| old.long_keys),

            declarations: self.definition()?,
            ..self.initial_settings()?
        })
    }

    /// Applies the checks that ReQL's declarations get.
    fn check(&self, definition: &Definition) -> Result<()> {
        let target = DeclarationTarget {
            state: &self.state,
            principal: self.host.principal(),
            id: self.id,
            database: self.database,
            name: &self.table.name.as_str().into(),
            primary_key: &self.stored_primary_key(),
        };
        target.check(&definition.declarations, now_seconds(self.host)).map_err(|error| match error.kind {
            ErrorKind::Permission => reql_error(&error),
            _ => Error::unsupported("this check or default").with_detail(error.message),
        })
    }

    /// Uses the ids of the tables that replace others.
    pub(super) fn follow_successors(&mut self, successors: &BTreeMap<TableId, TableId>) {
        self.predecessors = successors.iter().map(|(old, new)| (*new, *old)).collect();
        for id in self.declarations.foreign_keys.iter_mut().map(|key| &mut key.table).chain([&mut self.id]) {
            *id = successors.get(id).copied().unwrap_or(*id);
        }
    }

    /// Gives a replacement the OID and the next identities of the old table. This uses numbers up, so it comes last.
    pub(super) fn inherit(&mut self) -> Result<()> {
        let Some(old) = self.old.clone().filter(|old| old.id != self.id) else { return Ok(()) };
        self.notes.oid = Some((self.id.to_string(), table_oid(&old)));
        for former in old.declarations().columns.iter().filter(|column| column.is_identity()) {
            let name = self.steps().iter().try_fold(former.name.clone(), |name, step| match step {
                Step::Rename(from, to) if *from == name => Some(to.clone()),
                Step::Remove(removed) if *removed == name => None,
                _ => Some(name),
            });
            let name = name.filter(|name| !self.restarted.contains(name));
            let column =
                self.declarations.columns.iter_mut().find(|column| Some(&column.name) == name.as_ref());
            if let Some(ColumnDefault::Identity { start }) = column.and_then(|column| column.default.as_mut())
            {
                let work = self.host.open_work();
                *start = match work
                    .and_then(|work| work.fork().update_identity(old.id, &former.name, |next| next))
                {
                    Some(restarted) => restarted,
                    // No other session draws from it, and a rollback returns to the old table.
                    None if is_temporary_database(&self.table.schema) => self
                        .host
                        .catalog()
                        .tables()
                        .peek_identity(old.id, &former.name, *start)
                        .map_err(table_error)?,
                    None => self
                        .host
                        .catalog()
                        .tables()
                        .next_identity(old.id, &former.name, *start)
                        .map_err(table_error)?,
                };
            }
        }
        Ok(())
    }

    /// The table as queries will see it.
    pub(super) fn described(&mut self) -> Result<photondb_sql_plan::Table> {
        let Definition { declarations: current, indexes } = self.definition()?;
        let Some(old) = &self.old else { return Ok(self.table.clone()) };
        let index = |IndexOptions { name, kind, function, query }| {
            let index = photondb_catalog::Index {
                id: IndexId(0),
                name,
                tree: old.tree,
                kind,
                function,
                query,
                ready: true,
            };
            (index.name.clone(), Arc::new(index))
        };
        let future = Table {
            primary_key: self.stored_primary_key(),
            indexes: indexes.into_iter().map(index).collect(),
            declared: Some(Arc::new(DeclarationLayout { current, ..DeclarationLayout::default() })),
            ..Table::clone(old)
        };
        Ok(describe_with_columns(&self.state, &future, &self.notes, self.table.columns.clone()))
    }

    /// The error for an existing document that violates the new definition.
    pub(super) fn violation(&mut self, row: &RefusedRow) -> Error {
        self.described().map_or_else(|error| error, |table| self.violation_in(&table, row))
    }

    /// The same, if the table is [described](Self::described) already.
    pub(super) fn violation_in(&self, table: &photondb_sql_plan::Table, row: &RefusedRow) -> Error {
        let environment = self.host.environment();
        let violations = Violations {
            state: &self.state,
            table,
            notes: &self.notes,
            environment,
            is_definition: true,
            is_restricted: false,
        };
        violations.error(row)
    }
}

pub(super) fn added_indexes<'a>(
    old: &'a Table,
    definition: &'a Definition,
) -> impl Iterator<Item = &'a IndexOptions> {
    let is_known = |index: &IndexOptions| {
        old.confirmed_indexes().any(|known| known.name == index.name && known.function == index.function)
    };
    definition.indexes.iter().filter(move |index| !is_known(index))
}

/// Drops the indexes that a definition lacks. Those of unique keys go with their declarations.
fn index_drops(old: &Table, definition: &Definition) -> Vec<Command> {
    let names = old.confirmed_indexes().map(|index| index.name.clone());
    names
        .filter(|name| definition.indexes.iter().all(|index| index.name != *name))
        .filter(|name| old.declarations().unique_keys.iter().all(|key| key.name != *name))
        .map(|name| Command::DropIndex { table: old.id, name })
        .collect()
}

/// Verifies a proposal on the rows that a transaction sees, once its indexes have the stored ones.
fn verify_with_open_rows(
    host: &dyn Host,
    work: &dyn OpenWork,
    table: TableId,
    indexes: &[Text],
    proposed: &Declarations,
) -> Result<Option<RefusedRow>> {
    match verify_indexes(host, table, indexes) {
        // The transaction may have removed these rows. The next attempt copies the table.
        Err(CatalogError::Violated(_)) if has_open_writes(host, table) => return Err(conflict()),
        Err(CatalogError::Violated(row)) => return Ok(Some(row)),
        built => built.map_err(catalog_error)?,
    }
    match work.refresh()? {
        None => work.fork().verify_proposal(table, proposed).map_err(table_error),
        refused => Ok(refused),
    }
}

/// Waits for new indexes. Fails if a unique one has left out a row because it cannot compute its key.
fn verify_indexes(host: &dyn Host, table: TableId, names: &[Text]) -> Result<(), CatalogError> {
    wait_for_indexes(host, table, names)?;

    let state = host.catalog().state();
    let stored = state.table_by_id(table).ok_or(CatalogError::Overtaken)?;
    let proposed = stored.declared.as_ref().and_then(|declared| declared.proposed.as_ref());
    for index in names.iter().filter_map(|name| stored.indexes.get(name)) {
        // The values of a declared key are verified with the declarations.
        let is_key = proposed.is_some_and(|it| it.unique_keys.iter().any(|key| key.name == index.name));
        if index.kind.is_unique()
            && !is_key
            && let Some(reason) = host.catalog().tables().verify_index(table, index.id)?
        {
            return Err(CatalogError::Violated(reason.into()));
        }
    }
    Ok(())
}

/// Waits until the catalog knows that some indexes are ready.
pub(super) fn wait_for_indexes(host: &dyn Host, table: TableId, names: &[Text]) -> Result<(), CatalogError> {
    for name in names {
        loop {
            let state = host.catalog().state();
            let index = state
                .table_by_id(table)
                .and_then(|table| table.indexes.get(name))
                .ok_or(CatalogError::Overtaken)?;
            if index.ready {
                break;
            }
            let progress = host.shards().index_progress(table, index.id)?;
            let failure = progress.error.map(|message| RowError::new(message).into());
            if let Some(row) = progress.error_with_values.or(failure) {
                return Err(CatalogError::Violated(row));
            }
            if Cancel::current().is_some_and(|cancel| cancel.is_cancelled()) {
                return Err(TableError::Cancelled.into());
            }
            std::thread::sleep(WAIT_INTERVAL);
        }
    }
    Ok(())
}
