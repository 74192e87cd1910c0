//! The SQL within a body.

use std::ops::Range;

use photondb_sql_value::{Error, Result, SqlState};

use super::words::Words;
use crate::parser::DATA_WORDS;
use crate::procedural::Query;
use crate::{Syntax, TableName};

/// The first words of PostgreSQL's other statements.
const STATEMENT_WORDS: &str = "abort alter analyse analyze begin call checkpoint close cluster comment commit copy create \
    deallocate declare discard do drop end execute explain fetch grant import listen load lock merge move notify prepare \
    reassign refresh reindex release reset revoke rollback savepoint security set show start truncate unlisten vacuum";

/// The tokens of a text, with their places.
fn tokens(text: &str) -> Vec<(Range<usize>, &str)> {
    let mut words = Words::new(text);
    let mut tokens = Vec::new();
    while !words.is_empty() {
        let start = text.len() - words.rest().len();
        let token = words.advance();
        tokens.push((start..start + token.len(), token));
    }
    tokens
}

fn as_name(token: &str) -> Option<String> {
    Words::new(token).name().ok()
}

pub(super) fn query(text: String) -> Result<Query> {
    let mut words = Words::new(&text);
    while words.take("(") {}
    if words.one_of(&DATA_WORDS).is_none() {
        // Other errors wait until the statement runs, because it may be in a branch for another server.
        if !STATEMENT_WORDS.split(' ').any(|word| word.eq_ignore_ascii_case(words.peek()))
            && let Err(error) = crate::parse(&text)
            && error.state() == SqlState::SYNTAX_ERROR
        {
            return Err(Error::new(error.state(), error.message()));
        }
        return Ok(Query { text, names: Vec::new(), reads_tables: false, is_data: false });
    }

    // A position in this text would mean nothing to the client.
    let parsed = crate::parse(&text).map_err(|error| Error::new(error.state(), error.message()))?.pop();
    let (names, reads_tables) = match parsed.map(|statement| statement.syntax) {
        Some(Syntax::Data(tree)) => super::names::find(&text, &tree),
        _ => (Vec::new(), false),
    };
    Ok(Query { text, names, reads_tables, is_data: true })
}

/// The names that a text calls like functions, with the places where they begin.
pub fn called_names(text: &str) -> Vec<(usize, TableName)> {
    let tokens = tokens(text);
    let token = |position: usize| tokens.get(position).map_or("", |(_, token)| token);
    let call = |position: usize| {
        let name = as_name(token(position)).filter(|_| token(position + 1) == "(")?;
        Some(match token(position.wrapping_sub(1)) {
            "." => (
                tokens.get(position.wrapping_sub(2))?.0.start,
                TableName { schema: as_name(token(position - 2)), name },
            ),
            _ => (tokens[position].0.start, TableName { schema: None, name }),
        })
    };
    (0..tokens.len()).filter_map(call).collect()
}
