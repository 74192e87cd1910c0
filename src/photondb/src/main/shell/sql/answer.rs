//! The server's answers to SQL.

use photondb_reql::text::{Span, excerpt};
use serde::Deserialize;
use serde_json::value::RawValue;

/// The result of a statement, or a part of it, or an error.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Answer {
    pub results: Vec<SqlResult>,
    pub error: Option<SqlError>,
    /// Whether further rows or statements wait.
    pub has_more: bool,
    /// Whether the server keeps a session for the next request.
    pub has_session: bool,
    pub in_transaction: bool,
    /// Whether credentials are closed to that session.
    pub hides_credentials: bool,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct SqlResult {
    pub schema: Vec<Column>,
    /// The values stay JSON, so that numbers are not rounded.
    pub rows: Vec<Vec<Box<RawValue>>>,
    pub row_count: u64,
    /// The tag of a statement without rows.
    pub message: Option<String>,
    pub notices: Vec<String>,
    /// Whether the next answer continues the rows.
    pub is_partial: bool,
    /// Whether rows were left out.
    pub truncated: bool,
}

#[derive(Deserialize)]
pub struct Column {
    pub name: String,
    pub data_type: String,
}

#[derive(Deserialize)]
pub struct SqlError {
    sqlstate: String,
    message: String,
    detail: Option<String>,
    hint: Option<String>,
    /// In characters, from 1.
    position: Option<usize>,
}

impl SqlError {
    /// The error with the line of `text` that has caused it.
    pub fn render(&self, text: &str) -> String {
        let mut message = format!("{} (SQLSTATE {})", self.message, self.sqlstate);
        if let Some(position) = self.position {
            let start = text
                .char_indices()
                .nth(position.saturating_sub(1))
                .map_or(text.trim_end().len(), |(start, _)| start);
            let end = text.len() - text[start..].trim_start_matches(super::syntax::is_in_word).len();
            let span = Span { start, end };
            let (line, column) = span.line_and_column(text);
            message = format!("{line}:{column}: {message}\n{}", excerpt(text, span).trim_end());
        }
        message.extend(self.detail.iter().chain(&self.hint).flat_map(|line| ["\n", line]));
        message
    }
}

/// A value that was requested as text. `None` for null.
pub fn text_of(value: &RawValue) -> Option<String> {
    serde_json::from_str(value.get()).ok()
}
