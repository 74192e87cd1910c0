//! Documents and queries for all benchmarks: the workloads of `docs/performance.md` and the six
//! workloads of YCSB.
//!
//! Invariants: all documents and queries depend only on a seed, so that runs can be compared.
//!
//! Does not know about: sending queries, measurements.

mod documents;
mod popularity;
mod queries;

pub use documents::Documents;
pub use popularity::Zipf;
pub use queries::{
    DATABASE, Kind, LARGE_KEY, QueryMaker, TABLE, TABLE_EVENTS, TABLE_SMALL, WORKLOADS, Workload, workload,
};
