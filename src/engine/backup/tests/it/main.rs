//! The integration tests of `photondb-backup`.

mod format;
mod sets;
mod support;
