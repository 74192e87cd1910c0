//! Parses the statements about storages, flushes and exports.

use std::collections::HashSet;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::tokenizer::Token;

use super::{Cursor, redundant_option};
use crate::administration::{Administration, Secret, StorageOption, StorageStatement, TableSelection};

pub(super) fn parse(cursor: &mut Cursor<'_>) -> Result<Option<Administration>> {
    let statement = if cursor.words("create storage") {
        let if_not_exists = cursor.words("if not exists");
        let (name, options) = definition(cursor)?;
        StorageStatement::Create { name, if_not_exists, options }
    } else if cursor.words("alter storage") {
        let (name, options) = definition(cursor)?;
        StorageStatement::Alter(name, options)
    } else if cursor.words("drop storage") {
        let if_exists = cursor.words("if exists");
        StorageStatement::Drop { name: cursor.name_or_string()?, if_exists }
    } else if cursor.one_of(&["storage flush", "flush"]).is_some() {
        StorageStatement::Flush(selection(cursor)?)
    } else if cursor.words("storage compact") {
        let is_bare = cursor.rest.is_empty();
        StorageStatement::Compact(if is_bare { TableSelection::Namespace(None) } else { selection(cursor)? })
    } else if cursor.words("storage check") {
        let checks_all = cursor.rest.is_empty() || cursor.words("all");
        let name = (!checks_all).then(|| cursor.name_or_string()).transpose()?;
        // There is only the complete check.
        cursor.words("extended");
        StorageStatement::Check(name)
    } else if cursor.words("export user") {
        if cursor.rest.len() == 1 && cursor.words("data") {
            return Err(Error::unsupported("EXPORT USER DATA").with_hint("Use EXPORT USER 'name' TO 'path'."));
        }
        let user = cursor.name_or_string()?;
        cursor.expect("to")?;
        StorageStatement::ExportUser { user, path: cursor.string()? }
    } else {
        return Ok(None);
    };
    Ok(Some(Administration::Storage(statement)))
}

fn selection(cursor: &mut Cursor<'_>) -> Result<TableSelection> {
    if cursor.one_of(&["all tables", "all"]).is_some() {
        return cursor.optional_namespace().map(TableSelection::Namespace);
    }
    cursor.words("table");
    cursor.table_name().map(TableSelection::Table)
}

/// Reads a name and options. An error quotes no token, which could be a key. It has no field for the position either,
/// because clients would add the text around it.
fn definition(cursor: &mut Cursor<'_>) -> Result<(String, Vec<StorageOption>)> {
    let parsed = cursor.name_or_string().and_then(|name| Ok((name, options(cursor)?)));
    parsed.map_err(|error| match error.position() {
        Some(position) => Error::new(SqlState::SYNTAX_ERROR, format!("syntax error at character {position}"))
            .with_hint("An option of a storage is a name followed by a value in single quotes."),
        None => error,
    })
}

/// Reads at least one option. `SET`, `WITH`, commas, `=` and parentheses around the list are optional.
fn options(cursor: &mut Cursor<'_>) -> Result<Vec<StorageOption>> {
    let mut options = Vec::new();
    while options.is_empty() || !cursor.rest.is_empty() {
        cursor.symbol(&Token::Comma);
        cursor.one_of(&["set", "with"]);
        match cursor.peek() {
            Token::LParen => options.extend(cursor.optional_list(option)?),
            _ => options.push(option(cursor)?),
        }
    }
    let names: HashSet<_> = options.iter().map(|option| &option.name).collect();
    if names.len() == options.len() { Ok(options) } else { Err(redundant_option()) }
}

fn option(cursor: &mut Cursor<'_>) -> Result<StorageOption> {
    let name = cursor.name()?.to_ascii_lowercase();
    // Logs hide strings, but show names.
    let is_secret = matches!(name.as_str(), "credentials" | "config");
    let value = cursor.nullable(if is_secret { Cursor::string } else { Cursor::value })?;
    Ok(StorageOption { name, value: value.map(Secret) })
}
