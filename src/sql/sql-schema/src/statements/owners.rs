//! `OWNER TO`, and what the owner of a materialized view must not gain by it.
//!
//! The owner of a table or a database is the user with the permission `owner` for it. So ownership follows a table through
//! renames and rewrites like any grant, and ends with the user.

use photondb_base::{DatabaseId, TableId};
use photondb_catalog::{ADMIN, Command, Permission, PermissionsEdit, Scope, Table, is_temporary_database};
use photondb_sql_plan::{BoundStatement, TableName, ast, identifier};
use photondb_sql_value::{Error, Result, SqlState};

use super::grants::{manages_permissions, no_role};
use crate::change::Change;
use crate::lookup::Lookup;

/// The user in `OWNER TO`. `None` stands for the user of the session.
pub(super) fn name(owner: &ast::Owner) -> Option<String> {
    if let ast::Owner::Ident(name) = owner { Some(identifier(name)) } else { None }
}

pub(super) fn set_of_table(change: &mut Change<'_>, table: &Table, owner: Option<&str>) -> Result<()> {
    change.lookup().require(table, &[Permission::Config])?;
    if is_temporary_database(&change.state.database_name(table)) {
        return Ok(());
    }

    let sequences = change.owned_sequences(table, None);
    for id in sequences.iter().map(|sequence| sequence.id).chain([table.id]) {
        let commands = transfer(change.lookup(), Scope::Table(table.database, id), owner)?;
        change.commands.extend(commands);
    }
    Ok(())
}

pub(super) fn set_of_sequence(change: &mut Change<'_>, name: &TableName, owner: Option<&str>) -> Result<()> {
    let lookup = change.lookup();
    let (table, sequence) = lookup.sequence(name)?;
    if sequence.is_free() {
        return set_of_table(change, table, owner);
    }

    lookup.require(table, &[Permission::Config])?;
    if transfer(lookup, Scope::Table(table.database, table.id), owner)?.is_empty() {
        return Ok(());
    }
    Err(Error::new(
        SqlState::FEATURE_NOT_SUPPORTED,
        format!("cannot change owner of sequence \"{}\"", name.name),
    )
    .with_detail(format!("It is linked to table \"{}\".", table.name)))
}

/// The caller checks that the principal may change the database.
pub(super) fn set_of_database(
    change: &mut Change<'_>,
    database: DatabaseId,
    owner: Option<&str>,
) -> Result<()> {
    let commands = transfer(change.lookup(), Scope::Database(database), owner)?;
    change.commands.extend(commands);
    Ok(())
}

/// The commands that give an object to another user. As in PostgreSQL, the former owner keeps no privilege on it.
fn transfer(lookup: Lookup<'_>, scope: Scope, owner: Option<&str>) -> Result<Vec<Command>> {
    let user = lookup.host.principal().user().as_str();
    let new = owner.unwrap_or(user);
    let former = lookup.state.owner_of(scope);
    if new == former.map_or(ADMIN, |former| former.name.as_str()) {
        return Ok(Vec::new());
    }

    // Dumps of PostgreSQL name owners that do not exist here. That is accepted unless someone should have lost the object.
    if lookup.state.active_user(new).is_none() {
        if former.is_some() {
            return Err(no_role(new));
        }
        lookup.host.notice(format!("role \"{new}\" does not exist, so the owner is {ADMIN}"));
        return Ok(Vec::new());
    }
    if !manages_permissions(lookup) {
        // With `config`, the user can change the object already, and must not come to read it in this way.
        if former.is_none() && new == user {
            return Ok(Vec::new());
        }
        let message = format!("permission denied to give an object to \"{new}\"");
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }

    let privileges: &[Permission] = match scope {
        Scope::Table(..) => &Permission::OF_TABLE_OWNER,
        Scope::Database(_) | Scope::Global => &[Permission::Create, Permission::Usage],
    };
    let unset = |edit: PermissionsEdit, permission: &Permission| edit.with(*permission, None);
    let mut commands = Vec::new();
    if let Some(former) = former {
        let granted = former.grants.at(scope);
        let held = privileges.iter().filter(|permission| granted.get(**permission) == Some(true));
        let edit = held.fold(PermissionsEdit::default(), unset).with(Permission::Owner, None);
        commands.push(Command::Grant { name: former.name.clone(), scope, edit });
    }
    if new != ADMIN {
        let edit =
            privileges.iter().fold(PermissionsEdit::default(), unset).with(Permission::Owner, Some(true));
        commands.push(Command::Grant { name: new.into(), scope, edit });
    }
    Ok(commands)
}

/// The scope of each table of a query. `None` for a system table.
fn sources(lookup: Lookup<'_>, query: &BoundStatement) -> Vec<Option<Scope>> {
    let stored = query.tables.iter().map(|table| lookup.state.table_by_id(TableId(table.id)));
    stored.map(|table| table.map(|table| Scope::Table(table.database, table.id))).collect()
}

/// A live view changes the tables that it reads, so an owner only gets one for the tables that it may change.
pub(super) fn check_live_view(
    lookup: Lookup<'_>,
    database: DatabaseId,
    query: &BoundStatement,
) -> Result<()> {
    let may_change = |scope| lookup.may(Permission::Config, scope);
    if lookup.creates_as_owner(database) && !sources(lookup, query).into_iter().flatten().all(may_change) {
        return Err(Error::unsupported("a live view of another user's table"));
    }
    Ok(())
}

/// A refresh runs with the rights of its principal. Fails if that could give the owner of the view more than it has.
pub(super) fn check_refresh(lookup: Lookup<'_>, view: &Table, query: &BoundStatement) -> Result<()> {
    let Some(owner) = lookup.state.owner_of(Scope::Table(view.database, view.id)) else { return Ok(()) };
    let is_readable = |scope: Option<Scope>| {
        scope.is_some_and(|scope| lookup.state.allows(&owner.name, Permission::Read, scope))
    };
    let is_harmless = query.routines.is_none() && sources(lookup, query).into_iter().all(is_readable);
    if is_harmless || owner.name == *lookup.host.principal().user() {
        return Ok(());
    }

    let message =
        format!("only its owner \"{}\" can refresh materialized view \"{}\"", owner.name, view.name);
    Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
        .with_detail(
            "It calls a stored function, or reads a system table or a table that its owner may not read.",
        )
        .with_hint("Review its query, and then use ALTER MATERIALIZED VIEW … OWNER TO."))
}
