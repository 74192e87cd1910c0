//! An empty dev-dependency of the crates that need no C code and no network.
//!
//! Cargo enables only the features that the selected crates need, so `cargo test -p CRATE` would compile many
//! dependencies again after `cargo test --workspace`. This crate's manifest enables the features of the whole workspace.
//!
//! Invariants: it is only a dev-dependency, so published crates do not need it. `tests/tidy` checks the manifest.
//!
//! Does not know about: any other crate of the workspace.
