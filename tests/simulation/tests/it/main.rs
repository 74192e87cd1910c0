//! The integration tests of `photondb-simulation`.

mod clusters;
mod replicas;
mod shards;
