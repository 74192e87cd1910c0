//! Finding the documents that match a query best, by BM25.
//!
//! The result is that of scoring all documents, but most of those that only contain common words are never read: the
//! highest score that they can have is compared with the best matches so far (the algorithm MaxScore).

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use bytes::Bytes;
use photondb_table::{DocumentFilter, IndexMatch, TableError};

use crate::analyzer::Analyzer;
use crate::postings::{Postings, Source};
use crate::query::Query;
use crate::scoring::{Scorer, scorers};
use crate::statistics::Statistics;

/// An upper bound is raised by this factor, because the order of additions affects their rounding.
const ROUNDING: f64 = 1.0 + 1e-9;

/// Returns the best matches, the best first. A document matches if it contains any of the words.
pub(crate) fn nearest(
    source: &Source<'_>,
    statistics: Statistics,
    query: &Query,
    analyzer: &mut Analyzer,
    matches_max: usize,
    mut filter: Option<&mut DocumentFilter<'_>>,
) -> Result<Vec<IndexMatch>, TableError> {
    let is_restricted = filter.is_some() || source.sample.is_some() || !query.excluded.is_empty();
    let mut admits_any = |mut postings: Postings| {
        let mut excluded = source.phrases(&query.excluded)?;
        while let Some(document) = postings.document() {
            TableError::check_cancelled()?;
            if !excluded.contains(document)?
                && filter.as_mut().map_or(Ok(true), |filter| filter.accepts(document))?
            {
                return Ok(true);
            }
            postings.advance()?;
        }
        Ok(false)
    };
    let scorers = scorers(source, &statistics, query, analyzer, is_restricted.then_some(&mut admits_any))?;
    let mut best = Best::new(matches_max);
    // The documents with rare words come first, because they usually make the others unnecessary.
    let (rare, common): (Vec<&Scorer<'_>>, Vec<_>) = scorers.iter().partition(|scorer| scorer.is_rare);
    if !rare.is_empty() {
        let excluded = source.phrases(&query.excluded)?;
        let pass = Pass::new(source, scorers.iter(), |scorer| scorer.is_rare, excluded)?;
        pass.run(&mut best, filter.as_deref_mut())?;
    }
    let common_max = total(common.iter().map(|scorer| (scorer.clause, scorer.score_max())));
    if !common.is_empty() && best.may_accept(common_max) {
        let mut excluded =
            rare.iter().map(|scorer| scorer.postings(source)).collect::<Result<Vec<_>, _>>()?;
        excluded.push(source.phrases(&query.excluded)?);
        Pass::new(source, common.into_iter(), |_| true, Postings::Any(excluded))?.run(&mut best, filter)?;
    }
    Ok(best.into_matches())
}

/// Adds up the highest score of each clause. Its scores must follow each other. The fixed order makes the sum
/// independent of the number of results.
fn total(scores: impl Iterator<Item = (usize, f64)>) -> f64 {
    let (mut sum, mut current, mut highest) = (0.0, usize::MAX, 0.0);
    for (clause, score) in scores {
        if clause != current {
            (sum, current, highest) = (sum + highest, clause, 0.0);
        }
        highest = score.max(highest);
    }
    sum + highest
}

/// The documents of a scorer.
struct List<'a> {
    scorer: &'a Scorer<'a>,
    postings: Postings,
    /// Whether its documents are examined. Otherwise, it only adds to the scores of other lists' documents.
    is_finding: bool,
    /// Its score for the document that is examined, or the highest possible one until that is known.
    score: f64,
}

/// A pass over the documents of some lists, in ascending order.
struct Pass<'a> {
    /// In the order of the query.
    lists: Vec<List<'a>>,
    /// The numbers of the lists whose documents are examined, the one with the lowest scores last.
    finding: Vec<usize>,
    excluded: Postings,
}

impl<'a> Pass<'a> {
    fn new(
        source: &Source<'_>,
        scorers: impl Iterator<Item = &'a Scorer<'a>>,
        is_finding: impl Fn(&Scorer<'_>) -> bool,
        excluded: Postings,
    ) -> Result<Self, TableError> {
        let list = |scorer: &'a Scorer<'a>| {
            Ok(List {
                scorer,
                postings: scorer.postings(source)?,
                is_finding: is_finding(scorer),
                score: 0.0,
            })
        };
        let lists = scorers.map(list).collect::<Result<Vec<_>, TableError>>()?;
        let score_max = |number: &usize| lists[*number].scorer.score_max();
        let mut finding: Vec<_> = (0..lists.len()).filter(|number| lists[*number].is_finding).collect();
        finding.sort_by(|left, right| score_max(right).total_cmp(&score_max(left)));
        Ok(Self { lists, finding, excluded })
    }

    fn run(mut self, best: &mut Best, mut filter: Option<&mut DocumentFilter<'_>>) -> Result<(), TableError> {
        self.narrow(best);
        while let Some(document) = self.next_document() {
            TableError::check_cancelled()?;
            let Some(score) = self.score(&document, best)? else { continue };
            if !best.accepts(score, &document) || self.excluded.contains(&document)? {
                continue;
            }
            if let Some(filter) = &mut filter
                && !filter.accepts(&document)?
            {
                continue;
            }
            best.add(score, &document);
            self.narrow(best);
        }
        Ok(())
    }

    fn next_document(&self) -> Option<Bytes> {
        self.finding.iter().filter_map(|number| self.lists[*number].postings.document()).min().cloned()
    }

    /// Stops examining the documents of lists that are not enough for a place among the best.
    fn narrow(&mut self, best: &Best) {
        while let Some(&last) = self.finding.last() {
            let others =
                self.lists.iter().enumerate().filter(|(number, list)| !list.is_finding || *number == last);
            if best.may_accept(total(others.map(|(_, list)| (list.scorer.clause, list.scorer.score_max())))) {
                return;
            }
            self.lists[last].is_finding = false;
            self.finding.pop();
        }
    }

    /// Moves past a document, and returns its score unless that is certainly too low.
    fn score(&mut self, document: &Bytes, best: &Best) -> Result<Option<f64>, TableError> {
        for list in &mut self.lists {
            if !list.is_finding {
                list.score = list.scorer.score_max();
            } else if list.postings.document() == Some(document) {
                list.score = list.scorer.score(list.postings.frequency());
                list.postings.advance()?;
            } else {
                list.score = 0.0;
            }
        }
        let mut score_max = self.total();
        if !best.may_accept(score_max) {
            return Ok(None);
        }
        for clause in self.lists.chunk_by_mut(|left, right| left.scorer.clause == right.scorer.clause) {
            let highest = |lists: &[List<'_>]| lists.iter().map(|list| list.score).fold(0.0, f64::max);
            for number in 0..clause.len() {
                // A worse way to match is not looked up if a better one was found.
                if clause[number].is_finding || clause[number].score <= highest(&clause[..number]) {
                    continue;
                }
                let before = highest(clause);
                let List { scorer, postings, score, .. } = &mut clause[number];
                *score = if postings.contains(document)? { scorer.score(postings.frequency()) } else { 0.0 };
                score_max -= before - highest(clause);
                if !best.may_accept(score_max) {
                    return Ok(None);
                }
            }
        }
        Ok(Some(self.total()))
    }

    fn total(&self) -> f64 {
        total(self.lists.iter().map(|list| (list.scorer.clause, list.score)))
    }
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

    /// The worst match, if a new one has to replace it.
    fn threshold(&self) -> Option<&Match> {
        self.matches.peek().filter(|_| self.matches.len() >= self.matches_max)
    }

    /// Whether a match with at most this score can be among the best.
    fn may_accept(&self, score_max: f64) -> bool {
        self.matches_max > 0 && self.threshold().is_none_or(|worst| score_max * ROUNDING >= worst.score)
    }

    /// Whether a match would be among the best.
    fn accepts(&self, score: f64, document: &Bytes) -> bool {
        self.threshold()
            .is_none_or(|worst| score > worst.score || (score == worst.score && *document < worst.document))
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
