//! Parses the bodies of functions, `DO`, and the definitions and calls of temporary functions.

mod activities;
mod blocks;
mod cursors;
mod names;
mod queries;
mod words;

use std::sync::Arc;

use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::tokenizer::Token;

pub use self::queries::called_names;
use self::words::Words;
use super::cursor::Cursor;
use super::routines::text_of;
use crate::procedural::{Block, Function, Instruction, NameConflict, Position, Query, Source, Variable};
use crate::{Command, Language};

/// The schema of temporary functions.
const SCHEMA: &str = "pg_temp";

/// Parses the body of a stored function.
pub fn parse_body(language: Language, text: &str) -> Result<Block> {
    if language == Language::Plpgsql {
        return blocks::parse(text);
    }

    let mut queries = parse_dynamic(text)?;
    let last = queries.pop().map(|query| Instruction::ReturnQuery(Source::Static(query)));
    let run = |query| Instruction::Run {
        source: Source::Static(query),
        into: Vec::new(),
        is_strict: false,
        discards: true,
    };
    let numbered = |(instruction, line)| [Instruction::At(Position { line, activity: "" }), instruction];
    let body = queries.into_iter().map(run).chain(last).zip(1..).flat_map(numbered).collect();
    Ok(Block { conflicts: NameConflict::UseColumn, body, ..Block::default() })
}

/// Parses statements of SQL that are separated by semicolons, such as the text of `EXECUTE`.
pub fn parse_dynamic(text: &str) -> Result<Vec<Query>> {
    let sources =
        super::script::split(text)?.into_iter().filter(|source| !Words::new(source.text).is_empty());
    sources.map(|source| queries::query(source.text.to_owned())).collect()
}

/// Parses the condition of a trigger, whose variables are `NEW` and `OLD`.
pub fn parse_condition(text: &str) -> Result<Query> {
    queries::query(format!("SELECT ({text})"))
}

/// `None` for other statements.
pub(super) fn command(mut cursor: Cursor<'_>) -> Result<Option<Command>> {
    let cursor = &mut cursor;
    let command =
        match cursor.one_of(&["do", "create function", "create or replace function", "drop function"]) {
            None => return Ok(None),
            Some("do") => Command::Do(Arc::new(blocks::parse(&body(cursor, false)?)?)),
            Some("drop function") => {
                let if_exists = cursor.words("if exists");
                let names =
                    cursor.list(|cursor| cursor.table_name().inspect(|_| _ = cursor.parenthesized()))?;
                cursor.one_of(&["cascade", "restrict"]);
                Command::DropFunction(names, if_exists)
            }
            Some(start) => Command::CreateFunction(Arc::new(function(cursor)?), start != "create function"),
        };
    cursor.expect_end().map(|()| Some(command))
}

/// Reads the text of a body, and the clauses around it.
fn body(cursor: &mut Cursor<'_>, needs_language: bool) -> Result<String> {
    let mut text = None;
    let mut has_language = false;
    while !cursor.rest.is_empty() {
        if cursor.words("language") {
            let language = cursor.value()?;
            has_language = language.eq_ignore_ascii_case("plpgsql");
            if !has_language {
                return Err(Error::unsupported(format!("the language {language}")));
            }
        } else if cursor.one_of(&["volatile", "stable", "immutable", "security invoker"]).is_some() {
        } else if text.is_none() && (!needs_language || cursor.words("as")) {
            text = Some(cursor.string()?);
        } else {
            return Err(Error::unsupported(format!("the clause {}", cursor.peek())));
        }
    }
    text.filter(|_| has_language || !needs_language).ok_or_else(|| cursor.error())
}

fn function(cursor: &mut Cursor<'_>) -> Result<Function> {
    let name = cursor.table_name()?;
    let list = text_of(cursor.parenthesized().ok_or_else(|| cursor.error())?);
    let mut words = Words::new(&list);
    let mut parameters = Vec::new();
    while !words.is_empty() {
        let mode = words.one_of(&["inout", "in", "out"]);
        let name = words.name()?;
        let shape = blocks::shape(words.until(&[",", "default", "="]))?;
        if !words.is_empty() && !words.take(",") {
            return Err(Error::unsupported("a parameter with a default"));
        }
        let variable = Variable::new(name, shape);
        parameters.push((variable, mode != Some("out"), matches!(mode, Some("out" | "inout"))));
    }
    let mut result = None;
    if cursor.words("returns") {
        if let Some(kind) = cursor.one_of(&["setof", "table", "trigger"]) {
            return Err(Error::unsupported(format!("a function that returns {kind}")));
        }
        let start = *cursor;
        while *cursor.peek() != Token::EOF && { *cursor }
            .one_of(&["as", "language", "volatile", "stable", "immutable"])
            .is_none()
        {
            cursor.rest.split_off_first();
        }
        let text = text_of(Cursor { rest: super::definitions::passed(start, *cursor), ..start });
        if !text.eq_ignore_ascii_case("void") && parameters.iter().all(|(.., is_returned)| !is_returned) {
            result = Some(blocks::shape(&text)?);
        }
    }
    let body = blocks::parse(&body(cursor, true)?)?;
    Ok(Function { name: name.name, parameters, result, body, text_bytes: cursor.source.text.len() })
}

/// The only call of a temporary function in a query.
#[derive(Debug)]
pub struct Call<'a> {
    /// The name of the function.
    pub name: String,
    /// The text of its arguments.
    pub arguments: &'a str,
    /// The text of the query before and after it.
    pub around: [&'a str; 2],
    /// Whether it is the first item of `FROM`. Otherwise, it is all that the query selects.
    pub is_source: bool,
    /// Whether an alias follows.
    pub has_alias: bool,
}

/// Finds the call in a query. Fails unless it would be evaluated exactly once.
pub fn find_call(text: &str) -> Result<Call<'_>> {
    let refusal = || {
        Error::new(
            SqlState::FEATURE_NOT_SUPPORTED,
            "a temporary function can only be the first item of FROM, or be selected alone",
        )
    };
    let mut words = Words::new(text);
    words.expect("select").map_err(|_| refusal())?;
    let is_source = !words.peek().eq_ignore_ascii_case(SCHEMA);
    if is_source {
        words.until(&["from"]);
        words.take("from");
    }
    let before = &text[..text.len() - words.rest().len()];
    if !words.take(SCHEMA) || !words.take(".") {
        return Err(refusal());
    }
    let name = words.name()?;
    words.expect("(")?;
    let arguments = words.until(&[")"]);
    words.expect(")")?;
    let after = words.rest();
    let clauses = [",", "where", "join", "left", "cross", "inner", "order", "group", "limit", "union"];
    let has_alias = !words.is_empty() && words.one_of(&clauses).is_none();
    let is_alone = after.is_empty() || words.take("as") && words.name().is_ok() && words.is_empty();
    if !is_source && !is_alone {
        return Err(refusal());
    }
    Ok(Call { name, arguments, around: [before, after], is_source, has_alias })
}
