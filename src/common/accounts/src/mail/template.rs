//! The language of templates, a small part of Mustache.
//!
//! `{{name}}` is a value. `{{#name}}…{{/name}}` is kept if that value is not empty, and `{{^name}}…{{/name}}` if it is. There are
//! no loops, and a value is never read as a template.

use crate::error::{Result, invalid};

/// Maximum number of tags, which bounds the size of a mail.
const TAGS_MAX: usize = 100;
/// Maximum length of a wrong tag in an error, in characters.
const QUOTED_CHARACTERS_MAX: usize = 40;

/// A text whose tags are known and balanced.
pub struct Template<'a>(Vec<Piece<'a>>);

enum Piece<'a> {
    Text(&'a str),
    Value(&'a str),
    If(&'a str),
    Unless(&'a str),
    End,
}

impl<'a> Template<'a> {
    /// Reads a template that may use these variables.
    pub fn parse(source: &'a str, variables: &[&str]) -> Result<Self> {
        if source.matches("{{").count() > TAGS_MAX {
            return Err(invalid(format!("A template has at most {TAGS_MAX} tags.")));
        }

        let mut pieces = Vec::new();
        let mut sections = Vec::new();
        let mut rest = source;
        while let Some((text, opened)) = rest.split_once("{{") {
            let (tag, after) = opened.split_once("}}").ok_or_else(|| invalid("A `{{` lacks its `}}`."))?;
            let tag = tag.trim();
            let name = tag.strip_prefix(['#', '^', '/']).unwrap_or(tag).trim();
            if !variables.contains(&name) {
                let name: String = name.chars().take(QUOTED_CHARACTERS_MAX).collect();
                return Err(invalid(format!(
                    "`{name}` is no variable here. There are: {}.",
                    variables.join(", ")
                )));
            }

            let piece = match tag.chars().next() {
                Some('#') => Piece::If(name),
                Some('^') => Piece::Unless(name),
                Some('/') => Piece::End,
                _ => Piece::Value(name),
            };
            if matches!(piece, Piece::If(_) | Piece::Unless(_)) {
                sections.push(name);
            }
            if matches!(piece, Piece::End) && sections.pop() != Some(name) {
                return Err(invalid(format!(
                    "The section `{name}` ends, but is not the last one that has begun."
                )));
            }

            pieces.extend([Piece::Text(text), piece]);
            rest = after;
        }

        if let Some(name) = sections.pop() {
            return Err(invalid(format!("The section `{name}` lacks its end, `{{{{/{name}}}}}`.")));
        }
        pieces.push(Piece::Text(rest));
        Ok(Self(pieces))
    }

    /// Fills in the values, each on one line. A variable without one is empty.
    pub fn render(&self, values: &[(&str, &str)]) -> String {
        let value_of = |wanted: &str| {
            values
                .iter()
                .find(|(name, _)| *name == wanted)
                .map(|(_, value)| one_line(value))
                .unwrap_or_default()
        };

        let mut output = String::new();
        // For each open section, whether it is kept.
        let mut sections = Vec::new();
        for piece in &self.0 {
            match piece {
                Piece::If(name) => sections.push(!value_of(name).is_empty()),
                Piece::Unless(name) => sections.push(value_of(name).is_empty()),
                Piece::End => {
                    sections.pop();
                }
                _ if sections.contains(&false) => {}
                Piece::Text(text) => output += text,
                Piece::Value(name) => output += &value_of(name),
            }
        }
        output
    }
}

/// A user's text must not begin a header or a paragraph of its own, nor reverse the direction of ours.
fn one_line(value: &str) -> String {
    let is_layout = |character: char| {
        character.is_control() || matches!(character, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    value.replace(is_layout, " ").trim().to_owned()
}
