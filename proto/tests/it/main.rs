//! The integration tests of `photondb-proto`.

mod schema;
