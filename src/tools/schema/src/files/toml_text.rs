//! Writing values as TOML for people: one line for each entry of a list, and functions without escapes.

use photondb_datum::{Datum, Text, json};

use super::document::{EXACT_INTEGER_MAX, JSON_KEY};
use crate::model::fields;

/// An entry that is longer gets a section of its own, with a line for each key.
const INLINE_BYTES_MAX: usize = 110;
/// The lists of a file that have one line for each entry, however long.
const INLINE_LISTS: [&str; 3] = ["columns", "foreign_keys", "unique_keys"];
/// The keys that precede the others, which are in alphabetical order.
const FIRST_KEYS: [&str; 16] = [
    "name",
    "renamed_from",
    "into",
    "kind",
    "type",
    "timing",
    "events",
    "sql",
    "subject",
    "owner",
    "with",
    "read",
    "field",
    "columns",
    "db",
    "table",
];

/// Writes a file. Its keys keep their order, except that TOML needs sections after the plain values.
pub(super) fn document(fields: &[(Text, Datum)]) -> String {
    let mut out = String::new();
    section(&[], fields, &mut out);
    out.trim_start().to_owned()
}

fn section(path: &[String], fields: &[(Text, Datum)], out: &mut String) {
    let is_section = |name: &str, value: &Datum| match value {
        Datum::Array(_) if path.is_empty() && INLINE_LISTS.contains(&name) => false,
        Datum::Array(entries) => {
            entries.iter().all(|it| is_table(&it)) && entries.iter().any(|it| is_long(&it))
        }
        _ => is_table(value) && (path.is_empty() || is_long(value)),
    };
    for (name, value) in fields.iter().filter(|(name, value)| !is_section(name, value)) {
        let text = match value {
            Datum::Array(entries) if entries.iter().any(|entry| is_table(&entry)) => {
                if path.is_empty() {
                    out.push('\n');
                }
                format!(
                    "[\n{}]",
                    entries.iter().map(|entry| format!("  {},\n", inline(&entry))).collect::<String>()
                )
            }
            Datum::String(text) if has_plain_lines(text) => format!("'''\n{text}'''"),
            _ => inline(value),
        };
        out.push_str(&format!("{} = {text}\n", key(name)));
    }

    for (name, value) in fields.iter().filter(|(name, value)| is_section(name, value)) {
        let path = [path, &[key(name)]].concat();
        if let Datum::Array(entries) = value {
            for entry in entries.iter() {
                out.push_str(&format!("\n[[{}]]\n", path.join(".")));
                section(&path, &ordered(&entry), out);
            }
        } else {
            let mut content = String::new();
            section(&path, &ordered(value), &mut content);

            // The sections within one imply it.
            if !content.starts_with("\n[") {
                out.push_str(&format!("\n[{}]\n", path.join(".")));
            }
            out.push_str(&content);
        }
    }
}

/// Writes a value on one line.
pub(crate) fn inline(value: &Datum) -> String {
    match value {
        Datum::Bool(flag) => flag.to_string(),
        Datum::Number(number) if *number == 0.0 => "0".to_owned(),
        Datum::Number(number) if number.fract() == 0.0 && number.abs() <= EXACT_INTEGER_MAX as f64 => {
            format!("{number}")
        }
        Datum::Number(number) => format!("{number:?}"),
        Datum::String(text) => string(text),
        Datum::Array(elements) => {
            format!("[{}]", elements.iter().map(|element| inline(&element)).collect::<Vec<_>>().join(", "))
        }
        Datum::Object(object) if object.is_empty() => "{}".to_owned(),
        _ if is_table(value) => {
            let field = |(name, value): &(Text, Datum)| format!("{} = {}", key(name), inline(value));
            format!("{{ {} }}", ordered(value).iter().map(field).collect::<Vec<_>>().join(", "))
        }
        _ => format!("{{ {} = {} }}", key(JSON_KEY), string(&json::to_string(value).unwrap_or_default())),
    }
}

fn is_table(value: &Datum) -> bool {
    let is_special = |name: &str| value.get(name).is_some();
    value.is_plain_object() && !is_special(JSON_KEY) && !is_special("$reql_type$")
}

fn is_long(table: &Datum) -> bool {
    let has_lines = |(_, value): &(Text, Datum)| {
        value.as_str().is_some_and(has_plain_lines) || is_table(value) && is_long(value)
    };
    inline(table).len() > INLINE_BYTES_MAX || ordered(table).iter().any(has_lines)
}

fn ordered(table: &Datum) -> Vec<(Text, Datum)> {
    let mut fields = fields(Some(table.clone()));
    fields.sort_by_key(|(name, _)| {
        FIRST_KEYS.iter().position(|first| *first == name.as_str()).unwrap_or(usize::MAX)
    });
    fields
}

/// Whether a text has several lines, and can stand between `'''`.
fn has_plain_lines(text: &str) -> bool {
    let is_plain = |character: char| matches!(character, '\n' | '\t') || !character.is_control();
    text.contains('\n') && !text.contains("'''") && text.chars().all(is_plain)
}

fn key(name: &str) -> String {
    let is_bare = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-');
    if !name.is_empty() && name.bytes().all(is_bare) { name.to_owned() } else { string(name) }
}

fn string(text: &str) -> String {
    if text.contains(['"', '\\']) && !text.contains(char::is_control) && !text.contains("'''") {
        return if text.contains('\'') { format!("'''{text}'''") } else { format!("'{text}'") };
    }

    let mut out = String::from('"');
    for character in text.chars() {
        match character {
            '"' | '\\' => out.extend(['\\', character]),
            '\n' => out.push_str("\\n"),
            _ if character.is_control() => out.push_str(&format!("\\u{:04x}", u32::from(character))),
            _ => out.push(character),
        }
    }
    out + "\""
}
