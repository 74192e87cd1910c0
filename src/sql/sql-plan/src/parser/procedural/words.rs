//! Reads a body word by word. The SQL in it stays text.

use photondb_sql_value::budget::checkpoint;
use photondb_sql_value::{Error, Result, SqlState};

use crate::parser::script::token_length;

/// The text that has not been read. It begins with a token.
#[derive(Clone, Copy)]
pub(super) struct Words<'a>(&'a str);

impl<'a> Words<'a> {
    pub fn new(mut text: &'a str) -> Self {
        loop {
            text = text.trim_start();
            if !text.starts_with("--") && !text.starts_with("/*") {
                return Self(text);
            }
            text = &text[token_length(text).min(text.len())..];
        }
    }

    pub fn rest(self) -> &'a str {
        self.0
    }

    pub fn is_empty(self) -> bool {
        self.0.is_empty()
    }

    /// The next token, or an empty text at the end.
    pub fn peek(self) -> &'a str {
        let pair = [":=", "..", "<<", ">>"].into_iter().find(|pair| self.0.starts_with(pair));
        let mut length = pair.map_or_else(|| token_length(self.0).min(self.0.len()), str::len);
        // Two quotes stand for one within a name.
        while self.0.starts_with('"') && self.0[length..].starts_with('"') {
            length += token_length(&self.0[length..]);
        }
        &self.0[..length]
    }

    pub fn advance(&mut self) -> &'a str {
        checkpoint();
        let token = self.peek();
        *self = Self::new(&self.0[token.len()..]);
        token
    }

    pub fn error(self) -> Error {
        let message = match self.peek() {
            "" => "syntax error at end of input".to_owned(),
            token => format!("syntax error at or near \"{token:.100}\""),
        };
        Error::new(SqlState::SYNTAX_ERROR, message)
    }

    /// Reads tokens that are separated by blanks, if all follow.
    pub fn take(&mut self, tokens: &str) -> bool {
        let mut after = *self;
        tokens
            .split(' ')
            .all(|token| after.advance().eq_ignore_ascii_case(token))
            .then(|| *self = after)
            .is_some()
    }

    pub fn one_of(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        choices.iter().copied().find(|choice| self.take(choice))
    }

    pub fn expect(&mut self, tokens: &str) -> Result<()> {
        if self.take(tokens) { Ok(()) } else { Err(self.error()) }
    }

    /// Reads a name such as `$1`.
    pub fn parameter(&mut self) -> Option<String> {
        let digits = self.0.strip_prefix('$')?.bytes().take_while(u8::is_ascii_digit).count();
        let (name, rest) = self.0.split_at(1 + digits);
        (digits > 0).then(|| *self = Self::new(rest)).map(|()| name.to_owned())
    }

    pub fn name(&mut self) -> Result<String> {
        let parts = photondb_sql_functions::name_parts(self.peek());
        let name = parts.and_then(|(mut parts, _)| parts.pop()).ok_or_else(|| self.error())?;
        self.advance();
        Ok(name)
    }

    /// Reads up to a semicolon, or to one of these tokens outside of brackets and `CASE`.
    pub fn until(&mut self, ends: &[&'static str]) -> &'a str {
        let start = self.0;
        let mut length = 0;
        let mut depth = 0_usize;
        while !self.is_empty() && self.peek() != ";" && (depth > 0 || { *self }.one_of(ends).is_none()) {
            length = start.len() - self.0.len() + self.peek().len();
            let token = self.advance();
            if matches!(token, "(" | "[") || token.eq_ignore_ascii_case("case") {
                depth += 1;
            } else if matches!(token, ")" | "]") || token.eq_ignore_ascii_case("end") {
                depth = depth.saturating_sub(1);
            }
        }
        &start[..length]
    }
}
