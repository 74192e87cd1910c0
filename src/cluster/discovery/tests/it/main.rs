//! The integration tests of `photondb-discovery`.

mod observation;
mod pods;
