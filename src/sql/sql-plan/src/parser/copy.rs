//! Parses `COPY`, whose other end is always the client.

use photondb_sql_value::{Error, Result};
use sqlparser::tokenizer::Token;

use super::cursor::Cursor;
use crate::command::{Command, CopyOption};

/// The alias of the table in the query that `COPY table TO` stands for. There, `*` leaves out generated columns.
pub(crate) const COPIED_TABLE: &str = "table of COPY";

pub(super) fn parse(cursor: &mut Cursor<'_>) -> Result<Command> {
    if let Some(mut query) = cursor.parenthesized() {
        cursor.expect("to")?;
        return Ok(Command::CopyTo(query.data_statement()?, client_and_options(cursor)?));
    }
    let table = cursor.table_name()?;
    let columns = cursor.optional_list(Cursor::name)?;
    if cursor.words("from") {
        return Ok(Command::CopyFrom(table, columns, client_and_options(cursor)?));
    }
    cursor.expect("to")?;
    let list = if columns.is_empty() { "*".to_owned() } else { quoted(&columns).join(", ") };
    let source = quoted(table.schema.iter().chain([&table.name])).join(".");
    let query = super::parse(&format!("SELECT {list} FROM {source} AS \"{COPIED_TABLE}\""))?
        .pop()
        .ok_or_else(|| cursor.error())?;
    Ok(Command::CopyTo(Box::new(query), client_and_options(cursor)?))
}

fn quoted<'a>(names: impl IntoIterator<Item = &'a String>) -> Vec<String> {
    names.into_iter().map(|name| format!("\"{}\"", name.replace('"', "\"\""))).collect()
}

fn client_and_options(cursor: &mut Cursor<'_>) -> Result<Vec<CopyOption>> {
    if cursor.one_of(&["stdin", "stdout"]).is_none() {
        cursor.value()?;
        return Err(Error::unsupported("COPY with a file or a program of the server")
            .with_hint("Use STDIN or STDOUT, as psql's \\copy does."));
    }
    cursor.words("with");
    let mut options = cursor.optional_list(option)?;
    while let Some(option) = older_option(cursor)? {
        options.push(option);
    }
    if cursor.words("where") {
        return Err(Error::unsupported("COPY with WHERE"));
    }
    Ok(options)
}

/// Reads an option of a list in parentheses.
pub(super) fn option(cursor: &mut Cursor<'_>) -> Result<CopyOption> {
    let name = cursor.name()?;
    let values = match cursor.peek() {
        Token::Comma | Token::RParen | Token::LParen => cursor.optional_list(Cursor::value)?,
        _ => vec![cursor.value()?],
    };
    Ok(CopyOption { name, values })
}

/// Reads an option of the syntax without parentheses.
fn older_option(cursor: &mut Cursor<'_>) -> Result<Option<CopyOption>> {
    let (name, values) = if let Some(format) = cursor.one_of(&["csv", "binary"]) {
        ("format", vec![format.to_owned()])
    } else if let Some(name) = cursor.one_of(&["header", "freeze"]) {
        (name, Vec::new())
    } else if let Some(name) = cursor.one_of(&["delimiter", "null", "quote", "escape", "encoding"]) {
        cursor.words("as");
        (name, vec![cursor.value()?])
    } else if let Some(name) = cursor.one_of(&["force quote", "force not null", "force null"]) {
        (name, cursor.list(Cursor::value)?)
    } else {
        return Ok(None);
    };
    Ok(Some(CopyOption { name: name.replace(' ', "_"), values }))
}
