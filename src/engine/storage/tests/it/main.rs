//! The integration tests of `photondb-storage`.

mod checkpoints;
mod disk;
mod encryption;
mod forks;
mod history;
mod load;
mod log;
mod long_batches;
mod memory_trees;
mod missing_log;
mod model;
mod unlogged;
