//! The integration tests of `photondb-backup`.

mod continuous;
mod format;
mod sets;
mod support;
