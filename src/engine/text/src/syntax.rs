//! The syntax of queries: `rust "object store" -java data*`.
//!
//! There are no syntax errors, because users type queries: characters that belong to no word are ignored, and a
//! missing quotation mark is added at the end.

use crate::characters::is_quotation_mark;

/// A part of a query: a text in quotation marks, or one without spaces.
pub(crate) struct Part<'a> {
    pub(crate) text: &'a str,
    pub(crate) is_quoted: bool,
    pub(crate) is_excluded: bool,
    /// Whether an asterisk makes the last word a prefix.
    pub(crate) is_prefix: bool,
    /// Whether nothing follows it, so that the user may still be typing its last word.
    pub(crate) is_open: bool,
}

/// The parts of a query.
pub(crate) fn parts(query: &str) -> impl Iterator<Item = Part<'_>> {
    let mut rest = query;
    std::iter::from_fn(move || {
        let text = rest.trim_start();
        if text.is_empty() {
            return None;
        }
        // The hyphens in `--force` and in `"rust"-like` exclude nothing.
        let follows_space = text.len() < rest.len() || rest.len() == query.len();
        let excluded = text.strip_prefix('-').filter(|text| follows_space && !text.starts_with('-'));
        let text = excluded.unwrap_or(text);
        let quoted = text.strip_prefix(is_quotation_mark);
        let (text, after) = match quoted {
            Some(quoted) => quoted.split_once(is_quotation_mark).unwrap_or((quoted, "")),
            None => {
                let end =
                    text.find(|character: char| character.is_whitespace() || is_quotation_mark(character));
                text.split_at(end.unwrap_or(text.len()))
            }
        };
        let is_open = after.is_empty()
            && !query.ends_with(|last: char| last.is_whitespace() || is_quotation_mark(last));
        let is_prefix = text.ends_with('*') || after.starts_with('*');
        rest = after.strip_prefix('*').unwrap_or(after);
        Some(Part { text, is_quoted: quoted.is_some(), is_excluded: excluded.is_some(), is_prefix, is_open })
    })
}
