//! The integration tests of `photondb-replica`.

mod cluster;
mod returning;
