//! Stored functions and triggers as notes, and who may call a function.
//!
//! The overloads of a name are the note of an empty table, and triggers are a note of their own table. So backups, dumps,
//! replication and transactions treat them like any other definition.

use std::sync::Arc;

use photondb_base::TableId;
pub use photondb_catalog::sql_text::function_table;
use photondb_catalog::{FUNCTION_TABLE_PREFIX, Permission, Principal, Scope, State, Table};
use photondb_sql_plan::{
    Expr, ExprKind, ObjectName, PUBLIC_ROLE, Routine, RoutinePlace, RoutineType, Trigger,
};
use photondb_sql_value::{Error, Result, SqlState, Value};

use crate::namespaces::{root_database, schema_database, schema_name};
use crate::notes::Notes;

/// The name of the functions that a table stands for.
pub(crate) fn function_name(table: &Table) -> String {
    let mut parts = table.name.strip_prefix(FUNCTION_TABLE_PREFIX).unwrap_or(&table.name).split('-');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at_checked(2).unwrap_or(("", part));
        bytes.extend(u8::from_str_radix(digits, 16).ok().into_iter().chain(rest.bytes()));
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Whether a table stands for stored functions.
pub fn holds_functions(table: &Table) -> bool {
    table.name.starts_with(FUNCTION_TABLE_PREFIX) && Notes::field(table, "functions").is_some()
}

/// The id of the table and the position in it of the stored function that an expression itself calls.
pub(crate) fn called_overload(expr: &Expr) -> Option<(u128, usize)> {
    let ExprKind::Call(function, arguments) = &expr.kind else { return None };
    match (&arguments.first()?.kind, &arguments.get(1)?.kind) {
        (ExprKind::Literal(Value::Uuid(table)), ExprKind::Literal(Value::Int(position)))
            if function.is_stored_call() =>
        {
            Some((u128::from_be_bytes(*table), *position as usize))
        }
        _ => None,
    }
}

/// The stored form of a name that an object in the database `own` refers to.
pub(crate) fn relative(state: &State, own: &str, name: ObjectName) -> ObjectName {
    let database =
        if name.database == own { "" } else { schema_name(state, root_database(state, own), &name.database) };
    ObjectName { database: database.to_owned(), name: name.name }
}

/// The reverse of [`relative`].
pub(crate) fn absolute(state: &State, own: &str, name: &ObjectName) -> ObjectName {
    let database = match name.database.as_str() {
        "" => own,
        schema => schema_database(state, root_database(state, own), schema),
    };
    ObjectName { database: database.to_owned(), name: name.name.clone() }
}

/// Changes the names of the tables whose rows a function takes or returns.
pub(crate) fn with_row_types(mut routine: Routine, change: impl Fn(&ObjectName) -> ObjectName) -> Routine {
    for ty in routine.types_mut() {
        if let RoutineType::Row(name) = ty {
            *name = change(name);
        }
    }
    routine
}

pub(crate) fn described_functions(state: &State, table: &Table, notes: &Notes) -> Vec<Arc<Routine>> {
    let database = state.database_name(table).to_string();
    let describe = |(position, routine): (usize, &Routine)| {
        let place = RoutinePlace {
            table: table.id.0,
            position,
            database: database.clone(),
            name: function_name(table),
        };
        Arc::new(with_row_types(Routine { place, ..routine.clone() }, |name| {
            absolute(state, &database, name)
        }))
    };
    notes.functions.iter().enumerate().map(describe).collect()
}

pub(crate) fn described_triggers(state: &State, table: &Table, notes: &Notes) -> Vec<Trigger> {
    let describe = |trigger: &Trigger| Trigger {
        function: absolute(state, &state.database_name(table), &trigger.function),
        ..trigger.clone()
    };
    notes.triggers.iter().map(describe).collect()
}

/// Whether `EXECUTE` was granted to a principal, or explicitly to everyone.
pub fn is_granted(principal: &Principal, routine: &Routine) -> bool {
    let has = |name: &str| routine.grants.get(name) == Some(&true);
    has(PUBLIC_ROLE) || !principal.is_acting() && has(principal.user())
}

/// Fails unless a principal may run a function.
///
/// One with the rights of its caller gives nothing away, and is open until that is revoked. One with those of its owner is
/// only open to the users who may read its database.
pub fn check_execute(state: &State, principal: &Principal, routine: &Routine) -> Result<()> {
    let Some(holder) = state.table_by_id(TableId(routine.place.table)) else { return Ok(()) };
    let scope = Scope::Table(holder.database, holder.id);
    if routine.is_definer && routine.owner.is_empty() {
        let message =
            format!("function {} has SECURITY DEFINER, but its owner was dropped", routine.place.name);
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message)
            .with_hint("Review its body, and then use ALTER FUNCTION … OWNER TO."));
    }

    let has_usage = state.user(principal.user()).is_none_or(|user| !user.grants.lacks_usage(scope));
    let is_owner = !state.is_restricted(principal)
        && !principal.is_acting()
        && *principal.user() == *routine.owner
        && routine.grants.get(&routine.owner) != Some(&false);
    let is_open = routine.grants.get(PUBLIC_ROLE) != Some(&false)
        && (!routine.is_definer || state.check_access(principal, Permission::Read, scope).is_ok());
    // A key for other databases must not reach this one with the rights of an owner.
    let is_covered = !routine.is_definer || state.check_limits(principal, Permission::Read, scope).is_ok();
    if state.has_all_permissions(principal)
        || has_usage && is_covered && (is_owner || is_open || is_granted(principal, routine))
    {
        return Ok(());
    }
    Err(Error::new(
        SqlState::INSUFFICIENT_PRIVILEGE,
        format!("permission denied for function {}", routine.place.name),
    ))
}
