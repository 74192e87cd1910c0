//! The column cache: the fields that long scans use, side by side in memory.
//!
//! A *chunk* has the values of one field for one [group of leaves](photondb_storage::LeafGroup), and the identities of
//! these leaves. A scan compares them with the leaves of its own snapshot, and reads only those that differ. So every
//! snapshot gets exact values, and writers do not know about the cache.

mod batch;
mod cache;
mod chunk;
mod cold;
mod scan;

use photondb_datum::Text;

pub use batch::ColumnBatch;
pub(crate) use cache::ColumnCache;
pub use cache::{ColumnOptions, ColumnStatistics};
pub(crate) use scan::{ColumnRead, ColumnScan, Progress};

/// The names that lead from a document to a field.
pub type FieldPath = Vec<Text>;
