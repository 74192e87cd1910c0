//! The analyzer of indexes of version 1. They are searched and kept up to date with it until they are converted, so
//! its results must not change.

use std::ops::Range;

use rust_stemmers::{Algorithm, Stemmer};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;
use unicode_segmentation::UnicodeSegmentation;

use crate::language::{Language, stem_or_word};
use crate::limits::WORD_BYTES_MAX;

/// Zero-width characters that occur inside of words, where they only affect how letters are joined.
const JOINERS: [char; 2] = ['\u{200c}', '\u{200d}'];

/// Divides texts into words. Words are compared without case and accents and, if the text has a
/// language, without their endings.
///
/// Letters and digits belong to words, everything else separates them. Scripts without spaces are
/// divided according to Unicode: Chinese and Japanese characters are words of their own.
pub(crate) struct FirstAnalyzer {
    stemmer: Option<(Language, Stemmer)>,
    /// The current word.
    word: String,
    /// Prepares the current word.
    scratch: String,
}

impl FirstAnalyzer {
    /// An analyzer for texts in a language. Without one, words keep their endings.
    pub(crate) fn new(language: Option<Language>) -> Self {
        let stemmer = language.map(|language| (language, Stemmer::create(language.first_algorithm)));
        Self { stemmer, word: String::new(), scratch: String::new() }
    }

    /// Calls `visit` for each word with its comparable form and its byte range in the text.
    pub(crate) fn each_word(&mut self, text: &str, visit: &mut dyn FnMut(&str, Range<usize>)) {
        let bytes = text.as_bytes();
        let mut start = 0;
        while start < bytes.len() {
            if is_separator(bytes[start]) {
                start += 1;
                continue;
            }
            let length = bytes[start..].iter().position(|byte| is_separator(*byte));
            let end = length.map_or(bytes.len(), |length| start + length);
            // Both ends are next to ASCII characters, so they are boundaries of characters.
            let run = &text[start..end];
            if run.is_ascii() {
                visit(self.comparable(run), start..end);
            } else {
                self.each_unicode_word(run, start, visit);
            }
            start = end;
        }
    }

    fn each_unicode_word(&mut self, run: &str, offset: usize, visit: &mut dyn FnMut(&str, Range<usize>)) {
        for (start, word) in run.unicode_word_indices() {
            // Unicode's rules keep some punctuation within words, such as typographic apostrophes.
            let mut rest = start;
            for part in word.split(|character| !is_part_of_word(character)) {
                if part.contains(char::is_alphanumeric) {
                    let at = offset + rest;
                    visit(self.comparable(part), at..at + part.len());
                }
                let separator = run[rest + part.len()..].chars().next();
                rest += part.len() + separator.map_or(0, char::len_utf8);
            }
        }
    }

    /// The form of a word in which it is compared and stored.
    pub(crate) fn comparable(&mut self, word: &str) -> &str {
        self.normalize(word);
        if let Some((language, stemmer)) = &self.stemmer {
            if !word.is_ascii() && matches!(language.first_algorithm, Algorithm::English | Algorithm::Dutch) {
                fold(&self.word, &mut self.scratch);
                std::mem::swap(&mut self.word, &mut self.scratch);
            }
            let stem = stem_or_word(&self.word, || stemmer.stem(&self.word));
            if *stem != *self.word {
                self.scratch.clear();
                self.scratch.push_str(&stem);
                drop(stem);
                std::mem::swap(&mut self.word, &mut self.scratch);
            }
        }
        self.finish()
    }

    /// The comparable form without stemming, for the beginning of a word.
    pub(crate) fn comparable_prefix(&mut self, prefix: &str) -> &str {
        self.normalize(prefix);
        self.finish()
    }

    /// Converts to lower case, and different encodings of the same letters to one.
    fn normalize(&mut self, word: &str) {
        self.word.clear();
        if word.is_ascii() {
            self.word.push_str(word);
            self.word.make_ascii_lowercase();
        } else {
            let letters = word.chars().filter(|character| !JOINERS.contains(character));
            self.word.extend(letters.flat_map(char::to_lowercase).nfkc());
        }
    }

    /// Removes accents and cuts off long words.
    fn finish(&mut self) -> &str {
        if !self.word.is_ascii() {
            fold(&self.word, &mut self.scratch);
            std::mem::swap(&mut self.word, &mut self.scratch);
        }
        let end = self.word.floor_char_boundary(WORD_BYTES_MAX);
        &self.word[..end]
    }
}

fn is_separator(byte: u8) -> bool {
    byte.is_ascii() && !byte.is_ascii_alphanumeric()
}

fn is_part_of_word(character: char) -> bool {
    character.is_alphanumeric() || is_combining_mark(character) || JOINERS.contains(&character)
}

/// Removes the accents of Latin and Greek letters. In other scripts, marks distinguish letters: only
/// the Cyrillic `ё` is usually written without them.
fn fold(word: &str, out: &mut String) {
    out.clear();
    let mut is_accented = false;
    let letters = word.nfd().filter(|character| {
        if !is_combining_mark(*character) {
            is_accented = matches!(character, '\0'..='\u{24f}' | '\u{370}'..='\u{3ff}' | 'е');
        }
        let is_accent = matches!(character, '\u{300}'..='\u{36f}');
        !(is_accented && is_accent)
    });
    out.extend(letters.map(|character| if character == 'ς' { 'σ' } else { character }).nfc());
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(language: Option<&str>, text: &str) -> Vec<String> {
        let language = language.map(|name| Language::named(name).expect("a language"));
        let mut words = Vec::new();
        FirstAnalyzer::new(language).each_word(text, &mut |word, place| {
            assert!(text.get(place).is_some_and(|found| !found.is_empty()), "{text}");
            words.push(word.to_owned());
        });
        words
    }

    #[test]
    fn words_are_compared_without_case_accents_and_punctuation() {
        let cases: [(&str, &[&str]); 12] = [
            ("Hello, WORLD!", &["hello", "world"]),
            ("don't snake_case e-mail a.b:c", &["don", "t", "snake", "case", "e", "mail", "a", "b", "c"]),
            ("It’s 3.14 %", &["it", "s", "3", "14"]),
            ("Crème brûlée, cre\u{300}me", &["creme", "brulee", "creme"]),
            ("ﬁn Ｆｕｌｌ", &["fin", "full"]),
            ("ΣΊΣΥΦΟΣ σίσυφος", &["σισυφοσ", "σισυφοσ"]),
            ("Ёлка йод", &["елка", "йод"]),
            ("東京タワー", &["東", "京", "タワー"]),
            ("हिन्दी", &["हिन्दी"]),
            ("می‌خواهم", &["میخواهم"]),
            ("", &[]),
            (" … — ", &[]),
        ];
        for (text, expected) in cases {
            assert_eq!(words(None, text), expected, "{text}");
        }
    }

    #[test]
    fn endings_are_removed_if_the_language_is_known() {
        let cases = [
            ("english", "databases Database resumé resume", vec!["databas", "databas", "resum", "resum"]),
            ("german", "Häuser Haus", vec!["haus", "haus"]),
            ("french", "mangée manger", vec!["mang", "mang"]),
            ("russian", "книги книга", vec!["книг", "книг"]),
            // The stemmer fails for this word.
            ("greek", "αντίθετε", vec!["αντιθετε"]),
        ];
        for (language, text, expected) in cases {
            assert_eq!(words(Some(language), text), expected, "{text}");
        }
        for language in Language::all() {
            // Words must not become empty, also if they consist of an ending.
            assert_eq!(words(Some(language.name), "s ing en a е").len(), 5, "{}", language.name);
        }
    }

    #[test]
    fn long_words_are_cut_off() {
        let long = "ä".repeat(1000);
        assert_eq!(words(None, &long), ["a".repeat(WORD_BYTES_MAX)]);
        assert_eq!(words(None, &"京".repeat(3)).len(), 3);
        let letters = "й".repeat(1000);
        assert_eq!(words(None, &letters), ["й".repeat(WORD_BYTES_MAX / 2)]);
    }
}
