//! Distinguishes SQL from ReQL, and finds the ends of its statements.

/// The first words of statements that have further words.
const VERBS: &str = "alter call close comment copy create deallocate declare delete discard do drop execute \
    explain fetch grant insert listen lock merge move notify prepare refresh reindex release reset revoke \
    savepoint select set show start table truncate update values with \
    backup desc describe export flush kill restore storage subscribe use";
/// The words that are statements on their own.
const LONE_VERBS: &str = "abort analyze begin commit end rollback vacuum";

pub fn is_in_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_' || character == '$'
}

/// Whether a text is SQL. A variable of ReQL may be called `table`, but is then followed by a dot or a parenthesis.
pub fn is_sql(mut text: &str) -> bool {
    loop {
        text = text.trim_start_matches(|first: char| first.is_whitespace() || first == '(');
        let Some((_, rest)) = text.strip_prefix("/*").and_then(|rest| rest.split_once("*/")) else { break };
        text = rest;
    }
    let rest = text.trim_start_matches(is_in_word);
    let word = &text[..text.len() - rest.len()];
    let is_among = |verbs: &str| verbs.split(' ').any(|verb| verb.eq_ignore_ascii_case(word));
    // No variable is written like this.
    if text.starts_with("--") || is_among("select with") || is_among(VERBS) && word == word.to_uppercase() {
        return !rest.starts_with('.');
    }
    match rest.trim_start().chars().next() {
        Some('.' | '=') => false,
        None | Some(';') => is_among(LONE_VERBS),
        Some(_) => rest.starts_with(char::is_whitespace) && (is_among(VERBS) || is_among(LONE_VERBS)),
    }
}

pub fn count_statements(text: &str) -> usize {
    SqlScanner::after(text).statements
}

/// The words and signs outside of quotes, comments and parentheses, in lower case.
pub fn outer_words(text: &str) -> Vec<String> {
    let mut scanner = SqlScanner { tokens: Some(Vec::new()), ..SqlScanner::default() };
    text.lines().for_each(|line| scanner.scan(line));
    let mut words = scanner.tokens.unwrap_or_default();
    let mut depth = 0;
    words.retain(|word| {
        depth += i32::from(word == "(") - i32::from(word == ")");
        depth <= 0
    });
    words
}

/// Follows the quotes, comments and semicolons of SQL.
#[derive(Default)]
pub struct SqlScanner {
    /// The text that ends the open string or name.
    closing_quote: Option<String>,
    /// Whether backslashes escape in that string.
    has_escapes: bool,
    comment_depth: usize,
    /// Whether there is code after the last semicolon.
    has_code: bool,
    /// The number of statements that have begun.
    pub statements: usize,
    /// Receives the words and signs, if they are wanted.
    tokens: Option<Vec<String>>,
}

impl SqlScanner {
    /// The state at the end of a text.
    pub fn after(text: &str) -> Self {
        let mut scanner = Self::default();
        text.lines().for_each(|line| scanner.scan(line));
        scanner
    }

    /// Whether the last statement lacks its semicolon.
    pub fn is_open(&self) -> bool {
        self.has_code || self.comment_depth > 0
    }

    pub fn is_in_quotes(&self) -> bool {
        self.closing_quote.is_some()
    }

    /// Reads a line without its line break.
    pub fn scan(&mut self, mut rest: &str) {
        while let Some(first) = rest.chars().next() {
            let length = match &self.closing_quote {
                Some(_) if self.has_escapes && (first == '\\' || rest.starts_with("''")) => {
                    rest.ceil_char_boundary(2)
                }
                Some(quote) if rest.starts_with(quote) => {
                    self.closing_quote.take().map_or(0, |quote| quote.len())
                }
                Some(_) => first.len_utf8(),
                None if rest.starts_with("/*") => {
                    self.comment_depth += 1;
                    2
                }
                None if self.comment_depth > 0 && rest.starts_with("*/") => {
                    self.comment_depth -= 1;
                    2
                }
                None if self.comment_depth > 0 || first.is_whitespace() => first.len_utf8(),
                None if rest.starts_with("--") => rest.find('\r').unwrap_or(rest.len()),
                None => self.token(first, rest),
            };
            rest = &rest[length..];
        }
    }

    /// Reads a word, a sign or an opening quote, and returns its length.
    fn token(&mut self, first: char, text: &str) -> usize {
        self.statements += usize::from(first != ';' && !self.has_code);
        self.has_code = first != ';';
        let word = &text[..text.len() - text.trim_start_matches(is_in_word).len()];
        if let Some(tokens) = &mut self.tokens {
            tokens.push(if word.is_empty() { first.to_string() } else { word.to_lowercase() });
        }
        self.has_escapes = text.starts_with("E'") || text.starts_with("e'");
        let quote = match first {
            _ if self.has_escapes => Some("'"),
            '\'' | '"' | '`' => Some(&text[..1]),
            '$' => word[1..].find('$').map(|length| &word[..length + 2]),
            _ => None,
        };
        self.closing_quote = quote.map(str::to_owned);
        quote.map_or(word.len().max(first.len_utf8()), |quote| quote.len() + usize::from(self.has_escapes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_word_decides() {
        for text in [
            "select 1",
            "SELECT",
            "(Select(1))",
            "/* a */ table t",
            "-- a",
            "commit;",
            "INSERT",
            "values (1)",
        ] {
            assert!(is_sql(text), "{text}");
        }
        for text in
            ["r.now()", "table", "table\n.count()", "values(0)", "select.count()", "const a = 1", "-1", ""]
        {
            assert!(!is_sql(text), "{text}");
        }
    }

    #[test]
    fn only_semicolons_outside_of_quotes_and_comments_count() {
        let parts = [
            "';'",
            "'''\n;'",
            "'\\'",
            "E'\\';''\\é'",
            "\";\"",
            "`;'`",
            "$$;$$",
            "$a$ $$; $a$",
            "a$b$",
            "$1",
            "/* /* ; */ ; */",
            "-- ;'\n",
        ];
        for (first, second) in parts.iter().flat_map(|first| parts.map(|second| (first, second))) {
            let text = format!("select {first} {second}");
            for (end, _) in text.char_indices().skip(1) {
                assert!(SqlScanner::after(&text[..end]).is_open(), "{}", &text[..end]);
            }
            let both = SqlScanner::after(&format!("{text};; {text}; -- done"));
            assert_eq!((both.statements, both.is_open()), (2, false), "{text}");
        }
    }
}
