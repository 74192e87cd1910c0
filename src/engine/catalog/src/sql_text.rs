//! The names in the SQL that the setting `sql` holds. Nothing here parses SQL: it only separates names from strings and
//! punctuation. That suffices because SQL writes these texts so that each name means one thing.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::ops::Range;

use crate::declarations::function_users::FUNCTION_TABLE_PREFIX;

/// A part of a text.
#[derive(Clone, Debug, PartialEq, Eq)]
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

/// Whether a name occurs where it can mean a column, and not a function, a type or the definition of an alias.
pub fn has_name(sql: &str, name: &str) -> bool {
    tokens(&format!("({sql})")).windows(3).any(|window| {
        let follows_cast = window[0] == Token::Other(':') || window[0].is_one_of(&["as"]);
        window[1].name() == Some(name) && !follows_cast && !matches!(window[2], Token::Other('(' | '\''))
    })
}

/// The keywords that can follow the name of a table in a query, and are no alias.
const AFTER_TABLES: &[&str] = &[
    "cross",
    "except",
    "fetch",
    "for",
    "full",
    "group",
    "having",
    "inner",
    "intersect",
    "join",
    "left",
    "limit",
    "natural",
    "offset",
    "on",
    "order",
    "right",
    "tablesample",
    "union",
    "using",
    "where",
    "window",
];

/// The columns of one table that a stored query may read. In doubt, a name counts.
#[derive(Default)]
pub struct ColumnsRead {
    names: BTreeSet<String>,
    has_all: bool,
}

impl ColumnsRead {
    /// Looks at each `SELECT` that has the table among its sources, with its subqueries. No other can name its columns.
    pub fn of(query: &str, database: &str, table: &str) -> Self {
        let tokens = tokens(&format!("({query})"));
        let mut read = Self::default();
        for position in 0..tokens.len() {
            let [Token::Quoted(parent), Token::Other('.'), name, rest @ ..] = &tokens[position..] else {
                continue;
            };
            if parent != database || name.name() != Some(table) || rest.first() == Some(&Token::Other('.')) {
                continue;
            }

            let skipped = usize::from(rest.first().is_some_and(|token| token.is_one_of(&["as"])));
            let alias =
                rest.get(skipped).filter(|token| !token.is_one_of(AFTER_TABLES)).and_then(Token::name);
            let renames_columns = alias.is_some() && rest.get(skipped + 1) == Some(&Token::Other('('));
            read.has_all |= renames_columns || tokens[position - 1].is_one_of(&["table"]);

            let end = position + 3 + alias.map_or(0, |_| skipped + 1);
            let scope = select_around(&tokens, position);
            let others =
                [&tokens[scope.start..position], &[Token::Other('\'')], &tokens[end..scope.end]].concat();
            read.add(&others, alias.unwrap_or(table));
        }
        read
    }

    /// Adds what a `SELECT` in parentheses reads from the source with a name. That source itself is left out.
    fn add(&mut self, select: &[Token], source: &str) {
        // For each open parenthesis within it, whether it has a subquery.
        let mut open = Vec::new();
        for (position, window) in select.windows(3).enumerate() {
            let [before, token, after] = window else { continue };
            let qualifier = match before {
                Token::Other('.') => select[..position].last().and_then(Token::name),
                _ => None,
            };
            let is_foreign = qualifier.is_some_and(|qualifier| qualifier != source);

            match token {
                Token::Other('(') => open.push(begins_query(after)),
                Token::Other(')') => _ = open.pop(),
                Token::Other('*') if qualifier.is_some() => self.has_all |= !is_foreign,
                Token::Other('*') => {
                    let ends_item = *after == Token::Other(',') || after.is_one_of(&["from"]);
                    self.has_all |= ends_item && !open.contains(&true);
                }
                _ => {
                    let Some(name) = token.name() else { continue };
                    let is_defined = *before == Token::Other(':') || before.is_one_of(&["as"]);
                    if is_foreign || is_defined || matches!(after, Token::Other('(' | '.')) {
                        continue;
                    }
                    // The name of the source stands for its whole row.
                    self.has_all |= token.is_one_of(&["natural"]) || qualifier.is_none() && name == source;
                    self.names.insert(name.to_owned());
                }
            }
        }
    }

    /// Whether it may read a column.
    pub fn contains(&self, column: &str) -> bool {
        self.has_all || self.names.contains(column)
    }

    /// Whether it may read all columns without naming them.
    pub fn has_all(&self) -> bool {
        self.has_all
    }
}

fn begins_query(token: &Token) -> bool {
    token.is_one_of(&["select", "with"])
}

/// The innermost query around a position, with its parentheses. All tokens if there is none.
fn select_around(tokens: &[Token], position: usize) -> Range<usize> {
    let mut open = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match token {
            Token::Other('(') => open.push(at),
            Token::Other(')') => {
                let start = open.pop().unwrap_or_default();
                if (start..at).contains(&position) && begins_query(&tokens[start + 1]) {
                    return start..at + 1;
                }
            }
            _ => {}
        }
    }
    0..tokens.len()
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
    fn a_query_reads_the_columns_that_it_names_beside_their_table() {
        for (query, expected) in [
            (r#"SELECT a, count(*), 'b' AS c FROM "d".t WHERE (2 * 3 > 1) GROUP BY 1"#, "a"),
            (r#"SELECT x.a, u.b FROM "d".t x JOIN "d".u ON c"#, "ac"),
            (r#"SELECT u.* FROM "d".u, "d".t WHERE EXISTS (SELECT * FROM "d".v WHERE t.b)"#, "b"),
            (r#"SELECT *, b FROM (SELECT "a" AS "b" FROM "d"."t") AS "t""#, "a"),
            (r#"SELECT a FROM "d".u, "e".t"#, ""),
            (r#"SELECT DISTINCT ON (1) * FROM ("d".u CROSS JOIN "d".t)"#, "abc"),
            (r#"SELECT to_jsonb(x) FROM "d".t AS x"#, "abc"),
            (r#"SELECT x.* FROM "d".t AS x"#, "abc"),
            (r#"SELECT p FROM "d".t AS x (p)"#, "abc"),
            (r#"SELECT 1 FROM "d".t NATURAL JOIN "d".u"#, "abc"),
        ] {
            let read = ColumnsRead::of(query, "d", "t");
            let found: String = ["a", "b", "c"].into_iter().filter(|column| read.contains(column)).collect();
            assert_eq!(found, expected, "{query}");
        }
    }

    #[test]
    fn strings_and_columns_are_no_names() {
        let query = r#"SELECT "t".a, E'\' f(', 'g(', shop.h(1)::"d".mood FROM "d".t, "d"."U""#;
        let names: Vec<_> = qualified_names(query).into_iter().map(|it| (it.name, it.is_relation)).collect();
        assert_eq!(names, [("mood".to_owned(), false), ("t".to_owned(), true), ("U".to_owned(), false)]);
        assert_eq!(called_names(query), [(Some("shop".to_owned()), "h".to_owned())]);
    }
}
