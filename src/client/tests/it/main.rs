//! The integration tests of `photondb-client`.

mod connection;
