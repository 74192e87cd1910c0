//! Checks the project's rules for manifests and source files; the tests are in `tests/`.
//!
//! Invariants: only Cargo is needed. An error contains the file and explains what to do.
//!
//! Does not know about: the purpose of any crate.

mod features;
mod packages;
mod workspace;

pub use features::{PIN_CRATES, Unit, features};
pub use packages::{Package, Packages};
pub use workspace::{Source, dependencies, manifests, root, sources};
