//! The integration tests of `photondb-search`.

mod matches;
