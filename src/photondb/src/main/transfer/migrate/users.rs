//! Copies users and their permissions.

use photondb_client::Term;
use photondb_datum::Datum;
use photondb_reql::TermType;

use super::{ADMIN, Missing};
use crate::admin::status::{field, system_rows};
use crate::command_error::CommandError;
use crate::output::plain_text;
use crate::session::Session;

const SYSTEM_DATABASE: &str = "rethinkdb";
/// The names of all permissions.
const RIGHTS: [&str; 4] = ["read", "write", "connect", "config"];

/// Creates the missing users with their permissions. Users who had a password receive a new one.
/// Returns the users with these passwords.
pub(super) fn copy(
    source: &mut Session,
    session: &mut Session,
    missing: &mut Missing,
) -> Result<Vec<(String, Option<String>)>, CommandError> {
    let there = system_rows(session, "users")?;
    let mut made = Vec::new();
    for user in system_rows(source, "users")? {
        let name = plain_text(&field(&user, &["id"]));
        if name == ADMIN || there.iter().any(|known| known.get("id") == user.get("id")) {
            continue;
        }
        let has_password = user.get("password") != Some(Datum::Bool(false));
        let password = has_password.then(|| uuid::Uuid::new_v4().to_string());
        match create(session, &name, password.as_deref()) {
            Ok(()) => made.push((name, password)),
            Err(error) => missing.add(format_args!("user {name}"), error)?,
        }
    }
    for right in system_rows(source, "permissions")? {
        let name = plain_text(&field(&right, &["user"]));
        if made.iter().any(|(made, _)| *made == name)
            && let Err(error) = grant(session, &right)
        {
            missing.add(format_args!("a permission of user {name}"), error)?;
        }
    }
    Ok(made)
}

fn create(session: &mut Session, name: &str, password: Option<&str>) -> Result<(), CommandError> {
    let password = password.map_or(Datum::Bool(false), Datum::from);
    let row = Datum::object([("id", name.into()), ("password", password)]);
    let summary = session.run(&Term::db(SYSTEM_DATABASE).table_of("users").insert(row))?;
    match summary.get("first_error") {
        Some(error) => Err(CommandError::Refused(plain_text(&error))),
        None => Ok(()),
    }
}

/// Grants the permissions of a row of `permissions`, unless its database or table was not copied.
fn grant(session: &mut Session, row: &Datum) -> Result<(), CommandError> {
    let text = |name: &str| row.get(name).as_ref().and_then(Datum::as_str).map(str::to_owned);
    let scope = match (text("database"), text("table")) {
        (None, _) => None,
        (Some(database), table) => {
            if !session.databases()?.contains(&database) {
                return Ok(());
            }
            let term = Term::db(&database);
            match table {
                None => Some(term),
                Some(table) if session.names(&term.table_list())?.contains(&table) => {
                    Some(term.table_of(&table))
                }
                Some(_) => return Ok(()),
            }
        }
    };
    let permissions = row.get("permissions").unwrap_or(Datum::Null);
    let rights = RIGHTS.iter().filter_map(|right| Some((*right, permissions.get(right)?)));
    let mut arguments: Vec<Term> = scope.into_iter().collect();
    arguments.extend([Term::from(text("user").unwrap_or_default()), Datum::object(rights).into()]);
    session.run(&Term::call(TermType::Grant, &arguments, &[])).map(drop)
}
