//! The integration tests of `photondb-gateway`.

mod connections;
