//! The integration tests of `photondb-catalog`.

mod beyond;
mod catalog;
mod directory;
mod failure;
mod placement;
mod rules;
mod stuck;
mod support;
mod when_used;
