//! The integration tests of `photondb-conformance`.

mod claims;
mod compatibility_page;
mod recorded_answers;
