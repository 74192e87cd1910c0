//! The integration tests of `photondb-plan`.

mod plans;
