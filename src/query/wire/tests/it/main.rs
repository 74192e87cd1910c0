//! The integration tests of `photondb-wire`.

mod protocol;
