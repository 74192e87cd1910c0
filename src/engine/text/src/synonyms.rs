//! Groups of words and phrases that find each other.

use std::collections::HashMap;

use photondb_datum::Datum;
use photondb_table::RowError;

use crate::analyzer::Analyzer;
use crate::limits::{QUERY_BYTES_MAX, QUERY_WORDS_MAX, SYNONYM_WORDS_MAX};
use crate::query::{Phrase, Word};

/// Groups of phrases with the same meaning.
#[derive(Default)]
pub(crate) struct Synonyms {
    groups: Vec<Vec<Phrase>>,
    /// The numbers of groups and of their phrases, by the stems of the first word.
    by_stem: HashMap<String, Vec<(usize, usize)>>,
}

impl Synonyms {
    /// Reads an array of arrays of strings.
    pub(crate) fn parse(value: &Datum, analyzer: &mut Analyzer) -> Result<Self, RowError> {
        let wrong = || {
            RowError::new("`synonyms` must be an array of arrays of strings, such as [['tv', 'television']].")
        };
        let (mut synonyms, mut words) = (Self::default(), 0);
        for texts in value.as_array().ok_or_else(wrong)?.iter() {
            let mut group = Vec::new();
            for text in texts.as_array().ok_or_else(wrong)?.iter() {
                let phrase = phrase(text.as_str().ok_or_else(wrong)?, analyzer);
                analyzer.check()?;
                let phrase = phrase.ok_or_else(|| {
                    let text = text.print_truncated();
                    RowError::new(format!("The synonym {text} must have 1 to {QUERY_WORDS_MAX} words."))
                })?;
                words += phrase.0.len();
                if words > SYNONYM_WORDS_MAX {
                    return Err(RowError::new(format!(
                        "`synonyms` can have at most {SYNONYM_WORDS_MAX} words."
                    )));
                }
                for stem in &phrase.0[0].stems {
                    synonyms
                        .by_stem
                        .entry(stem.clone())
                        .or_default()
                        .push((synonyms.groups.len(), group.len()));
                }
                group.push(phrase);
            }
            synonyms.groups.push(group);
        }
        Ok(synonyms)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// The groups with a phrase that some words begin with, each with the length of that phrase.
    pub(crate) fn at<'a>(&'a self, words: &'a [Word]) -> impl Iterator<Item = (usize, &'a [Phrase])> {
        let stems = words.first().into_iter().flat_map(|word| &word.stems);
        stems.filter_map(|stem| self.by_stem.get(stem)).flatten().filter_map(|(group, number)| {
            let group = self.groups[*group].as_slice();
            let phrase = &group[*number].0;
            let is_same =
                |(left, right): (&Word, &Word)| left.stems.iter().any(|stem| right.stems.contains(stem));
            words.get(..phrase.len())?.iter().zip(phrase).all(is_same).then_some((phrase.len(), group))
        })
    }
}

/// The words of a synonym. `None` if there are none or too many.
fn phrase(text: &str, analyzer: &mut Analyzer) -> Option<Phrase> {
    let tokens = (text.len() <= QUERY_BYTES_MAX).then(|| analyzer.tokens(text))?;
    let words = || tokens.iter().map(|token| Word::whole(analyzer.terms(text, token))).collect();
    (1..=QUERY_WORDS_MAX).contains(&tokens.len()).then(words).map(Phrase)
}
