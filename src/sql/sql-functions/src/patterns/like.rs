//! `LIKE` and `ILIKE`. Patterns are interpreted directly, because that is faster than finding them in a cache.

use photondb_pattern::case::lowercase;
use photondb_sql_value::{Environment, Error, Result, SqlState, Value};

use super::escape_character;
use crate::call::Call;
use crate::function::{Function, scalar};
use crate::limits::limited;
use crate::types::{BOOL, BPCHAR, TEXT};

const STEPS_BETWEEN_CANCELLATION_CHECKS: u64 = 1 << 20;

pub(crate) static FUNCTIONS: &[Function] = &[
    scalar("~~", &[TEXT, TEXT], BOOL, |call| Ok(like(call)?.into())),
    scalar("~~", &[BPCHAR, TEXT], BOOL, |call| Ok(like(call)?.into())),
    scalar("!~~", &[TEXT, TEXT], BOOL, |call| Ok((!like(call)?).into())),
    scalar("!~~", &[BPCHAR, TEXT], BOOL, |call| Ok((!like(call)?).into())),
    scalar("~~*", &[TEXT, TEXT], BOOL, |call| Ok(like_in_any_case(call)?.into())),
    scalar("~~*", &[BPCHAR, TEXT], BOOL, |call| Ok(like_in_any_case(call)?.into())),
    scalar("!~~*", &[TEXT, TEXT], BOOL, |call| Ok((!like_in_any_case(call)?).into())),
    scalar("!~~*", &[BPCHAR, TEXT], BOOL, |call| Ok((!like_in_any_case(call)?).into())),
    scalar("like_escape", &[TEXT, TEXT], TEXT, with_backslashes),
];

fn like(call: &Call<'_>) -> Result<bool> {
    matches_like(&call.output_text(0)?, call.text(1)?, call.environment)
}

fn like_in_any_case(call: &Call<'_>) -> Result<bool> {
    matches_like(&lowercase(&call.output_text(0)?), &lowercase(call.text(1)?), call.environment)
}

fn matches_like(text: &str, pattern: &str, environment: &dyn Environment) -> Result<bool> {
    match memchr::memchr2(b'_', b'\\', pattern.as_bytes()) {
        None => Ok(match_literals(text.as_bytes(), pattern.as_bytes()).unwrap_or(false)),
        Some(_) => match_characters(text, pattern, environment),
    }
}

/// Matches a pattern whose only special character is `%`. `None` means that a literal is missing.
fn match_literals(text: &[u8], pattern: &[u8]) -> Option<bool> {
    let mut literals = pattern.split(|byte| *byte == b'%');
    let mut rest = text.strip_prefix(literals.next()?)?;
    let Some(suffix) = literals.next_back() else { return Some(rest.is_empty()) };
    for literal in literals {
        rest = &rest[memchr::memmem::find(rest, literal)? + literal.len()..];
    }
    Some(rest.ends_with(suffix))
}

/// After a mismatch, only the latest `%` needs to take another character.
fn match_characters(text: &str, pattern: &str, environment: &dyn Environment) -> Result<bool> {
    let dangling =
        || Error::new(SqlState::INVALID_ESCAPE_SEQUENCE, "LIKE pattern must not end with escape character");
    let mut text = text.chars();
    let mut pattern = pattern.chars();
    let mut retry = None;
    let mut steps = 0_u64;
    while !text.as_str().is_empty() {
        steps += 1;
        if steps.is_multiple_of(STEPS_BETWEEN_CANCELLATION_CHECKS) {
            environment.check_cancelled()?;
        }
        let is_match = match pattern.next() {
            Some('%') => {
                retry = Some((text.clone(), pattern.clone()));
                true
            }
            Some('_') => text.next().is_some(),
            Some('\\') => text.next() == Some(pattern.next().ok_or_else(dangling)?),
            literal => text.next() == literal,
        };
        if !is_match {
            let Some((retry_text, retry_pattern)) = &mut retry else { return Ok(false) };
            retry_text.next();
            text = retry_text.clone();
            pattern = retry_pattern.clone();
        }
    }
    Ok(pattern.all(|symbol| symbol == '%'))
}

/// Rewrites a pattern with another escape character.
fn with_backslashes(call: &Call<'_>) -> Result<Value> {
    let escape = escape_character(call.text(1)?)?;
    let mut pattern = call.text(0)?.chars();
    let mut result = String::new();
    while let Some(symbol) = pattern.next() {
        match symbol {
            _ if Some(symbol) == escape => result.extend(['\\'].into_iter().chain(pattern.next())),
            '\\' => result.push_str("\\\\"),
            _ => result.push(symbol),
        }
    }
    limited(result)
}
