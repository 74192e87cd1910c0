//! The names of columns, including missing and repeated ones.

use std::collections::{HashMap, HashSet};

use super::column::without_text_mark;
use super::facts::ColumnFacts;
use super::layout::{Layout, clean_name};
use super::records::trimmed;
use crate::ReadOptions;
use crate::error::FileError;
use crate::message::{Advice, Message, OptionName, SettingValue, excerpt};

/// Maximum number of notes of the same kind.
const NOTES_MAX: usize = 3;
/// Maximum length of a name in bytes. Every document repeats it.
const NAME_BYTES_MAX: usize = 4096;

/// The names from the options or the header. Missing names are empty.
pub fn of_columns(layout: &Layout, options: &ReadOptions) -> Vec<String> {
    if !options.custom_header.is_empty() {
        return options.custom_header.clone();
    }
    match (&layout.header, &options.exported) {
        (None, _) => vec![String::new(); layout.width],
        // In an export, names are used exactly as written.
        (Some(header), Some(exported)) if !exported.has_text_marks => {
            header.exact_cells().map(|(cell, _)| cell.to_owned()).collect()
        }
        (Some(header), _) => {
            let is_declared = |name: &str| options.declared_column(name, |_| false).is_some();
            let name = |cell: &str| {
                if is_declared(cell) { cell.to_owned() } else { clean_name(without_text_mark(trimmed(cell))) }
            };
            header.exact_cells().map(|(cell, _)| name(cell)).collect()
        }
    }
}

/// Fails for a name that is too long to be one. `first_line` is the line after the header.
pub fn check_lengths(file: &str, names: &[String], first_line: u64) -> Result<(), FileError> {
    let Some(long) = names.iter().find(|name| name.len() > NAME_BYTES_MAX) else { return Ok(()) };
    let text =
        format!("the name of the column `{}\u{2026}` is longer than {NAME_BYTES_MAX} bytes", excerpt(long));
    Err(FileError::line(file, first_line.saturating_sub(1).max(1), text))
}

/// Creates names for columns that have values but no name, and makes repeated names unique.
pub fn complete(
    names: &mut [String],
    unused: &mut [bool],
    facts: &[ColumnFacts],
    first_line: u64,
    notes: &mut Vec<Message>,
) {
    let mut known: HashSet<String> = names.iter().filter(|name| !name.is_empty()).cloned().collect();
    // For each name so far, the number that its next repetition tries first.
    let mut next_numbers: HashMap<String, usize> = HashMap::new();
    let mut next_column = 0;
    let mut nameless = Vec::new();
    let mut repeated = Vec::new();
    for (position, name) in names.iter_mut().enumerate() {
        let is_empty = |facts: &ColumnFacts| facts.values + facts.nulls + facts.missing == 0;
        if name.is_empty() {
            unused[position] = facts.get(position).is_none_or(is_empty);
            next_column = next_column.max(position + 1);
            *name = free_name(&mut known, "column", &mut next_column);
            if !unused[position] {
                nameless.push(format!("column {} has no name: it is imported as `{name}`", position + 1));
            }
        } else if let Some(number) = next_numbers.get_mut(name) {
            let made = free_name(&mut known, name, number);
            repeated.push(format!(
                "line {}: two columns have the name `{name}`: the second is imported as `{made}`",
                first_line.saturating_sub(1)
            ));
            *name = made;
        } else {
            next_numbers.insert(name.clone(), 2);
        }
    }
    for (mut texts, what) in [(nameless, "have no name"), (repeated, "have repeated names")] {
        if let Some(more) = texts.len().checked_sub(NOTES_MAX).filter(|more| *more > 0) {
            texts.truncate(NOTES_MAX);
            texts.push(format!("{more} more columns {what}"));
        }
        let names = SettingValue::Placeholder("NAME,NAME,...");
        let last = texts.pop().map(Message::new);
        notes.extend(texts.into_iter().map(Message::new));
        notes.extend(
            last.map(|note| note.with(Advice::new(OptionName::CustomHeader, names, "name the columns"))),
        );
    }
}

/// Appends the first number from `number` on that makes a name differ from all known ones, and
/// advances `number` past it.
fn free_name(known: &mut HashSet<String>, name: &str, number: &mut usize) -> String {
    loop {
        let candidate = format!("{name}_{number}");
        *number += 1;
        if known.insert(candidate.clone()) {
            return candidate;
        }
    }
}
