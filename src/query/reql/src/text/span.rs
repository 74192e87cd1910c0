//! Positions in a text, and how messages show them.

use std::fmt;

use crate::{ErrorKind, ReqlError};

/// A range of a text, in bytes from its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Span {
    /// Start of the range.
    pub start: usize,
    /// End of the range, exclusive.
    pub end: usize,
}

impl Span {
    /// The range from the start of this one to the end of another.
    #[must_use]
    pub const fn to(self, last: Self) -> Self {
        Self { start: self.start, end: last.end }
    }

    /// Line and column of the start, both from 1. Columns count characters.
    pub fn line_and_column(self, text: &str) -> (usize, usize) {
        let before = text.get(..self.start.min(text.len())).unwrap_or(text);
        let line_start = before.rfind('\n').map_or(0, |position| position + 1);
        (before.matches('\n').count() + 1, before[line_start..].chars().count() + 1)
    }
}

/// An error in a text, with the part that caused it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TextError {
    /// The message. If possible, it suggests a correction.
    pub message: String,
    /// The part of the text that caused the error.
    pub span: Span,
    /// The kind of the error if the text is valid, but the query exceeds a limit.
    pub kind: Option<ErrorKind>,
}

impl TextError {
    /// An error at a position.
    pub fn new(message: impl Into<String>, span: Span) -> Self {
        Self { message: message.into(), span, kind: None }
    }

    /// An error of the query that was found while its text was read.
    pub(super) fn of_query(error: ReqlError, span: Span) -> Self {
        Self { message: error.message, span, kind: Some(error.kind) }
    }

    /// The message with the numbers of line and column, the line, and a mark below the range.
    pub fn render(&self, text: &str) -> String {
        let (line, column) = self.span.line_and_column(text);
        format!("{line}:{column}: {}\n{}", self.message, excerpt(text, self.span))
    }
}

impl fmt::Display for TextError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for TextError {}

/// Maximum number of characters of the line that are shown on each side of the range.
const CONTEXT_CHARACTERS_MAX: usize = 60;

/// The line in which a range begins, and a second line with carets below the range.
pub fn excerpt(text: &str, span: Span) -> String {
    let start = floor(text, span.start);
    let line_start = text[..start].rfind('\n').map_or(0, |position| position + 1);
    let line_end = text[start..].find('\n').map_or(text.len(), |length| start + length);
    let end = floor(text, span.end).clamp(start, line_end);
    let mut before: Vec<char> = text[line_start..start].chars().rev().take(CONTEXT_CHARACTERS_MAX).collect();
    before.reverse();
    let blank = |character: &char| if *character == '\t' { '\t' } else { ' ' };
    let marks = text[start..end].chars().count().clamp(1, CONTEXT_CHARACTERS_MAX);
    let mut out = String::from("  ");
    out.extend(&before);
    out.extend(text[start..line_end].trim_end().chars().take(marks + CONTEXT_CHARACTERS_MAX));
    out.push_str("\n  ");
    out.extend(before.iter().map(blank));
    out.extend(std::iter::repeat_n('^', marks));
    out
}

/// The last character boundary that is not after `position`.
fn floor(text: &str, position: usize) -> usize {
    let mut position = position.min(text.len());
    while !text.is_char_boundary(position) {
        position -= 1;
    }
    position
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_are_marked_below_their_line() {
        let text = "r.table('é')\n\t.flter(1)";
        let start = text.find("flter").expect("there");
        let span = Span { start, end: start + 5 };
        assert_eq!(span.line_and_column(text), (2, 3));
        assert_eq!(excerpt(text, span), "  \t.flter(1)\n  \t ^^^^^");
        // A position inside of a character or after the end must not panic.
        assert_eq!(excerpt("é", Span { start: 1, end: 9 }), "  é\n  ^");
        assert_eq!(excerpt("", Span { start: 3, end: 1 }), "  \n  ^");
    }

    #[test]
    fn long_lines_are_cut() {
        let text = format!("{}x{}", "a".repeat(500), "b".repeat(500));
        let shown = excerpt(&text, Span { start: 500, end: 501 });
        let lines: Vec<&str> = shown.lines().collect();
        assert_eq!(lines[0].len(), 2 + 60 + 1 + 60);
        assert_eq!(lines[1].trim_start(), "^");
        assert_eq!(lines[0].find('x'), lines[1].find('^'));
    }
}
