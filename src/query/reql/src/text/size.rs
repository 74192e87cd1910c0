//! Counting the nodes of a query's tree from its tokens: see [`crate::tree_size`].

use crate::text::parser::NESTING_DEPTH_MAX;
use crate::text::token::{Token, Tokens};
use crate::tree_size::NodeCounter;

/// A variable is a term with a number.
const VARIABLE_NODES: usize = 2;

/// Estimates the nodes for a text, up to its first invalid token.
pub(super) fn measure(text: &str) -> usize {
    let mut tokens = Tokens::new(text);
    let mut next = || tokens.next().map_or(Token::End, |(token, _)| token);
    let mut counter = NodeCounter::default();
    let (mut before, mut token) = (Token::End, next());
    while token != Token::End && counter.depth() <= NESTING_DEPTH_MAX {
        let after = next();
        match (&before, &token, &after) {
            (_, Token::Name(_) | Token::String(_) | Token::Number(_), Token::Mark(':')) => {}
            (_, Token::Name("true" | "false" | "null") | Token::String(_) | Token::Number(_), _) => {
                counter.literal();
            }
            // Calls are counted at their parenthesis.
            (_, Token::Name("r"), _) | (Token::Mark('.'), Token::Name(_), Token::Mark('(')) => {}
            (Token::Mark('.'), Token::Name(_), _) => counter.term(1),
            (_, Token::Name("new" | "Date" | "return" | "function"), _) => {}
            (_, Token::Name(_), _) => counter.term(VARIABLE_NODES),
            (Token::Name("r" | "expr" | "Date" | "UTC" | "return"), Token::Mark('(' | '['), _) => {
                counter.open(false);
            }
            (Token::Name(_) | Token::Mark(')' | ']'), Token::Mark('(' | '['), _) => counter.open(true),
            (_, Token::Mark('(' | '[' | '{'), _) => counter.open(false),
            (_, Token::Mark(')' | ']' | '}'), _) => counter.close(),
            _ => {}
        }
        before = std::mem::replace(&mut token, after);
    }
    counter.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::TextQuery;

    #[test]
    fn the_nodes_of_a_text_are_counted() {
        for text in [
            "r.add(1, -2, [3, {a: []}], r.expr(('x')))",
            "r.table('t').insert([{a: 1, at: r.now()}, {'a': [new Date(0)], b: r.monday}])",
            "r.table('t').map(row => [row('a')['b'], null])",
        ] {
            assert_eq!(measure(text), TextQuery::parse(text).expect(text).ast.len(), "{text}");
        }
    }
}
