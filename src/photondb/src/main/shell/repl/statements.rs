//! Groups lines into statements: commands, and queries that may have several lines.

use super::command::{Command, continues_query};
use crate::shell::sql::syntax::SqlScanner;

/// Collects lines until it is known where their statement ends.
#[derive(Default)]
pub struct Statements {
    text: String,
    scanner: Scanner,
    /// Replaces `scanner` if the statement is SQL.
    sql: Option<SqlScanner>,
    /// Whether the statement is a command that takes no query.
    is_command: bool,
}

impl Statements {
    /// Splits a whole text.
    pub fn split(text: &str) -> Vec<String> {
        let mut statements = Self::default();
        let mut all: Vec<String> = text.lines().filter_map(|line| statements.push(line)).collect();
        all.extend(statements.take());
        all
    }

    /// Whether the last statement of a text needs more lines.
    pub fn is_unfinished(text: &str) -> bool {
        let mut statements = Self::default();
        text.lines().for_each(|line| drop(statements.push(line)));
        statements.is_open()
    }

    /// Adds a line without its line break. Returns the previous statement if this begins a new one.
    pub fn push(&mut self, line: &str) -> Option<String> {
        let code = line.trim();
        let is_blank = code.is_empty() || code.starts_with("//") || code.starts_with("/*");
        let continues = self.is_open() || (self.may_continue() && (is_blank || continues_query(code)));
        let previous = if continues { None } else { self.take() };
        if self.text.is_empty() {
            self.is_command = !continues_query(code) && !matches!(Command::parse(code), Command::Run(..));
            self.sql = Command::parse(code).is_sql().then(SqlScanner::default);
        }
        self.text.push_str(line);
        self.text.push('\n');
        match &mut self.sql {
            Some(sql) => sql.scan(line),
            None => self.scanner.scan(line),
        }
        previous
    }

    /// Whether the statement cannot end here.
    pub fn is_open(&self) -> bool {
        !self.is_command && self.sql.as_ref().map_or(self.scanner.is_open(), SqlScanner::is_open)
    }

    /// Whether the next line may belong to the statement.
    pub fn may_continue(&self) -> bool {
        self.is_open() || (!self.is_command && !matches!(self.scanner.last, None | Some(';')))
    }

    /// Ends the statement. Returns `None` if it is empty.
    pub fn take(&mut self) -> Option<String> {
        let Self { text, sql, .. } = std::mem::take(self);
        let is_comment = sql.is_some_and(|sql| sql.statements == 0);
        Some(text.trim().to_owned()).filter(|text| !text.is_empty() && !is_comment)
    }
}

/// Follows the brackets, quotes and comments of a query. Mismatched ones count as closed, so that
/// the parser reports them.
#[derive(Default)]
struct Scanner {
    depth: usize,
    /// The quote of the open string.
    quote: Option<char>,
    is_in_comment: bool,
    /// The last character outside of comments and white space. An arrow counts as `=`.
    last: Option<char>,
}

impl Scanner {
    fn scan(&mut self, line: &str) {
        let mut characters = line.chars().peekable();
        while let Some(character) = characters.next() {
            match (self.quote, character) {
                (None, '*') if self.is_in_comment => {
                    self.is_in_comment = characters.next_if_eq(&'/').is_none()
                }
                (None, _) if self.is_in_comment || character.is_whitespace() => {}
                (None, '/') if characters.next_if_eq(&'/').is_some() => break,
                (None, '/') if characters.next_if_eq(&'*').is_some() => self.is_in_comment = true,
                (None, '>') if self.last == Some('=') => {}
                (None, _) => self.code(character),
                // A backslash at the end of a line continues the string.
                (Some(_), '\\') if characters.next().is_none() => return,
                (Some(quote), _) if character == quote => self.quote = None,
                (Some(_), _) => {}
            }
        }
        // Only template strings may contain line breaks.
        if self.quote.take_if(|quote| *quote != '`').is_some() {
            self.depth = 0;
        }
    }

    fn code(&mut self, character: char) {
        match character {
            '(' | '[' | '{' => self.depth += 1,
            ')' | ']' | '}' => self.depth = self.depth.saturating_sub(1),
            '\'' | '"' | '`' => self.quote = Some(character),
            _ => {}
        }
        self.last = Some(character);
    }

    fn is_open(&self) -> bool {
        self.depth > 0
            || self.quote.is_some()
            || self.is_in_comment
            || matches!(self.last, Some('.' | ',' | '='))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn input_ends_with_the_last_bracket() {
        for whole in [
            "",
            "r.dbList()",
            ".help",
            "r.expr('(')",
            "r.expr(\"\\\"(\")",
            "r.expr(1) // (",
            "r.expr(1 /* ( */)",
            "r.expr('unfinished",
            "r.expr(1))",
        ] {
            assert!(!Statements::is_unfinished(whole), "{whole}");
        }
        for open in [
            "r.expr(",
            "r.expr({a: [1",
            "r.expr(')'",
            "r.expr(1 /* )",
            "r.expr(`a\n)",
            "r.expr(1 // )",
            "r.now(). // then",
            "const f = x =>",
            ".tables\n.all r.expr(",
        ] {
            assert!(Statements::is_unfinished(open), "{open}");
        }
    }

    #[test]
    fn lines_that_begin_with_a_method_continue_a_query() {
        for statements in [
            &["r.table('a')\n  .filter({b: 1})\n\n  // all\n  .count()", "r.now()", "[1]"][..],
            &["r.now()", ".tables", ".use shop", ".explain r.table('a')\n.limit (1)", ".all (1)", "exit"],
            &["r.table('a').\nget(1)\n.delete", ".tabels", ".5"],
            &["select 1,\n\n';\n';", "r.now()", ".all SELECT\n.5; -- half", "commit"],
            &["r.now();", ".year()"],
            &["// first", ".tables", ".count()"],
        ] {
            assert_eq!(Statements::split(&statements.join("\n")), statements);
        }
    }
}
