//! Searching an index: exact distances are computed in the order of their lower bounds, until these exclude the rest.

use std::collections::{BTreeSet, HashSet};

use bytes::Bytes;
use photondb_table::{DocumentFilter, DocumentValues, IndexMatch, IndexReader, RowError, TableError};

use super::candidates::{Candidate, Candidates, Place, Round, SearchedGraph};
use super::keys;
use super::stored_graph::StoredGraph;
use crate::bounds::{Bounds, EncodedQuery};
use crate::codes::Coder;
use crate::input::read_vector;
use crate::limits::{CANDIDATES_EXACT_MIN, SEARCH_EFFORT, SPARE_CANDIDATES};

/// Factor by which the number of candidates grows from round to round, and the caution when a bound was wrong.
const GROWTH: usize = 4;
/// Candidates are examined in batches of this size, because those on other servers are fetched together.
const BATCH_MIN: usize = 16;
const BATCH_MAX: usize = 1024;

/// A vector to search for.
pub(super) struct Query {
    pub(super) vector: Vec<f64>,
    pub(super) encoded: EncodedQuery,
    /// Number of nodes of each graph between which the search chooses.
    pub(super) effort: usize,
}

pub(super) fn refused(message: impl Into<String>) -> TableError {
    TableError::IndexQuery(RowError::new(message))
}

/// The nearest documents that the filter accepts, the nearest first. Fewer than `matches_max` only if there
/// are no others.
pub(super) fn nearest(
    coder: Coder,
    index: &IndexReader<'_>,
    query: &Query,
    matches_max: usize,
    filter: Option<&mut DocumentFilter<'_>>,
) -> Result<Vec<IndexMatch>, TableError> {
    let candidates = filter.as_ref().and_then(|filter| filter.candidates());
    let mut search = Search {
        coder,
        query,
        index,
        values: index.values(),
        filter,
        best: Best { matches: BTreeSet::new(), matches_max },
        measured: 0,
        is_misled: false,
        waiting: Vec::new(),
        waiting_bounds: Vec::new(),
    };
    match candidates {
        Some(mut documents) if is_few(documents.len(), matches_max, index)? => {
            while let Some(document) = documents.split_off_first() {
                search.examine(document, documents)?;
            }
        }
        _ => search.run()?,
    }
    let found = search.best.matches.into_iter();
    Ok(found.map(|(Distance(score), document)| IndexMatch { document, score }).collect())
}

/// Whether computing the distances of all candidates takes less time than finding the nearest among all
/// vectors. That would need about `total / candidates` vectors for each result.
fn is_few(candidates: usize, matches_max: usize, index: &IndexReader<'_>) -> Result<bool, TableError> {
    let total = index.count(&keys::documents())?;
    let squared = (candidates as u64).saturating_mul(candidates as u64);
    Ok(candidates <= CANDIDATES_EXACT_MIN || squared <= total.saturating_mul(matches_max as u64))
}

#[derive(Clone, Copy, PartialEq)]
struct Distance(f64);

impl Eq for Distance {}

impl Ord for Distance {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.0.total_cmp(&other.0)
    }
}

impl PartialOrd for Distance {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

/// The nearest documents so far. A set, because a vector can be in several graphs.
struct Best {
    matches: BTreeSet<(Distance, Bytes)>,
    matches_max: usize,
}

impl Best {
    /// The distance beyond which documents are not needed.
    fn limit(&self) -> f64 {
        let last = self.matches.last().filter(|_| self.matches.len() >= self.matches_max);
        last.map_or(f64::INFINITY, |(distance, _)| distance.0)
    }

    fn add(&mut self, distance: f64, document: &Bytes) {
        if distance <= self.limit() {
            self.matches.insert((Distance(distance), document.clone()));
            if self.matches.len() > self.matches_max {
                self.matches.pop_last();
            }
        }
    }
}

struct Search<'a, 'b> {
    coder: Coder,
    query: &'a Query,
    index: &'a IndexReader<'a>,
    values: DocumentValues<'a>,
    filter: Option<&'a mut DocumentFilter<'b>>,
    best: Best,
    /// Number of exact distances that were computed.
    measured: usize,
    /// Whether a distance was below its likely bound.
    is_misled: bool,
    /// The documents that are examined next, and the bounds of their distances.
    waiting: Vec<Bytes>,
    waiting_bounds: Vec<Bounds>,
}

impl Search<'_, '_> {
    /// Computes the exact distance of a document, if the filter accepts it.
    fn examine(&mut self, document: &Bytes, next: &[Bytes]) -> Result<Option<f64>, TableError> {
        if let Some(filter) = &mut self.filter
            && !filter.accepts_before(document, next)?
        {
            return Ok(None);
        }
        let vector = self.values.get(document, next)?.and_then(|value| read_vector(&value).ok());
        let Some(vector) = vector.filter(|vector| self.coder.accepts(vector)) else { return Ok(None) };
        let distance = self.coder.metric().distance(&self.query.vector, &vector);
        self.measured += 1;
        self.best.add(distance, document);
        Ok(Some(distance))
    }

    /// Adds a document to the waiting ones, and examines them if they are a batch.
    fn enqueue(&mut self, document: Bytes, bounds: Bounds) -> Result<(), TableError> {
        self.waiting.push(document);
        self.waiting_bounds.push(bounds);
        let missing = self.best.matches_max - self.best.matches.len();
        if self.waiting.len() >= missing.max(self.measured / GROWTH).clamp(BATCH_MIN, BATCH_MAX) {
            self.examine_waiting()?;
        }
        Ok(())
    }

    fn examine_waiting(&mut self) -> Result<(), TableError> {
        let (documents, bounds) =
            (std::mem::take(&mut self.waiting), std::mem::take(&mut self.waiting_bounds));
        for (position, (document, bounds)) in documents.iter().zip(bounds).enumerate() {
            if bounds.certain <= self.best.limit()
                && let Some(distance) = self.examine(document, &documents[position + 1..])?
            {
                self.is_misled |= distance < bounds.likely;
            }
        }
        Ok(())
    }

    /// Examines more and more candidates, until no other vector can be among the nearest.
    fn run(&mut self) -> Result<(), TableError> {
        let stored = StoredGraph::all(self.index)?;
        let open = |graph| SearchedGraph::open(self.coder, graph);
        let mut graphs = stored.iter().map(open).collect::<Result<Vec<_>, _>>()?;
        let Query { encoded, effort, .. } = self.query;
        let caution = (*effort as f64 / SEARCH_EFFORT as f64).max(1.0);
        let mut round = Round { query: encoded, count: self.sample().max(*effort), effort: *effort, caution };
        // The documents that earlier rounds have examined. Those in graphs are known by their nodes.
        let mut recent = HashSet::new();
        loop {
            let Candidates { nearest, reach } = Candidates::find(self.index, &mut graphs, round)?;
            for Candidate { bounds, place } in nearest {
                let limit = self.best.limit();
                // A few candidates beyond the likely bound put it to the test.
                let is_test = limit < reach && self.measured + self.waiting.len() < self.sample();
                if bounds.likely > limit.min(reach) && !is_test {
                    break;
                }
                match place {
                    _ if bounds.certain > limit => {}
                    Place::Recent(document) => {
                        let document = Bytes::from(document);
                        if recent.insert(document.clone()) {
                            self.enqueue(document, bounds)?;
                        }
                    }
                    Place::Node(graph, node) => {
                        if let Some(members) = graphs[graph as usize].take(node)? {
                            self.enqueue_node(members.stamp, members, bounds)?;
                        }
                    }
                }
            }
            self.examine_waiting()?;
            if std::mem::take(&mut self.is_misled) {
                round.caution *= GROWTH as f64;
            } else if reach == f64::INFINITY || self.best.limit() < reach {
                return Ok(());
            } else {
                round.count = round.count.saturating_mul(GROWTH);
                round.effort = round.effort.saturating_mul(GROWTH);
            }
        }
    }

    /// The number of candidates that contains the nearest documents if estimates are good.
    fn sample(&self) -> usize {
        let matches_max = self.best.matches_max;
        matches_max.saturating_add(matches_max / 4).saturating_add(SPARE_CANDIDATES)
    }

    /// Enqueues the documents of a node. They have the same codes, but their vectors can differ.
    fn enqueue_node(
        &mut self,
        stamp: u64,
        documents: impl Iterator<Item = Bytes>,
        bounds: Bounds,
    ) -> Result<(), TableError> {
        for document in documents {
            // Otherwise the document was deleted or has another vector.
            if self.index.get(keys::STAMP, &document)?.is_some_and(|current| *current == stamp.to_le_bytes())
            {
                self.enqueue(document, bounds)?;
            }
        }
        Ok(())
    }
}
