//! Reads the tokens of a command one by one.

use photondb_sql_value::{Error, Result};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::script::Source;
use super::{DATA_WORDS, Statement, data_syntax};
use crate::names::{TableName, identifier};

/// The tokens that have not been read. Methods that return `bool` or `Option` only advance if they find something.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a> {
    pub source: Source<'a>,
    pub rest: &'a [TokenWithSpan],
}

impl<'a> Cursor<'a> {
    pub fn new(source: Source<'a>, tokens: &'a [TokenWithSpan]) -> Self {
        Self { source, rest: tokens }
    }

    pub fn error(&self) -> Error {
        self.source.syntax_error(self.rest.first())
    }

    pub fn peek(&self) -> &'a Token {
        self.rest.first().map_or(&Token::EOF, |next| &next.token)
    }

    pub fn symbol(&mut self, token: &Token) -> bool {
        self.peek() == token && self.rest.split_off_first().is_some()
    }

    /// Reads keywords that are separated by blanks.
    pub fn words(&mut self, words: &str) -> bool {
        let mut rest = self.rest;
        let is_present = words.split(' ').all(|expected| {
            let next = rest.split_off_first().map(|next| &next.token);
            matches!(next, Some(Token::Word(word)) if word.quote_style.is_none() && word.value.eq_ignore_ascii_case(expected))
        });
        if is_present {
            self.rest = rest;
        }
        is_present
    }

    pub fn one_of(&mut self, choices: &[&'static str]) -> Option<&'static str> {
        choices.iter().copied().find(|choice| self.words(choice))
    }

    pub fn expect(&mut self, words: &str) -> Result<()> {
        if self.words(words) { Ok(()) } else { Err(self.error()) }
    }

    pub fn expect_end(&self) -> Result<()> {
        if self.rest.is_empty() { Ok(()) } else { Err(self.error()) }
    }

    pub fn name(&mut self) -> Result<String> {
        let [TokenWithSpan { token: Token::Word(word), span }, rest @ ..] = self.rest else {
            return Err(self.error());
        };
        self.rest = rest;
        Ok(identifier(&word.to_ident(*span)))
    }

    /// Reads a name, or `ALL` as `None`.
    pub fn name_or_all(&mut self) -> Result<Option<String>> {
        if self.words("all") { Ok(None) } else { self.name().map(Some) }
    }

    /// Reads names with dots between them.
    pub fn name_parts(&mut self) -> Result<Vec<String>> {
        let mut parts = vec![self.name()?];
        while self.symbol(&Token::Period) {
            parts.push(self.name()?);
        }
        Ok(parts)
    }

    pub fn table_name(&mut self) -> Result<TableName> {
        TableName::from_parts(self.name_parts()?)
    }

    /// Reads a name, a string, a number or `*` as text.
    pub fn value(&mut self) -> Result<String> {
        let is_negative = !self.symbol(&Token::Plus) && self.symbol(&Token::Minus);
        let value = match self.peek() {
            Token::Number(digits, _) if is_negative => format!("-{digits}"),
            _ if is_negative => return Err(self.error()),
            Token::Number(text, _) | Token::SingleQuotedString(text) | Token::EscapedStringLiteral(text) => {
                text.clone()
            }
            Token::DollarQuotedString(text) => text.value.clone(),
            Token::Mul => "*".to_owned(),
            _ => return self.name(),
        };
        self.rest.split_off_first();
        Ok(value)
    }

    /// Reads a string in any kind of quotes.
    pub fn string(&mut self) -> Result<String> {
        match self.peek() {
            Token::SingleQuotedString(_) | Token::EscapedStringLiteral(_) | Token::DollarQuotedString(_) => {
                self.value()
            }
            _ => Err(self.error()),
        }
    }

    /// Reads at least one item, with commas between them.
    pub fn list<T>(&mut self, mut item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        let mut items = vec![item(self)?];
        while self.symbol(&Token::Comma) {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Reads a list in parentheses, if there is one.
    pub fn optional_list<T>(&mut self, item: impl FnMut(&mut Self) -> Result<T>) -> Result<Vec<T>> {
        if !self.symbol(&Token::LParen) {
            return Ok(Vec::new());
        }
        let items = self.list(item)?;
        if self.symbol(&Token::RParen) { Ok(items) } else { Err(self.error()) }
    }

    /// Reads a pair of parentheses, and returns what is between them.
    pub fn parenthesized(&mut self) -> Option<Self> {
        let mut depth = 0;
        let end = self.rest.iter().position(|next| {
            depth += i32::from(next.token == Token::LParen) - i32::from(next.token == Token::RParen);
            depth <= 0
        })?;
        let inside = Self::new(self.source, self.rest.get(1..end)?);
        self.rest = &self.rest[end + 1..];
        Some(inside)
    }

    pub fn is_at_data_statement(mut self) -> bool {
        while self.symbol(&Token::LParen) {}
        self.one_of(&DATA_WORDS).is_some()
    }

    /// Reads all remaining tokens as a query or a write.
    pub fn data_statement(&mut self) -> Result<Box<Statement>> {
        let ends = self.rest.first().zip(self.rest.last()).filter(|_| self.is_at_data_statement());
        let (first, last) = ends.ok_or_else(|| self.error())?;
        let source = self.source.part(first, last);
        let syntax = data_syntax(source, std::mem::take(&mut self.rest).to_vec())?;
        Ok(Box::new(Statement { text: source.text.to_owned(), offset: source.offset, syntax }))
    }
}
