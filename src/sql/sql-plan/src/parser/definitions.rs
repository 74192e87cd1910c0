//! Respells the definitions whose syntax `sqlparser` lacks, or refuses them.

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Span, Token, TokenWithSpan};

use super::cursor::Cursor;
use super::tokens::keyword;

/// Beginnings of statements, and others that mean the same here.
const SYNONYMS: [(&str, &str); 5] = [
    ("alter index if exists", "ALTER TABLE IF EXISTS"),
    ("alter materialized view", "ALTER TABLE"),
    ("alter view", "ALTER TABLE"),
    ("drop index concurrently", "DROP INDEX"),
    ("create unlogged table", "CREATE TABLE"),
];
const MISSING_STATEMENTS: [&str; 2] = ["alter default privileges", "alter extension"];
const MISSING_CLAUSES: [&str; 4] = ["alter constraint", "set generated", "set increment", "check option"];

pub(super) fn token(token: Token) -> TokenWithSpan {
    TokenWithSpan::new(token, Span::empty())
}

pub(super) fn keywords(text: &str) -> impl Iterator<Item = TokenWithSpan> {
    text.split(' ').map(Token::make_keyword).map(token)
}

/// `clause (name operator 'value')`
fn option(clause: &str, name: &str, operator: Option<Token>, value: &str) -> Vec<TokenWithSpan> {
    let start = [Token::make_keyword(clause), Token::LParen, Token::make_word(name, None)];
    start
        .into_iter()
        .chain(operator)
        .chain([Token::SingleQuotedString(value.to_owned()), Token::RParen])
        .map(token)
        .collect()
}

/// Returns the tokens that `sqlparser` reads for a definition.
pub(super) fn respell(mut cursor: Cursor<'_>) -> Result<Vec<TokenWithSpan>> {
    if let Some(statement) = cursor.one_of(&MISSING_STATEMENTS) {
        return Err(Error::unsupported(statement.to_ascii_uppercase()));
    }

    if let Some(tokens) = in_temporary_schema(cursor)? {
        return respell(Cursor::new(cursor.source, &tokens));
    }
    let synonym = SYNONYMS.into_iter().find(|(start, _)| cursor.words(start));
    let mut tokens: Vec<_> = synonym
        .into_iter()
        .flat_map(|(_, start)| keywords(start))
        .chain(cursor.rest.iter().cloned())
        .collect();
    tokens = name_sequences(Cursor::new(cursor.source, &tokens));
    let mut missing_clauses = &MISSING_CLAUSES[..];
    if let Some(start) = query_start(Cursor::new(cursor.source, &tokens)) {
        // In a query, the others are names, as in `JOIN cluster ON`.
        missing_clauses = &["check option"];
        let query = tokens.split_off(start);
        tokens.extend(super::tokens::for_data_statement(query));
    }
    let mut cursor = Cursor::new(cursor.source, &tokens);
    if let Some(clause) = (0..tokens.len())
        .find_map(|start| Cursor { rest: &tokens[start..], ..cursor }.one_of(missing_clauses))
    {
        return Err(Error::unsupported(clause.to_ascii_uppercase()));
    }
    let starts = ["alter table", "create table", "create materialized view", "drop database"];
    let Some(start) = cursor.one_of(&starts) else { return Ok(tokens) };
    cursor.one_of(&["if exists", "if not exists"]);
    cursor.words("only");
    while cursor.name().is_ok() && cursor.symbol(&Token::Period) {}
    let mut result = tokens[..tokens.len() - cursor.rest.len()].to_vec();
    match start {
        "alter table" => alter_table(cursor, &mut result)?,
        "create table" => create_table(cursor, &mut result)?,
        "create materialized view" => materialized_view(cursor, &mut result),
        _ => {
            cursor.words("with");
            cursor.optional_list(|cursor| cursor.expect("force"))?;
            cursor.expect_end()?;
        }
    }
    Ok(result)
}

/// The tokens that a cursor has passed since it was at `start`.
pub(super) fn passed<'a>(start: Cursor<'a>, cursor: Cursor<'a>) -> &'a [TokenWithSpan] {
    &start.rest[..start.rest.len() - cursor.rest.len()]
}

/// `SELECT ... INTO t` becomes `CREATE TABLE t AS SELECT ...`. `None` for other statements.
pub(super) fn select_into(start: Cursor<'_>) -> Result<Option<Vec<TokenWithSpan>>> {
    let mut cursor = start;
    if cursor.one_of(&["select", "with"]).is_none() {
        return Ok(None);
    }
    while !{ cursor }.words("into") {
        if cursor.rest.is_empty() || cursor.one_of(&["from", "insert into", "merge into"]).is_some() {
            return Ok(None);
        }
        if *cursor.peek() == Token::LParen {
            let Some(_) = cursor.parenthesized() else { return Ok(None) };
        } else if cursor.symbol(&Token::Period) || cursor.words("as") || cursor.words("distinct") {
            cursor.one_of(&["into", "from"]);
        } else {
            cursor.rest.split_off_first();
        }
    }
    let selection = passed(start, cursor);
    cursor.expect("into")?;
    let kind = cursor.one_of(&["temp", "temporary", "unlogged"]);
    cursor.words("table");
    let name = cursor;
    cursor.table_name()?;
    let mut tokens: Vec<_> = ["CREATE"].into_iter().chain(kind).chain(["TABLE"]).flat_map(keywords).collect();
    tokens.extend_from_slice(passed(name, cursor));
    tokens.extend(keywords("AS").chain(selection.iter().chain(cursor.rest).cloned()));
    Ok(Some(tokens))
}

/// `CREATE TEMP TABLE t` becomes `CREATE TABLE pg_temp.t`, and likewise for a view. `None` for other statements.
fn in_temporary_schema(start: Cursor<'_>) -> Result<Option<Vec<TokenWithSpan>>> {
    let mut cursor = start;
    let creates = cursor.one_of(&["create or replace", "create"]).is_some();
    let verb = passed(start, cursor);
    cursor.one_of(&["global", "local"]);
    if !creates || cursor.one_of(&["temp", "temporary"]).is_none() {
        return Ok(None);
    }
    let kind = cursor;
    cursor.one_of(&["table", "view"]).ok_or_else(|| Error::unsupported("this kind of temporary object"))?;
    cursor.words("if not exists");
    let schema = match { cursor }.table_name()?.schema.as_deref() {
        None => vec![token(Token::make_word("pg_temp", None)), token(Token::Period)],
        Some("pg_temp") => Vec::new(),
        Some(schema) => {
            let message = format!("a temporary relation cannot be in schema \"{schema}\"");
            return Err(Error::new(SqlState::INVALID_TABLE_DEFINITION, message));
        }
    };
    Ok(Some([verb, passed(kind, cursor), &schema, cursor.rest].concat()))
}

/// Reads `RESTART [[WITH] number]`. A missing number is empty.
fn restart(cursor: &mut Cursor<'_>) -> Result<Option<String>> {
    if !cursor.words("restart") {
        return Ok(None);
    }
    let has_number = cursor.words("with") || matches!(cursor.peek(), Token::Number(..));
    Ok(Some(if has_number { cursor.value()? } else { String::new() }))
}

/// The position of the query in `CREATE ... AS`.
fn query_start(mut cursor: Cursor<'_>) -> Option<usize> {
    let length = cursor.rest.len();
    cursor.one_of(&["create"])?;
    while !cursor.words("as") {
        if *cursor.peek() == Token::LParen {
            cursor.parenthesized()?;
        } else {
            cursor.rest.split_off_first()?;
        }
    }
    cursor.is_at_data_statement().then_some(length - cursor.rest.len())
}

/// `SET SCHEMA` becomes a rename to a qualified name, and changes of identities become options of their column. What only
/// tunes PostgreSQL becomes `SET UNLOGGED`, or the option `tuning` of a column.
fn alter_table(mut cursor: Cursor<'_>, result: &mut Vec<TokenWithSpan>) -> Result<()> {
    if cursor.words("set schema") {
        let name = result.last().cloned();
        result.extend(
            keywords("RENAME TO")
                .chain(cursor.rest.iter().cloned())
                .chain([token(Token::Period)])
                .chain(name),
        );
        return Ok(());
    }
    while !cursor.rest.is_empty() {
        let before = cursor.rest;
        if table_tuning(&mut cursor) {
            result.extend(keywords("SET UNLOGGED"));
            continue;
        }
        // Other dialects have clauses that begin like these.
        if cursor.one_of(&["add", "drop"]).is_some() {
            result.push(before[0].clone());
            let is_column = { cursor }.one_of(&["index", "partition", "projection"]).is_some();
            result.extend(keywords("COLUMN").filter(|_| is_column));
            continue;
        }
        if !cursor.words("alter") {
            result.extend(cursor.rest.split_off_first().cloned());
            continue;
        }
        cursor.words("column");
        cursor.name()?;
        result.extend_from_slice(&before[..before.len() - cursor.rest.len()]);
        if cursor.words("drop identity") {
            result.extend(option(
                "OPTIONS",
                "drop_identity",
                None,
                cursor.one_of(&["if exists"]).unwrap_or_default(),
            ));
        } else if cursor.words("drop expression") {
            let condition = cursor.one_of(&["if exists"]).unwrap_or_default();
            result.extend(option("OPTIONS", "drop_expression", None, condition));
        } else if let Some(number) = restart(&mut cursor)? {
            result.extend(option("OPTIONS", "restart", None, &number));
        } else if column_tuning(&mut cursor) {
            result.extend(option("OPTIONS", "tuning", None, ""));
        } else if { cursor }.one_of(&["type", "set data type"]).is_some() {
            type_without_collation(&mut cursor, result)?;
        }
    }
    Ok(())
}

/// Advances if `read` accepts a whole clause of `ALTER TABLE`.
fn whole_clause<'a>(cursor: &mut Cursor<'a>, read: impl FnOnce(&mut Cursor<'a>) -> bool) -> bool {
    let mut after = *cursor;
    let is_whole = read(&mut after) && matches!(after.peek(), Token::Comma | Token::EOF);
    if is_whole {
        *cursor = after;
    }
    is_whole
}

fn table_tuning(cursor: &mut Cursor<'_>) -> bool {
    const CLAUSES: [&str; 4] =
        ["set without cluster", "set without oids", "set tablespace pg_default", "set access method heap"];
    whole_clause(cursor, |rest| {
        rest.one_of(&CLAUSES).is_some() || rest.words("cluster on") && rest.name().is_ok()
    })
}

fn column_tuning(cursor: &mut Cursor<'_>) -> bool {
    whole_clause(cursor, |rest| match rest.one_of(&["set statistics", "set storage", "set compression"]) {
        Some(_) => rest.value().is_ok(),
        None => rest.one_of(&["set", "reset"]).is_some() && rest.parenthesized().is_some(),
    })
}

/// Copies a new type, and leaves out a collation that is the order of bytes anyway.
fn type_without_collation(cursor: &mut Cursor<'_>, result: &mut Vec<TokenWithSpan>) -> Result<()> {
    let start = *cursor;
    while !matches!(cursor.peek(), Token::Comma | Token::EOF) && { *cursor }
        .one_of(&["collate", "using"])
        .is_none()
    {
        cursor.rest.split_off_first();
    }
    result.extend_from_slice(passed(start, *cursor));

    if cursor.words("collate") && !matches!(cursor.table_name()?.name.as_str(), "C" | "POSIX" | "default") {
        return Err(Error::unsupported("a collation other than \"C\""));
    }
    Ok(())
}

/// The names in `CREATE TABLE t (a, b) AS` get the type `unknown`, and `(LIKE t INCLUDING x)` becomes
/// `LIKE t WITH (including = 'x')`.
fn create_table(mut cursor: Cursor<'_>, result: &mut Vec<TokenWithSpan>) -> Result<()> {
    let mut after = cursor;
    if let Some(mut inside) = after.parenthesized() {
        let list = inside.rest;
        if inside.words("like") {
            inside.table_name()?;
            result.extend_from_slice(&list[..list.len() - inside.rest.len()]);
            let mut included = Vec::new();
            while inside.words("including") {
                included.push(inside.name()?);
            }
            let ending = after.rest;
            after.one_of(&["on commit drop", "on commit preserve rows"]);
            if after.words("with") {
                return Err(Error::unsupported("LIKE for a table with a type or options")
                    .with_hint("List the columns, or use CREATE TABLE … AS."));
            }
            if !inside.rest.is_empty() || !after.rest.is_empty() {
                return Err(Error::unsupported("LIKE with anything but INCLUDING"));
            }
            result.extend(option("WITH", "including", Some(Token::Eq), &included.join(" ")));
            result.extend_from_slice(ending);
            return Ok(());
        }
        if { after }.one_of(&["as", "on commit drop as", "on commit preserve rows as"]).is_some() {
            for next in &cursor.rest[..list.len() + 2] {
                result.push(next.clone());
                result.extend(keywords("unknown").filter(|_| matches!(next.token, Token::Word(_))));
            }
            cursor = after;
        }
    }
    result.extend_from_slice(cursor.rest);
    Ok(())
}

/// Removes `WITH DATA`, and turns `WITH NO DATA` into the parameter `populated = 'false'`.
fn materialized_view(cursor: Cursor<'_>, result: &mut Vec<TokenWithSpan>) {
    let length = cursor.rest.len();
    let ending = (length.saturating_sub(3)..length).find_map(|start| {
        let mut ending = Cursor { rest: &cursor.rest[start..], ..cursor };
        let words = ending.one_of(&["with data", "with no data"])?;
        ending.rest.is_empty().then_some((start, words))
    });
    let tokens = &cursor.rest[..ending.map_or(length, |(start, _)| start)];
    if ending.is_none_or(|(_, words)| words == "with data") {
        return result.extend_from_slice(tokens);
    }

    // The parameters follow the names of the columns.
    let mut after = Cursor { rest: tokens, ..cursor };
    if *after.peek() == Token::LParen {
        after.parenthesized();
    }
    result.extend_from_slice(&tokens[..tokens.len() - after.rest.len()]);
    let mut parameters = option("WITH", "populated", Some(Token::Eq), "false");
    if after.words("with") && after.symbol(&Token::LParen) {
        parameters.pop();
        parameters.push(token(Token::Comma));
    }
    result.extend(parameters);
    result.extend_from_slice(after.rest);
}

/// `IDENTITY (SEQUENCE NAME s …)` becomes `IDENTITY (…)`, and the name goes to a `NOT NULL` of the new
/// column, or to a further change of an old one.
fn name_sequences(mut cursor: Cursor<'_>) -> Vec<TokenWithSpan> {
    let mut tokens = Vec::new();
    while !cursor.rest.is_empty() {
        let start = cursor;
        let options = if cursor.words("identity") { cursor.parenthesized() } else { None };
        let Some(mut options) = options else {
            cursor = start;
            tokens.extend(cursor.rest.split_off_first().cloned());
            continue;
        };
        let mut name = None;
        let mut kept = Vec::new();
        while !options.rest.is_empty() {
            let mut after = options;
            match after.words("sequence name").then(|| after.table_name()) {
                Some(Ok(found)) => (name, options) = (Some(found.name), after),
                _ => kept.extend(options.rest.split_off_first().cloned()),
            }
        }
        let column =
            tokens.iter().rposition(|word| keyword(word) == Keyword::GENERATED).and_then(|position| {
                let [column, verb] = tokens[..position].last_chunk()?;
                (keyword(verb) == Keyword::ADD).then(|| column.clone())
            });
        tokens.extend(keywords("IDENTITY"));
        if !kept.is_empty() {
            tokens.extend([token(Token::LParen)].into_iter().chain(kept).chain([token(Token::RParen)]));
        }
        match (name, column) {
            (Some(name), Some(column)) => {
                tokens.extend([token(Token::Comma)].into_iter().chain(keywords("ALTER")).chain([column]));
                tokens.extend(option("OPTIONS", "sequence_name", None, &name));
            }
            (Some(name), None) => {
                let label = token(Token::make_word(&name, Some(super::embedded::QUOTE)));
                tokens.extend(keywords("CONSTRAINT").chain([label]).chain(keywords("NOT NULL")));
            }
            (None, _) => {}
        }
    }
    tokens
}
