//! The integration tests of `photondb-replica`.

mod cluster;
mod nodes;
mod priorities;
mod returning;
