//! Splits a text into statements, and limits its size before any token takes memory.

use std::borrow::Cow;

use photondb_sql_value::budget::checkpoint;
use photondb_sql_value::{Error, Result, SqlState};
use sqlparser::tokenizer::TokenWithSpan;

/// Words, literals, symbols and blanks in one text. Each takes up to 250 bytes while it is parsed.
const TOKENS_MAX: usize = 2_000_000;

/// A part of the text that a client has sent.
#[derive(Clone, Copy)]
pub(super) struct Source<'a> {
    pub text: &'a str,
    /// The number of characters before it.
    pub offset: usize,
}

impl<'a> Source<'a> {
    /// The part that some of its tokens cover.
    pub fn part(self, first: &TokenWithSpan, last: &TokenWithSpan) -> Source<'a> {
        let byte = |column: u64| {
            let index = (column as usize).saturating_sub(self.offset + 1);
            self.text.char_indices().nth(index).map_or(self.text.len(), |(byte, _)| byte)
        };
        let text =
            self.text.get(byte(first.span.start.column)..byte(last.span.end.column)).unwrap_or_default();
        Source { text, offset: (first.span.start.column as usize).saturating_sub(1) }
    }

    /// The error for an unexpected token, or for the end of the text.
    pub fn syntax_error(self, token: Option<&TokenWithSpan>) -> Error {
        let Some(token) = token else {
            return Error::new(SqlState::SYNTAX_ERROR, "syntax error at end of input")
                .with_position(self.offset + self.text.chars().count() + 1);
        };
        let part = self.part(token, token);
        Error::new(SqlState::SYNTAX_ERROR, format!("syntax error at or near \"{:.100}\"", part.text))
            .with_position(part.offset + 1)
    }
}

/// Splits at the semicolons that are outside of literals, quoted names and comments, except for one before a closing
/// parenthesis, as in `EXECUTE AS USER u (SELECT 1;)`.
pub(super) fn split(text: &str) -> Result<Vec<Source<'_>>> {
    let mut sources = Vec::new();
    let mut start = if text.starts_with('\u{feff}') { '\u{feff}'.len_utf8() } else { 0 };
    let mut offset = usize::from(start > 0);
    let mut position = start;
    for _ in 0..TOKENS_MAX {
        if position >= text.len() {
            sources.push(Source { text: &text[start..], offset });
            return Ok(sources);
        }
        if text.as_bytes()[position] == b';' && !text[position + 1..].trim_start().starts_with(')') {
            sources.push(Source { text: &text[start..position], offset });
            offset += text[start..=position].chars().count();
            start = position + 1;
            checkpoint();
        }
        position += token_length(&text[position..]);
    }
    Err(Error::new(SqlState::PROGRAM_LIMIT_EXCEEDED, format!("the text has more than {TOKENS_MAX} tokens"))
        .with_hint("Send it in parts, or load the rows with COPY."))
}

/// The text with double quotes around the names that it has in backticks, for tokenizers that do not know those.
pub fn with_double_quotes(mut text: &str) -> Cow<'_, str> {
    if !text.contains('`') {
        return Cow::Borrowed(text);
    }
    let mut respelled = String::with_capacity(text.len());
    while !text.is_empty() {
        let (token, rest) = text.split_at(token_length(text));
        match token.starts_with('`') {
            true => respelled.push_str(&token.replace('"', "\"\"").replace('`', "\"")),
            false => respelled.push_str(token),
        }
        text = rest;
    }
    Cow::Owned(respelled)
}

/// The length of the first token in bytes. One that is not closed takes the whole text.
pub(super) fn token_length(text: &str) -> usize {
    let is_letter = |byte: &u8| byte.is_ascii_alphabetic() || *byte == b'_' || !byte.is_ascii();
    let is_word_part = |byte: &u8| is_letter(byte) || byte.is_ascii_digit();
    let until =
        |end: &str, from: usize| text[from..].find(end).map_or(text.len(), |found| from + found + end.len());
    let bytes = text.as_bytes();
    match bytes {
        [b'"' | b'`', ..] => until(&text[..1], 1),
        [b'\'', ..] | [b'e' | b'E', b'\'', ..] => super::strings::length(bytes),
        [b'-', b'-', ..] => text.find(['\n', '\r']).unwrap_or(text.len()),
        [b'/', b'*', ..] => comment_length(bytes),
        [b'$', next, ..] if !next.is_ascii_digit() => {
            let end = 1 + bytes[1..].iter().take_while(|byte| is_word_part(byte)).count();
            if bytes.get(end) == Some(&b'$') { until(&text[..=end], end + 1) } else { end }
        }
        [first, ..] if is_letter(first) => {
            bytes.iter().take_while(|byte| is_word_part(byte) || **byte == b'$').count()
        }
        _ => bytes.iter().take_while(|byte| byte.is_ascii_digit()).count().max(1),
    }
}

fn comment_length(bytes: &[u8]) -> usize {
    let mut length = 2;
    let mut depth = 1_usize;
    while depth > 0 && length < bytes.len() {
        match bytes[length..] {
            [b'/', b'*', ..] => depth += 1,
            [b'*', b'/', ..] => depth -= 1,
            _ => {
                length += 1;
                continue;
            }
        }
        length += 2;
    }
    length
}
