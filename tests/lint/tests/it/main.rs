//! The integration tests of `photondb-lint`.

mod scripts;
