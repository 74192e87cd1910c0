//! Parses what follows `SUBSCRIBE TO`.

use photondb_sql_value::{Error, Result, SqlState, parse_bool};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::{Cursor, set_once};
use crate::administration::Subscription;
use crate::parser::{Statement, data_syntax};

pub(super) fn parse(cursor: &mut Cursor<'_>) -> Result<Subscription> {
    let starts_options = |pair: &[TokenWithSpan]| {
        Cursor::new(cursor.source, pair).words("options") && pair[1].token == Token::LParen
    };
    let (rows, options) =
        cursor.rest.split_at(cursor.rest.windows(2).rposition(starts_options).unwrap_or(cursor.rest.len()));
    let query = query(Cursor::new(cursor.source, rows))?;
    let mut subscription = Subscription { query, last_rows: None, batch_size: None, flushes: None };
    cursor.rest = options;
    cursor.words("options");
    cursor.optional_list(|cursor| option(cursor, &mut subscription))?;
    Ok(subscription)
}

fn query(mut cursor: Cursor<'_>) -> Result<Box<Statement>> {
    if { cursor }.words("select") {
        return cursor.data_statement();
    }
    let source = cursor.remaining_source()?;
    let written = cursor.rest;
    cursor.table_name()?;
    if !cursor.words("where") {
        cursor.expect_end()?;
    }
    let start = [Token::make_keyword("SELECT"), Token::Mul, Token::make_keyword("FROM")];
    let start = start.map(|token| TokenWithSpan::new(token, written[0].span));
    let syntax = data_syntax(source, [&start, written].concat())?;
    Ok(Box::new(Statement { text: format!("SELECT * FROM {}", source.text), offset: 0, syntax }))
}

fn option(cursor: &mut Cursor<'_>, subscription: &mut Subscription) -> Result<()> {
    let invalid = |message| Error::new(SqlState::INVALID_PARAMETER_VALUE, message);
    let name = cursor.name()?;
    if name == "flushes" {
        cursor.assignment_sign();
        let is_on = parse_bool(&cursor.value()?);
        let is_on = is_on.ok_or_else(|| invalid("flushes must be true or false".to_owned()))?;
        return set_once(&mut subscription.flushes, is_on);
    }
    let (option, min) = match name.as_str() {
        "last_rows" => (&mut subscription.last_rows, 0),
        "batch_size" => (&mut subscription.batch_size, 1),
        "from_seq_id" | "from" => return Err(Error::unsupported("the option from_seq_id")),
        _ => {
            return Err(invalid(format!("unrecognized option \"{name}\""))
                .with_hint("A subscription has last_rows, batch_size and flushes."));
        }
    };
    cursor.assignment_sign();
    let count = cursor.value()?.parse().ok().filter(|count| *count >= min);
    set_once(option, count.ok_or_else(|| invalid(format!("{name} must be an integer of at least {min}")))?)
}
