//! The integration tests of `photondb-series`.

mod odd_input;
mod reference;
