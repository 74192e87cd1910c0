//! The vectors of an index in the order of the bounds of their distances.

use photondb_table::{IndexReader, TableError};

use super::keys;
use super::stored_graph::StoredGraph;
use crate::bounds::{Bounds, EncodedQuery};
use crate::codes::Coder;
use crate::graph::{DamagedGraph, Efforts, GraphReader, Members, walk_effort_max};
use crate::limits::SEARCH_EFFORT;

/// The bounds of this many of the last nodes of a walk stand for those of the nodes beyond.
const LAST_NODES: usize = 5;

/// A graph during a search.
pub(super) struct SearchedGraph<'a> {
    stored: &'a StoredGraph<'a>,
    reader: GraphReader<'a>,
    /// The efforts that correspond to the default of queries.
    efforts: Efforts,
    /// One bit for each node, which is set when its vectors were taken.
    taken: Vec<u64>,
}

impl<'a> SearchedGraph<'a> {
    pub(super) fn open(coder: Coder, stored: &'a StoredGraph<'a>) -> Result<Self, TableError> {
        let reader = stored.open(coder)?;
        let taken = vec![0; reader.nodes().div_ceil(64) as usize];
        Ok(Self { stored, reader, efforts: stored.efforts()?.unwrap_or_default(), taken })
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

    /// The nearest nodes, for the graph at this position.
    fn nearest(&mut self, position: u32, round: Round<'_>) -> Result<Candidates, DamagedGraph> {
        let Round { query, count, effort, caution } = round;
        let nodes = self.reader.nodes() as usize;
        let needed = self.reader.effort_for(self.efforts, &query.codes);
        let effort = count.max(effort.saturating_mul(needed) / SEARCH_EFFORT);
        if effort > walk_effort_max(nodes) {
            let mut nearest = Selection::new(count);
            self.reader.scan(|node, codes| {
                nearest.offer(query.bounds(codes, caution), || Place::Node(position, node))
            })?;
            return Ok(nearest.finish());
        }
        let mut nearest = Vec::with_capacity(effort);
        for found in self.reader.walk(&query.codes, effort)? {
            let bounds = query.bounds(self.reader.codes(found.node)?, caution);
            nearest.push(Candidate { bounds, place: Place::Node(position, found.node) });
        }
        let mut last: Vec<f64> =
            nearest.iter().rev().take(LAST_NODES).map(|last| last.bounds.likely).collect();
        last.sort_by(f64::total_cmp);
        let reach = last.get(last.len() / 2).copied().filter(|_| nearest.len() < nodes);
        Ok(Candidates { nearest, reach: reach.unwrap_or(f64::INFINITY) })
    }
}

/// What a round of a search looks for.
#[derive(Clone, Copy)]
pub(super) struct Round<'a> {
    pub(super) query: &'a EncodedQuery,
    /// Minimum number of candidates from each graph, and from the vectors outside of graphs.
    pub(super) count: usize,
    /// The effort in a graph that needs no more than the default.
    pub(super) effort: usize,
    /// See [`EncodedQuery::bounds`].
    pub(super) caution: f64,
}

/// A vector whose distance is only estimated.
pub(super) struct Candidate {
    pub(super) bounds: Bounds,
    pub(super) place: Place,
}

pub(super) enum Place {
    /// The document of a vector that is in no graph.
    Recent(Box<[u8]>),
    /// The position of a graph, and one of its nodes.
    Node(u32, u32),
}

/// The vectors nearest to a query.
pub(super) struct Candidates {
    pub(super) nearest: Vec<Candidate>,
    /// The likely bound of all other vectors. Infinite if there are none.
    pub(super) reach: f64,
}

impl Candidates {
    /// Finds candidates, and sorts them by their likely bounds.
    pub(super) fn find(
        index: &IndexReader<'_>,
        graphs: &mut [SearchedGraph<'_>],
        round: Round<'_>,
    ) -> Result<Self, TableError> {
        let mut recent = Selection::new(round.count);
        let mut entries = index.entries(keys::all_recent());
        while let Some((document, codes)) = entries.next_document()? {
            // Copied, because the key would keep a whole page in memory.
            recent.offer(round.query.bounds(&codes, round.caution), || Place::Recent(document[..].into()));
        }
        let mut all = recent.finish();
        for (position, graph) in (0..).zip(graphs) {
            let mut found = graph.nearest(position, round).map_err(|error| graph.stored.failure(error))?;
            graph.reader.release();
            all.nearest.append(&mut found.nearest);
            all.reach = all.reach.min(found.reach);
        }
        all.nearest.sort_unstable_by(|a, b| a.bounds.likely.total_cmp(&b.bounds.likely));
        Ok(all)
    }
}

/// Keeps at least `count` of the candidates with the lowest bounds, and at most twice as many.
struct Selection {
    count: usize,
    kept: Candidates,
}

impl Selection {
    fn new(count: usize) -> Self {
        Self { count, kept: Candidates { nearest: Vec::new(), reach: f64::INFINITY } }
    }

    #[inline]
    fn offer(&mut self, bounds: Bounds, place: impl FnOnce() -> Place) {
        let Candidates { nearest, reach } = &mut self.kept;
        if bounds.likely >= *reach {
            return;
        }
        nearest.push(Candidate { bounds, place: place() });
        if nearest.len() / 2 >= self.count {
            let order = |a: &Candidate, b: &Candidate| a.bounds.likely.total_cmp(&b.bounds.likely);
            *reach = nearest.select_nth_unstable_by(self.count, order).1.bounds.likely;
            nearest.truncate(self.count);
        }
    }

    fn finish(self) -> Candidates {
        self.kept
    }
}
