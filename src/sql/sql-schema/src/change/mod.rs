//! Everything that one statement changes. One command of the catalog stores all of it.

mod commit;
mod consequences;
mod copy;
mod deleted_rows;
mod enums;
mod in_place;
mod locking;
mod owners;
mod routines;
mod rules;
mod sequences;
mod view_rows;

use std::collections::BTreeMap;
use std::sync::Arc;

use photondb_base::{DatabaseId, TableId};
use photondb_catalog::{Command, Database, Permission, State, Table, check_sql_table_name};
use photondb_sql_plan::TableName;
use photondb_sql_value::Result;

pub use self::copy::bulk_load;
pub use self::view_rows::ViewRows;
use crate::draft::Draft;
use crate::errors::catalog_error;
use crate::host::Host;
use crate::lookup::{Lookup, skippable};
use crate::notes::{ColumnNote, Notes};

/// The changes of a statement, relative to one state of the metadata.
pub(crate) struct Change<'a> {
    pub host: &'a dyn Host,
    pub state: &'a Arc<State>,
    /// By the ids that their tables have in that state.
    drafts: BTreeMap<TableId, Draft<'a>>,
    dropped: Vec<Arc<Table>>,
    /// The commands that complete changes in place. They precede the new declarations.
    revisions: Vec<Command>,
    /// Further commands, which are executed last.
    pub commands: Vec<Command>,
    /// Whether an earlier attempt has failed, perhaps because of stored rows that the transaction has replaced.
    pub prefers_copies: bool,
    /// The tables that its new views read.
    pub read_tables: Vec<TableId>,
    /// Whether it must not make the writers of a table wait, not even behind others.
    pub is_concurrent: bool,
}

impl<'a> Change<'a> {
    pub fn new(host: &'a dyn Host, state: &'a Arc<State>) -> Self {
        Self {
            host,
            state,
            drafts: BTreeMap::new(),
            dropped: Vec::new(),
            revisions: Vec::new(),
            commands: Vec::new(),
            prefers_copies: false,
            read_tables: Vec::new(),
            is_concurrent: false,
        }
    }

    pub fn lookup(&self) -> Lookup<'a> {
        Lookup { host: self.host, state: self.state }
    }

    /// Begins a new table. `None` if it exists and may be skipped.
    pub fn create(&mut self, name: &TableName, if_not_exists: bool) -> Result<Option<&mut Draft<'a>>> {
        self.create_in(&*self.lookup().target_schema(name)?, &name.name, if_not_exists)
    }

    /// The same in a given database.
    pub fn create_in(
        &mut self,
        database: &Database,
        name: &str,
        if_not_exists: bool,
    ) -> Result<Option<&mut Draft<'a>>> {
        self.lookup().require_create(database)?;
        check_sql_table_name(name).map_err(catalog_error)?;
        let is_unused = skippable(self.host, if_not_exists, self.lookup().check_unused(database, name))?;
        if is_unused.is_some() {
            self.host.lock_name(Some(database.id), name)?;
        }
        let draft = is_unused.map(|()| Draft::new(self.host, self.state, database, name));
        Ok(draft.map(|draft| self.drafts.entry(draft.id).or_insert(draft)))
    }

    /// The draft of a table that the principal wants to change.
    pub fn alter(&mut self, table: &Arc<Table>) -> Result<&mut Draft<'a>> {
        self.lookup().require(table, &[Permission::Config])?;
        self.request(table)
    }

    /// The same after another check of the permissions.
    pub fn request(&mut self, table: &Arc<Table>) -> Result<&mut Draft<'a>> {
        let draft = self.adapt(table);
        if !std::mem::replace(&mut draft.is_requested, true) {
            draft.infer_columns()?;
        }
        Ok(draft)
    }

    /// The draft of a table, without checking any permission.
    pub fn adapt(&mut self, table: &Arc<Table>) -> &mut Draft<'a> {
        self.drafts.entry(table.id).or_insert_with(|| Draft::from_table(self.host, self.state, table))
    }

    /// The tables with foreign keys that refer to a table, unless they are dropped.
    pub fn referrers(&self, table: &Table) -> Vec<&'a Arc<Table>> {
        let ids =
            table.declared.iter().flat_map(|declared| &declared.referrers).map(|referrer| referrer.table);
        ids.filter(|id| !self.is_dropped(*id)).filter_map(|id| self.state.table_by_id(id)).collect()
    }

    /// The columns of some databases whose notes pass a test. Only notes with one of the fields can.
    fn columns_with(
        &self,
        databases: impl Iterator<Item = DatabaseId>,
        fields: &[&str],
        test: impl Fn(&ColumnNote) -> bool,
    ) -> Vec<(&'a Arc<Table>, String)> {
        let mut found = Vec::new();
        for table in databases.flat_map(|database| self.state.tables_of(database)) {
            let notes = match self.drafts.get(&table.id) {
                Some(draft) => draft.notes.columns.clone(),
                None if Notes::has_column_field(table, fields) && !self.is_dropped(table.id) => {
                    Notes::read(table).columns
                }
                None => continue,
            };
            found.extend(notes.into_iter().filter(|(_, note)| test(note)).map(|(name, _)| (table, name)));
        }
        found
    }

    fn is_dropped(&self, id: TableId) -> bool {
        self.dropped.iter().any(|table| table.id == id)
    }
}
