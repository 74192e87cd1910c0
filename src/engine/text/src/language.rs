//! Languages whose word forms are reduced to their stems.

use rust_stemmers::Algorithm;

/// A language for stemming.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Language {
    /// The English name in lower case.
    pub name: &'static str,
    algorithm: Algorithm,
}

/// All languages, in the order of their names.
const LANGUAGES: [Language; 18] = [
    Language { name: "arabic", algorithm: Algorithm::Arabic },
    Language { name: "danish", algorithm: Algorithm::Danish },
    Language { name: "dutch", algorithm: Algorithm::Dutch },
    Language { name: "english", algorithm: Algorithm::English },
    Language { name: "finnish", algorithm: Algorithm::Finnish },
    Language { name: "french", algorithm: Algorithm::French },
    Language { name: "german", algorithm: Algorithm::German },
    Language { name: "greek", algorithm: Algorithm::Greek },
    Language { name: "hungarian", algorithm: Algorithm::Hungarian },
    Language { name: "italian", algorithm: Algorithm::Italian },
    Language { name: "norwegian", algorithm: Algorithm::Norwegian },
    Language { name: "portuguese", algorithm: Algorithm::Portuguese },
    Language { name: "romanian", algorithm: Algorithm::Romanian },
    Language { name: "russian", algorithm: Algorithm::Russian },
    Language { name: "spanish", algorithm: Algorithm::Spanish },
    Language { name: "swedish", algorithm: Algorithm::Swedish },
    Language { name: "tamil", algorithm: Algorithm::Tamil },
    Language { name: "turkish", algorithm: Algorithm::Turkish },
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

    pub(crate) fn algorithm(self) -> Algorithm {
        self.algorithm
    }

    /// Whether the language itself is written without accents. Then they are removed before stemming,
    /// so that `resumé` and `resume` have the same stem. Elsewhere, endings are recognised by accents.
    pub(crate) fn is_without_accents(self) -> bool {
        matches!(self.algorithm, Algorithm::English | Algorithm::Dutch)
    }
}
