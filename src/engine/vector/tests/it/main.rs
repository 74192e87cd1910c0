//! The integration tests of `photondb-vector`.

mod recall;
