//! Following the links of a graph towards a query.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::{node_of, sortable};
use crate::codes::Coder;

/// Number of entry points at which a search starts.
const STARTS: usize = 4;

/// The nodes of a graph, stored or in memory.
pub(super) trait Nodes {
    type Error;

    fn count(&self) -> u32;

    /// The entry points with their codes.
    fn entries(&self) -> impl Iterator<Item = (u32, &[u8])>;

    fn codes(&mut self, node: u32) -> Result<&[u8], Self::Error>;

    /// Passes the targets of a node's links to `visit`.
    fn links(&mut self, node: u32, visit: impl FnMut(u32)) -> Result<(), Self::Error>;
}

/// Returns the `effort` nearest nodes that links lead to, as [`sortable`] numbers in ascending order.
pub(super) fn walk<N: Nodes>(
    nodes: &mut N,
    coder: Coder,
    query: &[u8],
    effort: usize,
) -> Result<Vec<u64>, N::Error> {
    let mut visited = vec![0u64; nodes.count().div_ceil(64) as usize];
    let mut visit = |node: u32| {
        let (word, bit) = ((node / 64) as usize, 1 << (node % 64));
        visited.get_mut(word).is_some_and(|word| std::mem::replace(word, *word | bit) & bit == 0)
    };
    let mut found = BinaryHeap::with_capacity(effort.min(nodes.count() as usize) + 1);
    let mut open = BinaryHeap::new();
    let mut fresh = Vec::new();
    for start in starts(nodes, coder, query) {
        if visit(node_of(start)) {
            found.push(start);
            open.push(Reverse(start));
        }
    }
    while let Some(Reverse(next)) = open.pop() {
        if found.len() >= effort && found.peek().is_some_and(|furthest| next > *furthest) {
            break;
        }
        fresh.clear();
        nodes.links(node_of(next), |target| {
            if visit(target) {
                fresh.push(target);
            }
        })?;
        // Touch all codes first, so that the processor loads them in parallel instead of waiting for
        // one after the other.
        let mut touched = 0;
        for target in &fresh {
            touched ^= nodes.codes(*target)?.first().copied().unwrap_or_default();
        }
        std::hint::black_box(touched);
        for target in fresh.iter().copied() {
            let candidate = sortable(coder.estimate(query, nodes.codes(target)?), target);
            if found.len() < effort {
                found.push(candidate);
                open.push(Reverse(candidate));
            } else if let Some(mut furthest) = found.peek_mut()
                && candidate < *furthest
            {
                *furthest = candidate;
                open.push(Reverse(candidate));
            }
        }
    }
    let mut found = found.into_sorted_vec();
    found.truncate(effort);
    Ok(found)
}

/// The nearest entry points.
fn starts(nodes: &impl Nodes, coder: Coder, query: &[u8]) -> Vec<u64> {
    let mut starts: Vec<u64> =
        nodes.entries().map(|(node, codes)| sortable(coder.estimate(query, codes), node)).collect();
    if starts.len() > STARTS {
        starts.select_nth_unstable(STARTS);
        starts.truncate(STARTS);
    }
    starts
}
