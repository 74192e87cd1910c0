//! The integration tests of `photondb-crash`.

mod crash;
mod encryption;
