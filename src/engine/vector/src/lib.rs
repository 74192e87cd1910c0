//! Vector indexes: documents are found by the distance of their vectors from that of a query.
//!
//! Distances are first estimated from compact codes, and then computed exactly until the bounds of the estimates
//! exclude all other vectors. While an index is small, a search compares its query
//! with the codes of all vectors. In a large index, it follows the links of graphs to the nearest vectors. A
//! graph is built once from many vectors and then only read. It consists of blocks, which a search fetches
//! one by one, so the page cache bounds the memory that an index needs.
//!
//! Invariants:
//! * Codes are a function of the vector, the number of dimensions and the metric. Vectors with the
//!   same codes have the same [`stamp`].
//! * Every node of a graph can be reached from its entry points, so a search with sufficient effort
//!   finds all of them.
//! * A search finds every write that precedes it. Graphs are derived from entries that are stored in the
//!   batch of their document, and never decide alone which vector a document has.
//!
//! Does not know about: the evaluator, and how entries are stored.

#![deny(missing_docs)]

mod bounds;
mod codes;
mod graph;
mod index;
mod input;
pub mod limits;
mod metric;
mod simd;

pub use codes::{Coder, stamp};
pub use graph::{
    Blocks, BuildCancelled, DamagedGraph, Efforts, Found, GraphBlocks, GraphBuilder, GraphReader, Members,
    Section,
};
pub use index::{UpkeepLimits, VectorMethod};
pub use input::{VectorError, read_vector};
pub use metric::Metric;
