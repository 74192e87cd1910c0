//! The integration tests of `photondb-backup`.

mod continuous;
mod encrypted;
mod format;
mod sets;
mod support;
