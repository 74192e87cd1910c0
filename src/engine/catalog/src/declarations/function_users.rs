//! The users that stored functions name as their owners or in their grants, and that triggers name as their authors.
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
const TRIGGERS: &str = "triggers";
const AUTHOR: &str = "author";
/// Stands for everyone in the grants.
const PUBLIC: &str = "public";

fn list(notes: &Datum, name: &str) -> Vec<Datum> {
    notes.get(name).as_ref().and_then(Datum::as_array).map(|all| all.to_vec()).unwrap_or_default()
}

/// The users that the functions and triggers in a setting `sql` name.
pub fn users_of_functions(notes: &Datum) -> BTreeSet<Text> {
    let authors =
        list(notes, TRIGGERS).into_iter().filter_map(|trigger| trigger.get(AUTHOR)?.as_text().cloned());
    let mut users: BTreeSet<Text> = authors.filter(|author| !author.is_empty()).collect();
    for function in list(notes, FUNCTIONS) {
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

/// A setting `sql` whose functions grant nothing to a user. Those that the user has owned get an empty owner,
/// and its triggers an empty author.
pub fn without_function_user(notes: &Datum, user: &str) -> Datum {
    let without_user = |function: Datum| {
        let Datum::Object(mut function) = function else { return function };
        if let Some(Datum::Object(grants)) = function.get(GRANTS)
            && user != PUBLIC
        {
            function = function.with(GRANTS.into(), grants.without(user).into());
        }
        for role in [OWNER, AUTHOR] {
            if function.get(role).as_ref().and_then(Datum::as_str) == Some(user) {
                function = function.with(role.into(), Datum::from(""));
            }
        }
        Datum::Object(function)
    };

    let Datum::Object(mut fields) = notes.clone() else { return notes.clone() };
    for name in [FUNCTIONS, TRIGGERS].into_iter().filter(|name| notes.get(name).is_some()) {
        fields = fields.with(name.into(), Datum::array(list(notes, name).into_iter().map(without_user)));
    }
    fields.into()
}

fn named_users(table: &Table) -> BTreeSet<Text> {
    table.declarations().sql.as_ref().map(users_of_functions).unwrap_or_default()
}

/// Removes a user from all functions and triggers.
pub(crate) fn forget(edit: &mut Edit, user: &str) {
    if !edit.state.may_have_triggers() {
        return;
    }

    let holders = edit.state.tables();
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
