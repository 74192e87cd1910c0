//! Carries expressions through the two places where `sqlparser` accepts only a name: the targets of `ON CONFLICT`, and
//! `SET array[position]`. Their text becomes a name in quotes that no statement can contain.

use photondb_sql_value::Result;
use sqlparser::ast;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::parse_expression;
use super::script::Source;
use super::tokens::keyword;

pub(super) const QUOTE: char = '`';
/// Finding the text of each takes a pass over the statement.
const EMBEDDED_MAX: usize = 100;

pub(crate) fn is_expression(name: &ast::Ident) -> bool {
    name.quote_style == Some(QUOTE)
}

/// The expression that a name in one of these places stands for.
pub(crate) fn expression(name: &ast::Ident) -> Result<ast::Expr> {
    if is_expression(name) { parse_expression(&name.value) } else { Ok(ast::Expr::Identifier(name.clone())) }
}

pub(super) fn embed(source: Source<'_>, tokens: &mut Vec<TokenWithSpan>) {
    let after = |tokens: &[TokenWithSpan], words: [Keyword; 2]| {
        tokens.windows(2).position(|pair| pair.iter().map(keyword).eq(words)).map(|position| position + 2)
    };
    if let Some(start) = after(tokens, [Keyword::ON, Keyword::CONFLICT])
        && tokens.get(start).is_some_and(|next| next.token == Token::LParen)
    {
        embed_list(source, tokens, start + 1, |item| Some(item.len()));
    }
    let mut keywords =
        tokens.iter().map(keyword).enumerate().skip_while(|(_, word)| *word != Keyword::UPDATE);
    if let Some((start, _)) = keywords.find(|(_, word)| *word == Keyword::SET) {
        embed_list(source, tokens, start + 1, |item| {
            item.get(1).filter(|second| second.token == Token::LBracket)?;
            item.iter().position(|next| next.token == Token::Eq)
        });
    }
}

/// Replaces the first tokens of the items of a list, as many as `length` says.
fn embed_list(
    source: Source<'_>,
    tokens: &mut Vec<TokenWithSpan>,
    mut start: usize,
    length: impl Fn(&[TokenWithSpan]) -> Option<usize>,
) {
    let mut embedded = 0;
    while embedded < EMBEDDED_MAX {
        let mut end = start + item_length(&tokens[start..]);
        if let Some(count @ 2..) = length(&tokens[start..end]) {
            let text = source.part(&tokens[start], &tokens[start + count - 1]).text;
            tokens[start].token = Token::make_word(text, Some(QUOTE));
            tokens.drain(start + 1..start + count);
            end -= count - 1;
            embedded += 1;
        }
        if tokens.get(end).is_none_or(|next| next.token != Token::Comma) {
            return;
        }
        start = end + 1;
    }
}

fn item_length(tokens: &[TokenWithSpan]) -> usize {
    let mut depth = 0;
    let is_inside = |next: &&TokenWithSpan| {
        depth += i32::from(matches!(next.token, Token::LParen | Token::LBracket));
        depth -= i32::from(matches!(next.token, Token::RParen | Token::RBracket));
        depth > 0 || depth == 0 && next.token != Token::Comma && keyword(next) != Keyword::RETURNING
    };
    tokens.iter().take_while(is_inside).count()
}
