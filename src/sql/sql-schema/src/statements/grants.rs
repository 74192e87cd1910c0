//! `GRANT` and `REVOKE`, as far as privileges correspond to permissions.
//!
//! A `GRANT` gives no more than in PostgreSQL, and a `REVOKE` takes no less. What cannot be done so is refused.

use std::sync::Arc;

use photondb_catalog::{
    ADMIN, APP, Database, Permission, PermissionsEdit, Role, SYSTEM_DATABASE_ID, Scope, State, Table, User,
    is_temporary_database,
};
use photondb_exec::system_table_id;
use photondb_sql_plan::ast::{self, Action, GrantObjects, Privileges};
use photondb_sql_plan::table_name;
use photondb_sql_value::{Error, Result, SqlState};
use photondb_table::{AccessLevel, TableType};

use super::plain_name;
use crate::change::Change;
use crate::errors::catalog_error;
use crate::lookup::{Lookup, RelationKind};
use crate::sequence::Sequence;

#[derive(Clone, Copy, PartialEq)]
enum Direction {
    Grant,
    Revoke,
}

/// What a statement is about.
#[derive(Clone, Copy, PartialEq)]
enum Subject {
    Tables,
    Sequences,
    Schemas,
    Databases,
}

/// The objects that a statement names.
struct Objects {
    subject: Subject,
    scopes: Vec<Scope>,
    /// The tables of the named sequences that belong to columns. These have no permissions of their own.
    numbered_tables: Vec<Arc<Table>>,
}

pub(super) fn grant(change: &Change<'_>, grant: &ast::Grant) -> Result<()> {
    if grant.with_grant_option
        || grant.as_grantor.is_some()
        || grant.granted_by.is_some()
        || grant.current_grants.is_some()
    {
        return Err(Error::unsupported("GRANT with a grant option or a grantor"));
    }
    set(change.lookup(), &grant.privileges, grant.objects.as_ref(), &grant.grantees, Direction::Grant)
}

pub(super) fn revoke(change: &Change<'_>, revoke: &ast::Revoke) -> Result<()> {
    if revoke.grant_option_for || revoke.granted_by.is_some() {
        return Err(Error::unsupported("REVOKE with a grant option or a grantor"));
    }
    set(change.lookup(), &revoke.privileges, revoke.objects.as_ref(), &revoke.grantees, Direction::Revoke)
}

/// Whether the principal may grant anything, with the permissions that ReQL's `grant` needs.
pub(super) fn manages_permissions(lookup: Lookup<'_>) -> bool {
    lookup.may(Permission::Write, Scope::Table(SYSTEM_DATABASE_ID, system_table_id("permissions")))
}

fn may_grant(lookup: Lookup<'_>, scope: Scope) -> bool {
    manages_permissions(lookup) || lookup.may(Permission::Owner, scope)
}

/// A grant on a materialized view replaces the check of its tables, so its owner must still be able to read these.
fn check_sources(lookup: Lookup<'_>, scope: Scope) -> Result<()> {
    let grantor = lookup.state.user(lookup.host.principal().user());
    if manages_permissions(lookup) || grantor.is_some_and(|user| lookup.state.grants_sources(user, scope)) {
        return Ok(());
    }
    Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, "permission denied for a table that the view reads"))
}

/// Creates `app` if it is a grantee, because a migration usually runs before the first account exists. Returns the new state.
fn with_app_user(
    lookup: Lookup<'_>,
    grantees: &[ast::Grantee],
    scopes: &[Scope],
) -> Result<Option<Arc<State>>> {
    let is_app = |grantee: &ast::Grantee| match &grantee.name {
        Some(ast::GranteeName::ObjectName(name)) => plain_name(name).is_ok_and(|name| name == APP),
        _ => false,
    };
    let is_needed = lookup.state.user(APP).is_none() && grantees.iter().any(is_app);
    if !is_needed || !scopes.iter().any(|scope| may_grant(lookup, *scope)) {
        return Ok(None);
    }

    // The first sign-up of anyone would create the same user, so an owner may do that, too.
    let catalog = lookup.host.catalog();
    catalog.edit().create_app_user().map(drop).map_err(catalog_error)?;
    Ok(Some(catalog.state()))
}

/// Checks everything before the first grant.
fn set(
    lookup: Lookup<'_>,
    privileges: &Privileges,
    objects: Option<&GrantObjects>,
    grantees: &[ast::Grantee],
    direction: Direction,
) -> Result<()> {
    let mut objects = find_objects(lookup, objects, direction)?;
    // No grant opens or closes a temporary table.
    objects.scopes.retain(|scope| !is_temporary(lookup.state, *scope));
    let permissions = permissions(privileges, objects.subject, direction)?;

    let state = with_app_user(lookup, grantees, &objects.scopes)?;
    let lookup = Lookup { state: state.as_deref().unwrap_or(lookup.state), ..lookup };

    let mut edits = Vec::new();
    for grantee in grantees {
        let user = user(lookup, grantee)?;
        for scope in objects.scopes.iter().copied() {
            let edit = match direction {
                Direction::Grant => granting(lookup.state, user, scope, &permissions),
                Direction::Revoke => permissions
                    .iter()
                    .fold(PermissionsEdit::default(), |edit, it| edit.with(*it, Some(false))),
            };
            if edit == PermissionsEdit::default() {
                continue;
            }
            if !may_grant(lookup, scope) {
                return Err(not_owner(lookup.state, scope));
            }
            if direction == Direction::Grant {
                check_sources(lookup, scope)?;
            }
            if direction == Direction::Grant
                && let Some(reason) = why_ineffective(lookup, user, scope, edit)
            {
                lookup.host.notice(format!("the grant has no effect while \"{}\" {reason}", user.name));
            }
            edits.push((user, scope, edit));
        }
        if direction == Direction::Revoke {
            check_revocable(lookup, user, &objects, &permissions)?;
        }
    }

    match (objects.subject, direction) {
        (Subject::Sequences, _) => {
            lookup.host.notice("the sequence of a column has the permissions of its table".to_owned())
        }
        (Subject::Databases, Direction::Grant) if matches!(privileges, Privileges::All { .. }) => lookup
            .host
            .notice("this only allows connections; for tables, use GRANT CREATE ON SCHEMA".to_owned()),
        _ => {}
    }
    let editor = lookup.host.catalog().edit_as(lookup.host.principal());
    for (user, scope, edit) in edits {
        editor.grant(&user.name, scope, edit).map(drop).map_err(catalog_error)?;
    }
    Ok(())
}

/// Gives some permissions, and denies those that would otherwise come with them.
fn granting(state: &State, user: &User, scope: Scope, permissions: &[Permission]) -> PermissionsEdit {
    let present = user.grants.at(scope);
    let has = |permission| state.allows(&user.name, permission, scope);
    let deny_unless_set =
        |edit: PermissionsEdit, permission| edit.with(permission, present.get(permission).or(Some(false)));

    let mut edit = PermissionsEdit::default();
    let gives_writes = permissions.contains(&Permission::Write);
    // An owner has both, unless they were revoked.
    if present.owner != Some(true) {
        if gives_writes && !has(Permission::Delete) {
            edit = deny_unless_set(edit, Permission::Delete);
        }
        let truncates = has(Permission::Delete) && has(Permission::Truncate);
        if (gives_writes || permissions.contains(&Permission::Delete)) && !truncates {
            edit = deny_unless_set(edit, Permission::Truncate);
        }
    }

    for permission in permissions {
        edit = match permission {
            // Every user has it until it is revoked.
            Permission::Usage if present.usage.is_none() => edit,
            Permission::Usage => edit.with(Permission::Usage, None),
            _ => edit.with(*permission, Some(true)),
        };
    }
    edit
}

/// Refuses a `REVOKE` after which the user could go on as before, because of a permission on something else.
fn check_revocable(
    lookup: Lookup<'_>,
    user: &User,
    objects: &Objects,
    permissions: &[Permission],
) -> Result<()> {
    // As in PostgreSQL, nothing can be revoked from a superuser.
    if user.role == Some(Role::System) {
        return Ok(());
    }

    let has = |permission, scope| lookup.state.allows(&user.name, permission, scope);
    if objects.subject == Subject::Databases && has(Permission::Config, Scope::Global) {
        return Err(Error::unsupported(
            "revoking CREATE on one database from a user who may create schemas in all",
        )
        .with_hint("Remove the user's role or global permission config, or revoke CREATE on a schema."));
    }
    for table in &objects.numbered_tables {
        if permissions.iter().any(|permission| has(*permission, Scope::Table(table.database, table.id))) {
            return Err(Error::unsupported("revoking a privilege on the sequence of a column alone")
                .with_hint(format!("Revoke the privileges on table \"{}\" first.", table.name)));
        }
    }
    Ok(())
}

fn not_owner(state: &State, scope: Scope) -> Error {
    let object = match scope {
        Scope::Table(_, id) => state.table_by_id(id).map(|table| format!("table {}", table.name)),
        Scope::Database(id) => state.database_by_id(id).map(|database| format!("schema {}", database.name)),
        Scope::Global => None,
    };
    Error::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("must be owner of {}", object.unwrap_or_default()))
}

fn is_temporary(state: &State, scope: Scope) -> bool {
    let (Scope::Database(id) | Scope::Table(id, _)) = scope else { return false };
    state.database_by_id(id).is_some_and(|database| is_temporary_database(&database.name))
}

/// Why a user cannot use an object despite a grant.
fn why_ineffective(lookup: Lookup<'_>, user: &User, scope: Scope, edit: PermissionsEdit) -> Option<String> {
    // Only those who manage users may learn their roles and permissions.
    if !lookup.state.manages_credentials(lookup.host.principal()) {
        return None;
    }

    let mut granted = user.grants.at(scope);
    edit.apply(&mut granted);
    let is_closed = match scope {
        Scope::Table(..) => user.grants.lacks_usage(scope),
        Scope::Database(_) | Scope::Global => granted.usage == Some(false),
    };
    if is_closed {
        return Some("lacks USAGE on the schema".to_owned());
    }
    if user.role != Some(Role::User) {
        return None;
    }

    let Scope::Table(_, id) = scope else {
        let reason = "has the role user: that role cannot define tables";
        return (granted.create == Some(true)).then(|| reason.to_owned());
    };
    let table = lookup.state.table_by_id(id)?;
    let reason = match table.declarations().table_type {
        Some(TableType::Shared(AccessLevel::Private)) => "is PRIVATE; set its ACCESS LEVEL to RESTRICTED",
        _ if table.rules.is_none() => "has no row rules; add some, or use a SHARED table",
        _ => return None,
    };
    Some(format!("has the role user: \"{}\" {reason}", table.name))
}

fn permissions(privileges: &Privileges, subject: Subject, direction: Direction) -> Result<Vec<Permission>> {
    use Permission::{Config, Create, Delete, Read, Truncate, Usage, Write};

    // `config` includes the right to create, so it goes with `CREATE`. No `GRANT` gives it.
    let actions = match (privileges, subject, direction) {
        (Privileges::Actions(actions), ..) => actions,
        (_, Subject::Tables, _) => return Ok(vec![Read, Write, Delete, Truncate]),
        (_, Subject::Sequences, _) => return Ok(vec![Read, Write, Truncate]),
        (_, Subject::Schemas, Direction::Grant) => return Ok(vec![Usage, Create]),
        (_, Subject::Schemas, Direction::Revoke) => return Ok(vec![Usage, Create, Config]),
        (_, Subject::Databases, Direction::Grant) => return Ok(Vec::new()),
        (_, Subject::Databases, Direction::Revoke) => return Ok(vec![Config]),
    };

    let writes = [Action::Insert { columns: None }, Action::Update { columns: None }];
    let has_both_writes = writes.iter().all(|write| actions.contains(write));
    let mut permissions = Vec::new();
    for action in actions {
        let corresponding: &[Permission] = match (subject, action, direction) {
            (Subject::Tables | Subject::Sequences, Action::Select { columns: None }, _) => &[Read],
            (Subject::Tables, Action::Delete, _) => &[Delete],
            (Subject::Tables, Action::Truncate, _) => &[Truncate],
            (Subject::Tables, ..) if writes.contains(action) && has_both_writes => &[Write],
            (Subject::Tables, ..) if writes.contains(action) => {
                let hint = match direction {
                    Direction::Grant => {
                        "Write GRANT SELECT, INSERT, UPDATE. To write, a user needs all three."
                    }
                    Direction::Revoke => "Write REVOKE INSERT, UPDATE. Both are one permission.",
                };
                return Err(Error::unsupported("separating the privileges INSERT and UPDATE").with_hint(hint));
            }
            (Subject::Sequences, Action::Usage, _) => &[Read, Write],
            (Subject::Sequences, Action::Update { columns: None }, _) => &[Read, Write, Truncate],
            (Subject::Schemas, Action::Usage, _) => &[Usage],
            (Subject::Schemas, Action::Create { obj_type: None }, Direction::Grant) => &[Create],
            (Subject::Schemas, Action::Create { obj_type: None }, Direction::Revoke) => &[Create, Config],
            (Subject::Databases, Action::Create { obj_type: None }, Direction::Revoke) => &[Config],
            // Every user has it.
            (Subject::Databases, Action::Connect, Direction::Grant) => &[],
            _ => {
                let hint = "Tables have SELECT, INSERT, UPDATE, DELETE and TRUNCATE, for all their columns. Sequences \
                            have USAGE, SELECT and UPDATE. Schemas, such as public, have USAGE and CREATE.";
                return Err(Error::unsupported(format!("this use of the privilege {action}")).with_hint(hint));
            }
        };
        permissions.extend_from_slice(corresponding);
    }
    Ok(permissions)
}

fn find_objects(lookup: Lookup<'_>, objects: Option<&GrantObjects>, direction: Direction) -> Result<Objects> {
    let databases = |names: &[ast::ObjectName]| -> Result<Vec<Arc<Database>>> {
        names.iter().map(|name| lookup.schema(&plain_name(name)?)).collect()
    };
    let tables_in = |schemas: &[ast::ObjectName]| -> Result<Vec<Arc<Table>>> {
        Ok(databases(schemas)?.iter().flat_map(|schema| lookup.state.tables_of(schema.id)).cloned().collect())
    };
    let containers = |subject, names: &[ast::ObjectName]| -> Result<Objects> {
        let scopes = databases(names)?.iter().map(|database| Scope::Database(database.id)).collect();
        Ok(Objects { subject, scopes, numbered_tables: Vec::new() })
    };

    let (subject, mut tables): (_, Vec<Arc<Table>>) = match objects {
        Some(GrantObjects::Schemas(names)) => return containers(Subject::Schemas, names),
        Some(GrantObjects::Databases(names)) => return containers(Subject::Databases, names),
        Some(GrantObjects::Tables(names)) => {
            let find = |name| lookup.any_relation(&table_name(name)?);
            (Subject::Tables, names.iter().map(find).collect::<Result<_>>()?)
        }
        Some(GrantObjects::AllTablesInSchema { schemas }) => {
            let mut tables = tables_in(schemas)?;
            tables.retain(|table| is_among_all_tables(lookup, table, direction));
            (Subject::Tables, tables)
        }
        Some(GrantObjects::Sequences(names)) => {
            let find = |name| lookup.sequence(&table_name(name)?).map(|(table, _)| Arc::clone(table));
            (Subject::Sequences, names.iter().map(find).collect::<Result<_>>()?)
        }
        Some(GrantObjects::AllSequencesInSchema { schemas }) => {
            let mut tables = tables_in(schemas)?;
            tables.retain(|table| Sequence::all(table).next().is_some());
            (Subject::Sequences, tables)
        }
        _ => {
            return Err(Error::unsupported(
                "a privilege on anything but tables, sequences, schemas and databases",
            ));
        }
    };

    let is_numbered = |table: &mut Arc<Table>| {
        subject == Subject::Sequences && RelationKind::from_table(table) != RelationKind::Sequence
    };
    let numbered_tables = tables.extract_if(.., is_numbered).collect();
    let scopes = tables.iter().map(|table| Scope::Table(table.database, table.id)).collect();
    Ok(Objects { subject, scopes, numbered_tables })
}

/// Whether `ALL TABLES` includes a table of ReQL, which may stand for something else.
fn is_among_all_tables(lookup: Lookup<'_>, table: &Table, direction: Direction) -> bool {
    let may_grant = may_grant(lookup, Scope::Table(table.database, table.id));
    match RelationKind::from_table(table) {
        _ if table.holds_deleted_rows() => false,
        RelationKind::Table | RelationKind::View | RelationKind::MaterializedView => true,
        // PostgreSQL opens types to everyone.
        RelationKind::Type => may_grant,
        // The grants of earlier versions have included these.
        RelationKind::Sequence | RelationKind::Function => may_grant && direction == Direction::Revoke,
    }
}

fn user<'a>(lookup: Lookup<'a>, grantee: &ast::Grantee) -> Result<&'a User> {
    let Some(ast::GranteeName::ObjectName(name)) = &grantee.name else {
        return Err(Error::unsupported("a privilege of PUBLIC"));
    };
    let name = plain_name(name)?;
    if name == ADMIN {
        return Err(Error::new(
            SqlState::INVALID_GRANT_OPERATION,
            "the privileges of admin cannot be changed",
        ));
    }
    lookup.state.user(&name).map(Arc::as_ref).ok_or_else(|| no_role(&name))
}

pub(super) fn no_role(name: &str) -> Error {
    Error::new(SqlState::UNDEFINED_OBJECT, format!("role \"{name}\" does not exist"))
}
