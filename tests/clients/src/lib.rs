//! Tests the server with unmodified RethinkDB client software: command line tools, drivers, and the
//! test suites of packages.
//!
//! Invariants: packages are never changed. Each failure of a package's test suite is listed with
//! its reason, and the list must not grow. Every run has a time limit.
//!
//! Does not know about: the server's crates, what the packages' tests check.

mod expected_failures;
mod firebase;
mod go;
mod mocha;
mod tap;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;

pub use expected_failures::{ExpectedFailures, ListError};
pub use firebase::firebase_node;
pub use go::{go, read_go_results};
pub use mocha::{MochaError, run_mocha};
pub use tap::run_tap;

/// The results of a test suite.
#[derive(Debug, Clone, Default)]
pub struct Report {
    /// Number of passed tests.
    pub passed: usize,
    /// Messages of the failed tests by `file: title`.
    pub failed: BTreeMap<String, String>,
}

impl Report {
    /// The percentage of passed tests.
    pub fn percent_passed(&self) -> f64 {
        let total = self.passed + self.failed.len();
        if total == 0 { 0.0 } else { self.passed as f64 * 100.0 / total as f64 }
    }
}

/// Returns the path of a file of this crate.
pub fn file(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// Redirects connections to the drivers' default port to the server, because some tests always use
/// that port.
pub fn redirect_default_port(command: &mut Command, port: u16) {
    command
        .env("NODE_OPTIONS", format!("--require {}", file("scripts/redirect.js").display()))
        .env("PHOTONDB_PORT", port.to_string());
}
