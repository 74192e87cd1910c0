//! What the clauses of a query contribute to the score of a document.
//!
//! Usually that is BM25. If words can be completed or corrected, the way in which each clause matches comes first, and
//! BM25 only orders the documents that match in the same ways.

use photondb_table::TableError;

use crate::analyzer::Analyzer;
use crate::layout::stem_key;
use crate::payload::Frequency;
use crate::postings::{Postings, Source};
use crate::query::{Clause, Phrase, Query};
use crate::statistics::Statistics;
use crate::union::TermSet;

/// BM25's parameter k1: with a lower one, further occurrences of a word count less.
const K1: f64 = 1.2;
/// BM25's parameter b: with a higher one, long documents are rated lower.
const B: f64 = 0.75;
/// A word is common if it is in more than one of this many documents.
const COMMON_FROM: u64 = 5;

/// The share of its importance that a clause contributes if it matches as it was typed.
const EXACT: f64 = 1.0;
/// The difference to the next way of matching.
const SHARE_STEP: f64 = 0.25;
const COMPLETED: f64 = EXACT - SHARE_STEP;
const CORRECTED: f64 = COMPLETED - SHARE_STEP;

/// One way in which a clause can match.
enum Way<'a> {
    Phrases(&'a [Phrase]),
    Corrections(TermSet),
}

impl Way<'_> {
    fn postings(&self, source: &Source<'_>) -> Result<Postings, TableError> {
        match self {
            Self::Phrases(phrases) => source.phrases(phrases),
            Self::Corrections(terms) => source.terms(terms),
        }
    }
}

/// Returns whether any of some documents may be a result. `None` if all may.
pub(crate) type Admission<'a> = Option<&'a mut dyn FnMut(Postings) -> Result<bool, TableError>>;

/// Scores the documents that match a clause in one way. Of those of a clause, the highest score counts.
pub(crate) struct Scorer<'a> {
    /// The number of the clause.
    pub(crate) clause: usize,
    /// Whether it is the best way for its clause, and few documents match so.
    pub(crate) is_rare: bool,
    way: Way<'a>,
    /// The part of the score that all its documents get.
    base: f64,
    /// The factor of the part that depends on the frequency.
    factor: f64,
    mean_length: f64,
}

impl Scorer<'_> {
    pub(crate) fn postings(&self, source: &Source<'_>) -> Result<Postings, TableError> {
        self.way.postings(source)
    }

    /// The contribution to the score of a document.
    pub(crate) fn score(&self, frequency: Frequency) -> f64 {
        let count = f64::from(frequency.count);
        let relative_length = f64::from(frequency.document_length) / self.mean_length;
        self.base + self.factor * count * (K1 + 1.0) / (count + K1 * (1.0 - B + B * relative_length))
    }

    /// The highest contribution to the score of any document.
    pub(crate) fn score_max(&self) -> f64 {
        self.base + self.factor * (K1 + 1.0)
    }
}

/// The importance of a word (inverse document frequency), which decreases with the number of documents
/// that contain it. Always positive.
fn importance(statistics: &Statistics, documents_with_word: u64) -> f64 {
    let (all, with) = (statistics.documents as f64, documents_with_word.min(statistics.documents) as f64);
    ((all - with + 0.5) / (with + 0.5)).ln_1p()
}

/// A way to match for which the index has all words.
struct Candidate<'a> {
    way: Way<'a>,
    share: f64,
    /// The estimated number of its documents.
    documents: u64,
    importance: f64,
}

/// The ways in which documents can match a clause, the best first.
fn candidates<'a>(
    source: &Source<'_>,
    statistics: &Statistics,
    clause: &'a Clause,
    analyzer: &mut Analyzer,
    admits_any: &mut Admission<'_>,
) -> Result<Vec<Candidate<'a>>, TableError> {
    // A word that a sample lacks may be in another visible document. Looking for it would also find hidden ones.
    let is_sampled = source.sample.is_some();
    let count_min = u64::from(is_sampled);
    let counted = source.counted();

    let mut candidates = Vec::new();
    for (phrases, share) in [(clause.phrases.as_slice(), EXACT), (clause.completion.as_slice(), COMPLETED)] {
        let mut candidate =
            Candidate { way: Way::Phrases(phrases), share, documents: 0, importance: f64::MAX };
        for phrase in phrases {
            let (mut total, mut rarest) = (0.0, u64::MAX);
            for word in &phrase.0 {
                let count = counted.word_count(word)?.max(count_min);
                (total, rarest) = (total + importance(statistics, count), rarest.min(count));
            }
            if rarest > 0 {
                // A rare synonym of a common word is no more important than that.
                candidate.importance = candidate.importance.min(total);
                candidate.documents += rarest;
            }
        }
        candidates.extend((candidate.documents > 0).then_some(candidate));
    }
    let mut rejected = 0;
    'misspellings: for misspelling in &clause.misspellings {
        // Unlikely corrections are only for words that find nothing else.
        while let Some(Candidate { way, .. }) = candidates.get(rejected).filter(|_| !misspelling.is_likely())
        {
            if admits_any.as_mut().map_or(Ok(true), |admits_any| admits_any(way.postings(counted)?))? {
                break 'misspellings;
            }
            rejected += 1;
        }
        let mut terms = misspelling.terms(source)?;
        // Through its stem, a form in a hidden document would make visible ones match.
        if !is_sampled {
            terms.replace_forms(analyzer);
        }
        let typed = clause.phrases[0].0[0].stems.iter().map(|stem| stem_key(stem));
        typed.for_each(|typed| terms.keys.retain(|key| *key != typed));
        if is_sampled || !terms.is_empty() {
            let documents = terms.count(counted)?.max(count_min);
            let importance = importance(statistics, documents);
            candidates.push(Candidate {
                way: Way::Corrections(terms),
                share: CORRECTED,
                documents,
                importance,
            });
        }
    }
    Ok(candidates)
}

/// The scorers for a query, in the order of its clauses.
pub(crate) fn scorers<'a>(
    source: &Source<'_>,
    statistics: &Statistics,
    query: &'a Query,
    analyzer: &mut Analyzer,
    mut admits_any: Admission<'_>,
) -> Result<Vec<Scorer<'a>>, TableError> {
    let mut scorers = Vec::new();
    let (mut least, mut total, mut has_choices) = (f64::MAX, 0.0, false);
    for (number, clause) in query.wanted.iter().enumerate() {
        let candidates = candidates(source, statistics, clause, analyzer, &mut admits_any)?;
        // A rare completion of a common prefix is no more important than that. Corrections have the importance of
        // what was typed.
        let known = candidates.iter().enumerate().filter(|(at, found)| *at == 0 || found.share > CORRECTED);
        let Some(importance) = known.map(|(_, found)| found.importance).reduce(f64::min) else { continue };
        (least, total) = (least.min(importance), total + importance);
        has_choices |= clause.completion.is_some() || !clause.misspellings.is_empty();
        scorers.extend(candidates.into_iter().enumerate().map(|(at, found)| Scorer {
            clause: number,
            is_rare: at == 0 && found.documents <= statistics.documents / COMMON_FROM,
            way: found.way,
            base: importance * found.share,
            factor: importance,
            mean_length: statistics.mean_length(),
        }));
    }
    for scorer in &mut scorers {
        if has_choices {
            // BM25 of all clauses together is less than a step of the least important one.
            scorer.factor *= SHARE_STEP * least / (total * (K1 + 1.0));
        } else {
            scorer.base = 0.0;
        }
    }
    Ok(scorers)
}
