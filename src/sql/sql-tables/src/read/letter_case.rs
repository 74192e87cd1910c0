//! What an index on `lower` or `upper` has for a text. It converts only the letters of ASCII, whereas SQL converts all.

use std::collections::HashMap;
use std::sync::LazyLock;

use photondb_sql_plan::LetterCase;

/// With more spellings, only the beginning of a text is looked up.
const SPELLINGS_MAX: usize = 32;
/// Only so many letters are looked up.
const LETTERS_MAX: usize = 256;
/// No later character has another case.
const LAST_CASED: char = '\u{1ffff}';

/// For each letter, at least those beyond ASCII that are converted to it.
type Origins = HashMap<char, Vec<char>>;

static LOWER: LazyLock<Origins> = LazyLock::new(|| origins(|letter| letter.to_lowercase().next()));
static UPPER: LazyLock<Origins> =
    LazyLock::new(|| origins(|letter| Some(letter.to_uppercase()).filter(|upper| upper.len() == 1)?.next()));

fn origins(convert: fn(char) -> Option<char>) -> Origins {
    let mut origins = Origins::new();
    for letter in '\u{80}'..=LAST_CASED {
        if let Some(converted) = convert(letter).filter(|converted| *converted != letter) {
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
