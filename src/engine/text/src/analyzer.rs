//! The terms under which words are stored and searched.

use std::sync::Arc;

use crate::characters::Class;
use crate::custom::{self, AnalyzerError, CustomAnalyzer};
use crate::folding::{plain, plain_emoji, without_case, without_iota_subscript};
use crate::language::Language;
use crate::limits::WORD_BYTES_MAX;
use crate::tokens::{Token, Tokens};

/// Longer words have no endings that matter, and are not stemmed.
const STEMMED_BYTES_MAX: usize = 2 * WORD_BYTES_MAX;

/// The terms of a word. Two words match if they have a stem in common.
///
/// Stemmers recognize endings by their accents, which people often omit. So a word can have two stems: that of
/// its plain form, which all its spellings share, and that of the word as it is written.
#[derive(Clone, Debug, Default)]
pub(crate) struct Terms {
    /// The whole word in plain lower-case letters. Prefixes are compared with it.
    pub(crate) form: String,
    /// The stem of the form. Empty if it equals the form.
    stem: String,
    /// The stem of the word as it is written. Empty if it equals the other one.
    written_stem: String,
}

impl Terms {
    /// The stem that all spellings share.
    pub(crate) fn stem(&self) -> &str {
        if self.stem.is_empty() { &self.form } else { &self.stem }
    }

    /// The different stems.
    pub(crate) fn stems(&self) -> impl Iterator<Item = &str> {
        [self.stem(), &self.written_stem].into_iter().filter(|stem| !stem.is_empty())
    }

    /// The form, unless it is also a stem.
    pub(crate) fn separate_form(&self) -> Option<&str> {
        (!self.stem.is_empty() && self.written_stem != self.form).then_some(&self.form)
    }

    /// All different terms.
    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        self.stems().chain(self.separate_form())
    }

    fn clear(&mut self) {
        self.form.clear();
        self.stem.clear();
        self.written_stem.clear();
    }

    /// Cuts off long terms, and removes repetitions.
    fn finish(&mut self) {
        for term in [&mut self.form, &mut self.stem, &mut self.written_stem] {
            term.truncate(term.floor_char_boundary(WORD_BYTES_MAX));
        }
        if self.stem == self.form {
            self.stem.clear();
        }
        if self.written_stem == self.stem() {
            self.written_stem.clear();
        }
    }
}

/// Divides texts into words, and finds their terms.
pub(crate) struct Analyzer {
    language: Option<Language>,
    terms: Terms,
    /// Replaces all rules.
    custom: Option<Arc<dyn CustomAnalyzer>>,
    /// The first error of the custom analyzer. All texts have no words from then on.
    error: Option<AnalyzerError>,
}

impl Analyzer {
    /// An analyzer for texts in a language. Without one, words keep their endings.
    pub(crate) fn new(language: Option<Language>) -> Self {
        Self { language, terms: Terms::default(), custom: None, error: None }
    }

    pub(crate) fn with_custom(self, custom: Option<Arc<dyn CustomAnalyzer>>) -> Self {
        Self { custom, ..self }
    }

    /// Fails if words are missing because the custom analyzer has failed.
    pub(crate) fn check(&mut self) -> Result<(), AnalyzerError> {
        self.error.take().map_or(Ok(()), Err)
    }

    /// The words of a text of any length.
    pub(crate) fn stream<'a>(&mut self, text: &'a str) -> impl Iterator<Item = Token> + use<'a> {
        let mut custom = self.custom_tokens(text).map(Vec::into_iter);
        let mut built_in = Tokens::new(text);
        std::iter::from_fn(move || custom.as_mut().map_or_else(|| built_in.next(), Iterator::next))
    }

    fn custom_tokens(&mut self, text: &str) -> Option<Vec<Token>> {
        let custom = self.custom.as_deref()?;
        if self.error.is_none() {
            match custom::tokens(custom, text) {
                Ok(tokens) => return Some(tokens),
                Err(error) => self.error = Some(error),
            }
        }
        Some(Vec::new())
    }

    pub(crate) fn language(&self) -> Option<Language> {
        self.language
    }

    /// The words of a short text.
    pub(crate) fn tokens(&mut self, text: &str) -> Vec<Token> {
        self.stream(text).collect()
    }

    /// The terms of a word in a text.
    pub(crate) fn terms(&mut self, text: &str, token: &Token) -> &Terms {
        let word = &text[token.place.clone()];
        self.terms.clear();
        if let Some(term) = &token.term {
            self.terms.form.push_str(term);
        } else if word.is_ascii() && !(self.is_turkish() && word.contains('I')) {
            self.terms.form.push_str(&word[..word.len().min(STEMMED_BYTES_MAX + 1)]);
            self.terms.form.make_ascii_lowercase();
            self.add_stems(None);
        } else if token.class == Class::Emoji {
            self.terms.form = plain_emoji(word);
        } else {
            let written = without_case(word, self.is_turkish());
            self.terms.form = plain(&written);
            if self.terms.form.is_empty() {
                // It only looks like a letter, such as a mark in a presentation form.
                self.terms.form = written;
            } else if !token.is_unspaced() {
                self.add_stems(Some(&written));
                if let Some(word) = without_iota_subscript(word) {
                    let form = plain(&without_case(&word, false));
                    self.terms.written_stem =
                        self.language.map_or(form.clone(), |language| plain(&language.stem(&form)));
                }
            }
        }
        self.terms.finish();
        &self.terms
    }

    fn is_turkish(&self) -> bool {
        self.language.is_some_and(Language::is_turkish)
    }

    /// `written` is the word in lower case, if that may differ from its form.
    fn add_stems(&mut self, written: Option<&str>) {
        let Terms { form, stem, written_stem } = &mut self.terms;
        let Some(language) = self.language.filter(|_| form.len() <= STEMMED_BYTES_MAX) else { return };
        let push_stem = |word: &str, out: &mut String| match language.stem(word) {
            stem if stem.is_ascii() => out.push_str(&stem),
            stem => out.push_str(&plain(&stem)),
        };
        let (restored, written) = (language.with_accented_ending(form), written.unwrap_or(form));
        push_stem(&restored, stem);
        if language.needs_accents() && written != restored {
            push_stem(written, written_stem);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn forms(text: &str) -> Vec<String> {
        let mut analyzer = Analyzer::new(None);
        Tokens::new(text).map(|token| analyzer.terms(text, &token).form.clone()).collect()
    }

    #[test]
    fn texts_are_divided_into_plain_words() {
        let cases = [
            ("Hello, WORLD!", "hello world"),
            ("don't snake_case e-mail a.b:c It’s 3.14 %", "don t snake case e mail a b c it s 3 14"),
            ("Crème brûlée, cre\u{300}me", "creme brulee creme"),
            ("ﬁn Ｆｕｌｌ 𝐇𝐞𝐥𝐥𝐨 Straße STRAẞE", "fin full hello strasse strasse"),
            (
                "Łódź Đà Ærø Œuvre Þór Ħal Gəncə Ŋ paraŀlel Hawaiʻi",
                "lodz da aero oeuvre thor hal gence n parallel hawaii",
            ),
            ("Iıİi", "iiii"),
            ("ΣΊΣΥΦΟΣ σίσυφος", "σισυφοσ σισυφοσ"),
            ("Ёлка йод ї ѓ моло\u{301}ко", "елка йод ї ѓ молоко"),
            ("שָׁלוֹם مَدْرَسَة إسلام جـمـيـل کتابی ۱۲", "שלום مدرسه اسلام جميل كتابي 12"),
            ("हिन्दी ज़रा", "हिन्दी ज\u{93c}रा"),
            ("car\u{ad}pet a\u{2060}b\u{200e} c\u{200b}d می\u{200c}خواهم", "carpet ab c d ميخواهم"),
            ("東京タワー ｶﾞｽ ⼀", "東 京 タ ワ ー ガ ス 一"),
            ("Linux를 \u{1107}\u{116e}\u{1109}\u{1161}\u{11ab} ที่นี่", "linux 를 부 산 ที่ นี่"),
            ("C C++ c# F♯ C++17 Ｃ＋＋を a#b count++ 1#", "c c++ c# f# c++ 17 c++ を a b count 1"),
            ("I❤️🍕 👍🏽 👩\u{200d}🚀 🇩🇪🇫🇷 Acme™", "i ❤ 🍕 👍 👩🚀 🇩🇪 🇫🇷 acme"),
            (" … — \u{301}", ""),
        ];
        for (text, expected) in cases {
            assert_eq!(forms(text).join(" "), expected, "{text}");
        }
    }

    #[test]
    fn every_character_has_valid_terms_in_any_case() {
        let characters = ('\0'..'\u{3400}').chain('\u{a000}'..'\u{ac10}').chain('\u{f900}'..'\u{20000}');
        for character in characters.filter(|character| Class::of(*character) != Class::Separator) {
            let found = forms(&character.to_string());
            assert!(
                found.iter().all(|form| !form.is_empty() && !form.contains(['\0', '\x01'])),
                "{character:?}"
            );
            let upper: String = character.to_uppercase().collect();
            // The tables of the libraries can be older than those of Rust.
            if !found.is_empty() && !upper.starts_with(character) && !forms(&upper).is_empty() {
                assert_eq!(forms(&upper), found, "{character:?}");
            }
        }
    }

    #[test]
    fn long_words_are_cut_off() {
        assert_eq!(forms(&"ä".repeat(1000)), ["a".repeat(WORD_BYTES_MAX)]);
        assert_eq!(forms(&"A".repeat(1000)), ["a".repeat(WORD_BYTES_MAX)]);
        assert_eq!(forms(&"й".repeat(1000)), ["й".repeat(WORD_BYTES_MAX / 2)]);
    }
}
