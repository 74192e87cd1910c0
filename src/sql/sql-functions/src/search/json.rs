//! Vectors and headlines of JSON. They are made of its text, which has the order of the fields.

use std::sync::Arc;

use photondb_sql_value::json::write_string;
use photondb_sql_value::{Error, Json, Result, Value, parse_text};

use super::headline::Headlines;
use super::{REGCONFIG, TSQUERY, TSVECTOR, configured, result};
use crate::call::{Call, wrong_type};
use crate::function::{Function, scalar};
use crate::limits::append;
use crate::types::{JSON, JSONB, TEXT};

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("to_tsvector", &[REGCONFIG, JSON], TSVECTOR, to_tsvector),
    scalar("to_tsvector", &[REGCONFIG, JSONB], TSVECTOR, to_tsvector),
    scalar("to_tsvector", &[JSON], TSVECTOR, to_tsvector).stable(),
    scalar("to_tsvector", &[JSONB], TSVECTOR, to_tsvector).stable(),
    scalar("json_to_tsvector", &[REGCONFIG, JSON, JSONB], TSVECTOR, to_tsvector),
    scalar("jsonb_to_tsvector", &[REGCONFIG, JSONB, JSONB], TSVECTOR, to_tsvector),
    scalar("json_to_tsvector", &[JSON, JSONB], TSVECTOR, to_tsvector).stable(),
    scalar("jsonb_to_tsvector", &[JSONB, JSONB], TSVECTOR, to_tsvector).stable(),
    scalar("ts_headline", &[REGCONFIG, JSON, TSQUERY, TEXT], JSON, headline).optional(1),
    scalar("ts_headline", &[REGCONFIG, JSONB, TSQUERY, TEXT], JSONB, headline).optional(1),
    scalar("ts_headline", &[JSON, TSQUERY, TEXT], JSON, headline).optional(1).stable(),
    scalar("ts_headline", &[JSONB, TSQUERY, TEXT], JSONB, headline).optional(1).stable(),
];

#[derive(Clone, Copy, PartialEq)]
enum Token {
    Key,
    String,
    Number,
    Boolean,
    /// Null, or punctuation.
    Other,
}

/// The tokens of valid JSON, without the white space between them.
fn tokens(mut json: &str) -> impl Iterator<Item = (Token, &str)> {
    std::iter::from_fn(move || {
        json = json.trim_ascii_start();
        let scalar_length = || json.find(|next: char| next.is_ascii_whitespace() || ",]}".contains(next));
        let (token, length) = match json.chars().next()? {
            '"' => {
                let length = string_length(json)?;
                let is_key = json[length..].trim_ascii_start().starts_with(':');
                (if is_key { Token::Key } else { Token::String }, Some(length))
            }
            '-' | '0'..='9' => (Token::Number, scalar_length()),
            't' | 'f' => (Token::Boolean, scalar_length()),
            'n' => (Token::Other, scalar_length()),
            other => (Token::Other, Some(other.len_utf8())),
        };
        let text;
        (text, json) = json.split_at(length.unwrap_or(json.len()));
        Some((token, text))
    })
}

/// The length of the string with which a text begins, with its quotation marks.
fn string_length(json: &str) -> Option<usize> {
    let mut length = 1;
    loop {
        match json.as_bytes().get(length)? {
            b'"' => return Some(length + 1),
            b'\\' => length += 2,
            _ => length += 1,
        }
    }
}

fn unquoted(token: &str) -> Result<Arc<str>> {
    if !token.starts_with('"') {
        return Ok(token.into());
    }
    if let Json::String(text) = Json::parse(token)? { Ok(text.into_text()) } else { Err(wrong_type()) }
}

/// The tokens that a filter such as `["string", "key"]` names.
fn wanted_tokens(filter: &Json) -> Result<Vec<Token>> {
    let flags = if let Json::Array(flags) = filter { &flags[..] } else { std::slice::from_ref(filter) };
    let mut wanted = Vec::new();
    for flag in flags {
        let name = if let Json::String(name) = flag { name.to_ascii_lowercase() } else { String::new() };
        wanted.extend_from_slice(match name.as_str() {
            "string" => &[Token::String],
            "numeric" => &[Token::Number],
            "boolean" => &[Token::Boolean],
            "key" => &[Token::Key],
            "all" => &[Token::String, Token::Number, Token::Boolean, Token::Key],
            _ => {
                return Err(Error::invalid_parameter(format!("wrong flag in flag array: {flag}")).with_hint(
                    "Possible values are: \"string\", \"numeric\", \"boolean\", \"key\", and \"all\".",
                ));
            }
        });
    }
    Ok(wanted)
}

fn to_tsvector(call: &Call<'_>) -> Result<Value> {
    let (configuration, call) = configured(call)?;
    let wanted = call.optional(1, Call::jsonb)?.map_or(Ok(vec![Token::String]), wanted_tokens)?;
    let json = call.output_text(0)?;
    let texts = tokens(&json).filter(|(token, _)| wanted.contains(token)).map(|(_, text)| unquoted(text));
    let texts = texts.collect::<Result<Vec<_>>>()?;
    result(&call, configuration.vector(texts.iter().map(|text| &**text)))
}

/// Replaces each string by its headline.
fn headline(call: &Call<'_>) -> Result<Value> {
    let (configuration, call) = configured(call)?;
    let headlines = Headlines::new(configuration, &call)?;
    let mut json = String::new();
    for (token, text) in tokens(&call.output_text(0)?) {
        if token == Token::String {
            write_string(&headlines.of(&unquoted(text)?)?, &mut json);
        }
        append(&mut json, if token == Token::String { "" } else { text })?;
    }
    parse_text(&json, call.result, call.environment)
}
