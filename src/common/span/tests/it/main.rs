//! The integration tests of `photondb-span`.

mod parents;
