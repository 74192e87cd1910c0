//! The keys of entries. None is a prefix of another one.
//!
//! | key | document | payload |
//! |---|---|---|
//! | `01` | yes | the stamp of the vector, 8 bytes |
//! | `02`, stamp | yes | the codes of the vector, if it is in no graph yet |
//! | `03`, number of the graph | no | the head of the graph |
//! | `04`, number of the graph, section, number of the block | no | a block of the graph |
//! | `05` | yes | empty; the value of the document is no vector of this index |
//! | `06` | no | the version of the format |
//!
//! Stamps and numbers of 4 bytes are big-endian in keys.

use photondb_table::KeyRange;

use crate::graph::Section;

pub(super) const STAMP: &[u8] = &[1];
pub(super) const SKIPPED: &[u8] = &[5];
pub(super) const VERSION: &[u8] = &[6];
const RECENT: u8 = 2;
const HEAD: u8 = 3;
const BLOCK: u8 = 4;

/// The documents with a vector.
pub(super) fn documents() -> KeyRange {
    KeyRange::prefix(STAMP)
}

/// The vectors that are in no graph.
pub(super) fn all_recent() -> KeyRange {
    KeyRange::prefix(vec![RECENT])
}

pub(super) fn recent(stamp: u64) -> [u8; 9] {
    let mut key = [RECENT; 9];
    key[1..].copy_from_slice(&stamp.to_be_bytes());
    key
}

/// The stamp in the key of a vector that is in no graph.
pub(super) fn stamp_of_recent(key: &[u8]) -> Option<u64> {
    key.get(1..)?.first_chunk().map(|stamp| u64::from_be_bytes(*stamp))
}

/// The heads of all graphs.
pub(super) fn heads() -> KeyRange {
    KeyRange::prefix(vec![HEAD])
}

pub(super) fn head(graph: u32) -> [u8; 5] {
    of_graph(HEAD, graph)
}

/// The blocks of all graphs, including those that are not finished.
pub(super) fn all_blocks() -> KeyRange {
    KeyRange::prefix(vec![BLOCK])
}

/// The blocks of a graph.
pub(super) fn blocks(graph: u32) -> KeyRange {
    KeyRange::prefix(of_graph(BLOCK, graph).to_vec())
}

pub(super) fn first_block(graph: u32) -> [u8; 5] {
    of_graph(BLOCK, graph)
}

pub(super) fn block(graph: u32, section: Section, number: u32) -> [u8; 10] {
    let mut key = [section as u8; 10];
    key[..5].copy_from_slice(&of_graph(BLOCK, graph));
    key[6..].copy_from_slice(&number.to_be_bytes());
    key
}

fn of_graph(kind: u8, graph: u32) -> [u8; 5] {
    let mut key = [kind; 5];
    key[1..].copy_from_slice(&graph.to_be_bytes());
    key
}

/// The graph in the key of a head or block.
pub(super) fn graph_of(key: &[u8]) -> Option<u32> {
    key.get(1..)?.first_chunk().map(|graph| u32::from_be_bytes(*graph))
}
