//! The result of a call, within the limits of size.

use rmcp::model::{CallToolResult, ContentBlock};

use crate::Options;

/// An error can quote a whole document.
const ERROR_BYTES_MAX: usize = 4000;
/// Ends a text of which only the beginning is shown.
const ELLIPSIS: char = '…';

/// The limit that a result has reached.
#[derive(Clone, Copy, Debug)]
enum Limit {
    Rows,
    Bytes,
}

/// The lines of a result, and remarks about them. What exceeds a limit is left out, and a remark says so.
#[derive(Debug)]
#[non_exhaustive]
pub struct Output {
    rows_max: usize,
    bytes_max: usize,
    text: String,
    rows: usize,
    reached: Option<Limit>,
    remarks: Vec<String>,
}

impl Output {
    pub(crate) fn new(options: &Options) -> Self {
        Self {
            rows_max: options.rows_max,
            bytes_max: options.bytes_max,
            text: String::new(),
            rows: 0,
            reached: None,
            remarks: Vec::new(),
        }
    }

    /// Maximum number of rows.
    pub fn rows_max(&self) -> usize {
        self.rows_max
    }

    /// Whether something was left out, so that further rows need not be read.
    pub fn is_cut(&self) -> bool {
        self.reached.is_some()
    }

    /// Adds a line that counts as a row.
    pub fn push_row(&mut self, row: &str) {
        if self.rows == self.rows_max {
            self.note_omitted_rows();
            return;
        }

        self.push_line(row);
        self.rows += 1;
    }

    /// Adds a line that only counts by its size.
    pub fn push_line(&mut self, line: &str) {
        if matches!(self.reached, Some(Limit::Bytes)) {
            return;
        }

        let room = self.bytes_max.saturating_sub(self.text.len());
        if line.len() < room {
            self.text.push_str(line);
            self.text.push('\n');
            return;
        }

        // Of a line that could never be shown whole, the beginning is better than nothing.
        if line.len() >= self.bytes_max && self.rows == 0 {
            self.text.push_str(&shortened(line, room));
        }
        self.reached = Some(Limit::Bytes);
    }

    /// Records that the database has left out rows beyond [`Output::rows_max`].
    pub fn note_omitted_rows(&mut self) {
        self.reached.get_or_insert(Limit::Rows);
    }

    /// Adds a short sentence below the lines.
    pub fn remark(&mut self, sentence: impl Into<String>) {
        self.remarks.push(sentence.into());
    }

    /// The lines are one block and the remarks another, so that a program can parse the first.
    pub(crate) fn into_result(mut self, outcome: Result<(), String>, advice: &str) -> CallToolResult {
        match self.reached {
            Some(Limit::Rows) => {
                self.remark(format!("The result was cut at {} rows. {advice}", self.rows_max))
            }
            Some(Limit::Bytes) => {
                self.remark(format!("The result was cut at {} bytes. {advice}", self.bytes_max));
            }
            None if self.text.is_empty() && outcome.is_ok() => self.remark("The result is empty."),
            None => {}
        }
        if let Err(explanation) = &outcome {
            self.remarks.insert(0, shortened(explanation, ERROR_BYTES_MAX));
        }

        let blocks = [self.text, self.remarks.join("\n")];
        let content = blocks.into_iter().filter(|block| !block.is_empty()).map(ContentBlock::text).collect();
        if outcome.is_ok() { CallToolResult::success(content) } else { CallToolResult::error(content) }
    }
}

/// The text, or as much of its beginning as fits.
fn shortened(text: &str, bytes_max: usize) -> String {
    if text.len() <= bytes_max {
        return text.to_owned();
    }
    match bytes_max.checked_sub(ELLIPSIS.len_utf8()) {
        Some(room) => format!("{}{ELLIPSIS}", &text[..text.floor_char_boundary(room)]),
        None => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn filled(rows: &[&str]) -> Output {
        let mut output = Output::new(&Options { rows_max: 2, bytes_max: 12, ..Options::default() });
        rows.iter().for_each(|row| output.push_row(row));
        output
    }

    #[test]
    fn a_result_is_only_cut_if_something_is_missing() {
        for (rows, text, is_cut) in [
            (&["1", "2"][..], "1\n2\n", false),
            (&["1", "2", "3"], "1\n2\n", true),
            (&["12345", "12345"], "12345\n12345\n", false),
            (&["12345", "123456", "1"], "12345\n", true),
            (&["ääääääää"], "ääää…", true),
        ] {
            let output = filled(rows);
            assert_eq!((output.text.as_str(), output.is_cut()), (text, is_cut), "{rows:?}");
        }
    }
}
