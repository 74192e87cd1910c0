//! The integration tests of `photondb-datum`.

mod json;
mod keys;
mod order;
mod packed;
mod strategy;
mod times;
