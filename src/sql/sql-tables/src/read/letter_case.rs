//! What an index of the release `7b9be18f` on `lower` or `upper` has for a text. It converts only the letters of ASCII.

use std::collections::HashMap;
use std::sync::LazyLock;

use photondb_pattern::case::{to_lower, to_upper};
use photondb_sql_plan::LetterCase;

/// With more spellings, only the beginning of a text is looked up.
const SPELLINGS_MAX: usize = 32;
/// Only so many letters are looked up.
const LETTERS_MAX: usize = 256;
/// No later character has another case.
const LAST_CASED: char = '\u{1ffff}';

/// For each letter, those beyond ASCII that are converted to it.
type Origins = HashMap<char, Vec<char>>;

static LOWER: LazyLock<Origins> = LazyLock::new(|| origins(to_lower));
static UPPER: LazyLock<Origins> = LazyLock::new(|| origins(to_upper));

fn origins(convert: fn(char) -> char) -> Origins {
    let mut origins = Origins::new();
    for letter in '\u{80}'..=LAST_CASED {
        let converted = convert(letter);
        if converted != letter {
            origins.entry(converted).or_default().push(letter);
        }
    }
    origins
}

/// A text in an index, or the beginning of such texts.
pub(super) struct Spelling {
    pub text: String,
    pub is_whole: bool,
}

/// Covers the entries of all texts that SQL converts to this one.
pub(super) fn spellings(converted: &str, case: LetterCase) -> Vec<Spelling> {
    let origins = if case == LetterCase::Lower { &LOWER } else { &UPPER };
    let mut rare = Vec::new();
    let mut texts = vec![String::new()];
    let mut is_whole = true;
    for (position, letter) in converted.chars().enumerate() {
        let others = origins.get(&letter).map_or(&[][..], Vec::as_slice);
        if position == LETTERS_MAX
            || letter == '\0'
            || rare.len() + texts.len() * (others.len() + 1) > SPELLINGS_MAX
        {
            is_whole = false;
            break;
        }
        let variants = others.iter().flat_map(|other| texts.iter().map(move |text| format!("{text}{other}")));
        let variants: Vec<_> = variants.collect();
        for text in &mut texts {
            text.push(letter);
        }
        // Few texts have letters such as the Kelvin sign, so whatever follows those need not be spelled out.
        if letter.is_ascii() {
            rare.extend(variants.into_iter().map(|text| Spelling { text, is_whole: false }));
        } else {
            texts.extend(variants);
        }
    }
    texts.into_iter().map(|text| Spelling { text, is_whole }).chain(rare).collect()
}

/// The first text after all that begin with a prefix.
pub(super) fn after_prefix(prefix: &str) -> Option<String> {
    let mut text = prefix.trim_end_matches(char::MAX).to_owned();
    let last = text.pop()?;
    text.push((last..=char::MAX).nth(1)?);
    Some(text)
}

#[cfg(test)]
mod tests {
    use photondb_pattern::case::{lowercase, uppercase};

    use super::*;

    #[test]
    fn spellings_cover_the_entry_of_a_text() {
        for text in ["", "Ann", "ÄRGER ß", "\u{212a}\u{130}m \u{131}", "ЗдравствуйТЕ", &"Ik".repeat(300)]
        {
            for (case, converted, entry) in [
                (LetterCase::Lower, lowercase(text), text.to_ascii_lowercase()),
                (LetterCase::Upper, uppercase(text), text.to_ascii_uppercase()),
            ] {
                let covers = |Spelling { text, is_whole }: &Spelling| {
                    if *is_whole {
                        *text == entry
                    } else {
                        *text <= entry && Some(&entry) < after_prefix(text).as_ref()
                    }
                };
                assert!(spellings(&converted, case).iter().any(covers), "{text}");
            }
        }
    }
}
