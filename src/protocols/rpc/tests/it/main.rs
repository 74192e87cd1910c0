//! The integration tests of `photondb-rpc`.

mod clients;
