//! The integration tests of `photondb-backup`.

mod continuous;
mod copies;
mod encrypted;
mod fetched;
mod format;
mod moments;
mod repairs;
mod sets;
mod support;
