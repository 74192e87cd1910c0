//! Parses the statements that control a session.

use photondb_sql_value::{Error, Result};
use sqlparser::parser::Parser;
use sqlparser::tokenizer::Token;

use super::cursor::Cursor;
use super::{copy, parse_tokens};
use crate::command::{Command, TableLockMode, TransactionModes};
use crate::names::resolve_type;

/// Statements for which there is nothing to do, as their command tags.
const IGNORED: [&str; 6] = ["VACUUM", "ANALYZE", "ANALYSE", "CHECKPOINT", "REINDEX", "DISCARD PLANS"];
const REFUSED: [&str; 13] = [
    "CALL",
    "CLUSTER",
    "COMMIT PREPARED",
    "COPY BINARY",
    "IMPORT FOREIGN SCHEMA",
    "LOAD",
    "MERGE",
    "PREPARE TRANSACTION",
    "REASSIGN OWNED",
    "ROLLBACK PREPARED",
    "SECURITY LABEL",
    "SET TRANSACTION SNAPSHOT",
    "SET XML OPTION",
];
const ISOLATION_LEVELS: [&str; 4] = ["read uncommitted", "read committed", "repeatable read", "serializable"];
/// Settings that have a syntax of their own, with their plain names.
const SPECIAL_SETTINGS: [(&str, &str); 6] = [
    ("time zone", "timezone"),
    ("transaction isolation level", "transaction_isolation"),
    ("session authorization", "session_authorization"),
    ("schema", "search_path"),
    ("names", "client_encoding"),
    ("role", "role"),
];

pub(super) fn parse(mut cursor: Cursor<'_>) -> Result<Command> {
    if let Some(tag) = cursor.one_of(&IGNORED) {
        return Ok(Command::Ignored(tag));
    }
    if let Some(name) = cursor.one_of(&REFUSED) {
        return Err(Error::unsupported(name));
    }
    let start = cursor;
    let cursor = &mut cursor;
    let command = match cursor.name()?.as_str() {
        "begin" => {
            cursor.one_of(&["work", "transaction"]);
            Command::Begin("BEGIN", transaction_modes(cursor)?)
        }
        "start" if cursor.words("transaction") => {
            Command::Begin("START TRANSACTION", transaction_modes(cursor)?)
        }
        "commit" | "end" => end_of_transaction(cursor, Command::Commit)?,
        "rollback" | "abort" => end_of_transaction(cursor, Command::Rollback)?,
        "savepoint" => Command::Savepoint(cursor.name()?),
        "release" => Command::Release(savepoint(cursor)?),
        "set" => set(cursor)?,
        "reset" => Command::Reset(setting_or_all(cursor)?),
        "show" => Command::Show(setting_or_all(cursor)?),
        "prepare" => prepare(cursor)?,
        "execute" => execute(cursor)?,
        "deallocate" => {
            cursor.words("prepare");
            Command::Deallocate(cursor.name_or_all()?)
        }
        "discard" if cursor.words("all") => Command::DiscardAll,
        "discard" if cursor.words("sequences") => Command::DiscardSequences,
        "discard" if cursor.one_of(&["temp", "temporary"]).is_some() => Command::DiscardTemporary,
        "declare" => declare(cursor)?,
        "fetch" => fetch(cursor, false)?,
        "move" => fetch(cursor, true)?,
        "close" => Command::Close(cursor.name_or_all()?),
        "explain" => explain(cursor)?,
        "lock" => lock(cursor)?,
        "listen" => Command::Listen(cursor.name()?),
        "unlisten" if cursor.symbol(&Token::Mul) => Command::Unlisten(None),
        "unlisten" => Command::Unlisten(Some(cursor.name()?)),
        "notify" => {
            let channel = cursor.name()?;
            Command::Notify(
                channel,
                if cursor.symbol(&Token::Comma) { cursor.string()? } else { String::new() },
            )
        }
        "copy" => copy::parse(cursor)?,
        "refresh" if cursor.words("materialized view") => {
            cursor.words("concurrently");
            let name = cursor.table_name()?;
            if cursor.words("with no data") {
                return Err(Error::unsupported("REFRESH with NO DATA"));
            }
            cursor.words("with data");
            Command::Refresh(name)
        }
        _ => return Err(start.error()),
    };
    cursor.expect_end()?;
    Ok(command)
}

fn lock(cursor: &mut Cursor<'_>) -> Result<Command> {
    cursor.words("table");
    let tables = cursor.list(|cursor| {
        cursor.words("only");
        cursor.table_name()
    })?;
    let mut mode = TableLockMode::AccessExclusive;
    if cursor.words("in") {
        let found = TableLockMode::ALL.into_iter().find(|(_, words)| cursor.words(&format!("{words} mode")));
        mode = found.ok_or_else(|| cursor.error())?.0;
    }
    Ok(Command::Lock(tables, mode, cursor.words("nowait")))
}

fn transaction_modes(cursor: &mut Cursor<'_>) -> Result<TransactionModes> {
    let mut modes = TransactionModes::default();
    while let Some(mode) =
        cursor.one_of(&["isolation level", "read only", "read write", "deferrable", "not deferrable"])
    {
        match mode {
            "isolation level" => {
                modes.isolation = Some(cursor.one_of(&ISOLATION_LEVELS).ok_or_else(|| cursor.error())?)
            }
            "read only" | "read write" => modes.is_read_only = Some(mode == "read only"),
            // A transaction that only reads never fails to serialize, so it need not be deferred.
            _ => {}
        }
        cursor.symbol(&Token::Comma);
    }
    Ok(modes)
}

fn end_of_transaction(cursor: &mut Cursor<'_>, command: Command) -> Result<Command> {
    cursor.one_of(&["work", "transaction"]);
    if matches!(command, Command::Rollback) && cursor.words("to") {
        return Ok(Command::RollbackTo(savepoint(cursor)?));
    }
    if cursor.words("and chain") {
        return Err(Error::unsupported("AND CHAIN"));
    }
    cursor.words("and no chain");
    Ok(command)
}

fn savepoint(cursor: &mut Cursor<'_>) -> Result<String> {
    if cursor.rest.len() > 1 {
        cursor.expect("savepoint")?;
    }
    cursor.name()
}

fn special_setting(cursor: &mut Cursor<'_>) -> Option<String> {
    SPECIAL_SETTINGS.iter().find(|(words, _)| cursor.words(words)).map(|(_, name)| (*name).to_owned())
}

fn plain_setting(cursor: &mut Cursor<'_>) -> Result<String> {
    let mut name = cursor.name()?;
    while cursor.symbol(&Token::Period) {
        name.push('.');
        name.push_str(&cursor.name()?);
    }
    Ok(name.to_ascii_lowercase())
}

fn setting_or_all(cursor: &mut Cursor<'_>) -> Result<Option<String>> {
    if cursor.words("all") {
        return Ok(None);
    }
    special_setting(cursor).map_or_else(|| plain_setting(cursor), Ok).map(Some)
}

fn set(cursor: &mut Cursor<'_>) -> Result<Command> {
    if cursor.words("session characteristics as transaction") {
        return Ok(Command::SetTransactionDefaults(transaction_modes(cursor)?));
    }
    if cursor.words("constraints") {
        let names = if cursor.words("all") { Vec::new() } else { cursor.list(Cursor::table_name)? };
        let mode = cursor.one_of(&["deferred", "immediate"]).ok_or_else(|| cursor.error())?;
        return Ok(Command::SetConstraints(names, mode == "deferred"));
    }
    let is_local = !cursor.clone().words("session authorization")
        && cursor.one_of(&["local", "session"]) == Some("local");
    if cursor.words("transaction") {
        return Ok(Command::SetTransaction(transaction_modes(cursor)?));
    }
    let special = special_setting(cursor);
    let name = special.clone().map_or_else(|| plain_setting(cursor), Ok)?;
    if cursor.words("from current") {
        return Err(Error::unsupported("SET … FROM CURRENT"));
    }
    if !cursor.words("to") && !cursor.symbol(&Token::Eq) && special.is_none() {
        return Err(cursor.error());
    }
    let is_zone = name == "timezone";
    let values = if cursor.words("default") || (is_zone && cursor.words("local")) {
        Vec::new()
    } else if is_zone && cursor.words("interval") {
        let offset = cursor.value()?;
        cursor.one_of(&["hour to minute", "hour"]);
        vec![posix_zone(offset.trim())]
    } else {
        cursor.list(Cursor::value)?
    };
    Ok(Command::Set { name, values, is_local })
}

/// Turns an offset east of Greenwich into a zone of POSIX, whose sign is the opposite.
fn posix_zone(offset: &str) -> String {
    let digits = offset.trim_start_matches(['+', '-']);
    let digits = digits.strip_suffix(":00").unwrap_or(digits);
    let label = digits.replace(':', "");
    if offset.starts_with('-') {
        format!("<-{label:0>2}>+{digits}")
    } else {
        format!("<+{label:0>2}>-{digits}")
    }
}

fn prepare(cursor: &mut Cursor<'_>) -> Result<Command> {
    let name = cursor.name()?;
    let mut types = Vec::new();
    if let Some(list) = cursor.parenthesized() {
        types = parse_tokens(list.source, list.rest.to_vec(), |parser| {
            parser.parse_comma_separated(Parser::parse_data_type)
        })?;
    }
    cursor.expect("as")?;
    Ok(Command::Prepare(
        name,
        types.iter().map(resolve_type).collect::<Result<_>>()?,
        cursor.data_statement()?,
    ))
}

fn execute(cursor: &mut Cursor<'_>) -> Result<Command> {
    let name = cursor.name()?;
    let Some(list) = cursor.parenthesized() else { return Ok(Command::Execute(name, Vec::new())) };
    let arguments = parse_tokens(list.source, list.rest.to_vec(), |parser| {
        parser.parse_comma_separated(Parser::parse_expr)
    })?;
    Ok(Command::Execute(name, arguments))
}

fn declare(cursor: &mut Cursor<'_>) -> Result<Command> {
    let name = cursor.name()?;
    while cursor.one_of(&["no scroll", "insensitive", "asensitive"]).is_some() {}
    if let Some(kind) = cursor.one_of(&["SCROLL", "BINARY"]) {
        return Err(Error::unsupported(format!("a {kind} cursor")));
    }
    cursor.expect("cursor")?;
    let is_held = cursor.one_of(&["with hold", "without hold"]) == Some("with hold");
    cursor.expect("for")?;
    Ok(Command::Declare { name, query: cursor.data_statement()?, is_held })
}

fn fetch(cursor: &mut Cursor<'_>, is_move: bool) -> Result<Command> {
    let backwards = || Error::unsupported("moving a cursor other than forwards");
    if cursor.rest.len() > 1
        && cursor.one_of(&["prior", "first", "last", "absolute", "relative", "backward"]).is_some()
    {
        return Err(backwards());
    }
    cursor.one_of(&["next", "forward"]);
    let count = match cursor.peek() {
        Token::Number(..) | Token::Minus | Token::Plus => {
            Some(cursor.value()?.parse().map_err(|_| backwards())?)
        }
        _ if cursor.words("all") => None,
        _ => Some(1),
    };
    cursor.one_of(&["from", "in"]);
    Ok(Command::Fetch { name: cursor.name()?, count, is_move })
}

fn explain(cursor: &mut Cursor<'_>) -> Result<Command> {
    let mut analyzes = cursor.one_of(&["analyze", "analyse"]).is_some();
    cursor.words("verbose");
    if !cursor.is_at_data_statement() {
        for option in cursor.optional_list(copy::option)? {
            let value = option.values.concat().to_ascii_lowercase();
            match option.name.as_str() {
                "analyze" | "analyse" => analyzes = matches!(value.as_str(), "" | "true" | "on" | "1"),
                "verbose" | "costs" | "settings" | "buffers" | "wal" | "timing" | "summary" => {}
                "format" if value == "text" => {}
                name => return Err(Error::unsupported(format!("EXPLAIN ({name} {value})"))),
            }
        }
    }
    if let Some(kind) = cursor.one_of(&["EXECUTE", "CREATE", "DECLARE", "MERGE", "REFRESH"]) {
        return Err(Error::unsupported(format!("EXPLAIN {kind}")));
    }
    Ok(Command::Explain { statement: cursor.data_statement()?, analyzes })
}
