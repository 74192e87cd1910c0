//! The names in the SQL that notes hold. Nothing here parses SQL: it only separates names from strings and punctuation.

use photondb_restore::TableName;

/// Precedes the name of a function in that of the table which stands for it.
const FUNCTION_TABLE_PREFIX: &str = "function-";

#[derive(Debug, PartialEq, Eq)]
enum Token {
    /// A keyword or a name without quotes, in lower case.
    Word(String),
    Quoted(String),
    /// Punctuation, or `'` for a whole string.
    Other(char),
}

impl Token {
    fn name(&self) -> Option<&str> {
        match self {
            Self::Word(name) | Self::Quoted(name) => Some(name),
            Self::Other(_) => None,
        }
    }

    fn is_one_of(&self, keywords: &[&str]) -> bool {
        matches!(self, Self::Word(word) if keywords.contains(&word.as_str()))
    }
}

fn tokens(sql: &str) -> Vec<Token> {
    let is_in_word = |character: &char| character.is_alphanumeric() || matches!(character, '_' | '$');
    let mut tokens = Vec::new();
    let mut rest = sql.chars().peekable();
    while let Some(first) = rest.next() {
        if matches!(first, '"' | '\'') {
            let mut content = String::new();
            while let Some(next) = rest.next() {
                // Two quotes stand for one.
                if next == first && rest.next_if_eq(&first).is_none() {
                    break;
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

/// A name in the form `"database".name`, which a stored query has for each table.
pub(crate) struct QualifiedName {
    pub name: TableName,
    /// Whether it follows `FROM` or `JOIN`, and is not called. Another may be a type, a function, or a column of an alias.
    pub is_relation: bool,
}

pub(crate) fn qualified_names(sql: &str) -> Vec<QualifiedName> {
    let tokens = tokens(sql);
    let mut names = Vec::new();
    for (position, window) in tokens.windows(4).enumerate() {
        if let [before, Token::Quoted(database), Token::Other('.'), last] = window
            && let Some(table) = last.name()
        {
            // `extract(year FROM "t".at)` and `IS DISTINCT FROM "t".a` name columns.
            let is_operand = tokens[position.saturating_sub(3)..position]
                .iter()
                .any(|token| token.is_one_of(&["distinct", "extract", "substring", "trim"]));
            let is_called = tokens.get(position + 4) == Some(&Token::Other('('));
            let is_relation = before.is_one_of(&["from", "join"]) && !is_operand && !is_called;
            names.push(QualifiedName { name: TableName::new(database, table), is_relation });
        }
    }
    names
}

/// Whether a name occurs where it can mean a column, and not a function, a type or the definition of an alias.
pub(crate) fn has_name(sql: &str, name: &str) -> bool {
    tokens(&format!("({sql})")).windows(3).any(|window| {
        let follows_cast = window[0] == Token::Other(':') || window[0].is_one_of(&["as"]);
        window[1].name() == Some(name) && !follows_cast && !matches!(window[2], Token::Other('(' | '\''))
    })
}

/// Whether a `SELECT` that reads a table directly has `*` for all columns.
pub(crate) fn selects_all_of(sql: &str, table: &TableName) -> bool {
    let tokens = tokens(sql);

    // For each open parenthesis, whether the latest `SELECT` within it or before it has `*`.
    let mut has_star = false;
    let mut outer = Vec::new();
    for (position, token) in tokens.iter().enumerate() {
        match (&tokens[..position], token) {
            (_, Token::Other('(')) => outer.push(has_star),
            (_, Token::Other(')')) => has_star = outer.pop().unwrap_or_default(),
            (_, token) if token.is_one_of(&["select"]) => has_star = false,
            ([.., before], Token::Other('*')) => {
                has_star |= before.is_one_of(&["select", "distinct", "all"])
                    || matches!(before, Token::Other(',' | '.'));
            }
            ([.., Token::Quoted(database), Token::Other('.')], token)
                if has_star && *database == table.database && token.name() == Some(&table.table) =>
            {
                return true;
            }
            _ => {}
        }
    }
    false
}

/// The tables for the functions that an expression or a query may call. One without a database is in `home`.
pub(crate) fn called_functions(sql: &str, home: &str) -> Vec<TableName> {
    let tokens = tokens(sql);
    let mut functions = Vec::new();
    for (position, pair) in tokens.windows(2).enumerate() {
        let (Some(name), Token::Other('(')) = (pair[0].name(), &pair[1]) else { continue };
        let database = match &tokens[..position] {
            [.., database, Token::Other('.')] => database.name().filter(|name| *name != "public"),
            _ => None,
        };
        functions.push(function_table(database.unwrap_or(home), name));
    }
    functions
}

/// The table that stands for the functions of a name. It has `-` and two digits for each byte that a table cannot have.
pub(crate) fn function_table(database: &str, function: &str) -> TableName {
    let mut table = FUNCTION_TABLE_PREFIX.to_owned();
    for byte in function.bytes() {
        if byte.is_ascii_alphanumeric() || byte == b'_' {
            table.push(byte.into());
        } else {
            table.push_str(&format!("-{byte:02x}"));
        }
    }
    TableName::new(database, &table)
}
