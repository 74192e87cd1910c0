//! The vectors of an index in the order of their estimated distances.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use bytes::Bytes;
use photondb_table::{IndexReader, TableError};

use super::keys;
use super::search::Query;
use super::stored_graph::StoredGraph;
use crate::codes::Coder;
use crate::graph::{GraphReader, Members};
use crate::limits::SCAN_FRACTION;

/// A graph during a search.
pub(super) struct SearchedGraph<'a> {
    stored: &'a StoredGraph<'a>,
    reader: GraphReader<'a>,
    /// One bit for each node, which is set when its vectors were taken.
    taken: Vec<u64>,
}

impl<'a> SearchedGraph<'a> {
    pub(super) fn open(coder: Coder, stored: &'a StoredGraph<'a>) -> Result<Self, TableError> {
        let reader = stored.open(coder)?;
        let taken = vec![0; reader.nodes().div_ceil(64) as usize];
        Ok(Self { stored, reader, taken })
    }

    /// Returns the vectors of a node at the first call for it, and `None` afterwards.
    pub(super) fn take(&mut self, node: u32) -> Result<Option<Members>, TableError> {
        let (word, bit) = ((node / 64) as usize, 1 << (node % 64));
        if self.taken[word] & bit != 0 {
            return Ok(None);
        }
        self.taken[word] |= bit;
        self.reader.members(node).map(Some).map_err(|error| self.stored.failure(error))
    }
}

/// A vector whose distance is only estimated. Small, because a search may have to consider all vectors.
#[derive(Clone, Copy)]
pub(super) struct Candidate {
    estimate: f32,
    pub(super) place: Place,
}

#[derive(Clone, Copy)]
pub(super) enum Place {
    /// A position in [`Candidates::recent`].
    Recent(u32),
    /// The position of a graph, and one of its nodes.
    Node(u32, u32),
}

/// The vectors nearest to a query.
pub(super) struct Candidates {
    /// The nearest first.
    pub(super) nearest: Vec<Candidate>,
    /// The documents of those that are in no graph.
    pub(super) recent: Vec<Bytes>,
    /// Whether these are all vectors.
    pub(super) is_complete: bool,
}

impl Candidates {
    /// Finds at least `count` vectors, or all.
    pub(super) fn find(
        coder: Coder,
        query: &Query,
        index: &IndexReader<'_>,
        graphs: &mut [SearchedGraph<'_>],
        count: usize,
    ) -> Result<Self, TableError> {
        let found = nearest_recent(coder, query, index, count)?;
        // The estimate up to which all vectors are known. Beyond the last vector that was found in a graph or
        // outside of graphs, there may be others.
        let mut reach = if found.len() < count { None } else { found.last().map(|last| last.estimate) };
        let (mut nearest, mut recent) = (Vec::with_capacity(found.len()), Vec::with_capacity(found.len()));
        for Recent { estimate, document } in found {
            nearest.push(Candidate { estimate, place: Place::Recent(recent.len() as u32) });
            recent.push(document);
        }
        for (position, graph) in (0..).zip(graphs) {
            let found = if count < graph.reader.nodes() as usize / SCAN_FRACTION {
                graph.reader.walk(&query.codes, query.effort.max(count))
            } else {
                graph.reader.scan(&query.codes, count)
            };
            let found = found.map_err(|error| graph.stored.failure(error))?;
            graph.reader.release();
            if found.len() < graph.reader.nodes() as usize
                && let Some(last) = found.last()
            {
                reach = Some(reach.map_or(last.estimate, |reach| reach.min(last.estimate)));
            }
            let place = |node| Place::Node(position, node);
            nearest.extend(
                found.iter().map(|found| Candidate { estimate: found.estimate, place: place(found.node) }),
            );
        }
        nearest.sort_unstable_by(|a, b| a.estimate.total_cmp(&b.estimate));
        if let Some(reach) = reach {
            nearest.truncate(nearest.partition_point(|candidate| candidate.estimate <= reach));
        }
        Ok(Self { nearest, recent, is_complete: reach.is_none() })
    }
}

/// A vector that is in no graph, ordered by its estimate.
struct Recent {
    estimate: f32,
    document: Bytes,
}

/// The nearest `count` vectors that are in no graph, the nearest first.
fn nearest_recent(
    coder: Coder,
    query: &Query,
    index: &IndexReader<'_>,
    count: usize,
) -> Result<Vec<Recent>, TableError> {
    let mut nearest: BinaryHeap<Recent> = BinaryHeap::new();
    let mut entries = index.entries(keys::all_recent());
    while let Some((document, codes)) = entries.next_document()? {
        let estimate = coder.estimate(&query.codes, &codes);
        if nearest.len() < count {
            nearest.push(Recent { estimate, document });
        } else if let Some(mut furthest) = nearest.peek_mut()
            && estimate < furthest.estimate
        {
            *furthest = Recent { estimate, document };
        }
    }
    Ok(nearest.into_sorted_vec())
}

impl Ord for Recent {
    fn cmp(&self, other: &Self) -> Ordering {
        self.estimate.total_cmp(&other.estimate)
    }
}

impl PartialOrd for Recent {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Recent {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Recent {}
