//! The integration tests of `photondb-differential`.

mod agreement;
mod changes;
mod cold;
mod columns;
mod partitioned;
mod rewrites;
mod rules;
