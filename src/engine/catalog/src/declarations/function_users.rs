//! The users that stored functions name as their owners, or in their grants.
//!
//! The setting `sql` has these as names. So that no later user of the same name inherits anything, a name is only accepted
//! while its user exists, and is removed with that user.

use std::collections::BTreeSet;

use photondb_datum::{Datum, Text};

use super::Result;
use crate::command::Edit;
use crate::credential::APP;
use crate::error::CatalogError;
use crate::model::Table;
use crate::state::State;
use crate::tables;

/// Begins the name of each table that stands for stored functions.
pub const FUNCTION_TABLE_PREFIX: &str = "function-";

const FUNCTIONS: &str = "functions";
const GRANTS: &str = "grants";
const OWNER: &str = "owner";
/// Stands for everyone in the grants.
const PUBLIC: &str = "public";

fn functions(notes: &Datum) -> Vec<Datum> {
    notes.get(FUNCTIONS).as_ref().and_then(Datum::as_array).map(|all| all.to_vec()).unwrap_or_default()
}

/// The users that the functions in a setting `sql` name.
pub fn users_of_functions(notes: &Datum) -> BTreeSet<Text> {
    let mut users = BTreeSet::new();
    for function in functions(notes) {
        if let Some(Datum::Object(grants)) = function.get(GRANTS) {
            users.extend(grants.keys().filter(|name| name.as_str() != PUBLIC));
        }
        if let Some(Datum::String(owner)) = function.get(OWNER)
            && !owner.is_empty()
        {
            users.insert(owner);
        }
    }
    users
}

/// A setting `sql` whose functions grant nothing to a user. Those that the user has owned get an empty owner.
pub fn without_function_user(notes: &Datum, user: &str) -> Datum {
    let without_user = |function: Datum| {
        let Datum::Object(mut function) = function else { return function };
        if let Some(Datum::Object(grants)) = function.get(GRANTS)
            && user != PUBLIC
        {
            function = function.with(GRANTS.into(), grants.without(user).into());
        }
        if function.get(OWNER).as_ref().and_then(Datum::as_str) == Some(user) {
            function = function.with(OWNER.into(), Datum::from(""));
        }
        Datum::Object(function)
    };

    let Datum::Object(fields) = notes else { return notes.clone() };
    let functions = Datum::array(functions(notes).into_iter().map(without_user));
    fields.clone().with(FUNCTIONS.into(), functions).into()
}

fn named_users(table: &Table) -> BTreeSet<Text> {
    table.declarations().sql.as_ref().map(users_of_functions).unwrap_or_default()
}

/// Removes a user from all functions.
pub(crate) fn forget(edit: &mut Edit, user: &str) {
    if !edit.state.may_have_triggers() {
        return;
    }

    // The names spare the other tables from being loaded.
    let entries = edit.state.tables.all().filter(|entry| entry.name.starts_with(FUNCTION_TABLE_PREFIX));
    let holders = entries.filter_map(|entry| entry.table());
    let naming = holders.filter(|holder| named_users(holder).iter().any(|name| name.as_str() == user));
    for mut holder in naming.map(|holder| Table::clone(holder)).collect::<Vec<_>>() {
        holder.change_declared(|layout| {
            layout.current.sql = layout.current.sql.as_ref().map(|notes| without_function_user(notes, user));
        });
        tables::store(edit, holder);
    }
}

/// Fails if a command makes a function name a user who does not exist. The server creates `app` by itself.
pub(crate) fn check(old: &State, new: &State) -> Result<()> {
    if !new.may_have_triggers() {
        return Ok(());
    }

    for (before, after) in old.changed_tables(new) {
        let Some(after) = after else { continue };
        let known = before.map(|table| named_users(table)).unwrap_or_default();
        let is_unknown =
            |name: &Text| !known.contains(name) && name.as_str() != APP && new.user(name).is_none();
        if let Some(name) = named_users(after).into_iter().find(is_unknown) {
            return Err(CatalogError::NoUser(name.to_string()));
        }
    }
    Ok(())
}
