//! `LIKE` and regular expressions with constant patterns.

use photondb_pattern::case::lowercase;
use photondb_sql_plan::{Expr, LetterCase};
use photondb_sql_value::{Error, Result, SqlState};

use super::functions::case_method;
use super::{Compiler, Term, quoted};
use crate::host::run_reql;

impl Compiler<'_> {
    /// Compiles `~~`, `~`, or one of their forms with `!` and `*`.
    pub(super) fn pattern_match(&mut self, operator: &str, text: &Expr, pattern: &Expr) -> Result<Term> {
        let pattern = self.text_constant(pattern)?;
        let ignores_case = operator.ends_with('*');
        let expression = match operator.contains("~~") {
            true => like_expression(&pattern)?,
            false if is_portable(&pattern, ignores_case) => pattern,
            false => return Err(self.refusal("this regular expression")),
        };
        let (expression, folding) = if ignores_case {
            (lowercase(&expression), case_method(LetterCase::Lower))
        } else {
            (expression, "")
        };
        let search = format!("{folding}.match({})", quoted(&format!("(?s){expression}")));
        run_reql(self.host, &format!("r.expr(\"\"){search}"))
            .map_err(|error| Error::new(SqlState::INVALID_REGULAR_EXPRESSION, error.message()))?;
        let test = if operator.starts_with('!') { "eq" } else { "ne" };
        self.unary(text, |text| format!("{text}{search}.{test}(null)"))
    }
}

fn like_expression(pattern: &str) -> Result<String> {
    let mut expression = String::from("^");
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        match character {
            '%' => expression.push_str(".*"),
            '_' => expression.push('.'),
            _ => {
                let dangling = || {
                    Error::new(
                        SqlState::INVALID_ESCAPE_SEQUENCE,
                        "LIKE pattern must not end with escape character",
                    )
                };
                let literal =
                    if character == '\\' { characters.next().ok_or_else(dangling)? } else { character };
                expression.extend("\\.+*?()|[]{}^$".contains(literal).then_some('\\'));
                expression.push(literal);
            }
        }
    }
    Ok(expression + "$")
}

/// Whether a regular expression means the same in PostgreSQL and in ReQL, also in lower case if case is ignored.
fn is_portable(pattern: &str, ignores_case: bool) -> bool {
    let classes = if ignores_case { "dswnrt" } else { "dswnrtDSW" };
    let mut characters = pattern.chars();
    while characters.any(|character| character == '\\') {
        if !characters
            .next()
            .is_some_and(|escaped| escaped.is_ascii_punctuation() || classes.contains(escaped))
        {
            return false;
        }
    }
    let is_mixed_range = |range: &[u8]| {
        range[1] == b'-'
            && range[0] <= b'Z'
            && range[2] >= b'A'
            && range[2] != b']'
            && !(range[0].is_ascii_uppercase() && range[2].is_ascii_uppercase())
    };
    let depends_on_case = pattern.contains("[:upper:]") || pattern.as_bytes().windows(3).any(is_mixed_range);
    let has_extension = pattern.replace("(?:", "").contains("(?")
        || ["***", "[[.", "[[="].iter().any(|start| pattern.contains(start));
    !(has_extension || ignores_case && depends_on_case)
}
