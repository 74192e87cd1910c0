//! Trimming strings, and replacing their parts.

use std::collections::BTreeSet;

use photondb_base::inline_budget;
use photondb_datum::{Datum, Text};

use super::text;
use crate::environment::Environment;
use crate::error::{EvalError, Result};
use crate::terms::string::{Found, Search};
use crate::value::{integer, to_count};

pub(super) fn trim(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let subject = text(&arguments[0])?;
    let is_trimmed = trimmed_characters(arguments.get(1))?;
    Ok(Datum::String(without_end(&without_start(&subject, &is_trimmed), &is_trimmed)))
}

pub(super) fn trim_start(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    Ok(Datum::String(without_start(&text(&arguments[0])?, trimmed_characters(arguments.get(1))?)))
}

pub(super) fn trim_end(_: &Environment, arguments: &[Datum]) -> Result<Datum> {
    Ok(Datum::String(without_end(&text(&arguments[0])?, trimmed_characters(arguments.get(1))?)))
}

/// The characters of an argument, or white space without one.
fn trimmed_characters(argument: Option<&Datum>) -> Result<impl Fn(char) -> bool> {
    let mut listed = BTreeSet::new();
    if let Some(characters) = argument {
        listed.extend(text(characters)?.chars());
    }
    Ok(
        move |character: char| {
            if argument.is_some() { listed.contains(&character) } else { character.is_whitespace() }
        },
    )
}

fn without_start(subject: &Text, is_trimmed: impl Fn(char) -> bool) -> Text {
    subject.slice(subject.len() - subject.trim_start_matches(is_trimmed).len()..subject.len())
}

fn without_end(subject: &Text, is_trimmed: impl Fn(char) -> bool) -> Text {
    subject.slice(0..subject.trim_end_matches(is_trimmed).len())
}

pub(super) fn replace(env: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let subject = text(&arguments[0])?;
    let sought = text(&arguments[1])?;
    let replacement = text(&arguments[2])?;

    let mut out = Output { env, text: String::new() };
    let mut copied = 0;
    for (start, _) in subject.match_indices(sought.as_str()).take(count_max(arguments.get(3))?) {
        out.push(&subject[copied..start])?;
        out.push(&replacement)?;
        copied = start + sought.len();
    }
    out.finish(&subject[copied..])
}

pub(super) fn replace_matches(env: &Environment, arguments: &[Datum]) -> Result<Datum> {
    let subject = text(&arguments[0])?;
    let search = Search::new(env, &text(&arguments[1])?)?;
    let template = text(&arguments[2])?;

    let mut out = Output { env, text: String::new() };
    let mut copied = 0;
    let mut from = 0;
    for _ in 0..count_max(arguments.get(3))? {
        let Some(found) = search.find(env, &subject, from)? else { break };
        out.push(&subject[copied..found.whole.start])?;
        out.expand(&template, &subject, &found)?;
        copied = found.whole.end;

        // An empty match would be found again.
        from = copied;
        if found.whole.is_empty() {
            let Some(next) = subject[copied..].chars().next() else { break };
            from += next.len_utf8();
        }
    }
    out.finish(&subject[copied..])
}

fn count_max(argument: Option<&Datum>) -> Result<usize> {
    let Some(count) = argument else { return Ok(usize::MAX) };
    to_count(integer(count)?)
        .ok_or_else(|| EvalError::logic("The number of replacements cannot be negative."))
}

/// A string that grows within the limits of its query.
struct Output<'a> {
    env: &'a Environment,
    text: String,
}

impl Output<'_> {
    fn push(&mut self, part: &str) -> Result<()> {
        self.env.check_cancelled()?;
        inline_budget::before_steps(1 + part.len() / 256)?;
        self.env.check_value_bytes(self.text.len() + part.len())?;
        self.text.push_str(part);
        Ok(())
    }

    /// Appends a template in which `$0` is the match, `$1` to `$9` are its groups, and `$$` is a dollar sign.
    fn expand(&mut self, mut template: &str, subject: &str, found: &Found) -> Result<()> {
        while let Some((before, after)) = template.split_once('$') {
            self.push(before)?;
            self.push(match after.bytes().next() {
                Some(b'$') => "$",
                Some(b'0') => &subject[found.whole.clone()],
                Some(digit @ b'1'..=b'9') => match found.groups.get(usize::from(digit - b'1')) {
                    Some(group) => &subject[group.clone().unwrap_or_default()],
                    None => {
                        return Err(EvalError::logic(format!("The pattern has no group {}.", digit - b'0')));
                    }
                },
                _ => {
                    return Err(EvalError::logic(
                        "In a replacement, `$` must precede a digit or another `$`.",
                    ));
                }
            })?;
            template = &after[1..];
        }
        self.push(template)
    }

    fn finish(mut self, rest: &str) -> Result<Datum> {
        self.push(rest)?;
        self.env.memory.charge_new(Datum::from(self.text))
    }
}
