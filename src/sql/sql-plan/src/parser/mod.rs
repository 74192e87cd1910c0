//! Turns text into statements. `sqlparser` reads queries, writes and definitions; commands are read from its tokens.

mod administration;
mod commands;
pub(crate) mod copy;
mod cursor;
mod definitions;
mod depth;
pub(crate) mod embedded;
mod gaps;
mod joins;
mod lexer;
mod limited_dialect;
mod objects;
mod operands;
pub(crate) mod procedural;
mod routines;
mod script;
mod strings;
mod table_options;
mod tokens;

use photondb_sql_value::budget::measure;
use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::ast::{self, VisitMut};
use sqlparser::parser::{Parser, ParserError};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use self::cursor::Cursor;
use self::script::Source;
use crate::command::Command;

pub(crate) use depth::{DEPTH_MAX, too_deep};
pub use routines::parse_type;
pub use script::with_double_quotes;
pub use table_options::expected_table_type;

/// A parsed statement.
#[derive(Clone, Debug)]
pub struct Statement {
    /// Its own text, without the semicolon.
    pub text: String,
    /// The number of characters before that text, which the positions of its errors include.
    pub offset: usize,
    /// Its structure.
    pub syntax: Syntax,
}

/// The kinds of statements.
#[derive(Clone, Debug)]
pub enum Syntax {
    /// A query, `INSERT`, `UPDATE` or `DELETE`.
    Data(Box<ast::Statement>),
    /// `CREATE`, `ALTER`, `DROP`, `TRUNCATE`, `COMMENT`, `GRANT` or `REVOKE`.
    Definition(Box<ast::Statement>),
    /// Anything else.
    Command(Command),
}

const DATA_WORDS: [&str; 7] = ["select", "insert", "update", "delete", "with", "values", "table"];
const DEFINITION_WORDS: [&str; 7] = ["create", "alter", "drop", "truncate", "comment", "grant", "revoke"];
/// Objects that cannot be defined. They are refused by name, because `sqlparser` does not know all of their syntax.
const MISSING_OBJECTS: &[&str] = &[
    "access method",
    "aggregate",
    "cast",
    "collation",
    "constraint",
    "conversion",
    "default conversion",
    "domain",
    "event",
    "external",
    "foreign",
    "function",
    "language",
    "large object",
    "operator",
    "owned",
    "policy",
    "procedure",
    "publication",
    "recursive view",
    "routine",
    "rule",
    "server",
    "statistics",
    "subscription",
    "system",
    "tablespace",
    "text search",
    "transform",
    "unlogged sequence",
];

/// Parses statements that are separated by semicolons. Empty ones are left out.
pub fn parse(text: &str) -> Result<Vec<Statement>> {
    let mut statements = Vec::new();
    for source in script::split(text)? {
        let tokens = tokens::tokenize(source)?;
        if !tokens.is_empty() {
            statements.push(Statement {
                text: source.text.trim().to_owned(),
                offset: source.offset
                    + source.text.chars().take_while(|character| character.is_whitespace()).count(),
                syntax: syntax(source, tokens)?,
            });
        }
    }
    Ok(statements)
}

/// Parses one scalar expression.
pub fn parse_expression(text: &str) -> Result<ast::Expr> {
    let source = Source { text, offset: 0 };
    // Casts such as that to `regtype` parse texts that a statement has computed.
    Ok(measure(|| parse_tokens(source, tokens::tokenize(source)?, |parser| parser.parse_expr()))?.0)
}

fn syntax(source: Source<'_>, tokens: Vec<TokenWithSpan>) -> Result<Syntax> {
    let mut cursor = Cursor::new(source, &tokens);
    if cursor.is_at_data_statement() {
        return match definitions::select_into(cursor)? {
            Some(creation) => syntax(source, creation),
            None => data_syntax(source, tokens),
        };
    }
    if let Some(statement) = objects::parse(cursor)? {
        return Ok(Syntax::Command(Command::Object(Box::new(statement))));
    }
    if let Some(statement) = routines::parse(cursor)? {
        return Ok(Syntax::Command(Command::Routine(Box::new(statement))));
    }
    if let Some(command) = procedural::command(cursor)? {
        return Ok(Syntax::Command(command));
    }
    if let Some(syntax) = administration::parse(cursor)? {
        return Ok(syntax);
    }
    let Some(verb) = cursor.one_of(&DEFINITION_WORDS) else {
        return commands::parse(cursor).map(Syntax::Command);
    };
    cursor.words("or replace");
    if let Some(object) =
        cursor.one_of(MISSING_OBJECTS).filter(|_| matches!(verb, "create" | "alter" | "drop"))
    {
        let error = Error::unsupported(format!("{verb} {object}").to_ascii_uppercase());
        return Err(match object {
            "constraint" | "rule" => error.with_hint("Use an ordinary trigger."),
            "domain" => error.with_hint("Use its base type with a CHECK constraint."),
            "procedure" => error.with_hint("Create a function that returns void, or run its body with DO."),
            _ => error,
        });
    }
    let (tokens, table_type) = table_options::respell(Cursor::new(source, &tokens))?;
    let tokens = definitions::respell(Cursor::new(source, &tokens))?;
    let mut statement = parse_statement(source, tokens)?;
    table_options::set_expected_type(&mut statement, table_type)?;
    Ok(Syntax::Definition(Box::new(statement)))
}

fn data_syntax(source: Source<'_>, mut tokens: Vec<TokenWithSpan>) -> Result<Syntax> {
    embedded::embed(source, &mut tokens);
    Ok(Syntax::Data(Box::new(parse_statement(source, tokens::for_data_statement(tokens))?)))
}

fn parse_statement(source: Source<'_>, tokens: Vec<TokenWithSpan>) -> Result<ast::Statement> {
    match parse_tokens(source, tokens, |parser| parser.parse_statement()) {
        Err(error) if error.state() == SqlState::SYNTAX_ERROR => {
            Err(gaps::find(Cursor::new(source, &tokens::tokenize(source)?)).unwrap_or(error))
        }
        result => result,
    }
}

/// Applies a rule of `sqlparser` to all tokens, and limits the depth of the result.
fn parse_tokens<T: VisitMut>(
    source: Source<'_>,
    tokens: Vec<TokenWithSpan>,
    rule: impl FnOnce(&mut Parser<'_>) -> std::result::Result<T, ParserError>,
) -> Result<T> {
    depth::limited(tokens, |tokens| {
        let parser = Parser::new(&limited_dialect::LimitedDialect).with_recursion_limit(DEPTH_MAX);
        let mut parser = parser.with_tokens_with_locations(tokens);
        match rule(&mut parser) {
            Ok(tree) if parser.peek_token_ref().token == Token::EOF => Ok(tree),
            Ok(_) => Err(source.syntax_error(Some(parser.peek_token_ref()))),
            Err(ParserError::RecursionLimitExceeded) => Err(too_deep()),
            Err(ParserError::ParserError(message) | ParserError::TokenizerError(message)) => {
                let (reason, column) = message.rsplit_once(" at Line: 1, Column: ").unwrap_or((&message, ""));
                let column = column.parse().ok();
                if column.is_none() && !reason.ends_with("EOF") {
                    return Err(Error::new(SqlState::SYNTAX_ERROR, format!("syntax error: {reason}")));
                }
                let mut tokens =
                    (0..).map(|index| parser.token_at(index)).take_while(|next| next.token != Token::EOF);
                let culprit = tokens.find(|token| Some(token.span.start.column) == column);
                Err(source.syntax_error(culprit).with_detail(reason))
            }
        }
    })
}
