//! Parses `CREATE`, `ALTER` and `DROP USER`, in the syntax of KalamDB and in that of PostgreSQL.

use photondb_sql_value::{Error, Result};
use sqlparser::tokenizer::Token;

use super::{Cursor, redundant_option, set_once};
use crate::administration::{Administration, Secret, UserOptions, UserStatement};

/// Attributes of PostgreSQL that every new user has.
const DEFAULT_ATTRIBUTES: [&str; 5] = ["login", "inherit", "nocreatedb", "nocreaterole", "noreplication"];
const REFUSED_OPTIONS: [&str; 18] = [
    "ADMIN",
    "BYPASSRLS",
    "CONNECTION LIMIT",
    "CREATEDB",
    "CREATEROLE",
    "IN DATABASE",
    "IN GROUP",
    "IN ROLE",
    "INTERNAL",
    "NOBYPASSRLS",
    "NOINHERIT",
    "NOLOGIN",
    "RENAME",
    "REPLICATION",
    "RESET",
    "STORAGE_ID",
    "STORAGE_MODE",
    "VALID UNTIL",
];

pub(super) fn parse(cursor: &mut Cursor<'_>) -> Result<Option<Administration>> {
    let Some(verb) = cursor.one_of(&["create", "alter", "drop"]) else { return Ok(None) };
    if cursor.one_of(&["user", "role"]).is_none() || cursor.words("table") {
        return Ok(None);
    }
    let statement = match verb {
        "create" => create(cursor)?,
        "alter" => {
            let is_own = cursor.one_of(&["current_user", "current_role", "session_user"]).is_some();
            let name = (!is_own).then(|| cursor.name_or_string()).transpose()?;
            if cursor.rest.is_empty() {
                return Err(cursor.error());
            }
            UserStatement::Alter(name, options(cursor, false)?)
        }
        _ => {
            let if_exists = cursor.words("if exists");
            let names = cursor.list(Cursor::name_or_string)?;
            UserStatement::Drop { names, if_exists, purges: cursor.words("purge") }
        }
    };
    Ok(Some(Administration::User(statement)))
}

fn create(cursor: &mut Cursor<'_>) -> Result<UserStatement> {
    let if_not_exists = cursor.words("if not exists");
    // A name in single quotes is KalamDB's syntax, in which every user has a role.
    let needs_role = cursor.is_at_string();
    let name = cursor.name_or_string()?;
    let mut options = options(cursor, true)?;
    if (needs_role || options.oauth.is_some()) && options.is_superuser != Some(true) {
        options.role.get_or_insert_with(|| Some("user".to_owned()));
    }
    Ok(UserStatement::Create { name, if_not_exists, options })
}

fn options(cursor: &mut Cursor<'_>, is_new: bool) -> Result<UserOptions> {
    let mut options = UserOptions::default();
    while !cursor.rest.is_empty() {
        cursor.symbol(&Token::Comma);
        let is_set = cursor.one_of(&["with", "set"]) == Some("set");
        if cursor.one_of(&["password", "encrypted password", "identified by"]).is_some() {
            set_once(&mut options.password, cursor.nullable(Cursor::string)?.map(Secret))?;
        } else if cursor.words("oauth") {
            set_once(&mut options.oauth, cursor.nullable(oauth)?)?;
        } else if cursor.words("role") {
            let role = cursor.nullable(Cursor::name_or_string)?;
            set_once(&mut options.role, role.map(|role| role.to_ascii_lowercase()))?;
        } else if cursor.words("email") {
            set_once(&mut options.email, cursor.nullable(Cursor::string)?)?;
        } else if let Some(word) = cursor.one_of(&["superuser", "nosuperuser"]) {
            set_once(&mut options.is_superuser, word == "superuser")?;
        } else if let Some(word) = cursor.one_of(&DEFAULT_ATTRIBUTES) {
            if !is_new && word.starts_with("nocreate") {
                return Err(refused(&word.to_ascii_uppercase()));
            }
        } else if let Some(option) = cursor.one_of(&REFUSED_OPTIONS) {
            return Err(refused(option));
        } else if is_set && !cursor.rest.is_empty() {
            return Err(refused("SET with a setting"));
        } else {
            return Err(cursor.error());
        }
    }
    let is_system = options.role.as_ref().map(|role| role.as_deref() == Some("system"));
    if is_system.zip(options.is_superuser).is_some_and(|(by_role, by_attribute)| by_role != by_attribute) {
        return Err(redundant_option());
    }
    Ok(options)
}

fn oauth(cursor: &mut Cursor<'_>) -> Result<(String, String)> {
    let hint = |error: Error| error.with_hint("Write OAUTH PROVIDER 'name' SUBJECT 'subject'.");
    cursor.expect("provider").map_err(hint)?;
    let provider = cursor.name_or_string()?;
    cursor.expect("subject").map_err(hint)?;
    Ok((provider, cursor.value()?))
}

fn refused(option: &str) -> Error {
    Error::unsupported(format!("{option} for a user"))
        .with_hint("A user has PASSWORD, OAUTH, ROLE and EMAIL. Rights come from the role and from GRANT.")
}
