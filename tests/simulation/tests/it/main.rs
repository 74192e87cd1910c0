//! The integration tests of `photondb-simulation`.

mod catalog_leases;
mod clusters;
mod groups;
mod replicas;
mod shards;
