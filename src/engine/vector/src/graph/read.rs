//! Searching graphs.

use bytes::{Buf, Bytes};

use super::walk::{Nodes, walk};
use super::{
    Blocks, DamagedGraph, Efforts, LIST_SHIFT, Section, VERSION, estimate_of, node_of, vector_shift,
};
use crate::codes::Coder;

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

    /// The one of the graph's efforts that applies to a query, given its codes.
    pub fn effort_for(&self, efforts: Efforts, query: &[u8]) -> usize {
        efforts.of(self, self.coder, query)
    }

    /// Follows the links to the nodes nearest to a query, given its codes. Returns `effort` nodes, or all
    /// if there are fewer, the nearest first. The first of them are very probably the nearest of all; a
    /// higher effort makes that more probable.
    pub fn walk(&mut self, query: &[u8], effort: usize) -> Result<Vec<Found>, DamagedGraph> {
        let found = walk(self, self.coder, query, effort)?.into_iter();
        Ok(found.map(|number| Found { node: node_of(number), estimate: estimate_of(number) }).collect())
    }

    /// Passes all nodes with their codes to `visit`, and keeps only one block at a time.
    pub fn scan(&mut self, mut visit: impl FnMut(u32, &[u8])) -> Result<(), DamagedGraph> {
        for node in 0..self.nodes {
            let is_first_of_block = node.trailing_zeros() >= self.vector_shift;
            if let Some(previous) = (node >> self.vector_shift).checked_sub(1).filter(|_| is_first_of_block) {
                self.vectors.blocks[previous as usize] = None;
            }
            visit(node, self.codes(node)?);
        }
        Ok(())
    }
}

impl Nodes for GraphReader<'_> {
    type Error = DamagedGraph;

    fn count(&self) -> u32 {
        self.nodes
    }

    fn entries(&self) -> impl Iterator<Item = (u32, &[u8])> {
        let nodes = self.entries.as_chunks::<4>().0.iter().map(|node| u32::from_le_bytes(*node));
        nodes.zip(self.entry_codes.chunks_exact(self.coder.code_bytes().max(1)))
    }

    #[inline]
    fn codes(&mut self, node: u32) -> Result<&[u8], DamagedGraph> {
        GraphReader::codes(self, node)
    }

    #[inline]
    fn links(&mut self, node: u32, visit: impl FnMut(u32)) -> Result<(), DamagedGraph> {
        let links = self.links.list(self.blocks, node, 4)?;
        links.as_chunks::<4>().0.iter().map(|target| u32::from_le_bytes(*target)).for_each(visit);
        Ok(())
    }
}
