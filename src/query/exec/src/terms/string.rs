//! Terms on strings.

mod backtracker;
mod classes;
mod expression;
mod literal;
mod marks;
mod matcher;
mod prepared;
mod template;

use std::ops::Range;

use photondb_datum::{Datum, ObjectBuilder, Text};

use crate::error::{EvalError, Result};
use crate::evaluate::Invocation;
use crate::terms::array::Bounds;
use crate::value::{Value, text, wrong_type};

pub(crate) use expression::rewrite;
pub(crate) use matcher::{Found, Search, check_pattern, is_match};
pub(crate) use prepared::Alternatives;

/// `match`: the first match of a regular expression with its groups, or null. Positions are in
/// bytes.
pub(crate) fn match_term(call: &Invocation<'_>) -> Result<Value> {
    let subject = call.value(0)?.into_text()?;
    let pattern = call.value(1)?.into_text()?;
    let Some(found) = matcher::find(call.env, &pattern, &subject)? else { return call.answer(Datum::Null) };
    let part = |range: Range<usize>| {
        let mut part = ObjectBuilder::with_capacity(4);
        part.insert(Text::from_static("end"), Datum::Number(range.end as f64));
        part.insert(Text::from_static("start"), Datum::Number(range.start as f64));
        let text = match subject.as_str().get(range.clone()) {
            Some(_) => subject.slice(range),
            // A string cannot hold a part of a character.
            None => Text::from(String::from_utf8_lossy(&subject.as_str().as_bytes()[range]).into_owned()),
        };
        part.insert(Text::from_static("str"), Datum::String(text));
        part
    };
    let groups = found.groups.into_iter();
    let groups = groups.map(|group| group.map_or(Datum::Null, |range| Datum::Object(part(range).build())));
    let groups = groups.collect::<Vec<_>>();
    let mut result = part(found.whole);
    result.insert(Text::from_static("groups"), Datum::from(groups));
    call.answer(Datum::Object(result.build()))
}

/// `upcase`, which changes only ASCII letters.
pub(crate) fn upcase(call: &Invocation<'_>) -> Result<Value> {
    call.answer_new(Datum::from(call.value(0)?.into_text()?.to_ascii_uppercase()))
}

/// `downcase`, which changes only ASCII letters.
pub(crate) fn downcase(call: &Invocation<'_>) -> Result<Value> {
    call.answer_new(Datum::from(call.value(0)?.into_text()?.to_ascii_lowercase()))
}

/// `r.format("{a}", {a: 1})`
pub(crate) fn format_term(call: &Invocation<'_>) -> Result<Value> {
    let template = call.value(0)?.into_text()?;
    match call.datum(1)? {
        Datum::Object(parameters) => {
            call.answer_new(Datum::from(template::fill(call.env, &template, &parameters)?))
        }
        other => Err(wrong_type("OBJECT", &other)),
    }
}

/// `split`: splits at a separator or at white space, with an optional maximum number of splits.
pub(crate) fn split(call: &Invocation<'_>) -> Result<Value> {
    let subject = call.value(0)?.into_text()?;
    let separator = match call.count() {
        0 | 1 => None,
        _ => match call.datum(1)? {
            Datum::Null => None,
            other => Some(text(&other)?),
        },
    };
    // One part more than an array or the memory can hold is enough to report the error.
    let size_max = call.env.options.array_size_max.min(call.env.memory.bytes_max() / size_of::<Datum>());
    let splits_max = if call.count() > 2 { splits_max(call)?.min(size_max) } else { size_max };
    let parts = match &separator {
        None => split_at_space(&subject, splits_max),
        Some(separator) if separator.is_empty() => split_characters(&subject, splits_max),
        Some(separator) => subject.splitn(splits_max.saturating_add(1), separator.as_str()).collect(),
    };
    let start = subject.as_ptr() as usize;
    let items = parts
        .into_iter()
        .map(|part| {
            let offset = part.as_ptr() as usize - start;
            Datum::String(subject.slice(offset..offset + part.len()))
        })
        .collect();
    call.answer(call.env.array(items)?)
}

fn splits_max(call: &Invocation<'_>) -> Result<usize> {
    let splits = call.value(2)?.into_integer()?;
    let size_max = call.env.options.array_size_max;
    let max = i64::try_from(size_max).unwrap_or(i64::MAX) - 1;
    if splits < -1 || splits > max {
        let message = format!("Error: `split` size argument must be in range [-1, {max}].");
        return Err(EvalError::logic(message));
    }
    Ok(usize::try_from(splits).unwrap_or(usize::MAX))
}

/// Splits into words. The rest after the last split keeps its trailing white space.
fn split_at_space(subject: &str, splits_max: usize) -> Vec<&str> {
    let mut parts = Vec::new();
    let mut rest = subject.trim_start();
    while !rest.is_empty() {
        if parts.len() == splits_max {
            parts.push(rest);
            break;
        }
        let end = rest.find(char::is_whitespace).unwrap_or(rest.len());
        parts.push(&rest[..end]);
        rest = rest[end..].trim_start();
    }
    parts
}

/// Cuts before each code point that is no combining mark, so that letters keep their accents.
fn split_characters(subject: &str, splits_max: usize) -> Vec<&str> {
    let cuts = subject.char_indices().skip(1).filter(|(_, character)| !marks::is_combining(*character));
    let mut parts = Vec::new();
    let mut start = 0;
    for (cut, _) in cuts.take(splits_max) {
        parts.push(&subject[start..cut]);
        start = cut;
    }
    if !subject.is_empty() {
        parts.push(&subject[start..]);
    }
    parts
}

/// Number of code points.
pub(crate) fn length(text: &str) -> usize {
    text.chars().count()
}

/// The code points within bounds. The result shares the memory of `text`.
pub(crate) fn slice_string(text: &Text, bounds: Bounds) -> Datum {
    if text.is_ascii() {
        return Datum::String(text.slice(bounds.resolve(text.len())));
    }
    let range = bounds.resolve(length(text));
    let mut places = text.char_indices().map(|(offset, _)| offset).chain([text.len()]);
    let start = places.nth(range.start).unwrap_or(text.len());
    let end = match range.len().checked_sub(1) {
        Some(further) => places.nth(further).unwrap_or(text.len()),
        None => start,
    };
    Datum::String(text.slice(start..end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn white_space_splits_as_python_does() {
        let cases: [(&str, usize, &[&str]); 9] = [
            ("", usize::MAX, &[]),
            ("  ", 5, &[]),
            ("aaaa bbbb  cccc ", usize::MAX, &["aaaa", "bbbb", "cccc"]),
            ("  aaaa bbbb  cccc ", 3, &["aaaa", "bbbb", "cccc"]),
            ("aaaa bbbb  cccc ", 2, &["aaaa", "bbbb", "cccc "]),
            ("aaaa bbbb  cccc ", 1, &["aaaa", "bbbb  cccc "]),
            ("aaaa bbbb", 0, &["aaaa bbbb"]),
            ("a  b  ", 2, &["a", "b"]),
            (
                "foo\u{a0}bar\u{2060}baz\u{85}quux\u{200b}",
                usize::MAX,
                &["foo", "bar\u{2060}baz", "quux\u{200b}"],
            ),
        ];
        for (subject, limit, parts) in cases {
            assert_eq!(split_at_space(subject, limit), parts, "{subject:?} {limit}");
        }
    }

    #[test]
    fn combining_marks_stay_with_their_character() {
        assert_eq!(split_characters("fe\u{301}oo", usize::MAX), ["f", "e\u{301}", "o", "o"]);
        assert_eq!(split_characters("aaaa bbbb", 2), ["a", "a", "aa bbbb"]);
        assert_eq!(split_characters("abc", 3), ["a", "b", "c"]);
        assert_eq!(split_characters("\u{301}\u{301}\r\n", 9), ["\u{301}\u{301}", "\r", "\n"]);
        assert_eq!(split_characters("\u{e19}\u{e49}\u{e33}", 9), ["\u{e19}\u{e49}", "\u{e33}"]);
        // A skin tone, a joiner, the letters of a flag, and a mark of Unicode 7.
        assert_eq!(split_characters("\u{1f44d}\u{1f3fd}\u{200d}\u{1f1e9}\u{1f1ea}\u{1ab0}", 9).len(), 6);
        assert!(split_characters("", 0).is_empty());
    }

    #[test]
    fn slices_count_code_points() {
        let bounds = |left, right| Bounds { left, right, left_open: false, right_open: true };
        let text = Text::from("こんにちは");
        let all = Bounds { right: -1, right_open: false, ..bounds(1, 0) };
        let cases = [(bounds(1, 2), "ん"), (bounds(3, 3), ""), (all, "んにちは"), (bounds(-3, 9), "にちは")];
        for (bounds, part) in cases {
            assert_eq!(slice_string(&text, bounds), Datum::from(part), "{bounds:?}");
        }
        assert_eq!(slice_string(&Text::from("hello"), bounds(-4, 3)), Datum::from("el"));
    }
}
