//! The limits of vectors and graphs.

/// Maximum number of dimensions of an indexed vector.
pub const DIMENSIONS_MAX: usize = 16_000;
/// Maximum absolute value of a component of an indexed vector. Squares of such numbers can be added
/// up in 32-bit floats.
pub const COMPONENT_MAX: f64 = 1e15;
/// Vectors of up to this many dimensions are encoded as 32-bit floats, because a few bytes would
/// hardly distinguish them.
pub const FLOAT_DIMENSIONS_MAX: usize = 64;
/// Approximate size in bytes of a block of a graph.
pub const BLOCK_BYTES: usize = 64 * 1024;
/// Maximum number of entry points of a graph.
pub const ENTRIES_MAX: usize = 256;
/// Number of candidates from which the links of a new node are chosen. More make the graph better
/// and slower to build.
pub const BUILD_EFFORT: usize = 80;
/// Number of links that a node has at least, if there are enough nodes near it.
pub const LINKS_MIN: usize = 24;
/// The default `effort` of a query: the number of nearest nodes that a search keeps while it follows the links of a
/// graph. It is multiplied for graphs that were measured to need more.
pub const SEARCH_EFFORT: usize = 150;
/// Maximum `effort` of a query.
pub const EFFORT_MAX: usize = 100_000;
/// The fraction of the ten nearest nodes that trial searches must find with the effort that is stored with a graph.
pub const TRIAL_RECALL: f64 = 0.965;
/// Number of trial searches of each kind.
pub const TRIAL_QUERIES: usize = 150;
/// A search considers a quarter more vectors than the requested number of results, and this many more.
pub const SPARE_CANDIDATES: usize = 20;
/// If a search has to keep more than one in this many nodes of a graph, comparing the query with all of them is faster
/// than following links.
pub const SCAN_FRACTION: usize = 20;
/// If a filter accepts at most this many documents, the exact distances of all of them are computed.
pub const CANDIDATES_EXACT_MIN: usize = 500;
/// Maximum number of vectors in a graph.
pub const GRAPH_VECTORS_MAX: usize = 100_000;
/// Maximum number of vectors outside of graphs. Every search compares its query with all of them.
pub const SCANNED_VECTORS_MAX: u64 = 20_000;
/// Maximum size of the codes of these vectors in bytes.
pub const SCANNED_BYTES_MAX: usize = 8 * 1024 * 1024;
/// A graph is built again when more than one in this many of its vectors is out of date.
pub const DEAD_FRACTION: u64 = 4;
/// A build uses at most the size of the cache divided by this number.
pub const BUILD_CACHE_FRACTION: u64 = 2;
/// Memory in bytes that a build may use even if the cache is small.
pub const BUILD_BYTES_MIN: u64 = 32 * 1024 * 1024;
/// Size in bytes of the batches in which a graph is stored.
pub const CHANGE_BYTES: usize = 1024 * 1024;
