//! Who may read the tables that the server derives from others: rollups, live views and the materialized views of SQL.
//!
//! Such a table is closed to those who may not read its sources, unless they have a grant of `read` on that very table.
//! This is decided at each read, so the order of grants, denials and definitions does not matter.

use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_base::TableId;
use photondb_datum::{Datum, Text};
use photondb_storage::StorageError;

use crate::codec::FORMAT_VERSION_NAMED_KINDS;
use crate::command::Edit;
use crate::model::{Table, User};
use crate::permissions::{Permission, Permissions, Scope};
use crate::role::Role;
use crate::state::State;
use crate::table_entry::TableEntry;
use crate::temporary::is_temporary_database;
use crate::users::{self, ADMIN};

/// The field of a table's `info` with [`State::users_closed_by_sources`].
pub const CLOSED_TO: &str = "closed_to";

impl Table {
    /// Whether it is a materialized view of SQL that only `REFRESH` changes.
    pub fn is_snapshot_view(&self) -> bool {
        self.view.is_none() && self.sql_view_query().is_some() && !self.is_plain_view()
    }

    /// Whether it is a view of SQL whose query calls stored functions that may read tables.
    fn calls_functions(&self) -> bool {
        let view = self.declarations().sql.as_ref().and_then(|notes| notes.get("view"));
        view.and_then(|view| view.get("calls_functions")) == Some(Datum::Bool(true))
    }

    /// Whether it only stands for a type or a function of SQL.
    fn is_type_or_function(&self) -> bool {
        let notes = self.declarations().sql.as_ref();
        notes.is_some_and(|notes| notes.get("enumeration").is_some() || notes.get("functions").is_some())
    }
}

impl State {
    /// The tables that a view of SQL names.
    pub fn tables_read_by(&self, view: &Table) -> Vec<&Arc<Table>> {
        self.entries_read_by(view).into_iter().filter_map(|entry| entry.table()).collect()
    }

    /// The users to whom the database of a table is open, but not its sources. A copy of its rows must deny them.
    pub fn users_closed_by_sources(&self, table: &Table) -> Vec<Text> {
        if self.sources(table).is_ok_and(|sources| sources.is_empty()) {
            return Vec::new();
        }
        let is_closed = |user: &&Arc<User>| {
            self.grants(user, Permission::Read, Scope::Database(table.database))
                && !self.grants_sources(user, Scope::Table(table.database, table.id))
        };
        self.users().filter(is_closed).map(|user| user.name.clone()).collect()
    }

    /// Whether a user may read the sources of the table in a scope, or need not.
    pub fn grants_sources(&self, user: &User, scope: Scope) -> bool {
        user.name.as_str() == ADMIN
            || user.role == Some(Role::System)
            || self.all_sources(user, scope, |source| self.grants_directly(user, Permission::Read, source))
    }

    /// Whether `is_open` holds for the sources of the table in a scope, and for theirs. The search ends at each table on
    /// which the user has a grant.
    pub(crate) fn all_sources(&self, user: &User, scope: Scope, is_open: impl Fn(Scope) -> bool) -> bool {
        // Every kind of derived table raises the format, so most servers need not look for any.
        let table = match scope {
            Scope::Table(_, id) if self.format_version >= FORMAT_VERSION_NAMED_KINDS => self.table_by_id(id),
            _ => None,
        };
        let Some(table) = table else { return true };

        let mut pending = Vec::new();
        let mut seen = BTreeSet::new();
        let mut next = Some(table);
        while let Some(table) = next {
            if !has_own_grant(user, table) {
                let Ok(sources) = self.sources(table) else { return false };
                for source in sources.into_iter().filter(|source| seen.insert(source.id)) {
                    if !is_open(Scope::Table(source.database, source.id)) {
                        return false;
                    }
                    pending.extend(source.table());
                }
            }
            next = pending.pop();
        }
        true
    }

    /// The tables from which the stored rows of a table are computed. A plain view has none, because it runs with the
    /// permissions of its reader.
    fn sources(&self, table: &Table) -> Result<Vec<&Arc<TableEntry>>, StorageError> {
        if table.is_snapshot_view() {
            return Ok(self.snapshot_sources(table));
        }
        let inputs = table.view.iter().flat_map(|view| &view.inputs).map(|input| input.table);
        let sources = inputs.chain(self.tables.rollup_source(table.id)?);
        Ok(sources.filter_map(|source| self.tables.find_id(source)).collect())
    }

    /// The tables and plain views that a snapshot reads, also through plain views.
    fn snapshot_sources(&self, snapshot: &Table) -> Vec<&Arc<TableEntry>> {
        let mut pending = self.entries_read_by(snapshot);
        if snapshot.calls_functions() {
            // Only running a function would tell which tables it reads.
            pending.extend(self.tables.of_database(snapshot.database));
        }

        let mut sources = Vec::new();
        let mut seen = BTreeSet::from([snapshot.id]);
        while let Some(entry) = pending.pop() {
            let table = entry.table();
            if !seen.insert(entry.id) || table.is_some_and(|table| table.is_type_or_function()) {
                continue;
            }
            if let Some(view) = table.filter(|table| table.is_plain_view()) {
                pending.extend(self.entries_read_by(view));
            }
            sources.push(entry);
        }
        sources
    }

    fn entries_read_by(&self, view: &Table) -> Vec<&Arc<TableEntry>> {
        let Some(query) = view.sql_view_query() else { return Vec::new() };
        let find =
            |(database, name): (&str, String)| self.tables.find(self.databases.get(database)?.id, &name);
        qualified_names(&query).filter_map(find).collect()
    }
}

fn has_own_grant(user: &User, table: &Table) -> bool {
    let granted = user.grants.at(Scope::Table(table.database, table.id));
    // No refresh gives a snapshot rows that its owner may not read.
    granted.read == Some(true) || granted.owner == Some(true) && table.is_snapshot_view()
}

/// The databases and names in a stored query, which has each table as `"database".name`. No such name contains a quote.
/// The same form within a string counts too, which errs on the safe side.
fn qualified_names(query: &str) -> impl Iterator<Item = (&str, String)> {
    let is_in_word =
        |character: char| character.is_alphanumeric() || matches!(character, '_' | '$' | '#' | '@');
    query.match_indices("\".").filter_map(move |(position, separator)| {
        let (before, rest) = query.split_at(position);
        let database = before.rsplit_once('"')?.1;
        let rest = rest.strip_prefix(separator)?;
        let name = match rest.strip_prefix('"') {
            Some(quoted) => quoted.split('"').next()?.to_owned(),
            None => rest.split(|character| !is_in_word(character)).next()?.to_ascii_lowercase(),
        };
        Some((database, name))
    })
}

/// Denies `read` on the tables that a command would open by taking a source from them. They keep their rows, so dropping
/// a source or removing a rule would otherwise be a way to get at these.
pub(crate) fn keep_closed(old: &State, edit: &mut Edit) {
    if old.format_version < FORMAT_VERSION_NAMED_KINDS || old.users().len() == 1 {
        return;
    }
    for id in with_other_sources(old, &edit.state) {
        let (Some(before), Some(after)) = (old.table_by_id(id), edit.state.table_by_id(id).cloned()) else {
            continue;
        };
        let scope = Scope::Table(after.database, id);
        let is_exposed = |user: &&Arc<User>| {
            let former = old.user(&user.name);
            former.is_some_and(|former| !old.grants_sources(former, Scope::Table(before.database, id)))
                && !has_own_grant(user, &after)
                && edit.state.grants(user, Permission::Read, scope)
        };
        let exposed: Vec<User> =
            edit.state.users().filter(is_exposed).map(|user| User::clone(user)).collect();
        for mut user in exposed {
            user.grants.set(scope, Permissions { read: Some(false), ..user.grants.at(scope) });
            users::store(edit, user);
        }
    }
}

/// The derived tables that have other sources in a newer state, or none.
fn with_other_sources(old: &State, new: &State) -> Vec<TableId> {
    let mut candidates = BTreeSet::new();
    let mut may_concern_snapshots = false;
    for (before, after) in old.changed_tables(new) {
        let Some(before) = before else { continue };
        candidates.insert(before.id);
        candidates.extend(before.rollups.iter().filter_map(|rollup| rollup.target));
        let keeps_name =
            after.is_some_and(|after| (after.database, &after.name) == (before.database, &before.name));
        let is_temporary = is_temporary_database(&old.database_name(before));
        may_concern_snapshots |= (!keeps_name || before.is_plain_view()) && !is_temporary;
    }
    // A source does not know the snapshots that read it.
    if may_concern_snapshots {
        candidates.extend(old.tables().filter(|table| table.is_snapshot_view()).map(|table| table.id));
    }

    let source_ids = |state: &State, id: TableId| -> Option<BTreeSet<TableId>> {
        Some(state.sources(state.table_by_id(id)?).ok()?.iter().map(|source| source.id).collect())
    };
    candidates.into_iter().filter(|id| source_ids(old, *id) != source_ids(new, *id)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_found_in_any_spelling() {
        let query = r#"SELECT '"' FROM "test".Pay, "hr"."Odd ones" AS o JOIN "test".t$1 USING (id)"#;
        let found: Vec<_> =
            qualified_names(query).map(|(database, name)| format!("{database}.{name}")).collect();
        assert_eq!(found, ["test.pay", "hr.Odd ones", "test.t$1"]);
    }
}
