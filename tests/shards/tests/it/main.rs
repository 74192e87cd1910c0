//! The integration tests of `photondb-shards`.

mod agreement;
mod feeds;
mod fetches;
mod recorded_answers;
