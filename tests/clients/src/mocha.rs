//! Test suites for mocha.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use photondb_test_support::{Script, SupportError};
use serde::Deserialize;

use crate::Report;

/// Why a test suite could not be run.
#[derive(Debug, thiserror::Error)]
pub enum MochaError {
    /// The process could not be started, or a file operation failed.
    #[error(transparent)]
    Support(#[from] SupportError),
    /// There is no report.
    #[error("no report ({source}); its output:\n{output}")]
    NoReport {
        /// The cause.
        source: std::io::Error,
        /// The output.
        output: String,
    },
    /// The report is invalid.
    #[error("malformed report: {0}")]
    Malformed(#[from] serde_json::Error),
}

#[derive(Debug, Deserialize)]
struct MochaReport {
    passes: Vec<MochaTest>,
    failures: Vec<MochaTest>,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct MochaTest {
    full_title: String,
    file: PathBuf,
    err: MochaFailure,
}

#[derive(Debug, Deserialize)]
struct MochaFailure {
    message: Option<String>,
}

/// Runs test files with mocha, except for the tests whose names match the regular expression `left_out`. `packages` must
/// contain the package `mocha`; the report is written to `folder`.
pub fn run_mocha(
    mut node: Command,
    packages: &Path,
    files: &[PathBuf],
    left_out: &str,
    test_timeout: Duration,
    timeout: Duration,
    folder: &Path,
) -> Result<Report, MochaError> {
    let path = folder.join("report.json");
    node.arg(packages.join("node_modules/mocha/bin/_mocha"))
        .args(["--exit", "--timeout", &test_timeout.as_millis().to_string()])
        .args(["--grep", left_out, "--invert"])
        .args(["--reporter", "json", "--reporter-option"])
        .arg(format!("output={}", path.display()))
        .args(files);
    let output = Script::new(node, timeout).run()?;
    let text = std::fs::read_to_string(&path).map_err(|source| MochaError::NoReport {
        source,
        output: format!("{}\n{}", output.stdout, output.stderr),
    })?;
    let report: MochaReport = serde_json::from_str(&text)?;
    let failed = report.failures.into_iter().map(|test| (name(&test), test.err.message.unwrap_or_default()));
    Ok(Report { passed: report.passes.len(), failed: failed.collect() })
}

fn name(test: &MochaTest) -> String {
    let file = test.file.file_stem().map(|stem| stem.to_string_lossy().into_owned()).unwrap_or_default();
    format!("{file}: {}", test.full_title)
}
