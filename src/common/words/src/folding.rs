//! Removing the differences between spellings of a word: case, encodings, accents and optional marks.

use unicase::UniCase;
use unicode_normalization::UnicodeNormalization;

use crate::characters::Class;

/// Number of characters of a word that are examined. It bounds the work for a word.
const CHARACTERS_MAX: usize = 512;

/// A word without case, compatibility characters and invisible ones, like Unicode's `NFKC_Casefold`. Turkish
/// has other rules for the letter I.
pub fn without_case(word: &str, is_turkish: bool) -> String {
    let is_visible = |character: &char| Class::of(*character) != Class::Invisible;
    let lower = |character| match character {
        'I' if is_turkish => 'ı',
        'İ' => 'i',
        other => other,
    };
    let composed: String = word.chars().filter(is_visible).take(CHARACTERS_MAX).nfkc().map(lower).collect();
    UniCase::unicode(composed).to_folded_case().nfkc().collect()
}

/// A word in plain letters: without accents, strokes, ligatures and optional marks. Its case must be folded.
pub fn plain(word: &str) -> String {
    let mut out = String::with_capacity(word.len());
    let mut base = ' ';
    for character in word.nfd() {
        let class = Class::of(character);
        if class != Class::Mark {
            base = character;
        }
        match (class, character) {
            (Class::Mark, _) if is_optional(character, base) => {}
            (_, '+') => out.push('+'),
            (_, '#' | '♯') => out.push('#'),
            // Normalization has revealed them, as in `ŀ`.
            (Class::Separator | Class::Invisible, _) => {}
            // The library would write `ng`, but people type the letter that looks similar.
            (_, 'ŋ') => out.push('n'),
            // In capitals, the Armenian ligature `և` is written with this letter.
            (_, 'ւ') if out.ends_with('ե') => out.push('վ'),
            (_, 'ൺ'..='ൿ') => out.extend([chillu_consonant(character), '\u{d4d}']),
            (Class::Latin, _) if !character.is_ascii() => push_ascii(character, &mut out),
            _ => out.push(usual_variant(character)),
        }
    }
    if out.is_ascii() { out } else { out.nfc().collect() }
}

/// A word without the Greek iota subscript, if it has one. Case folding turns that into a letter, as in capitals, but
/// people who write without accents omit it.
pub fn without_iota_subscript(word: &str) -> Option<String> {
    const SUBSCRIPT: char = '\u{345}';
    let letters = || word.chars().take(CHARACTERS_MAX);
    let is_possible = letters().any(|letter| matches!(letter, SUBSCRIPT | '\u{1f80}'..='\u{1ffc}'));
    is_possible.then(|| letters().nfd().filter(|letter| *letter != SUBSCRIPT).collect())
}

/// A letter without its accent.
pub(crate) fn base_letter(letter: char) -> char {
    if letter.is_ascii() {
        letter
    } else {
        std::iter::once(letter).nfd().next().map_or(letter, usual_variant)
    }
}

/// An emoji without its skin tone and its style.
pub fn plain_emoji(emoji: &str) -> String {
    let is_style = |character| matches!(character, '\u{fe0e}' | '\u{fe0f}' | '\u{200d}' | '🏻'..='🏿');
    emoji.chars().filter(|character| !is_style(*character)).take(CHARACTERS_MAX).collect()
}

fn push_ascii(letter: char, out: &mut String) {
    let length = out.len();
    let letters = any_ascii::any_ascii_char(letter).chars().filter(char::is_ascii_alphanumeric);
    out.extend(letters.map(|letter| letter.to_ascii_lowercase()));
    if out.len() == length {
        out.push(letter);
    }
}

/// Whether writers often omit a mark on a letter. Other marks distinguish letters.
fn is_optional(mark: char, base: char) -> bool {
    if matches!(base, '\u{400}'..='\u{52f}') {
        return match mark {
            // The acute marks stress, except in the Macedonian `ѓ` and `ќ`.
            '\u{301}' => !matches!(base, 'г' | 'к'),
            '\u{308}' => base == 'е',
            _ => matches!(mark, '\u{300}' | '\u{302}' | '\u{30f}' | '\u{311}' | '\u{483}'..='\u{489}'),
        };
    }
    matches!(
        mark,
        // Accents for all scripts.
        '\u{300}'..='\u{36f}' | '\u{1ab0}'..='\u{1aff}' | '\u{1dc0}'..='\u{1dff}' | '\u{20d0}'..='\u{20ff}' | '\u{fe20}'..='\u{fe2f}'
        // Hebrew, Arabic and Syriac.
        | '\u{591}'..='\u{74f}' | '\u{fb1e}'
        // The tones of N'Ko, Samaritan, Mandaic, and more marks for Arabic.
        | '\u{7eb}'..='\u{8ff}'
        // Vedic accents, and the Ethiopic marks for length.
        | '\u{951}'..='\u{954}' | '\u{1cd0}'..='\u{1cff}' | '\u{135d}'..='\u{135f}'
    )
}

/// The consonant of a Malayalam letter that older keyboards write as a consonant, a virama and a joiner.
fn chillu_consonant(chillu: char) -> char {
    ['ണ', 'ന', 'ര', 'ല', 'ള', 'ക'].get(chillu as usize - 'ൺ' as usize).copied().unwrap_or(chillu)
}

/// One character for those that Arabic, Persian and Urdu keyboards produce instead of each other.
fn usual_variant(character: char) -> char {
    let digit = |zero: char| char::from_digit(character as u32 - zero as u32, 10).unwrap_or(character);
    match character {
        'ٱ' | 'ٲ' | 'ٳ' => 'ا',
        'ى' | 'ی' | 'ے' => 'ي',
        'ک' | 'ڪ' => 'ك',
        'ة' | 'ۃ' | 'ە' | 'ہ' | 'ھ' => 'ه',
        '\u{660}'..='\u{669}' => digit('\u{660}'),
        '\u{6f0}'..='\u{6f9}' => digit('\u{6f0}'),
        other => other,
    }
}
