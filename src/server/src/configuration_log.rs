//! Log messages about changes of databases, tables, indexes and users.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::sync::Arc;

use photondb_catalog::{
    Grants, Index, Permission, Permissions, Principal, SYSTEM_DATABASE, SYSTEM_DATABASE_ID, Scope, State,
    StateObserver, Table, User,
};

use crate::audit::AuditLog;
use crate::system::system_table_ids;

/// Writes every change of the catalog to the server's log, with its author if the audit log is on.
#[derive(Debug)]
pub struct ConfigurationLog(pub Arc<AuditLog>);

impl StateObserver for ConfigurationLog {
    fn changed(&self, old: &Arc<State>, new: &Arc<State>, author: Option<&Principal>) {
        let author = self.0.attribution(author);
        for Change { text, .. } in changes(old, new) {
            match author {
                Some((user, client)) => tracing::info!(%user, %client, "{text}"),
                None => tracing::info!("{text}"),
            }
        }
    }
}

/// A change between two states.
pub(crate) struct Change {
    /// The kind of the changed object.
    pub kind: &'static str,
    /// The change as a sentence.
    pub text: String,
}

/// The changes between two states.
#[derive(Default)]
struct Changes(Vec<Change>);

impl Changes {
    fn push(&mut self, kind: &'static str, text: String) {
        self.0.push(Change { kind, text });
    }
}

/// Returns the changes between two states.
pub(crate) fn changes(old: &State, new: &State) -> Vec<Change> {
    let mut changes = Changes::default();
    if old.server().name != new.server().name {
        changes.push("server", format!("Server `{}` is now `{}`.", old.server().name, new.server().name));
    }
    databases(old, new, &mut changes);
    if !Arc::ptr_eq(old.plugins(), new.plugins()) {
        for (these, those, verb) in [(new, old, "installed"), (old, new, "removed")] {
            for plugin in these.plugins().iter().filter(|plugin| !those.plugins().contains(plugin)) {
                changes.push("plugin", format!("Plugin `{}` was {verb}.", plugin.manifest.label()));
            }
        }
    }
    for (before, after) in old.changed_tables(new) {
        match (before, after) {
            (Some(before), Some(after)) => table(&place(old, before), before, new, after, &mut changes),
            (None, Some(after)) => changes.push("table", format!("Table {} was created.", place(new, after))),
            (Some(before), None) => {
                changes.push("table", format!("Table {} was dropped.", place(old, before)))
            }
            (None, None) => {}
        }
    }
    for (before, after) in old.changed_users(new) {
        user(old, before, new, after, &mut changes);
    }
    for (before, after) in differences(old.storages(), new.storages(), |storage| storage.name.clone()) {
        let (storage, done) = match (before, after) {
            (None, Some(storage)) => (storage, "created"),
            (Some(storage), None) => (storage, "dropped"),
            (Some(before), Some(storage)) if before != storage => (storage, "changed"),
            _ => continue,
        };
        changes.push("storage", format!("Storage `{}` was {done}.", storage.name));
    }
    changes.0
}

fn databases(old: &State, new: &State, changes: &mut Changes) {
    for database in new.databases() {
        match old.database_by_id(database.id) {
            None => changes.push("database", format!("Database `{}` was created.", database.name)),
            Some(before) if before.name != database.name => {
                changes.push("database", format!("Database `{}` is now `{}`.", before.name, database.name));
            }
            Some(_) => {}
        }
    }
    for database in old.databases().filter(|database| new.database_by_id(database.id).is_none()) {
        changes.push("database", format!("Database `{}` was dropped.", database.name));
    }
}

fn table(name: &str, before: &Table, new: &State, after: &Table, changes: &mut Changes) {
    if (before.database, &before.name) != (after.database, &after.name) {
        changes.push("table", format!("Table {name} is now {}.", place(new, after)));
    }
    let name = place(new, after);
    if before.write_hook != after.write_hook {
        let done = if after.write_hook.is_some() { "set" } else { "removed" };
        changes.push("table", format!("The write hook of table {name} was {done}."));
    }
    if settings(before) != settings(after) {
        changes.push("table", format!("The settings of table {name} were changed."));
    }
    if let Some(level) = after.access_level().filter(|level| before.access_level() != Some(*level)) {
        changes.push("permissions", format!("The access level of table {name} is now {}.", level.name()));
    } else if before.declarations() != after.declarations() {
        changes.push("table", format!("The declarations of table {name} were changed."));
    }
    if !before.has_rules_of(after) {
        changes.push("permissions", format!("The row rules of table {name} were changed."));
    }
    for index in after.indexes.values() {
        match before.indexes.values().find(|other| other.id == index.id) {
            None => changes.push("index", format!("Index `{}` of table {name} was created.", index.name)),
            Some(other) => changed_index(&name, other, index, changes),
        }
    }
    let is_dropped = |index: &&Arc<Index>| after.indexes.values().all(|other| other.id != index.id);
    for index in before.indexes.values().filter(is_dropped) {
        changes.push("index", format!("Index `{}` of table {name} was dropped.", index.name));
    }
}

fn changed_index(table: &str, before: &Index, after: &Index, changes: &mut Changes) {
    if before.name != after.name {
        changes.push("index", format!("Index `{}` of table {table} is now `{}`.", before.name, after.name));
    }
    if !before.ready && after.ready {
        changes.push("index", format!("Index `{}` of table {table} is ready.", after.name));
    }
}

/// The settings of a table besides its names, declarations, rules, indexes and write hook.
fn settings(table: &Table) -> impl PartialEq + '_ {
    let rollups: Vec<_> = table.rollups.iter().map(|rollup| &rollup.rule).collect();
    let views: Vec<_> = table.views().map(|view| &view.rule).collect();
    (
        table.durability,
        table.write_acks,
        &table.shards,
        &table.expiry,
        &table.cold,
        &table.sync,
        rollups,
        views,
        &table.data,
    )
}

fn user(old: &State, before: Option<&User>, new: &State, after: Option<&User>, changes: &mut Changes) {
    match (before, after) {
        (None, Some(user)) => {
            let role = user.role.map(|role| format!(" with the role `{}`", role.name())).unwrap_or_default();
            changes.push("user", format!("User `{}` was created{role}.", user.name));
        }
        (Some(user), None) => changes.push("user", format!("User `{}` was dropped.", user.name)),
        (Some(before), Some(after)) => {
            if before.credentials != after.credentials {
                changes.push("user", format!("The password of user `{}` was changed.", after.name));
            }
            if before.role != after.role {
                let role =
                    after.role.map_or("no role".to_owned(), |role| format!("the role `{}`", role.name()));
                changes.push("user", format!("User `{}` now has {role}.", after.name));
            }
            if before.deleted_at_ms.is_some() != after.deleted_at_ms.is_some() {
                let event = if after.deleted_at_ms.is_some() { "marked as deleted" } else { "restored" };
                changes.push("user", format!("User `{}` was {event}.", after.name));
            }
            if before.profile.oauth != after.profile.oauth {
                changes.push("user", format!("The OAuth subject of user `{}` was changed.", after.name));
            }
            if before.profile.email != after.profile.email {
                changes.push("user", format!("The e-mail address of user `{}` was changed.", after.name));
            }
            if before.profile.disconnected_at_ms != after.profile.disconnected_at_ms {
                changes.push("user", format!("The connections of user `{}` were ended.", after.name));
            }
            if before.grants != after.grants {
                grants(old, before, new, after, changes);
            }
        }
        (None, None) => {}
    }
}

/// Adds a sentence for each level at which the permissions of a user differ.
fn grants(old: &State, before: &User, new: &State, after: &User, changes: &mut Changes) {
    let databases = |grants: &Grants| grants.databases.keys().copied().collect::<BTreeSet<_>>();
    let tables = |grants: &Grants| grants.tables.keys().copied().collect::<BTreeSet<_>>();
    let scopes = std::iter::once(Scope::Global)
        .chain((&databases(&before.grants) | &databases(&after.grants)).into_iter().map(Scope::Database))
        .chain(
            (&tables(&before.grants) | &tables(&after.grants))
                .into_iter()
                .map(|(database, table)| Scope::Table(database, table)),
        );
    for scope in scopes {
        let (was, is) = (before.grants.at(scope), after.grants.at(scope));
        if was != is {
            // The permissions for a dropped table are removed with it.
            let place = place_of(new, scope).or_else(|| place_of(old, scope)).unwrap_or_default();
            let (name, was, is) = (&after.name, describe(was), describe(is));
            let text = format!("The permissions of user `{name}` for {place} are now {is}; they were {was}.");
            changes.push("permissions", text);
        }
    }
}

fn describe(permissions: Permissions) -> String {
    let all = Permission::ALL;
    let specified = all.into_iter().filter_map(|permission| match permissions.get(permission)? {
        true => Some(permission.name().to_owned()),
        false => Some(format!("no {}", permission.name())),
    });
    let specified: Vec<String> = specified.collect();
    if specified.is_empty() { "not set".to_owned() } else { specified.join(", ") }
}

/// Returns the name of a scope; `None` if it does not exist in this state.
fn place_of(state: &State, scope: Scope) -> Option<String> {
    match scope {
        Scope::Global => Some("everything".to_owned()),
        Scope::Database(SYSTEM_DATABASE_ID) => Some(format!("`{SYSTEM_DATABASE}`")),
        Scope::Database(id) => state.database_by_id(id).map(|database| format!("`{}`", database.name)),
        Scope::Table(SYSTEM_DATABASE_ID, id) => {
            system_table_ids().get(&id).map(|name| format!("`{SYSTEM_DATABASE}.{name}`"))
        }
        Scope::Table(_, id) => state.table_by_id(id).map(|table| place(state, table)),
    }
}

fn place(state: &State, table: &Table) -> String {
    format!("`{}.{}`", state.database_name(table), table.name)
}

/// An item before and after a change. `None` before its creation and after its removal.
type Difference<'a, T> = (Option<&'a Arc<T>>, Option<&'a Arc<T>>);

/// Returns the items that differ between two sequences, which are sorted by key. Unchanged items
/// are shared between the states, so comparing pointers is enough.
fn differences<'a, T, K: Ord>(
    old: impl Iterator<Item = &'a Arc<T>>,
    new: impl Iterator<Item = &'a Arc<T>>,
    key: impl Fn(&T) -> K,
) -> Vec<Difference<'a, T>> {
    let (mut old, mut new) = (old.peekable(), new.peekable());
    let mut different = Vec::new();
    loop {
        let order = match (old.peek(), new.peek()) {
            (None, None) => return different,
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (Some(a), Some(b)) if Arc::ptr_eq(a, b) => {
                old.next();
                new.next();
                continue;
            }
            (Some(a), Some(b)) => key(a).cmp(&key(b)),
        };
        let before = old.next_if(|_| order.is_le());
        let after = new.next_if(|_| order.is_ge());
        different.push((before, after));
    }
}
