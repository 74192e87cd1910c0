//! Queries whose words become lexemes as those of texts do.

use super::query::{Builder, SYMBOLS};
use super::scanner::{Scanner, is_space};
use super::{Configuration, Error, Node, Operand, Operator, TsQuery};

impl Configuration {
    /// `to_tsquery`: the syntax of `tsquery`. An operand with several words is a phrase.
    pub fn query(self, text: &str) -> Result<TsQuery, Error> {
        TsQuery::parse_with(text, |operand| self.joined(&operand.text, &operand, Operator::followed_by))
    }

    /// `plainto_tsquery`: all words of a text.
    pub fn plain_query(self, text: &str) -> Result<TsQuery, Error> {
        self.joined(text, &Operand::default(), |_| Ok(Operator::And))
    }

    /// `phraseto_tsquery`: the words of a text in their order.
    pub fn phrase_query(self, text: &str) -> Result<TsQuery, Error> {
        self.joined(text, &Operand::default(), Operator::followed_by)
    }

    /// `websearch_to_tsquery`: words, phrases in quotation marks, `or` and `-`. There are no syntax errors.
    pub fn web_query(self, text: &str) -> Result<TsQuery, Error> {
        let is_ignored = |character: char| is_space(character) || SYMBOLS.contains(&character);
        let mut scanner = Scanner { rest: text };
        let mut builder = Builder::default();
        loop {
            scanner.rest = scanner.rest.trim_start_matches(is_ignored);
            if scanner.eat('-') {
                builder.negate()?;
                continue;
            }

            let (words, rest) = match scanner.rest.strip_prefix('"') {
                Some(quoted) => quoted.split_once('"').unwrap_or((quoted, "")),
                None => {
                    let mut later = scanner.rest.char_indices().skip(1);
                    let end = later.find(|(_, next)| is_ignored(*next) || matches!(next, '"' | ':'));
                    scanner.rest.split_at(end.map_or(scanner.rest.len(), |(end, _)| end))
                }
            };
            builder.operand(self.phrase_query(words)?)?;

            scanner.rest = rest.trim_start_matches(is_ignored);
            if scanner.rest.is_empty() {
                return builder.finish();
            }
            let after_or = after_or(scanner.rest);
            builder.operator(if after_or.is_some() { Operator::Or } else { Operator::And })?;
            scanner.rest = after_or.unwrap_or(scanner.rest);
        }
    }

    /// The lexemes of a text with the marks of an operand. `operator` gets the distance between two of them.
    fn joined(
        self,
        text: &str,
        marks: &Operand,
        operator: fn(i64) -> Result<Operator, Error>,
    ) -> Result<TsQuery, Error> {
        let mut query = TsQuery::default();
        let mut previous = None;
        for (position, lexeme) in (0..).zip(self.lexemes(text)) {
            let Some(text) = lexeme else { continue };
            let operand = Operand { text, is_prefix: marks.is_prefix, weights: marks.weights };
            let distance = previous.replace(position).map_or(0, |previous| position - previous);
            query = query.join(operator(distance)?, TsQuery::new(vec![Node::Operand(operand)])?)?;
        }
        Ok(query)
    }
}

/// What follows the operator `or` at the start of a text. At the end of a search, it is only a word.
fn after_or(text: &str) -> Option<&str> {
    let (word, rest) = text.split_at_checked(2)?;
    let after_next = rest.strip_prefix(|next: char| !next.is_alphanumeric() && !matches!(next, '-' | '_'))?;
    (word.eq_ignore_ascii_case("or") && !after_next.trim_start_matches(is_space).is_empty()).then_some(rest)
}
