//! Changing the declarations of a table.
//!
//! New declarations are first *proposed*: from then on, writes must meet them as well as the current ones. If the existing
//! documents meet them too, they replace the current ones. Otherwise, and after a crash, the proposal is withdrawn.

pub(crate) mod function_users;
pub(crate) mod identities;
mod links;
mod reshaping;
mod table_types;

use std::sync::Arc;

use photondb_base::{IndexId, IndexKind, TableId};
use photondb_datum::{Datum, DatumRef, Text};
use photondb_table::{DeclarationLayout, Declarations, Durability, TableError, TableName, TableType};

pub(crate) use self::links::{check, link};
pub use self::reshaping::{FORMER_COLUMNS, Revision, ShapeLock};
pub(crate) use self::reshaping::{LockedTables, revise, set_leftovers};
pub(crate) use self::table_types::follow_types;
pub use self::table_types::{DELETED_ROWS_SUFFIX, describes_plain_view};
use crate::catalog::{Catalog, CatalogEditor};
use crate::codec::{
    FORMAT_VERSION_DECLARATIONS, FORMAT_VERSION_DEFERRALS, FORMAT_VERSION_RESHAPINGS,
    FORMAT_VERSION_ROUTINES, whole,
};
use crate::command::{Command, Edit};
use crate::error::CatalogError;
use crate::indexes::IndexOptions;
use crate::model::{Index, Table};
use crate::record::Fields;
use crate::state::State;
use crate::tables::{self, TableEdit};

type Result<T> = std::result::Result<T, CatalogError>;

/// The first document that violates a proposal.
type Verified = std::result::Result<Option<photondb_table::RefusedRow>, TableError>;

/// Declarations, with the indexes that their keys need.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Definition {
    /// The declarations.
    pub declarations: Declarations,
    /// One for each of [`Declarations::indexes`]. An index that has its name and its function is used, even if it is unique
    /// and need not be. Further ones are created together with the declarations.
    pub indexes: Vec<IndexOptions>,
}

/// The field in the `data` of a table that a restore has not finished.
pub const UNFINISHED_RESTORE: &str = "unfinished_restore";

/// A change of declarations that waits for their verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The version of the metadata that has made it.
    version: u64,
    /// The indexes that were created for it.
    indexes: Vec<Text>,
}

impl Proposal {
    pub(crate) fn record(&self) -> Datum {
        let indexes = Datum::array(self.indexes.iter().cloned().map(Datum::String));
        Datum::object([("indexes", indexes), ("version", whole(self.version))])
    }

    pub(crate) fn read(record: DatumRef<'_>) -> Result<Self> {
        let fields = Fields::of(record);
        let names = fields.items("indexes")?.map(|name| name.as_str().map(Text::from));
        let indexes = names.collect::<Option<_>>().ok_or(CatalogError::Damaged("a proposal"))?;
        Ok(Self { indexes, version: fields.whole("version")? })
    }
}

impl Table {
    /// The declarations that all its documents meet.
    pub fn declarations(&self) -> &Declarations {
        static NONE: Declarations = Declarations::NONE;
        self.declared.as_ref().map_or(&NONE, |declared| &declared.current)
    }

    /// Whether its documents were accepted elsewhere, with the settings that it gets: it is a replica, or being restored.
    pub(crate) fn has_foreign_documents(&self) -> bool {
        self.sync.is_replica || self.data.get(UNFINISHED_RESTORE).is_some()
    }

    /// Its indexes, without those that were created for a proposal.
    pub fn confirmed_indexes(&self) -> impl Iterator<Item = &Arc<Index>> {
        let proposed = self.proposal.as_ref().map_or(&[][..], |proposal| &proposal.indexes);
        self.indexes.values().filter(|index| !proposed.contains(&index.name))
    }

    fn change_declared(&mut self, change: impl FnOnce(&mut DeclarationLayout)) {
        let mut layout = self.declared.take().map(Arc::unwrap_or_clone).unwrap_or_default();
        change(&mut layout);
        self.declared = (layout != DeclarationLayout::default()).then(|| Arc::new(layout));
    }
}

impl State {
    /// The fields of `table_config` with the declarations of a table. Empty ones are left out.
    pub fn describe_declarations(&self, table: &Table) -> Vec<(&'static str, Datum)> {
        table.declarations().describe(&|id| {
            let other = if id == table.id { Some(table) } else { self.table_by_id(id).map(Arc::as_ref) };
            other.map_or_else(TableName::default, |other| TableName {
                database: (other.database != table.database).then(|| self.database_name(other)),
                table: other.name.clone(),
            })
        })
    }
}

impl CatalogEditor<'_> {
    /// Executes commands about tables together.
    pub fn execute_all(&self, commands: Vec<Command>) -> Result<()> {
        self.execute(Command::Sequence(commands)).map(drop)
    }

    /// Verifies declarations for a table that must not change meanwhile, and sets them together with the commands that
    /// `complete` then returns. It can wait for further indexes of the definition. `verify` does the work of
    /// [`Tables::verify_proposal`](photondb_table::Tables::verify_proposal).
    pub fn declare(
        &self,
        table: &Arc<Table>,
        definition: Definition,
        verify: impl FnOnce(&Declarations) -> Verified,
        complete: impl FnOnce() -> Result<Vec<Command>>,
    ) -> Result<()> {
        let edit = Box::new(TableEdit { declarations: Some(definition.clone()), ..TableEdit::default() });
        self.with_verified_proposal(table.id, definition, verify, |proposal| {
            self.execute_all(vec![
                Command::ExpectTable(Arc::clone(table)),
                Command::ConfigureTable {
                    id: table.id,
                    edit,
                    expiry: IndexId(0),
                    rollups: Vec::new(),
                    proposal,
                },
                Command::Sequence(complete()?),
            ])
        })
    }

    /// Proposes declarations, verifies them, and then calls `confirm` with the version of the proposal. If any of this
    /// fails, the proposal is withdrawn.
    pub(crate) fn with_proposal<T>(
        &self,
        table: TableId,
        definition: Definition,
        confirm: impl FnOnce(u64) -> Result<T>,
    ) -> Result<T> {
        let state = self.catalog.state();
        let is_restored =
            state.table_by_id(table).is_some_and(|table| table.data.get(UNFINISHED_RESTORE).is_some());
        let verify = |declarations: &Declarations| {
            let mut tested = declarations.clone();
            // Restored rows have passed these when they were written, which may be long ago or in another time zone.
            if is_restored {
                tested.checks.retain(|check| !check.may_depend_on_time());
            }
            self.catalog.tables.verify_proposal(table, &tested)
        };
        self.with_verified_proposal(table, definition, verify, confirm)
    }

    fn with_verified_proposal<T>(
        &self,
        table: TableId,
        definition: Definition,
        verify: impl FnOnce(&Declarations) -> Verified,
        confirm: impl FnOnce(u64) -> Result<T>,
    ) -> Result<T> {
        let declarations = definition.declarations.clone();
        let proposed =
            self.execute(Command::ProposeDeclarations { table, definition: Box::new(definition) })?;
        let version = proposed.map(|_, new| new.version).outcome;
        let confirmed = match verify(&declarations) {
            Ok(None) => confirm(version),
            Ok(Some(violation)) => Err(CatalogError::Violated(violation)),
            Err(TableError::Cancelled) => Err(invalid(
                "The declarations were not changed, because the query was terminated.".to_owned(),
            )),
            Err(error) => Err(error.into()),
        };
        confirmed.inspect_err(|_| self.catalog.withdraw(table, version))
    }
}

impl Catalog {
    /// Withdraws the proposals that a stopped server or a former leader has left. Must be called before queries run.
    /// Also drops their staged and temporary tables.
    pub fn withdraw_proposals(&self) {
        self.drop_staged_tables();
        self.drop_reserved_trees();
        self.drop_temporary_databases();
        for table in self.state().unsettled_tables() {
            table.proposal.iter().for_each(|proposal| self.withdraw(table.id, proposal.version));
            if !table.partitioning.pending.is_empty()
                && let Err(error) =
                    self.partition_step(crate::PartitionStep::SetPending(table.id, Vec::new()))
            {
                tracing::warn!(table = %table.id, %error, "the indexes of an unfinished transaction stay until a restart");
            }
        }
    }

    fn withdraw(&self, table: TableId, version: u64) {
        if let Err(error) = self.edit().execute(Command::WithdrawDeclarations { table, version }) {
            tracing::warn!(%table, %error, "refused declarations apply to writes until the next change of them, or a restart");
        }
    }
}

/// Gives the metadata a format that can store some declarations.
fn require_format(edit: &mut Edit, declarations: &Declarations) {
    if declarations.columns.iter().any(|column| column.column_type.is_wide_numeric()) {
        edit.state.require_format(FORMAT_VERSION_RESHAPINGS);
    }
    if declarations.foreign_keys.iter().any(|key| key.deferral.is_some()) {
        edit.state.require_format(FORMAT_VERSION_DEFERRALS);
    }
    if declarations.runs_sql()
        || ["functions", "triggers"].iter().any(|name| declarations.sql_note(name).is_some())
    {
        edit.state.require_format(FORMAT_VERSION_ROUTINES);
    }
    edit.state.require_format(FORMAT_VERSION_DECLARATIONS);
}

/// Sets the declarations of a table that has no documents yet.
pub(crate) fn set_initial(edit: &mut Edit, table: &mut Table, definition: Definition) -> Result<()> {
    if definition.declarations.is_empty() {
        return Ok(());
    }
    crate::text_search::admit_columns(edit, &definition.declarations)?;
    require_format(edit, &definition.declarations);
    add_indexes(edit, table, definition.indexes, true)?;
    table.change_declared(|layout| layout.current = definition.declarations);
    Ok(())
}

/// Makes a proposal. It takes over the indexes of an earlier one, which can then no longer be confirmed.
pub(crate) fn propose(edit: &mut Edit, id: TableId, definition: Definition) -> Result<()> {
    crate::text_search::admit_columns(edit, &definition.declarations)?;
    require_format(edit, &definition.declarations);
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    let mut indexes = table.proposal.take().map(|earlier| earlier.indexes).unwrap_or_default();
    indexes.extend(add_indexes(edit, &mut table, definition.indexes, false)?);
    table.proposal = Some(Proposal { version: edit.state.version + 1, indexes });
    table.change_declared(|layout| layout.proposed = Some(definition.declarations));
    tables::store(edit, table);
    Ok(())
}

/// Sets declarations without verifying them.
pub(crate) fn set(edit: &mut Edit, id: TableId, definition: Definition) -> Result<()> {
    propose(edit, id, definition.clone())?;
    let mut table = Table::clone(edit.state.table_by_id(id).ok_or(CatalogError::TableGone)?);
    confirm(edit, &mut table, definition, edit.state.version + 1)?;
    tables::store(edit, table);
    Ok(())
}

/// Fails if a table has changed in a way that concerns its declarations. A proposal does not count.
pub(crate) fn expect(state: &State, known: &Table) -> Result<()> {
    let table = state.table_by_id(known.id).ok_or(CatalogError::Overtaken)?;
    let identity = |index: &Arc<Index>| (index.id, index.name.clone());
    let is_same = (table.database, &table.name, table.declarations())
        == (known.database, &known.name, known.declarations())
        && table.confirmed_indexes().map(identity).eq(known.confirmed_indexes().map(identity))
        && table.rollups.len() == known.rollups.len();
    if is_same { Ok(()) } else { Err(CatalogError::Overtaken) }
}

/// Withdraws a proposal. Does nothing if another one has replaced it, or if the table was dropped.
pub(crate) fn withdraw(edit: &mut Edit, id: TableId, version: u64) {
    let Some(mut table) = edit.state.table_by_id(id).map(|table| Table::clone(table)) else { return };
    let Some(proposal) = table.proposal.take_if(|proposal| proposal.version == version) else { return };
    table.change_declared(|layout| layout.proposed = None);
    drop_indexes(edit, &mut table, &proposal.indexes);
    tables::store(edit, table);
}

/// Replaces the declarations of a table by those of a verified proposal. The index of a former unique key is dropped, because
/// it would still refuse duplicates. That of a former foreign key stays as an ordinary one.
pub(crate) fn confirm(
    edit: &mut Edit,
    table: &mut Table,
    definition: Definition,
    version: u64,
) -> Result<()> {
    let proposal =
        table.proposal.take_if(|proposal| proposal.version == version).ok_or(CatalogError::Overtaken)?;
    let needed = |name: &Text| definition.indexes.iter().find(|index| index.name == *name);
    let former_keys = table.declarations().unique_keys.iter().map(|key| key.name.clone());
    let is_obsolete = |name: &Text| {
        let kind = table.indexes.get(name).map(|index| &index.kind);
        needed(name).is_none_or(|needed| Some(&needed.kind) != kind)
    };
    let obsolete: Vec<Text> = former_keys.chain(proposal.indexes).filter(is_obsolete).collect();
    drop_indexes(edit, table, &obsolete);
    add_indexes(edit, table, definition.indexes, false)?;
    // Dumps do not carry the durability.
    if table.declarations().table_type.is_none()
        && matches!(definition.declarations.table_type, Some(TableType::Stream { .. }))
    {
        table.durability = Durability::Soft;
    }
    table.change_declared(|layout| (layout.current, layout.proposed) = (definition.declarations, None));
    Ok(())
}

/// Adds the indexes that a table lacks, and returns their names.
fn add_indexes(
    edit: &mut Edit,
    table: &mut Table,
    indexes: Vec<IndexOptions>,
    ready: bool,
) -> Result<Vec<Text>> {
    let mut added = Vec::new();
    for IndexOptions { name, kind, function, query } in indexes {
        if name == table.primary_key {
            return Err(CatalogError::IndexIsPrimaryKey(name.to_string()));
        }
        if let Some(index) = table.indexes.get(&name) {
            let is_stricter =
                index.kind == IndexKind::Ordered { multi: false, unique: true } && !kind.is_unique();
            if is_stricter || index.function == function {
                continue;
            }
            return Err(CatalogError::IndexOfKey(name.to_string()));
        }
        crate::text_search::admit_index(edit, &kind)?;
        // Numbers of trees are never used again, and are no random ids.
        let tree = edit.new_tree_beside(table.tree);
        let index =
            Index { id: IndexId(tree.0.into()), name: name.clone(), tree, kind, function, query, ready };
        table.indexes.insert(name.clone(), Arc::new(index));
        added.push(name);
    }
    Ok(added)
}

fn drop_indexes(edit: &mut Edit, table: &mut Table, names: &[Text]) {
    for index in names.iter().filter_map(|name| table.indexes.remove(name)) {
        edit.batch.drop_tree(index.tree);
    }
}

fn invalid(message: String) -> CatalogError {
    CatalogError::Declarations(message)
}
