//! Values as text that is safe for a terminal.

use photondb_datum::{Datum, json};
use ratatui::text::Span;

/// Escapes control characters, and those that break lines or reorder the text around them.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}') {
            escaped.extend(character.escape_default());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

/// Escapes a text, and breaks it into lines of at most `width` columns, after a space if possible.
pub(crate) fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.split('\n') {
        let mut line = String::new();
        let mut used = 0;
        for word in escape(paragraph).split_inclusive(' ') {
            let is_long = Span::raw(word).width() > width;
            for piece in word.split_inclusive(|_| is_long) {
                let columns = Span::raw(piece).width();
                if used > 0 && used + columns > width {
                    lines.push(std::mem::take(&mut line));
                    used = 0;
                }
                line.push_str(piece);
                used += columns;
            }
        }
        lines.push(line);
    }
    lines
}

/// A nested field, or null.
pub(crate) fn field(row: &Datum, path: &[&str]) -> Datum {
    path.iter().try_fold(row.clone(), |value, name| value.get(name)).unwrap_or(Datum::Null)
}

/// An element of an array, or null.
pub(crate) fn element(array: &Datum, position: usize) -> Datum {
    array.as_array().and_then(|array| array.get(position)).unwrap_or(Datum::Null)
}

/// A string without quotes, a dash for null, and other values as JSON.
pub(crate) fn plain(value: &Datum) -> String {
    match value {
        Datum::Null => "-".to_owned(),
        Datum::String(text) => text.as_str().to_owned(),
        Datum::Binary(bytes) => bytes.escape_ascii().to_string(),
        value => json::to_string(value).unwrap_or_default(),
    }
}

/// A rounded number, or a dash.
pub(crate) fn rounded(value: &Datum, decimals: usize) -> String {
    value.as_number().map_or_else(|| "-".to_owned(), |number| format!("{number:.decimals$}"))
}

/// Indented JSON.
pub(crate) fn pretty(value: &Datum) -> String {
    value.print().replace(":\t", ": ").replace('\t', "  ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_fit_and_lose_nothing() {
        assert_eq!(wrap("one two three\n日本語日本語", 8), ["one two ", "three", "日本語日", "本語"]);
        for width in 0..30 {
            assert_eq!(wrap("a\u{1b}[2J \u{9b}\r\u{202e}é", width).concat(), r"a\u{1b}[2J \u{9b}\r\u{202e}é");
        }
    }
}
