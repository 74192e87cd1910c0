//! `GRANT` and `REVOKE`, as far as privileges correspond to permissions.

use std::collections::BTreeMap;

use photondb_catalog::{
    ADMIN, Permission, PermissionsEdit, Role, SYSTEM_DATABASE_ID, Scope, State, is_temporary_database,
};
use photondb_datum::Datum;
use photondb_exec::system_table_id;
use photondb_sql_plan::ast::{self, Action, GrantObjects, Privileges};
use photondb_sql_plan::table_name;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{AccessLevel, TableType};

use super::plain_name;
use crate::change::Change;

use crate::errors::catalog_error;

pub(super) fn grant(change: &Change<'_>, grant: &ast::Grant) -> Result<()> {
    if grant.with_grant_option
        || grant.as_grantor.is_some()
        || grant.granted_by.is_some()
        || grant.current_grants.is_some()
    {
        return Err(Error::unsupported("GRANT with a grant option or a grantor"));
    }
    set(change, &grant.privileges, grant.objects.as_ref(), &grant.grantees, true)
}

pub(super) fn revoke(change: &Change<'_>, revoke: &ast::Revoke) -> Result<()> {
    if revoke.grant_option_for || revoke.granted_by.is_some() {
        return Err(Error::unsupported("REVOKE with a grant option or a grantor"));
    }
    set(change, &revoke.privileges, revoke.objects.as_ref(), &revoke.grantees, false)
}

/// Checks everything first, with the permissions that ReQL's `grant` needs.
fn set(
    change: &Change<'_>,
    privileges: &Privileges,
    objects: Option<&GrantObjects>,
    grantees: &[ast::Grantee],
    is_granted: bool,
) -> Result<()> {
    let is_about_rows =
        matches!(objects, Some(GrantObjects::Tables(_) | GrantObjects::AllTablesInSchema { .. }));
    let permissions = match (objects, privileges) {
        (Some(GrantObjects::Sequences(_) | GrantObjects::AllSequencesInSchema { .. }), _) => {
            change.host.notice("the sequence of a column has the permissions of its table".to_owned());
            match privileges {
                Privileges::Actions(actions) if *actions == [Action::Select { columns: None }] => {
                    vec![Permission::Read]
                }
                _ => vec![Permission::Read, Permission::Write],
            }
        }
        _ => permissions(privileges, is_about_rows, is_granted)?,
    };
    let mut scopes = scopes(change, objects)?;
    // No grant opens or closes a temporary table.
    scopes.retain(|scope| !is_temporary(change.state, *scope));
    let mut grants = Vec::new();
    for user in grantees.iter().map(|grantee| user(change, grantee)) {
        let user = user?;
        for scope in scopes.iter().filter(|_| !permissions.is_empty()) {
            let mut values: BTreeMap<_, _> =
                permissions.iter().map(|permission| (permission.name(), is_granted)).collect();
            // Otherwise, `write` would include it.
            if is_granted
                && permissions.contains(&Permission::Write)
                && !change.state.allows(&user, Permission::Delete, *scope)
            {
                let was_granted =
                    change.state.user(&user).and_then(|user| user.grants.at(*scope).get(Permission::Delete));
                values.entry(Permission::Delete.name()).or_insert(was_granted.unwrap_or_default());
            }
            if is_granted && let Some(reason) = why_ineffective(change, &user, *scope) {
                change
                    .host
                    .notice(format!("the grant has no effect while \"{user}\" has the role user: {reason}"));
            }
            let values = Datum::object(values.iter().map(|(name, value)| (*name, Datum::Bool(*value))));
            let edit = PermissionsEdit::parse(&values, *scope)
                .map_err(|error| Error::internal(error.to_string()))?;
            grants.push((user.clone(), *scope, edit));
        }
    }
    let principal = change.host.principal();
    for permission in [Permission::Read, Permission::Write].into_iter().filter(|_| !grants.is_empty()) {
        let table = Scope::Table(SYSTEM_DATABASE_ID, system_table_id("permissions"));
        change.state.check_access(principal, permission, table).map_err(catalog_error)?;
    }
    let editor = change.host.catalog().edit_as(principal);
    grants
        .into_iter()
        .try_for_each(|(user, scope, edit)| editor.grant(&user, scope, edit).map(drop).map_err(catalog_error))
}

fn is_temporary(state: &State, scope: Scope) -> bool {
    let (Scope::Database(id) | Scope::Table(id, _)) = scope else { return false };
    state.database_by_id(id).is_some_and(|database| is_temporary_database(&database.name))
}

/// Why a user with the role `user` cannot use an object despite a grant.
fn why_ineffective(change: &Change<'_>, user: &str, scope: Scope) -> Option<String> {
    // Only those who manage users may learn their roles.
    if change.state.role(user) != Some(Role::User)
        || !change.state.manages_credentials(change.host.principal())
    {
        return None;
    }
    let Scope::Table(_, id) = scope else { return Some("that role cannot define tables".to_owned()) };
    let table = change.state.table_by_id(id)?;
    let reason = match table.declarations().table_type {
        Some(TableType::Shared(AccessLevel::Private)) => "is PRIVATE; set its ACCESS LEVEL to RESTRICTED",
        _ if table.rules.is_none() => "has no row rules; add some, or use a SHARED table",
        _ => return None,
    };
    Some(format!("\"{}\" {reason}", table.name))
}

fn permissions(privileges: &Privileges, is_about_rows: bool, is_granted: bool) -> Result<Vec<Permission>> {
    let actions = match privileges {
        Privileges::All { .. } if is_about_rows => {
            return Ok(vec![Permission::Read, Permission::Write, Permission::Delete]);
        }
        Privileges::All { .. } => return Ok(vec![Permission::Config]),
        Privileges::Actions(actions) => actions,
    };
    let writes = [Action::Insert { columns: None }, Action::Update { columns: None }];
    let mut permissions = Vec::new();
    for action in actions {
        permissions.push(match (action, is_about_rows) {
            (Action::Select { columns: None }, true) => Permission::Read,
            (Action::Delete, true) => Permission::Delete,
            (Action::Truncate, true) if actions.contains(&Action::Delete) => continue,
            (_, true) if writes.contains(action) && writes.iter().all(|write| actions.contains(write)) => {
                Permission::Write
            }
            (Action::Create { obj_type: None }, false) => Permission::Config,
            // Every user has these.
            (Action::Usage | Action::Connect, false) if is_granted => continue,
            _ => {
                let hint =
                    "Tables have SELECT, DELETE, and INSERT together with UPDATE. Schemas have CREATE.";
                return Err(Error::unsupported(format!("this use of the privilege {action}")).with_hint(hint));
            }
        });
    }
    Ok(permissions)
}

/// The objects of a statement, with their terms in ReQL.
fn scopes(change: &Change<'_>, objects: Option<&GrantObjects>) -> Result<Vec<Scope>> {
    let lookup = change.lookup();
    let databases = |names: &[ast::ObjectName]| {
        names.iter().map(|name| lookup.schema(&plain_name(name)?)).collect::<Result<Vec<_>>>()
    };
    let tables: Vec<_> = match objects {
        Some(GrantObjects::Tables(names)) => {
            names.iter().map(|name| lookup.any_relation(&table_name(name)?)).collect::<Result<_>>()?
        }
        Some(GrantObjects::AllTablesInSchema { schemas }) => databases(schemas)?
            .iter()
            .flat_map(|database| change.state.tables_of(database.id))
            .cloned()
            .collect(),
        Some(GrantObjects::Sequences(names)) => {
            let found =
                names.iter().map(|name| lookup.sequence(&table_name(name)?)).collect::<Result<Vec<_>>>()?;
            found
                .into_iter()
                .filter(|(_, sequence)| sequence.is_free())
                .map(|(table, _)| table.clone())
                .collect()
        }
        Some(GrantObjects::AllSequencesInSchema { schemas }) => databases(schemas)?
            .iter()
            .flat_map(|database| change.state.tables_of(database.id))
            .filter(|table| crate::lookup::RelationKind::Sequence.check(table).is_ok())
            .cloned()
            .collect(),
        Some(GrantObjects::Schemas(names) | GrantObjects::Databases(names)) => {
            let databases = databases(names)?.into_iter();
            return Ok(databases.map(|database| Scope::Database(database.id)).collect());
        }
        _ => {
            return Err(Error::unsupported(
                "a privilege on anything but tables, sequences, schemas and databases",
            ));
        }
    };
    Ok(tables.iter().map(|table| Scope::Table(table.database, table.id)).collect())
}

fn user(change: &Change<'_>, grantee: &ast::Grantee) -> Result<String> {
    let Some(ast::GranteeName::ObjectName(name)) = &grantee.name else {
        return Err(Error::unsupported("a privilege of PUBLIC"));
    };
    match plain_name(name)? {
        name if name == ADMIN => {
            Err(Error::new(SqlState::INVALID_GRANT_OPERATION, "the privileges of admin cannot be changed"))
        }
        name if change.state.user(&name).is_some() => Ok(name),
        name => Err(Error::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))),
    }
}

/// Objects have no owners, so `OWNER TO` changes nothing. It says so if that leaves the user without rights.
pub(super) fn check_owner(change: &Change<'_>, owner: Option<&str>) {
    let Some(name) = owner else { return };
    let has_all = [Permission::Read, Permission::Write, Permission::Config]
        .into_iter()
        .all(|permission| change.state.allows(name, permission, Scope::Global));
    if name != change.host.principal().user().as_str() && !has_all {
        change.host.notice(format!("objects have no owners; use GRANT to give \"{name}\" permissions"));
    }
}
