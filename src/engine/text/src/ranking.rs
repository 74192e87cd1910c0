//! Finding the documents that match a query best, by BM25.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use bytes::Bytes;
use photondb_table::{DocumentFilter, IndexMatch, IndexReader, TableError};

use crate::payload::Frequency;
use crate::postings::{Postings, document_count};
use crate::query::{Phrase, Query};
use crate::statistics::Statistics;

/// BM25's parameter k1: with a lower one, further occurrences of a word count less.
const K1: f64 = 1.2;
/// BM25's parameter b: with a higher one, long documents are rated lower.
const B: f64 = 0.75;
/// A word is common if it is in more than one of this many documents.
const COMMON_FROM: u64 = 5;

/// The importance of a word (inverse document frequency), which decreases with the number of documents
/// that contain it. Always positive.
fn importance(documents: u64, documents_with_word: u64) -> f64 {
    let (all, with) = (documents as f64, documents_with_word.min(documents) as f64);
    ((all - with + 0.5) / (with + 0.5)).ln_1p()
}

/// A word or phrase of the query, and the documents that contain it.
struct Scored {
    postings: Postings,
    importance: f64,
    is_common: bool,
}

impl Scored {
    fn new(index: &IndexReader<'_>, statistics: &Statistics, phrase: &Phrase) -> Result<Self, TableError> {
        let (mut total, mut rarest) = (0.0, u64::MAX);
        for word in &phrase.0 {
            let count = document_count(index, word)?;
            total += importance(statistics.documents, count);
            rarest = rarest.min(count);
        }
        let is_common = rarest > statistics.documents / COMMON_FROM;
        Ok(Self { postings: Postings::of_phrase(index, phrase)?, importance: total, is_common })
    }

    /// The contribution to the score of the current document.
    fn score(&self, mean_length: f64) -> f64 {
        let Frequency { count, document_length } = self.postings.frequency();
        let count = f64::from(count);
        let relative_length = f64::from(document_length) / mean_length;
        self.importance * count * (K1 + 1.0) / (count + K1 * (1.0 - B + B * relative_length))
    }

    /// The highest contribution to the score of any document.
    fn score_max(&self) -> f64 {
        self.importance * (K1 + 1.0)
    }
}

/// Returns the best matches, the best first. A document matches if it contains any of the words.
pub(crate) fn nearest(
    index: &IndexReader<'_>,
    statistics: Statistics,
    query: &Query,
    matches_max: usize,
    mut filter: Option<&mut DocumentFilter<'_>>,
) -> Result<Vec<IndexMatch>, TableError> {
    let mean_length = statistics.mean_length();
    let scored = query.wanted.iter().map(|phrase| Scored::new(index, &statistics, phrase));
    let scored = scored.collect::<Result<Vec<_>, _>>()?;
    let mut excluded = query
        .excluded
        .iter()
        .map(|phrase| Postings::of_phrase(index, phrase))
        .collect::<Result<Vec<_>, _>>()?;
    // Reading all documents with a common word takes long, and the word hardly distinguishes them. So
    // common words only add to the scores of documents that another word has found.
    let has_rare = scored.iter().any(|word| !word.is_common && word.postings.document().is_some());
    let (mut common, mut finding): (Vec<_>, Vec<_>) =
        scored.into_iter().partition(|word| has_rare && word.is_common);
    let common_max: f64 = common.iter().map(Scored::score_max).sum();

    let mut best = Best::new(matches_max);
    while let Some(document) = finding.iter().filter_map(|word| word.postings.document()).min().cloned() {
        let mut score = 0.0;
        for word in &mut finding {
            if word.postings.document() == Some(&document) {
                score += word.score(mean_length);
                word.postings.advance()?;
            }
        }
        if !best.accepts(score + common_max) {
            continue;
        }
        for word in &mut common {
            if word.postings.contains(&document)? {
                score += word.score(mean_length);
            }
        }
        if !best.accepts(score) || is_in_any(&mut excluded, &document)? {
            continue;
        }
        if let Some(filter) = &mut filter
            && !filter.accepts(&document)?
        {
            continue;
        }
        best.add(score, &document);
    }
    Ok(best.into_matches())
}

/// Whether any of the postings contain a document. Must be called for documents in ascending order.
pub(crate) fn is_in_any(excluded: &mut [Postings], document: &[u8]) -> Result<bool, TableError> {
    for postings in excluded {
        if postings.contains(document)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The best matches so far.
struct Best {
    /// The worst one is at the top.
    matches: BinaryHeap<Match>,
    matches_max: usize,
}

#[derive(PartialEq)]
struct Match {
    score: f64,
    document: Bytes,
}

impl Eq for Match {}

impl PartialOrd for Match {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// Better matches are smaller. With equal scores, the first document is better.
impl Ord for Match {
    fn cmp(&self, other: &Self) -> Ordering {
        other.score.total_cmp(&self.score).then_with(|| self.document.cmp(&other.document))
    }
}

impl Best {
    fn new(matches_max: usize) -> Self {
        Self { matches: BinaryHeap::new(), matches_max }
    }

    /// Whether a match would be among the best. Documents are examined in ascending order, so with an
    /// equal score it is not.
    fn accepts(&self, score: f64) -> bool {
        self.matches.len() < self.matches_max || self.matches.peek().is_some_and(|worst| score > worst.score)
    }

    fn add(&mut self, score: f64, document: &Bytes) {
        if self.matches.len() == self.matches_max {
            self.matches.pop();
        }
        // Copied, because it would keep a whole page in memory.
        self.matches.push(Match { score, document: Bytes::copy_from_slice(document) });
    }

    fn into_matches(self) -> Vec<IndexMatch> {
        let matches = self.matches.into_sorted_vec().into_iter();
        matches.map(|Match { score, document }| IndexMatch { document, score }).collect()
    }
}
