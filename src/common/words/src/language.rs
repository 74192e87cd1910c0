//! Languages whose word forms are reduced to their stems.

use std::borrow::Cow;
use std::panic::catch_unwind;

use frostem::{Algorithm, Stemmer};

use crate::folding::base_letter;

/// A language for stemming.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Language {
    /// The English name in lower case.
    pub name: &'static str,
    algorithm: Algorithm,
}

macro_rules! languages {
    ($($name:literal $algorithm:ident),*) => {
        [$(Language { name: $name, algorithm: Algorithm::$algorithm }),*]
    };
}

/// All languages, in the order of their names.
const LANGUAGES: [Language; 18] = languages![
    "arabic" Arabic, "danish" Danish, "dutch" Dutch, "english" English, "finnish" Finnish, "french" French,
    "german" German, "greek" Greek, "hungarian" Hungarian, "italian" Italian, "norwegian" Norwegian,
    "portuguese" Portuguese, "romanian" Romanian, "russian" Russian, "spanish" Spanish, "swedish" Swedish,
    "tamil" Tamil, "turkish" Turkish
];

impl Language {
    /// The language with an English name, in any case.
    pub fn named(name: &str) -> Option<Self> {
        LANGUAGES.into_iter().find(|language| language.name.eq_ignore_ascii_case(name))
    }

    /// All languages, in the order of their names.
    pub fn all() -> &'static [Self] {
        &LANGUAGES
    }

    /// The stem of a word in lower case. A word remains as it is if it consists only of endings, or if the stemmer fails.
    pub fn stem(self, word: &str) -> Cow<'_, str> {
        let stem = catch_unwind(|| Stemmer::new(self.algorithm).stem(word));
        stem.ok().filter(|stem| !stem.is_empty()).unwrap_or(Cow::Borrowed(word))
    }

    /// Whether the stemmer recognizes endings by their accents, so that it needs words as they are written.
    pub fn needs_accents(self) -> bool {
        !matches!(self.algorithm, Algorithm::English | Algorithm::Dutch | Algorithm::Greek)
    }

    /// Whether it has other rules for the case of the letter I.
    pub fn is_turkish(self) -> bool {
        self.algorithm == Algorithm::Turkish
    }

    /// Restores the accents by which the stemmer recognizes the ending of a word in plain letters, if the
    /// ending usually has them.
    pub fn with_accented_ending(self, word: &str) -> Cow<'_, str> {
        let endings: &[&str] = match self.algorithm {
            Algorithm::Arabic => &["ة"],
            Algorithm::French => &["ité", "ités", "ée", "ées", "ière", "ières", "ièrement", "èrent"],
            Algorithm::Hungarian => &["ból", "ról", "tól", "nál", "nél", "ért", "ként", "ját", "ján", "ják"],
            Algorithm::Italian => &["lità", "sità", "vità", "cità", "erà", "irà"],
            Algorithm::Portuguese => &[
                "ção", "ções", "ável", "áveis", "ível", "íveis", "ância", "ência", "ências", "ávamos",
                "íamos", "rão",
            ],
            Algorithm::Romanian => &[
                "ități", "ație", "ația", "ează", "ească", "ește", "ești", "ând", "ându", "ați", "eți", "iți",
                "ții", "țiune", "țiunea",
            ],
            Algorithm::Spanish => {
                &["logía", "logías", "ábamos", "íamos", "ían", "iría", "aré", "irá", "erán", "irán"]
            }
            Algorithm::Turkish => return with_turkish_letters(word).into(),
            _ => &[],
        };
        let restored = |ending: &&str| {
            let mut rest = word.chars();
            let is_same = ending.chars().rev().all(|letter| rest.next_back() == Some(base_letter(letter)));
            is_same.then(|| [rest.as_str(), ending].concat())
        };
        endings.iter().find_map(restored).map_or(word.into(), Cow::Owned)
    }

    /// Whether a word in plain letters is an article or a pronoun when an apostrophe joins it to the next one.
    pub fn is_elided(self, word: &str) -> bool {
        let words: &[&str] = match self.algorithm {
            Algorithm::French => &[
                "c", "d", "j", "l", "m", "n", "s", "t", "qu", "jusqu", "lorsqu", "puisqu", "quoiqu", "quelqu",
            ],
            Algorithm::Italian => &[
                "c", "d", "l", "m", "s", "t", "v", "gl", "un", "all", "coll", "dall", "dell", "nell", "sull",
                "agl", "dagl", "degl", "negl", "sugl", "quell", "quest", "nessun", "senz", "tutt",
            ],
            Algorithm::Greek => &["απ", "γι", "κατ", "μ", "μετ", "παρ", "σ", "τ"],
            Algorithm::Portuguese => &["d"],
            _ => &[],
        };
        words.contains(&word)
    }

    /// Whether a word in plain letters is only an ending when an apostrophe joins it to the previous one.
    pub fn is_ending(self, word: &str) -> bool {
        use Algorithm::{Danish, Dutch, English, German, Norwegian, Swedish, Turkish};
        match self.algorithm {
            Danish | Dutch | English | German | Norwegian | Swedish => word == "s",
            // All endings of names follow an apostrophe.
            Turkish => true,
            _ => false,
        }
    }
}

/// Restores the letters on which Turkish endings depend. The vowels of a word are all front vowels or all back
/// vowels, which the last `a` or `e` reveals.
fn with_turkish_letters(word: &str) -> String {
    let mut is_back = word.rfind(['a', 'e']).map(|at| word[at..].starts_with('a'));
    let is_vowel = |letter| "aeiou".contains(letter);
    let restored = |(at, letter): (usize, char)| {
        let (before, after) = (&word[..at], &word[at + letter.len_utf8()..]);
        match letter {
            'i' if is_back == Some(true) => 'ı',
            'o' if is_back == Some(false) && after.contains('e') => 'ö',
            'u' if is_back == Some(false) => 'ü',
            // As in the present tense, whose vowel never changes.
            'o' => {
                is_back = Some(true);
                letter
            }
            'g' if before.ends_with(is_vowel) && after.starts_with(is_vowel) => 'ğ',
            // The past tense, as in `gelmiş`.
            's' if before.ends_with("mi") || before.ends_with("mu") => 'ş',
            _ => letter,
        }
    };
    word.char_indices().map(restored).collect()
}
