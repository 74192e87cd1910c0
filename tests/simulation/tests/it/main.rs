//! The integration tests of `photondb-simulation`.

mod catalog_leases;
mod clusters;
mod definitions;
mod groups;
mod placement;
mod replicas;
mod shards;
