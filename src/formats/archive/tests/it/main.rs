//! The integration tests of `photondb-archive`.

mod archive;
mod documents;
