//! The known failures of a package's test suite, with their reasons.
//!
//! A line is `file: title` of a test, or a reason (`# ...`) for the following tests. The result of
//! a test marked with `? ` depends on the version of Node or on the machine.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::Report;

const REASON: &str = "# ";
const VARYING: &str = "? ";

/// The known failures by test.
#[derive(Debug, Clone, Default)]
pub struct ExpectedFailures(BTreeMap<String, Expectation>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expectation {
    Fails,
    Varies,
}

/// The list is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    /// The file cannot be read.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// A test has no reason.
    #[error("{path}: no reason for `{test}`")]
    NoReason {
        /// The file.
        path: PathBuf,
        /// The test.
        test: String,
    },
}

impl ExpectedFailures {
    /// Reads a list.
    pub fn load(path: &Path) -> Result<Self, ListError> {
        let text = std::fs::read_to_string(path)
            .map_err(|source| ListError::Io { path: path.to_path_buf(), source })?;
        let mut list = Self::default();
        let mut has_reason = false;
        for line in text.lines().filter(|line| !line.is_empty()) {
            if line.starts_with(REASON) {
                has_reason = true;
                continue;
            }
            if !has_reason {
                return Err(ListError::NoReason { path: path.to_path_buf(), test: line.to_owned() });
            }
            let (test, expectation) = match line.strip_prefix(VARYING) {
                Some(test) => (test, Expectation::Varies),
                None => (line, Expectation::Fails),
            };
            list.0.insert(test.to_owned(), expectation);
        }
        Ok(list)
    }

    /// Adds the failures of another list.
    #[must_use]
    pub fn and(mut self, other: Self) -> Self {
        self.0.extend(other.0);
        self
    }

    /// Returns what is wrong with a run: failures that are not listed and, if the whole suite was
    /// run, listed tests that passed.
    pub fn judge(&self, report: &Report, whole: bool) -> Vec<String> {
        let surprises = report
            .failed
            .iter()
            .filter(|(test, _)| !self.0.contains_key(*test))
            .map(|(test, message)| format!("fails, and is not listed: {test}\n    {message}"));
        let fixed = self
            .0
            .iter()
            .filter(|(test, expectation)| {
                whole && **expectation == Expectation::Fails && !report.failed.contains_key(*test)
            })
            .map(|(test, _)| format!("passes now, take it off the list: {test}"));
        surprises.chain(fixed).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn list(text: &str) -> Result<ExpectedFailures, ListError> {
        let file = tempfile::NamedTempFile::new().expect("a temporary file");
        std::fs::write(file.path(), text).expect("it can be written");
        ExpectedFailures::load(file.path())
    }

    #[test]
    fn list_must_match_the_results() {
        let expected = list("# since\na: one\n? a: two\n").expect("the list is well formed");
        let report = |tests: &[&str]| Report {
            passed: 1,
            failed: tests.iter().map(|t| ((*t).into(), String::new())).collect(),
        };
        assert!(expected.judge(&report(&["a: one"]), true).is_empty());
        assert!(expected.judge(&report(&["a: one", "a: two"]), true).is_empty());
        assert_eq!(expected.judge(&report(&["a: one", "b: new"]), true).len(), 1);
        assert_eq!(expected.judge(&report(&[]), true).len(), 1);
        assert!(expected.judge(&report(&[]), false).is_empty());
    }

    #[test]
    fn each_test_needs_a_reason() {
        assert!(matches!(list("a: one\n"), Err(ListError::NoReason { .. })));
    }
}
