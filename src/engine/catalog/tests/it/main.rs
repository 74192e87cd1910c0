//! The integration tests of `photondb-catalog`.

mod beyond;
mod catalog;
mod directory;
mod failure;
mod outdated;
mod placement;
mod rules;
mod stuck;
mod support;
mod when_used;
