//! The integration tests of `photondb-conformance`.

mod claims;
mod compatibility_page;
mod partitioned;
mod recorded_answers;
