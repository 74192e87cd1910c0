//! Searching an index: estimates find candidates, and the exact distances of these decide.

use std::collections::HashSet;

use bytes::Bytes;
use photondb_table::{DocumentFilter, DocumentValues, IndexMatch, IndexReader, RowError, TableError};

use super::candidates::{Candidates, Place, SearchedGraph};
use super::keys;
use super::stored_graph::StoredGraph;
use crate::codes::Coder;
use crate::input::read_vector;
use crate::limits::{CANDIDATES_EXACT_MIN, RERANKED_MIN};

/// A search can end when it has found this many documents more than requested.
const MARGIN: usize = 8;
/// Factor by which the number of considered vectors grows if the filter has accepted too few.
const GROWTH: usize = 8;
/// Candidates are examined in batches of at least this size, because those on other servers are fetched together.
const BATCH_MIN: usize = 16;

/// A vector to search for.
pub(super) struct Query {
    pub(super) vector: Vec<f64>,
    pub(super) codes: Vec<u8>,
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
    let (values, found) = (index.values(), Vec::new());
    let (known, waiting) = (HashSet::new(), Vec::new());
    let mut search = Search { coder, query, index, values, filter, found, known, waiting };
    match candidates {
        Some(documents) if is_few(documents.len(), matches_max, index)? => {
            search.examine_all(documents, usize::MAX)?;
        }
        _ => search.run(matches_max)?,
    }
    let mut found = search.found;
    found.sort_by(|a, b| a.score.total_cmp(&b.score).then_with(|| a.document.cmp(&b.document)));
    found.truncate(matches_max);
    Ok(found)
}

/// Whether computing the distances of all candidates takes less time than finding the nearest among all
/// vectors. That would need about `total / candidates` vectors for each result.
fn is_few(candidates: usize, matches_max: usize, index: &IndexReader<'_>) -> Result<bool, TableError> {
    let total = index.count(&keys::documents())?;
    let squared = (candidates as u64).saturating_mul(candidates as u64);
    Ok(candidates <= CANDIDATES_EXACT_MIN || squared <= total.saturating_mul(matches_max as u64))
}

struct Search<'a, 'b> {
    coder: Coder,
    query: &'a Query,
    index: &'a IndexReader<'a>,
    values: DocumentValues<'a>,
    filter: Option<&'a mut DocumentFilter<'b>>,
    found: Vec<IndexMatch>,
    /// The documents in `found`, because a vector can be in several graphs.
    known: HashSet<Bytes>,
    /// The documents that are examined next.
    waiting: Vec<Bytes>,
}

impl Search<'_, '_> {
    /// Computes the exact distance of a document, if the filter accepts it.
    fn examine(&mut self, document: &Bytes, next: &[Bytes]) -> Result<(), TableError> {
        if self.known.contains(document) {
            return Ok(());
        }
        if let Some(filter) = &mut self.filter
            && !filter.accepts_before(document, next)?
        {
            return Ok(());
        }
        let Some(value) = self.values.get(document, next)? else { return Ok(()) };
        if let Ok(vector) = read_vector(&value)
            && self.coder.accepts(&vector)
        {
            let score = self.coder.metric().distance(&self.query.vector, &vector);
            self.known.insert(document.clone());
            self.found.push(IndexMatch { document: document.clone(), score });
        }
        Ok(())
    }

    /// Examines documents until `found_max` were found.
    fn examine_all(&mut self, mut documents: &[Bytes], found_max: usize) -> Result<(), TableError> {
        while self.found.len() < found_max
            && let Some(document) = documents.split_off_first()
        {
            self.examine(document, documents)?;
        }
        Ok(())
    }

    /// Adds a document to the waiting ones, and examines them if they may be enough.
    fn enqueue(&mut self, document: Bytes, found_max: usize) -> Result<(), TableError> {
        self.waiting.push(document);
        if self.waiting.len() >= found_max.saturating_sub(self.found.len()).max(BATCH_MIN) {
            self.examine_waiting(found_max)?;
        }
        Ok(())
    }

    fn examine_waiting(&mut self, found_max: usize) -> Result<(), TableError> {
        let waiting = std::mem::take(&mut self.waiting);
        self.examine_all(&waiting, found_max)
    }

    /// Examines documents in the order of their estimated distances, until there are enough.
    fn run(&mut self, matches_max: usize) -> Result<(), TableError> {
        let stored = StoredGraph::all(self.index)?;
        let open = |graph| SearchedGraph::open(self.coder, graph);
        let mut graphs = stored.iter().map(open).collect::<Result<Vec<_>, _>>()?;
        // Estimates are nearly right, so the nearest documents are among slightly more candidates.
        let reranked = matches_max.saturating_add(matches_max / 2).saturating_add(RERANKED_MIN);
        let enough = matches_max.saturating_add(MARGIN);
        let mut count = reranked;
        // The documents that earlier rounds have examined. Those in graphs are known by their nodes.
        let mut recent: HashSet<Bytes> = HashSet::new();
        loop {
            let candidates = Candidates::find(self.coder, self.query, self.index, &mut graphs, count)?;
            for candidate in &candidates.nearest {
                match candidate.place {
                    Place::Recent(position) => {
                        let document = &candidates.recent[position as usize];
                        if recent.insert(document.clone()) {
                            self.enqueue(document.clone(), reranked)?;
                        }
                    }
                    Place::Node(graph, node) => {
                        if let Some(members) = graphs[graph as usize].take(node)? {
                            self.enqueue_node(members.stamp, members, reranked)?;
                        }
                    }
                }
                if self.found.len() >= reranked {
                    return Ok(());
                }
            }
            self.examine_waiting(reranked)?;
            if candidates.is_complete || self.found.len() >= enough {
                return Ok(());
            }
            count = count.saturating_mul(GROWTH);
        }
    }

    /// Enqueues the documents of a node until `found_max` were found.
    fn enqueue_node(
        &mut self,
        stamp: u64,
        documents: impl Iterator<Item = Bytes>,
        found_max: usize,
    ) -> Result<(), TableError> {
        for document in documents {
            // Otherwise the document was deleted or has another vector.
            if self.index.get(keys::STAMP, &document)?.is_some_and(|current| *current == stamp.to_le_bytes())
            {
                self.enqueue(document, found_max)?;
            }
            if self.found.len() >= found_max {
                break;
            }
        }
        Ok(())
    }
}
