//! The names in the SQL that the setting `sql` holds. Nothing here parses SQL: it only separates names from strings and
//! punctuation. That suffices because SQL writes these texts so that each name means one thing.

use std::fmt::Write;

use crate::declarations::function_users::FUNCTION_TABLE_PREFIX;

/// A part of a text.
#[derive(Debug, PartialEq, Eq)]
pub enum Token {
    /// A keyword or a name without quotes, in lower case.
    Word(String),
    /// A name in quotes.
    Quoted(String),
    /// Punctuation, or `'` for a whole string.
    Other(char),
}

impl Token {
    /// Its text, if it can be a name.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Word(name) | Self::Quoted(name) => Some(name),
            Self::Other(_) => None,
        }
    }

    /// Whether it is one of some keywords.
    pub fn is_one_of(&self, keywords: &[&str]) -> bool {
        matches!(self, Self::Word(word) if keywords.contains(&word.as_str()))
    }
}

/// Splits a text.
pub fn tokens(sql: &str) -> Vec<Token> {
    let is_in_word = |character: &char| character.is_alphanumeric() || matches!(character, '_' | '$');
    let mut tokens: Vec<Token> = Vec::new();
    let mut rest = sql.chars().peekable();
    while let Some(first) = rest.next() {
        if matches!(first, '"' | '\'') {
            let has_escapes = first == '\'' && tokens.last().is_some_and(|last| last.is_one_of(&["e"]));
            let mut content = String::new();
            while let Some(next) = rest.next() {
                // Two quotes stand for one.
                if next == first && rest.next_if_eq(&first).is_none() {
                    break;
                }
                if next == '\\' && has_escapes {
                    rest.next();
                }
                content.push(next);
            }
            tokens.push(if first == '"' { Token::Quoted(content) } else { Token::Other(first) });
        } else if is_in_word(&first) {
            let mut word = String::from(first);
            word.extend(std::iter::from_fn(|| rest.next_if(is_in_word)));
            tokens.push(Token::Word(word.to_ascii_lowercase()));
        } else if !first.is_whitespace() {
            tokens.push(Token::Other(first));
        }
    }
    tokens
}

/// A name in the form `"database".name`, which a stored query has for each table and enum type.
pub struct QualifiedName {
    /// Its first part.
    pub database: String,
    /// Its second part.
    pub name: String,
    /// Whether it follows `FROM` or `JOIN`. Another may be a further table, a type, or a column of an alias.
    pub is_relation: bool,
}

/// The qualified names in a stored query, without calls and without what surely is a column.
pub fn qualified_names(sql: &str) -> Vec<QualifiedName> {
    let tokens = tokens(sql);
    let is_source = |name: &str| {
        tokens.windows(2).any(|pair| {
            (pair[0] == Token::Other('.') || pair[0].is_one_of(&["as"])) && pair[1].name() == Some(name)
        })
    };
    let mut names = Vec::new();
    for (position, window) in tokens.windows(4).enumerate() {
        if let [before, Token::Quoted(database), Token::Other('.'), last] = window
            && let Some(name) = last.name()
            && tokens.get(position + 4) != Some(&Token::Other('('))
        {
            // `extract(year FROM "t".at)` and `IS DISTINCT FROM "t".a` name columns.
            let is_operand = tokens[position.saturating_sub(3)..position]
                .iter()
                .any(|token| token.is_one_of(&["distinct", "extract", "substring", "trim"]));
            let is_relation = before.is_one_of(&["from", "join"]) && !is_operand;
            if is_relation || *before == Token::Other(':') || !is_source(database) {
                names.push(QualifiedName { database: database.clone(), name: name.to_owned(), is_relation });
            }
        }
    }
    names
}

/// The names that an expression or a query calls, each after its schema if it has one.
pub fn called_names(sql: &str) -> Vec<(Option<String>, String)> {
    let tokens = tokens(sql);
    let mut names = Vec::new();
    for (position, pair) in tokens.windows(2).enumerate() {
        let (Some(name), Token::Other('(')) = (pair[0].name(), &pair[1]) else { continue };
        let schema = match &tokens[..position] {
            [.., database, Token::Other('.'), schema, Token::Other('.')] => {
                database.name().zip(schema.name()).map(|(database, schema)| format!("{database}.{schema}"))
            }
            [.., schema, Token::Other('.')] => schema.name().map(str::to_owned),
            _ => None,
        };
        names.push((schema, name.to_owned()));
    }
    names
}

/// The name of the table for the functions of a name. It has `-` and two digits for each byte that a table's name cannot have.
pub fn function_table(name: &str) -> String {
    let mut table = FUNCTION_TABLE_PREFIX.to_owned();
    for byte in name.bytes() {
        match byte {
            _ if byte.is_ascii_alphanumeric() || byte == b'_' => table.push(byte.into()),
            _ => _ = write!(table, "-{byte:02x}"),
        }
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_and_columns_are_no_names() {
        let query = r#"SELECT "t".a, E'\' f(', 'g(', shop.h(1)::"d".mood FROM "d".t, "d"."U""#;
        let names: Vec<_> = qualified_names(query).into_iter().map(|it| (it.name, it.is_relation)).collect();
        assert_eq!(names, [("mood".to_owned(), false), ("t".to_owned(), true), ("U".to_owned(), false)]);
        assert_eq!(called_names(query), [(Some("shop".to_owned()), "h".to_owned())]);
    }
}
