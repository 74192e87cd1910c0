//! The integration tests of `photondb-seal`.

mod files;
mod keys;
