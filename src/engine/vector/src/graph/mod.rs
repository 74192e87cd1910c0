//! Graphs whose nodes are vectors, linked to near ones. A search follows the links towards its query.
//!
//! A node stands for all vectors with the same codes. Nodes that are near each other are next to each
//! other in the blocks, so a search needs few of them. Numbers are little-endian.
//!
//! | section | nodes of a block | content |
//! |---|---|---|
//! | head | all | version (1 byte), number of nodes (4), number of vectors (4), number of entry points (4), their nodes (4 each), their codes |
//! | vectors | as many as fit, a power of two | their codes |
//! | links | 512 | 513 offsets in the list of links (4 bytes each), then the links (4 each) |
//! | members | 512 | 513 offsets from the end of the offsets (4 bytes each), then for each node: its stamp (8), and for each vector the length of its key (2) and the key |
//! | efforts | all | the effort for usual queries (4 bytes) and for remote ones (4), and the float that divides them (4). A graph without them is built again |

mod build;
mod links;
mod read;
mod trial;
mod walk;

use bytes::Bytes;
use thiserror::Error;

pub use self::build::{BuildCancelled, GraphBlocks, GraphBuilder};
pub use self::read::{Found, GraphReader, Members};
pub use self::trial::Efforts;
use crate::codes::Coder;
use crate::limits::{BLOCK_BYTES, SCAN_FRACTION, SEARCH_EFFORT};

/// The version of the format.
const VERSION: u8 = 1;
/// Number of nodes in a block of links or members, as a power of two.
const LIST_SHIFT: u32 = 9;

/// The kinds of blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Section {
    /// Describes the graph. It has one block, which the caller passes to [`GraphReader::open`].
    Head = 0,
    /// The codes of vectors.
    Vectors = 1,
    /// The links between nodes.
    Links = 2,
    /// The keys of vectors.
    Members = 3,
    /// The result of [`GraphBlocks::efforts`], in one block.
    Efforts = 4,
}

/// Fetches the blocks of a graph.
pub trait Blocks {
    /// A block. `None` if it cannot be read: then the search ends with [`DamagedGraph`], and the
    /// implementation knows the reason. Each search fetches a block once.
    fn block(&self, section: Section, number: u32) -> Option<Bytes>;
}

/// A block is missing or does not have the expected form.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("a graph of a vector index has another format or is damaged")]
pub struct DamagedGraph;

/// The highest effort with which a search follows the links of a graph. Beyond it, it reads all nodes.
pub(crate) fn walk_effort_max(nodes: usize) -> usize {
    (nodes / SCAN_FRACTION).max(SEARCH_EFFORT)
}

/// Number of vectors in a block, as a power of two.
fn vector_shift(coder: Coder) -> u32 {
    (BLOCK_BYTES / coder.code_bytes().max(1)).max(1).ilog2()
}

/// Estimates and nodes as numbers with the same order.
fn sortable(estimate: f32, node: u32) -> u64 {
    let bits = estimate.to_bits();
    let ordered = if bits >> 31 == 0 { bits | 1 << 31 } else { !bits };
    u64::from(ordered) << 32 | u64::from(node)
}

fn estimate_of(sortable: u64) -> f32 {
    let ordered = (sortable >> 32) as u32;
    f32::from_bits(if ordered >> 31 == 1 { ordered & !(1 << 31) } else { !ordered })
}

fn node_of(sortable: u64) -> u32 {
    sortable as u32
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sortable_numbers_have_the_order_of_estimates() {
        let estimates = [f32::NEG_INFINITY, -2.5, -1.0, -1e-30, 0.0, 1e-30, 1.0, 7.0, f32::INFINITY];
        let numbers = estimates.map(|estimate| sortable(estimate, 7));
        assert!(numbers.is_sorted());
        assert_eq!(numbers.map(estimate_of), estimates);
        assert!(numbers.iter().all(|number| node_of(*number) == 7));
        assert!(sortable(1.0, 3) < sortable(1.0, 4));
    }
}
