//! Searching graphs.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use bytes::{Buf, Bytes};

use super::{
    Blocks, DamagedGraph, LIST_SHIFT, Section, VERSION, estimate_of, node_of, sortable, vector_shift,
};
use crate::codes::Coder;

/// Number of entry points at which a search starts.
const STARTS: usize = 4;

/// A node that a search has found.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Found {
    /// The node.
    pub node: u32,
    /// The estimated distance: see [`Coder::estimate`].
    pub estimate: f32,
}

/// Reads one graph, and keeps the blocks that it has fetched until [`GraphReader::release`] is called.
pub struct GraphReader<'a> {
    coder: Coder,
    blocks: &'a dyn Blocks,
    nodes: u32,
    vectors_total: u32,
    /// The nodes of the entry points, and their codes.
    entries: Bytes,
    entry_codes: Bytes,
    vector_shift: u32,
    vectors: Fetched,
    links: Fetched,
    members: Fetched,
}

/// The blocks of one section.
struct Fetched {
    section: Section,
    blocks: Vec<Option<Bytes>>,
}

impl Fetched {
    fn new(section: Section, nodes: u32, shift: u32) -> Self {
        Self { section, blocks: vec![None; nodes.div_ceil(1 << shift) as usize] }
    }

    #[inline]
    fn get(&mut self, source: &dyn Blocks, number: u32) -> Result<&Bytes, DamagedGraph> {
        match self.blocks.get_mut(number as usize) {
            Some(Some(block)) => Ok(block),
            Some(slot) => Ok(slot.insert(source.block(self.section, number).ok_or(DamagedGraph)?)),
            None => Err(DamagedGraph),
        }
    }

    /// The part of a block of lists that belongs to a node. Offsets count units of `unit` bytes.
    fn list(&mut self, source: &dyn Blocks, node: u32, unit: usize) -> Result<Bytes, DamagedGraph> {
        const OFFSETS_BYTES: usize = 4 * ((1 << LIST_SHIFT) + 1);
        let block = self.get(source, node >> LIST_SHIFT)?;
        let place = 4 * (node as usize & ((1 << LIST_SHIFT) - 1));
        let offset = |place: usize| {
            let bytes = block.get(place..)?.first_chunk::<4>()?;
            Some(OFFSETS_BYTES + u32::from_le_bytes(*bytes) as usize * unit)
        };
        match (offset(place), offset(place + 4)) {
            (Some(start), Some(end)) if start <= end && end <= block.len() => Ok(block.slice(start..end)),
            _ => Err(DamagedGraph),
        }
    }
}

/// The vectors of a node.
pub struct Members {
    /// The stamp of their codes.
    pub stamp: u64,
    keys: Bytes,
}

/// The keys of the vectors.
impl Iterator for Members {
    type Item = Bytes;

    fn next(&mut self) -> Option<Bytes> {
        let length = usize::from(self.keys.try_get_u16_le().ok()?);
        (length <= self.keys.len()).then(|| self.keys.split_to(length))
    }
}

impl<'a> GraphReader<'a> {
    /// A graph, given its head. Fetches the other blocks when they are needed.
    pub fn open(coder: Coder, mut head: Bytes, blocks: &'a dyn Blocks) -> Result<Self, DamagedGraph> {
        let version = head.try_get_u8().ok().filter(|version| *version == VERSION);
        let (Some(_), Ok(nodes), Ok(vectors), Ok(entries)) =
            (version, head.try_get_u32_le(), head.try_get_u32_le(), head.try_get_u32_le())
        else {
            return Err(DamagedGraph);
        };
        let entries = entries as usize;
        if head.len() != entries.saturating_mul(4 + coder.code_bytes()) {
            return Err(DamagedGraph);
        }
        let vector_shift = vector_shift(coder);
        Ok(Self {
            coder,
            blocks,
            nodes,
            vectors_total: vectors,
            entries: head.split_to(4 * entries),
            entry_codes: head,
            vector_shift,
            vectors: Fetched::new(Section::Vectors, nodes, vector_shift),
            links: Fetched::new(Section::Links, nodes, LIST_SHIFT),
            members: Fetched::new(Section::Members, nodes, LIST_SHIFT),
        })
    }

    /// Drops the blocks that only searches need. They may no longer be in the page cache, and would take memory beyond it.
    pub fn release(&mut self) {
        self.vectors.blocks.fill(None);
        self.links.blocks.fill(None);
    }

    /// Number of nodes.
    pub fn nodes(&self) -> u32 {
        self.nodes
    }

    /// Number of vectors, of which those with the same codes are one node.
    pub fn vectors(&self) -> u32 {
        self.vectors_total
    }

    /// The codes of a node.
    #[inline]
    pub fn codes(&mut self, node: u32) -> Result<&[u8], DamagedGraph> {
        let length = self.coder.code_bytes();
        let start = (node & ((1 << self.vector_shift) - 1)) as usize * length;
        let block = self.vectors.get(self.blocks, node >> self.vector_shift)?;
        block.get(start..start + length).ok_or(DamagedGraph)
    }

    /// The vectors of a node.
    pub fn members(&mut self, node: u32) -> Result<Members, DamagedGraph> {
        let mut keys = self.members.list(self.blocks, node, 1)?;
        let stamp = keys.try_get_u64_le().map_err(|_| DamagedGraph)?;
        Ok(Members { stamp, keys })
    }

    /// Follows the links to the nodes nearest to a query, given its codes. Returns `effort` nodes, or all
    /// if there are fewer, the nearest first. The first of them are very probably the nearest of all; a
    /// higher effort makes that more probable.
    pub fn walk(&mut self, query: &[u8], effort: usize) -> Result<Vec<Found>, DamagedGraph> {
        let mut visited = vec![0u64; self.nodes.div_ceil(64) as usize];
        let mut visit = |node: u32| {
            let (word, bit) = ((node / 64) as usize, 1 << (node % 64));
            visited.get_mut(word).is_some_and(|word| std::mem::replace(word, *word | bit) & bit == 0)
        };
        let mut found = BinaryHeap::with_capacity(effort.min(self.nodes as usize) + 1);
        let mut open = BinaryHeap::new();
        let mut fresh = Vec::new();
        for start in self.starts(query) {
            if visit(node_of(start)) {
                found.push(start);
                open.push(Reverse(start));
            }
        }
        while let Some(Reverse(next)) = open.pop() {
            if found.len() >= effort && found.peek().is_some_and(|furthest| next > *furthest) {
                break;
            }
            let links = self.links.list(self.blocks, node_of(next), 4)?;
            fresh.clear();
            fresh.extend(
                links
                    .as_chunks::<4>()
                    .0
                    .iter()
                    .map(|target| u32::from_le_bytes(*target))
                    .filter(|target| visit(*target)),
            );
            // Touch all codes first, so that the processor loads them in parallel instead of waiting for
            // one after the other.
            let mut touched = 0;
            for target in &fresh {
                touched ^= self.codes(*target)?.first().copied().unwrap_or_default();
            }
            std::hint::black_box(touched);
            for target in fresh.iter().copied() {
                let coder = self.coder;
                let candidate = sortable(coder.estimate(query, self.codes(target)?), target);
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
        let mut found = to_found(found);
        found.truncate(effort);
        Ok(found)
    }

    /// The nearest entry points.
    fn starts(&self, query: &[u8]) -> Vec<u64> {
        let codes = self.entry_codes.chunks_exact(self.coder.code_bytes().max(1));
        let entries = self.entries.as_chunks::<4>().0.iter().zip(codes);
        let start = |(node, codes): (&[u8; 4], &[u8])| {
            sortable(self.coder.estimate(query, codes), u32::from_le_bytes(*node))
        };
        let mut starts: Vec<u64> = entries.map(start).collect();
        if starts.len() > STARTS {
            starts.select_nth_unstable(STARTS);
            starts.truncate(STARTS);
        }
        starts
    }

    /// Compares a query with all nodes, and returns the `count` nearest ones, the nearest first.
    pub fn scan(&mut self, query: &[u8], count: usize) -> Result<Vec<Found>, DamagedGraph> {
        let mut found = BinaryHeap::with_capacity(count.min(self.nodes as usize) + 1);
        for node in 0..self.nodes {
            let is_first_of_block = node.trailing_zeros() >= self.vector_shift;
            if let Some(previous) = (node >> self.vector_shift).checked_sub(1).filter(|_| is_first_of_block) {
                self.vectors.blocks[previous as usize] = None;
            }
            let coder = self.coder;
            let candidate = sortable(coder.estimate(query, self.codes(node)?), node);
            if found.len() < count {
                found.push(candidate);
            } else if let Some(mut furthest) = found.peek_mut()
                && candidate < *furthest
            {
                *furthest = candidate;
            }
        }
        Ok(to_found(found))
    }
}

fn to_found(found: BinaryHeap<u64>) -> Vec<Found> {
    let found = found.into_sorted_vec().into_iter();
    found.map(|number| Found { node: node_of(number), estimate: estimate_of(number) }).collect()
}
