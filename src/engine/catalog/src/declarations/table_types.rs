//! What follows from the types of tables: who may use them, and where their deleted rows are.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use photondb_base::{IndexId, TableId};
use photondb_datum::{Datum, Text};
use photondb_storage::memory_trees;
use photondb_table::{AccessLevel, DatumRange, DeletedRows, RowOwners, Source, TableType};

use super::{Result, invalid};
use crate::catalog::Catalog;
use crate::codec::FORMAT_VERSION_DECLARATIONS;
use crate::command::{Edit, TableChoice};
use crate::model::Table;
use crate::permissions::{Permission, Scope};
use crate::principal::Principal;
use crate::rules::{FieldKind, RuleField};
use crate::state::State;
use crate::tables::{self, TableEdit};

/// Follows the name of a table in the name of the table with its deleted rows.
pub const DELETED_ROWS_SUFFIX: &str = "-deleted-rows";

/// Whether the `info` or the `config` of a table is that of a plain view, whose rows only SQL can read.
pub fn describes_plain_view(settings: &Datum) -> bool {
    settings.get("sql").is_some_and(|notes| notes_describe_plain_view(&notes))
}

fn notes_describe_plain_view(notes: &Datum) -> bool {
    notes.get("view").and_then(|view| view.get("is_materialized")) == Some(Datum::Bool(false))
}

impl Table {
    /// A small number that no other table has ever had.
    pub fn number(&self) -> u64 {
        memory_trees::number(self.tree)
    }

    /// Whether it has the rows that were deleted from another table.
    pub fn holds_deleted_rows(&self) -> bool {
        self.declarations().table_type == Some(TableType::DeletedRows)
    }

    /// The query of a view of SQL, plain or materialized. It names each table as `"database".table`.
    pub fn sql_view_query(&self) -> Option<Text> {
        self.declarations().sql.as_ref()?.get("view")?.get("query")?.as_text().cloned()
    }

    /// Whether it only stands for a plain view, whose rows SQL computes.
    #[inline]
    pub fn is_plain_view(&self) -> bool {
        self.declarations().sql.as_ref().is_some_and(notes_describe_plain_view)
    }

    fn keeps_deleted_rows(&self) -> bool {
        self.declarations().table_type.is_some_and(TableType::keeps_deleted_rows)
    }
}

impl State {
    /// The table with the rows that were deleted from a table, if they are kept.
    pub fn deleted_rows_of(&self, table: &Table) -> Option<&Arc<Table>> {
        let name = table.keeps_deleted_rows().then(|| format!("{}{DELETED_ROWS_SUFFIX}", table.name))?;
        self.sibling(table, &name).filter(|found| found.holds_deleted_rows())
    }

    /// What the writers of a table need to keep its deleted rows.
    pub(crate) fn kept_rows(&self, table: TableId) -> Option<DeletedRows> {
        let origin = self.table_by_id(table)?;
        let rules = origin.rules.as_ref().map(|stored| &stored.rules);
        Some(DeletedRows {
            table: self.deleted_rows_of(origin)?.id,
            owners: rules.and_then(|rules| rules.owner.clone()).map(|field| Arc::new(field) as _),
            rows_max: rules.and_then(|rules| rules.rows_max),
        })
    }

    /// Whether a name is that of a table with the deleted rows of another one, which lists leave out.
    pub fn is_hidden_table(&self, database: &str, name: &str) -> bool {
        name.ends_with(DELETED_ROWS_SUFFIX)
            && self.table(database, name).is_ok_and(|table| self.origin_of(table).is_some())
    }

    /// The table whose deleted rows a table has.
    pub fn origin_of(&self, table: &Table) -> Option<&Arc<Table>> {
        let name = table.name.strip_suffix(DELETED_ROWS_SUFFIX).filter(|_| table.holds_deleted_rows())?;
        self.sibling(table, name).filter(|found| found.keeps_deleted_rows())
    }

    fn sibling(&self, table: &Table, name: &str) -> Option<&Arc<Table>> {
        self.table_in(self.database_by_id(table.database)?, name).ok()
    }

    /// The table whose permissions apply in a scope, if tables can have types. Deleted rows keep those of their table.
    fn governing_table(&self, scope: Scope) -> Option<&Arc<Table>> {
        match scope {
            Scope::Table(_, id) if self.format_version >= FORMAT_VERSION_DECLARATIONS => {
                self.table_by_id(id).map(|table| self.origin_of(table).unwrap_or(table))
            }
            _ => None,
        }
    }

    /// The scope whose grants apply in a scope.
    pub(crate) fn governing_scope(&self, scope: Scope) -> Scope {
        match (scope, self.governing_table(scope)) {
            (Scope::Table(database, _), Some(table)) => Scope::Table(database, table.id),
            _ => scope,
        }
    }

    /// Whether the type of a table, if it has one, admits a restricted principal. No type admits visitors.
    pub(crate) fn type_admits(&self, principal: &Principal, permission: Permission, scope: Scope) -> bool {
        let Some(table_type) = self.governing_table(scope).and_then(|table| table.declarations().table_type)
        else {
            return true;
        };
        let Some(uid) = principal.uid() else { return false };
        match table_type {
            TableType::Shared(AccessLevel::Private) => false,
            TableType::Shared(AccessLevel::Restricted) => {
                let user = self.user(if principal.is_acting() { &uid } else { principal.user() });
                user.is_some_and(|user| user.grants.allows(permission, self.governing_scope(scope)))
            }
            _ => true,
        }
    }
}

impl RowOwners for RuleField {
    fn of(&self, row: &Datum) -> BTreeSet<Datum> {
        self.values(row.view()).map(|value| value.to_datum()).filter(Self::is_comparable).collect()
    }

    fn are_in_key(&self) -> bool {
        self.kind() != FieldKind::Ordinary
    }

    fn keys_of(&self, owner: &Datum) -> Source {
        match self.kind() {
            FieldKind::PrimaryKey => Source::PrimaryKeys(vec![owner.clone()]),
            FieldKind::KeyPrefix => {
                let first = Datum::array([owner.clone()]);
                let last = Datum::array([owner.clone(), Datum::MaxVal]);
                Source::Primary(DatumRange::new(Bound::Included(first), Bound::Included(last)))
            }
            FieldKind::Ordinary => Source::Primary(DatumRange::all()),
        }
    }
}

impl Catalog {
    /// Deletes the rows that a stopped server or a former leader has left in volatile streams. Must be called before queries
    /// run.
    pub fn empty_volatile_streams(&self) {
        for table in self.state().unsettled_tables().filter(|table| table.declarations().is_volatile()) {
            if let Err(error) = self.tables.expire_all(table.id) {
                tracing::error!(table = %table.id, %error, "rows of a volatile stream stay until they expire");
            }
        }
    }
}

/// Makes deleted rows follow the tables that a command has renamed or dropped, and checks the rules of user tables.
pub(crate) fn follow_types(old: &State, edit: &mut Edit) -> Result<()> {
    if edit.state.format_version < FORMAT_VERSION_DECLARATIONS {
        return Ok(());
    }
    let mut orphans = Vec::new();
    for (before, after) in old.changed_tables(&edit.state) {
        after.map_or(Ok(()), |table| check_rules(table))?;
        after.map_or(Ok(()), |table| check_memory(&edit.state, table))?;
        let deleted = before.and_then(|before| edit.state.table_by_id(old.deleted_rows_of(before)?.id));
        if let Some(deleted) = deleted.filter(|deleted| edit.state.origin_of(deleted).is_none()) {
            orphans.push((deleted.id, after.filter(|table| table.keeps_deleted_rows()).cloned()));
        }
    }
    for (id, origin) in orphans {
        let Some(origin) = origin else {
            tables::remove(edit, &TableChoice::Id(id))?;
            continue;
        };
        let name = Some(format!("{}{DELETED_ROWS_SUFFIX}", origin.name).into());
        let changes = TableEdit { name, database: Some(origin.database), ..TableEdit::default() };
        tables::configure(edit, id, changes, IndexId(0), &[], 0)?;
    }
    follow_partitions(old, edit)
}

/// Keeps deleted rows in the groups of their table.
fn follow_partitions(old: &State, edit: &mut Edit) -> Result<()> {
    let placement = |table: &Table| table.partitioning.by.map(|by| (by, table.shards.clone()));
    let mut followers = Vec::new();
    for table in old.changed_tables(&edit.state).into_iter().filter_map(|(_, after)| after) {
        let origin = edit.state.origin_of(table).unwrap_or(table);
        if let Some(deleted) =
            edit.state.deleted_rows_of(origin).filter(|deleted| placement(deleted) != placement(origin))
        {
            let changes = TableEdit {
                partition: Some(origin.partitioning.by),
                shards: Some(origin.shards.clone()),
                ..TableEdit::default()
            };
            followers.push((deleted.id, changes));
        }
    }
    followers
        .into_iter()
        .try_for_each(|(id, changes)| tables::configure(edit, id, changes, IndexId(0), &[], 0))
}

/// Refuses what would bring the rows of a stream in memory to a disk, or could not cope with their loss.
fn check_memory(state: &State, table: &Table) -> Result<()> {
    let name = &table.name;
    let is_in_memory = memory_trees::is_in_memory(table.tree);
    if table.declarations().is_in_memory() != is_in_memory {
        return Err(invalid(format!(
            "Table `{name}` cannot move between memory and the disk. Create another table."
        )));
    }
    if !is_in_memory {
        return Ok(());
    }

    let features = [
        (table.shards.len() > 1, "several shards"),
        (table.view.is_some() || !table.dependents.is_empty(), "live views"),
        (!table.rollups.is_empty() || state.source_rollup(table).is_some(), "rollups"),
        (table.sync.change_log.is_some() || table.sync.is_replica, "a change log"),
        (table.is_tiered || table.cold.is_some(), "cold storage"),
        (
            table.indexes.values().any(|index| !index.kind.is_ordered()),
            "an index for texts, vectors or geometry",
        ),
        (!table.trees().all(memory_trees::is_in_memory), "anything that is stored"),
    ];
    match features.into_iter().find(|(is_used, _)| *is_used) {
        Some((_, feature)) => {
            Err(invalid(format!("Stream `{name}` is in memory, so it cannot have {feature}.")))
        }
        None => Ok(()),
    }
}

/// A table without rules is closed, which is its state during a restore.
fn check_rules(table: &Table) -> Result<()> {
    let Some(stored) = table.rules.as_ref().filter(|_| table.declarations().is_per_user()) else {
        return Ok(());
    };
    let has_owner_in_key = stored.rules.owner.as_ref().map(RuleField::kind) == Some(FieldKind::KeyPrefix);
    if stored.rules.is_paused || has_owner_in_key && stored.rules.read.len() == 1 {
        return Ok(());
    }
    Err(invalid(format!(
        "The rules of user table `{}` must have the `owner` `{}[0]`, and no `read`.",
        table.name, table.primary_key
    )))
}
