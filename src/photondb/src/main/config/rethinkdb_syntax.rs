//! The syntax of RethinkDB's configuration files: lines with `key=value` or a bare `key`, and comments after `#`.
//!
//! `tests/fuzz` includes this file, so it uses nothing of the crate.

/// A line that is more than a comment.
#[derive(Debug, PartialEq, Eq)]
pub struct Setting<'a> {
    /// The line number, starting at 1.
    pub line: usize,
    /// A long flag without its dashes, if the file is correct.
    pub key: &'a str,
    /// All that follows the first `=`. There are no quotes or escapes.
    pub value: Option<&'a str>,
}

/// The settings in the order of the text.
pub fn settings(text: &str) -> impl Iterator<Item = Setting<'_>> {
    text.lines().zip(1..).filter_map(|(text, line)| {
        let content = text.split_once('#').map_or(text, |(content, _)| content).trim();
        match content.split_once('=') {
            Some((key, value)) => {
                Some(Setting { line, key: key.trim_end(), value: Some(value.trim_start()) })
            }
            None if content.is_empty() => None,
            None => Some(Setting { line, key: content, value: None }),
        }
    })
}

/// Whether a text has this syntax. A valid file in TOML begins with one of its sections, in brackets or as a key.
pub fn is_used_by(text: &str) -> bool {
    settings(text).next().is_some_and(|first| {
        !first.key.contains(['[', '.', '"', '\'']) && !matches!(first.key, "serve" | "client")
    })
}
