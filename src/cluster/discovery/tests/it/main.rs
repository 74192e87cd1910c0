//! The integration tests of `photondb-discovery`.

mod pods;
