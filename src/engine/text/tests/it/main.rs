//! The integration tests of `photondb-text`.

mod builds;
mod dictionaries;
mod ranking;
mod spellings;
mod support;
