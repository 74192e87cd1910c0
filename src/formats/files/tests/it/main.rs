//! The integration tests of `photondb-files`.

mod forms;
