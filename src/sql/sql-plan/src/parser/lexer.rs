//! Cuts text into tokens. `sqlparser` does most of that, but ends operators and strings in other places than PostgreSQL.

use photondb_sql_value::budget::checkpoint;
use photondb_sql_value::{Error, Reason, Result, SqlState};
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::tokenizer::{Location, Span, Token, TokenWithSpan, Tokenizer};

use super::script::{Source, token_length};
use super::strings;

const STANDARD_OPERATOR_BYTES: &[u8] = b"+-*/<>=";
/// Only an operator with one of these can end with a sign.
const OTHER_OPERATOR_BYTES: &[u8] = b"~!@#%^&|?";

struct Lexer<'a> {
    /// The text that has no tokens yet.
    rest: Source<'a>,
    tokens: Vec<TokenWithSpan>,
}

/// Returns the tokens without blanks and comments. Their columns count characters from the start of the client's text.
pub(super) fn scan(source: Source<'_>) -> Result<Vec<TokenWithSpan>> {
    let mut lexer = Lexer { rest: source, tokens: Vec::new() };
    // So many bytes at the start of the rest can be left to `sqlparser`.
    let mut ordinary = 0;
    while ordinary < lexer.rest.text.len() {
        let text = &lexer.rest.text[ordinary..];
        if matches!(text.as_bytes(), [b'u' | b'U', b'&', b'"', ..]) {
            return Err(Error::unsupported("a name with Unicode escapes"));
        }
        let symbols = &text[..symbols_length(text.as_bytes())];
        let signs = trailing_signs(symbols);
        let length = if symbols.is_empty() { token_length(text) } else { symbols.len() };
        if text.starts_with('`') {
            lexer.delegate(ordinary)?;
            lexer.push_backticked_name()?;
        } else if symbols == "<+>" {
            lexer.delegate(ordinary)?;
            lexer.push(Token::CustomBinaryOperator(symbols.to_owned()), length);
        } else if !symbols.is_empty() && (!signs.is_empty() || starts_comment(&text.as_bytes()[length..])) {
            lexer.delegate(ordinary + length - signs.len())?;
            for sign in signs.chars() {
                lexer.push(if sign == '-' { Token::Minus } else { Token::Plus }, 1);
            }
        } else if strings::needs_decoding(&text[..length]) {
            lexer.delegate(ordinary)?;
            let value = strings::decode(&text[..length])
                .map_err(|error| error.with_position(lexer.rest.offset + 1))?;
            let literal =
                if text.starts_with('\'') { Token::SingleQuotedString } else { Token::EscapedStringLiteral };
            lexer.push(literal(value), length);
        } else {
            ordinary += length;
            continue;
        }
        ordinary = 0;
    }
    lexer.delegate(ordinary)?;
    lexer.tokens.retain(|next| !matches!(next.token, Token::Whitespace(_)));
    Ok(lexer.tokens)
}

fn starts_comment(text: &[u8]) -> bool {
    text.starts_with(b"--") || text.starts_with(b"/*")
}

/// The length of the operators with which a text begins.
fn symbols_length(text: &[u8]) -> usize {
    let is_symbol =
        |byte: u8| STANDARD_OPERATOR_BYTES.contains(&byte) || OTHER_OPERATOR_BYTES.contains(&byte);
    (0..text.len()).take_while(|start| is_symbol(text[*start]) && !starts_comment(&text[*start..])).count()
}

/// The signs that do not belong to the first operator, as in `n>-1`.
fn trailing_signs(symbols: &str) -> &str {
    if symbols.len() < 2 || symbols.bytes().any(|byte| OTHER_OPERATOR_BYTES.contains(&byte)) {
        return "";
    }
    &symbols[symbols.trim_end_matches(['+', '-']).len()..]
}

fn span(start: usize, end: usize) -> Span {
    Span::new(Location::new(1, start as u64), Location::new(1, end as u64))
}

impl<'a> Lexer<'a> {
    fn take(&mut self, length: usize) -> Source<'a> {
        let (text, rest) = self.rest.text.split_at(length);
        let offset = self.rest.offset;
        self.rest = Source { text: rest, offset: offset + text.chars().count() };
        Source { text, offset }
    }

    /// Makes one token of the next bytes.
    fn push(&mut self, token: Token, length: usize) {
        checkpoint();
        let start = self.take(length).offset;
        self.tokens.push(TokenWithSpan::new(token, span(start + 1, self.rest.offset + 1)));
    }

    /// Reads a name in MySQL's backticks as one in double quotes, which is how views and defaults store it.
    fn push_backticked_name(&mut self) -> Result<()> {
        let text = self.rest.text;
        let mut length = 0;
        // A doubled backtick looks like the end of one name and the start of the next.
        while let Some(inner) = text[length..].strip_prefix('`') {
            let unterminated = || {
                Error::new(SqlState::SYNTAX_ERROR, "syntax error: unterminated name in backticks")
                    .because(Reason::Unterminated)
                    .with_position(self.rest.offset + 1)
            };
            length += inner.find('`').ok_or_else(unterminated)? + 2;
        }
        self.push(Token::make_word(&text[1..length - 1].replace("``", "`"), Some('"')), length);
        Ok(())
    }

    /// Has `sqlparser` make the tokens of the next bytes.
    fn delegate(&mut self, length: usize) -> Result<()> {
        let source = self.take(length);
        let mut line_starts = vec![source.offset];
        let line_ends = source.text.chars().enumerate().filter(|(_, character)| *character == '\n');
        line_starts.extend(line_ends.map(|(index, _)| source.offset + index + 1));
        let position = |location: Location| {
            line_starts.get((location.line as usize).wrapping_sub(1)).unwrap_or(&0) + location.column as usize
        };
        let locate = |next: TokenWithSpan| {
            checkpoint();
            TokenWithSpan::new(next.token, span(position(next.span.start), position(next.span.end)))
        };
        let mut tokenizer = Tokenizer::new(&PostgreSqlDialect {}, source.text);
        tokenizer.tokenize_with_location_into_buf_with_mapper(&mut self.tokens, locate).map_err(|error| {
            // The errors of `sqlparser` have only a text.
            let starts = ["Unterminated", "Unexpected EOF", "Expected close delimiter"];
            let is_unterminated = starts.iter().any(|start| error.message.starts_with(start));
            Error::new(SqlState::SYNTAX_ERROR, format!("syntax error: {}", error.message))
                .because(if is_unterminated { Reason::Unterminated } else { Reason::Other })
                .with_position(position(error.location))
        })
    }
}
