//! Analyzers that replace the built-in rules for words.

use std::ops::Range;

use photondb_table::RowError;

use crate::characters::Class;
use crate::layout::{FORM_END, STEM_END};
use crate::tokens::Token;

/// Divides texts into words. The result must depend on nothing but the text.
pub trait CustomAnalyzer: Send + Sync {
    /// The words of a document's text, or of a part of a search.
    fn words(&self, text: &str) -> Result<Vec<Word>, AnalyzerError>;
}

/// Why an analyzer has returned no words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnalyzerError {
    /// It always fails for this text. The index omits the document.
    Rejected(String),
    /// It could not finish, so the entries of the document are unknown.
    Aborted(String),
}

impl From<AnalyzerError> for RowError {
    fn from(error: AnalyzerError) -> Self {
        let (AnalyzerError::Rejected(message) | AnalyzerError::Aborted(message)) = error;
        Self::new(message)
    }
}

/// A word that an analyzer has found.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Word {
    /// The bytes of the text that excerpts mark for it. Words may overlap, but neither bound may decrease.
    pub place: Range<usize>,
    /// What is stored and searched.
    pub term: String,
}

impl Word {
    /// A word in some bytes of a text.
    pub fn new(place: Range<usize>, term: impl Into<String>) -> Self {
        Self { place, term: term.into() }
    }

    /// Fails with a description unless these can be the words of a text.
    pub fn check_all(words: &[Self], text: &str) -> Result<(), String> {
        let mut previous = &(0..0);
        for (number, Self { place, term }) in words.iter().enumerate() {
            let problem = if text.get(place.clone()).is_none() {
                "is not a range of whole characters of the text"
            } else if place.start < previous.start || place.end < previous.end {
                "begins or ends before the previous one"
            } else if term.is_empty() || term.contains([STEM_END, FORM_END]) {
                "is empty, or contains U+0000 or U+0001"
            } else {
                previous = place;
                continue;
            };
            return Err(format!("word {number} (bytes {} to {}) {problem}", place.start, place.end));
        }
        Ok(())
    }
}

/// The checked words of a text.
pub(crate) fn tokens(analyzer: &dyn CustomAnalyzer, text: &str) -> Result<Vec<Token>, AnalyzerError> {
    let words = analyzer.words(text)?;
    Word::check_all(&words, text)
        .map_err(|problem| AnalyzerError::Rejected(format!("The analyzer's {problem}.")))?;
    let token = |Word { place, term }| {
        let class = match term.chars().next().map(Class::of) {
            Some(class @ (Class::Unspaced | Class::Ideograph)) => class,
            _ => Class::Letter,
        };
        Token { place, class, term: Some(term.into()) }
    };
    Ok(words.into_iter().map(token).collect())
}
