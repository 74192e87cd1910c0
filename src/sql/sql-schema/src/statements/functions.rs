//! `CREATE`, `ALTER` and `DROP FUNCTION`, and the grants of `EXECUTE`.

use std::sync::Arc;

use photondb_base::TableId;
use photondb_catalog::{ADMIN, Database, Permission, Scope, Table, is_temporary_database};
use photondb_sql_plan::{
    FunctionChange, FunctionOption, NewFunction, ObjectName, PUBLIC_ROLE, Routine, RoutinePlace, Signature,
};
use photondb_sql_value::{Error, Result, SqlState};

use super::function_types;
use super::grants::no_role;
use crate::calls::Home;
use crate::change::Change;
use crate::errors::conflict;
use crate::host::Host;
use crate::lookup::skippable;
use crate::notes::Notes;
use crate::routines::{described_functions, function_table, holds_functions, relative, with_row_types};

/// Maximum size of the bodies of one name. Every server keeps all definitions in memory.
const BODIES_BYTES_MAX: usize = 4 << 20;

fn holder<'a>(change: &Change<'a>, routine: &Routine) -> Result<&'a Arc<Table>> {
    change.state.table_by_id(TableId(routine.place.table)).ok_or_else(conflict)
}

fn overloads(change: &Change<'_>, database: &Database, name: &str) -> Vec<Arc<Routine>> {
    let holder = change.state.table_in(database, &function_table(name)).ok();
    holder.map(|holder| described_functions(change.state, holder, &Notes::read(holder))).unwrap_or_default()
}

/// The function that a statement names.
fn find(change: &Change<'_>, Signature { name, parameters }: &Signature) -> Result<Arc<Routine>> {
    let mut found = change.host.schema().routines(None, name);
    let mut listed = String::new();
    if let Some(written) = parameters {
        let wanted =
            Routine { parameters: function_types::parameters(change.host, written)?, ..Routine::default() };
        found.retain(|routine| routine.has_same_inputs(&wanted));
        let inputs: Vec<_> =
            written.iter().filter(|it| it.mode.is_input()).map(|it| it.ty.as_str()).collect();
        listed = format!("({})", inputs.join(", "));
    }
    match &found[..] {
        [only] => Ok(Arc::clone(only)),
        [] => {
            Err(Error::new(SqlState::UNDEFINED_FUNCTION, format!("function {name}{listed} does not exist")))
        }
        _ => Err(Error::new(SqlState::AMBIGUOUS_FUNCTION, format!("function name \"{name}\" is not unique"))
            .with_hint("Specify the argument list to select the function unambiguously.")),
    }
}

fn apply_options(host: &dyn Host, routine: &mut Routine, options: &[FunctionOption]) -> Result<()> {
    for option in options {
        match option {
            FunctionOption::Stability(stability) => routine.stability = *stability,
            FunctionOption::Strict(is_strict) => routine.is_strict = *is_strict,
            FunctionOption::Definer(is_definer) => routine.is_definer = *is_definer,
            FunctionOption::Hint(name, value) => _ = routine.hints.insert((*name).to_owned(), value.clone()),
            FunctionOption::Reset(name) => {
                routine.settings.retain(|(known, _)| name.as_ref().is_some_and(|name| name != known))
            }
            FunctionOption::Set(name, values) => {
                let current = || -> Result<Vec<String>> {
                    let value = host.setting(name)?;
                    let element = |part: &str| part.trim().trim_matches('"').to_owned();
                    Ok(if name == "search_path" {
                        value.split(',').map(element).collect()
                    } else {
                        vec![value]
                    })
                };
                routine.settings.retain(|(known, _)| known != name);
                routine
                    .settings
                    .push((name.clone(), if values.is_empty() { current()? } else { values.clone() }));
            }
        }
    }
    Ok(())
}

/// Makes the principal answer for a function that it has changed. Otherwise, it could use the rights of the former owner.
fn take_over(change: &Change<'_>, routine: &mut Routine) -> Result<()> {
    let principal = change.host.principal();
    if routine.is_definer && (principal.limits().is_some() || principal.is_acting()) {
        let message = "permission denied: a key or a token cannot define a function with SECURITY DEFINER";
        return Err(Error::new(SqlState::INSUFFICIENT_PRIVILEGE, message));
    }
    if !change.state.has_all_permissions(principal) {
        routine.owner = principal.user().to_string();
    }
    Ok(())
}

/// Adds a function to a database, in the place of the overload with the same inputs. The caller checks the right to that one.
fn store(change: &mut Change<'_>, database: &Database, name: &str, routine: Routine) -> Result<()> {
    let state = change.state;
    let place = RoutinePlace {
        database: database.name.to_string(),
        name: name.to_owned(),
        ..RoutinePlace::default()
    };
    let routine = Routine { place, ..routine };
    let defaults = |routine: &Routine| routine.inputs().filter(|input| input.default.is_some()).count();
    let is_known = |old: &Arc<Routine>| old.has_same_inputs(&routine) && defaults(old) == defaults(&routine);
    if !overloads(change, database, name).iter().any(is_known) {
        change.keep_calls_beside(&routine)?;
    }

    let table = function_table(name);
    let draft = match state.table_in(database, &table) {
        Ok(holder) if holds_functions(holder) && change.lookup().creates_as_owner(database.id) => {
            change.request(holder)?
        }
        Ok(holder) if holds_functions(holder) => change.alter(holder)?,
        _ => {
            let draft = change.create_in(database, &table, false)?.ok_or_else(conflict)?;
            draft.refuse_rows("a function");
            draft
        }
    };

    let routine = with_row_types(routine, |name| relative(state, &database.name, name.clone()));
    let functions = &mut draft.notes.functions;
    match functions.iter_mut().find(|old| old.has_same_inputs(&routine)) {
        Some(old) => *old = routine,
        None => functions.push(routine),
    }
    if functions.iter().map(|function| function.body.len()).sum::<usize>() > BODIES_BYTES_MAX {
        let message = format!("the functions of one name can have {} MiB of text", BODIES_BYTES_MAX >> 20);
        return Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
    }
    Ok(())
}

fn already_exists(name: &str) -> Error {
    Error::new(
        SqlState::DUPLICATE_FUNCTION,
        format!("function \"{name}\" already exists with same argument types"),
    )
}

pub(super) fn create(change: &mut Change<'_>, function: &NewFunction) -> Result<()> {
    let host = change.host;
    let database = change.lookup().target_schema(&function.name)?;
    change.lookup().require_create(&database)?;
    if is_temporary_database(&database.name) {
        return Err(Error::unsupported("a stored function in the temporary schema"));
    }

    let name = &function.name.name;
    let place =
        RoutinePlace { database: database.name.to_string(), name: name.clone(), ..RoutinePlace::default() };
    let signature = function_types::signature(host, function, &database.name)?;
    let mut routine =
        Routine { place, language: function.language, body: function.body.clone(), ..signature };
    apply_options(host, &mut routine, &function.options)?;
    if let Some(old) =
        overloads(change, &database, name).into_iter().find(|old| old.has_same_inputs(&routine))
    {
        if !function.replaces {
            return Err(already_exists(name));
        }
        change.lookup().require_function(holder(change, &old)?, &old)?;
        function_types::check_replacement(&old, &routine)?;
        routine = Routine {
            owner: old.owner.clone(),
            grants: old.grants.clone(),
            comment: old.comment.clone(),
            ..routine
        };
    }

    if routine.owner.is_empty() {
        routine.owner = host.principal().user().to_string();
    }
    take_over(change, &mut routine)?;
    host.check_body(&routine)?;
    store(change, &database, name, routine)
}

pub(super) fn drop(
    change: &mut Change<'_>,
    functions: &[Signature],
    if_exists: bool,
    cascades: bool,
) -> Result<()> {
    for signature in functions {
        if let Some(routine) = skippable(change.host, if_exists, find(change, signature))? {
            let table = holder(change, &routine)?;
            change.drop_function(table, &routine, cascades)?;
        }
    }
    Ok(())
}

pub(super) fn alter(change: &mut Change<'_>, signature: &Signature, edit: &FunctionChange) -> Result<()> {
    let mut routine = Routine::clone(&*find(change, signature)?);
    let table = holder(change, &routine)?;
    let database = change.state.database_by_id(table.database).ok_or_else(conflict)?;
    change.lookup().require_function(table, &routine)?;

    match edit {
        FunctionChange::Comment(text) => routine.comment.clone_from(text),
        FunctionChange::SetOwner(owner) => set_owner(change, database, &mut routine, owner.as_deref())?,
        FunctionChange::Options(options) => {
            apply_options(change.host, &mut routine, options)?;
            take_over(change, &mut routine)?;
            // Its body may name tables that do not exist yet.
            let body = std::mem::replace(&mut routine.body, "BEGIN END".to_owned());
            change
                .host
                .check_body(&Routine { language: photondb_sql_plan::Language::Plpgsql, ..routine.clone() })?;
            routine.body = body;
        }
        FunctionChange::Rename(new) => {
            // It moves to another table, and its schedule would be lost with this one.
            if table.timers.rule.is_some() {
                let message = format!("function {} has a schedule", routine.place.name);
                return Err(Error::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
                    .with_hint("Remove that in ReQL first, and set it again for the new name."));
            }
            let target = new
                .schema
                .as_deref()
                .map_or_else(|| Ok(Arc::clone(database)), |schema| change.lookup().schema(schema))?;
            if overloads(change, &target, &new.name).iter().any(|other| other.has_same_inputs(&routine)) {
                return Err(already_exists(&new.name));
            }
            // In another schema, the names in its body mean other tables.
            take_over(change, &mut routine)?;
            if target.id != database.id {
                let former =
                    photondb_sql_plan::Table { schema: database.name.to_string(), ..Default::default() };
                let mut notes = Notes { functions: vec![routine], ..Notes::default() };
                Home::new(change.state, &target.name).adopt_all(&mut notes, &former, change.host.schema())?;
                routine = notes.functions.remove(0);
            }
            change.move_function(
                table,
                &routine,
                &ObjectName { database: target.name.to_string(), name: new.name.clone() },
            )?;
            return store(change, &target, &new.name, routine);
        }
    }
    store(change, database, &routine.place.name.clone(), routine)
}

/// Dumps of PostgreSQL name owners that do not exist here. That is accepted where the owner makes no difference.
fn set_owner(
    change: &Change<'_>,
    database: &Database,
    routine: &mut Routine,
    owner: Option<&str>,
) -> Result<()> {
    let principal = change.host.principal();
    let owner = owner.unwrap_or(principal.user());
    let exists = change.state.active_user(owner).is_some();
    let owner_matters = routine.is_definer
        || routine.owner != ADMIN
            && change.state.allows(&routine.owner, Permission::Create, Scope::Database(database.id));
    if owner == principal.user().as_str() {
        owner.clone_into(&mut routine.owner);
        take_over(change, routine)
    } else if exists && change.state.has_all_permissions(principal) {
        owner.clone_into(&mut routine.owner);
        Ok(())
    } else if !owner_matters {
        change.host.notice(format!("the function stays with its owner \"{}\"", routine.owner));
        Ok(())
    } else if exists {
        Err(Error::new(
            SqlState::INSUFFICIENT_PRIVILEGE,
            format!("permission denied to give a function to \"{owner}\""),
        ))
    } else {
        Err(no_role(owner))
    }
}

pub(super) fn grant(
    change: &mut Change<'_>,
    functions: &[Signature],
    schemas: &[String],
    users: &[String],
    is_granted: bool,
) -> Result<()> {
    let (state, principal) = (change.state, change.host.principal());
    let mut routines: Vec<_> =
        functions.iter().map(|signature| find(change, signature)).collect::<Result<_>>()?;
    for schema in schemas {
        let holders =
            state.tables_of(change.lookup().schema(schema)?.id).filter(|table| holds_functions(table));
        routines.extend(holders.flat_map(|holder| described_functions(state, holder, &Notes::read(holder))));
    }

    // A grant of a user who is gone can still be revoked.
    let is_revocable = |user: &String| !is_granted && routines.iter().any(|it| it.grants.contains_key(user));
    let is_known =
        |user: &String| user == PUBLIC_ROLE || state.active_user(user).is_some() || is_revocable(user);
    if let Some(unknown) = users.iter().find(|user| !is_known(user)) {
        return Err(no_role(unknown));
    }

    for routine in routines {
        // Its callers have some of its owner's rights.
        let is_owner =
            *principal.user() == *routine.owner && principal.limits().is_none() && !principal.is_acting();
        if routine.is_definer && !is_owner && !state.has_all_permissions(principal) {
            return Err(Error::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                format!("must be owner of function {}", routine.place.name),
            ));
        }
        let table = holder(change, &routine)?;
        change.lookup().require_function(table, &routine)?;
        let grants = &mut change.request(table)?.notes.functions[routine.place.position].grants;
        for user in users {
            if is_granted || user == PUBLIC_ROLE || *user == routine.owner {
                grants.insert(user.clone(), is_granted);
            } else {
                grants.remove(user);
            }
        }
    }
    Ok(())
}
