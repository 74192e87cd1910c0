//! Parses the statements about namespaces, users, storages, backups, jobs and subscriptions.

mod storages;
mod subscriptions;
mod users;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::cursor::Cursor;
use super::{Statement, Syntax, syntax};
use crate::administration::{Administration, BackupStatement, Inspection, UserStatement};
use crate::command::Command;

/// Statements of KalamDB that have no counterpart.
const REFUSED: [&str; 10] = [
    "ACK",
    "ALTER TOPIC",
    "CLEAR TOPIC",
    "CONSUME",
    "CREATE TOPIC",
    "DROP TOPIC",
    "RESET CONSUMER GROUP",
    "SHOW EXPORT",
    "SHOW MANIFEST",
    "CREATE USER MAPPING FOR",
];

/// Reads a statement if it begins with the right words. Otherwise the position of the cursor is undefined.
type Rule = fn(&mut Cursor<'_>) -> Result<Option<Administration>>;
const RULES: [Rule; 5] = [inspection, users::parse, storages::parse, backup, kill];

/// Returns `None` for all other statements.
pub(super) fn parse(mut cursor: Cursor<'_>) -> Result<Option<Syntax>> {
    if let Some(name) = cursor.one_of(&REFUSED) {
        return Err(Error::unsupported(name));
    }
    if cursor.words("create policy") {
        return Err(Error::unsupported("CREATE POLICY")
            .with_hint("Use CREATE USER TABLE, or give the table row rules."));
    }
    if let Some(tokens) = namespace_as_schema(cursor) {
        return syntax(cursor.source, tokens).map(Some);
    }
    let Some(command) = command(&mut cursor)? else { return Ok(None) };
    cursor.expect_end()?;
    Ok(Some(Syntax::Command(command)))
}

fn command(cursor: &mut Cursor<'_>) -> Result<Option<Command>> {
    if cursor.words("use") {
        return Ok(Some(Command::Use(cursor.namespace()?)));
    }
    // `SET namespace.name = …` changes a setting.
    if cursor.rest.get(2).is_some_and(|third| third.token != Token::Period) && cursor.words("set namespace") {
        cursor.assignment_sign();
        return Ok(Some(Command::Use(cursor.name_or_string()?)));
    }
    if cursor.words("execute as") {
        return execute_as(cursor).map(Some);
    }
    if cursor.words("subscribe to") {
        return Ok(Some(Command::Subscribe(subscriptions::parse(cursor)?)));
    }
    for rule in RULES {
        let mut attempt = *cursor;
        if let Some(statement) = rule(&mut attempt)? {
            *cursor = attempt;
            return Ok(Some(Command::Administer(statement)));
        }
    }
    Ok(None)
}

fn namespace_as_schema(mut cursor: Cursor<'_>) -> Option<Vec<TokenWithSpan>> {
    let tokens = cursor.rest;
    cursor.one_of(&["drop namespace"])?;
    let mut tokens = tokens.to_vec();
    tokens[1].token = Token::make_keyword("SCHEMA");
    Some(tokens)
}

fn execute_as(cursor: &mut Cursor<'_>) -> Result<Command> {
    let refused = || Error::unsupported("EXECUTE AS of a statement that controls the session");
    cursor.words("user");
    let user = cursor.name_or_string()?;
    let mut inside = cursor.parenthesized().ok_or_else(|| cursor.error())?;
    if let [statement @ .., last] = inside.rest
        && last.token == Token::SemiColon
    {
        inside.rest = statement;
    }
    if { inside }.words("execute") {
        return Err(refused());
    }
    let source = inside.remaining_source()?;
    let syntax = syntax(source, inside.rest.to_vec())?;
    if matches!(&syntax, Syntax::Command(command) if !matches!(command, Command::Administer(_) | Command::Subscribe(_)))
    {
        return Err(refused());
    }
    Ok(Command::ExecuteAs(
        user,
        Box::new(Statement { text: source.text.to_owned(), offset: source.offset, syntax }),
    ))
}

fn inspection(cursor: &mut Cursor<'_>) -> Result<Option<Administration>> {
    let inspection = if cursor.one_of(&["describe", "desc"]).is_some() {
        cursor.words("table");
        let table = cursor.table_name()?;
        if cursor.words("history") { Inspection::History(table) } else { Inspection::Columns(table) }
    } else if !cursor.words("show") || cursor.rest.get(1).is_some_and(|next| next.token == Token::Period) {
        // `SHOW users.limit` reads a setting.
        return Ok(None);
    } else if cursor.one_of(&["namespaces", "databases", "schemas"]).is_some() {
        Inspection::Namespaces
    } else if cursor.words("tables") {
        Inspection::Tables(cursor.optional_namespace()?)
    } else if cursor.words("create table") {
        return Err(Error::unsupported("SHOW CREATE TABLE")
            .with_hint("Use DESCRIBE, and read the options in system.tables."));
    } else if cursor.words("storages") {
        Inspection::Storages
    } else if cursor.words("users") {
        Inspection::Users
    } else if cursor.words("jobs") {
        Inspection::Jobs
    } else if cursor.words("live queries") {
        Inspection::LiveQueries
    } else if cursor.one_of(&["backups for", "backup for"]).is_some() {
        Inspection::Backups(Some(cursor.namespace()?))
    } else if cursor.words("backups") {
        Inspection::Backups(None)
    } else if cursor.one_of(&["stats for table", "stats for", "table stats"]).is_some() {
        Inspection::Statistics(cursor.table_name()?)
    } else if cursor.one_of(&["columns from", "columns in"]).is_some() {
        Inspection::Columns(cursor.table_name()?)
    } else {
        return Ok(None);
    };
    Ok(Some(Administration::Inspect(inspection)))
}

fn backup(cursor: &mut Cursor<'_>) -> Result<Option<Administration>> {
    let statement = if cursor.one_of(&["backup database", "backup namespace"]).is_some() {
        let if_exists = cursor.words("if exists");
        let database = database_before(cursor, "to")?;
        BackupStatement::Take { database, path: cursor.string()?, if_exists }
    } else if cursor.one_of(&["restore database", "restore namespace"]).is_some() {
        let if_not_exists = cursor.words("if not exists");
        let database = database_before(cursor, "from")?;
        let path = cursor.string()?;
        let pauses_expiry = if cursor.words("pause expiry") {
            Some(true)
        } else if cursor.words("resume expiry") {
            Some(false)
        } else {
            None
        };
        BackupStatement::Restore {
            database,
            path,
            if_not_exists,
            pauses_expiry,
            allows_namesakes: cursor.words("allow namesakes"),
        }
    } else if cursor.words("show backup") && *cursor.peek() != Token::Period {
        BackupStatement::Show(cursor.string()?)
    } else {
        return Ok(None);
    };
    Ok(Some(Administration::Backup(statement)))
}

fn database_before(cursor: &mut Cursor<'_>, word: &str) -> Result<String> {
    if cursor.words(word) {
        return Err(Error::unsupported("a backup of all databases in SQL")
            .with_hint("Name one database, or use `photondb backup`."));
    }
    let database = cursor.name_or_string()?;
    cursor.expect(word).map(|()| database)
}

fn kill(cursor: &mut Cursor<'_>) -> Result<Option<Administration>> {
    if !cursor.words("kill") {
        return Ok(None);
    }
    if cursor.words("job") {
        return Ok(Some(Administration::KillJob(cursor.string()?)));
    }
    if cursor.words("user") {
        return Ok(Some(Administration::User(UserStatement::Disconnect(cursor.name_or_string()?))));
    }
    cursor.expect("live query")?;
    Ok(Some(Administration::KillLiveQuery(cursor.string()?)))
}

fn redundant_option() -> Error {
    Error::new(SqlState::SYNTAX_ERROR, "conflicting or redundant options")
}

fn set_once<T>(option: &mut Option<T>, value: T) -> Result<()> {
    option.replace(value).map_or(Ok(()), |_| Err(redundant_option()))
}

impl<'a> Cursor<'a> {
    fn is_at_string(&self) -> bool {
        matches!(
            self.peek(),
            Token::SingleQuotedString(_) | Token::EscapedStringLiteral(_) | Token::DollarQuotedString(_)
        )
    }

    fn name_or_string(&mut self) -> Result<String> {
        if self.is_at_string() { self.value() } else { self.name() }
    }

    /// Skips `=` or `TO`.
    fn assignment_sign(&mut self) {
        if !self.symbol(&Token::Eq) {
            self.words("to");
        }
    }

    /// Reads the value of an option, or `NULL` as `None`.
    fn nullable<T>(&mut self, value: impl FnOnce(&mut Self) -> Result<T>) -> Result<Option<T>> {
        self.assignment_sign();
        if self.words("null") { Ok(None) } else { value(self).map(Some) }
    }

    /// Reads the namespace at the end of a statement.
    fn namespace(&mut self) -> Result<String> {
        if self.rest.len() > 1 {
            self.one_of(&["namespace", "database", "schema"]);
        }
        self.name_or_string()
    }

    fn optional_namespace(&mut self) -> Result<Option<String>> {
        self.one_of(&["in", "from"]).map(|_| self.namespace()).transpose()
    }

    fn remaining_source(&self) -> Result<super::Source<'a>> {
        let (first, last) = self.rest.first().zip(self.rest.last()).ok_or_else(|| self.error())?;
        Ok(self.source.part(first, last))
    }
}
