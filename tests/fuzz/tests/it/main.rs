//! The integration tests of `photondb-fuzz`.

mod fuzz;
mod replay;
