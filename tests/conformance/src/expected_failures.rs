//! The list of known failures.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::suite::Report;

const HEADER: &str = "\
# Checks in which this server differs from RethinkDB, one a line: file:n reason.
# The suite fails when a check that is not here fails, and when one that is here passes.
# PHOTONDB_BLESS=1 rewrites the list and keeps the existing reasons.
";
/// Maximum length of a reason in the list, in characters. The test prints the whole text.
const REASON_CHARACTERS_MAX: usize = 120;

/// The failing checks by file and line, with their reasons.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExpectedFailures(BTreeMap<(String, usize), String>);

/// The list is invalid.
#[derive(Debug, thiserror::Error)]
pub enum ListError {
    /// The file cannot be read or written.
    #[error("{path}: {source}")]
    Io {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: std::io::Error,
    },
    /// A line does not have the form `file:n reason`.
    #[error("{path}:{line}: not of the form `file:n reason`")]
    Line {
        /// The file.
        path: PathBuf,
        /// The line number, starting at 1.
        line: usize,
    },
}

impl ExpectedFailures {
    /// Reads the list.
    pub fn load(path: &Path) -> Result<Self, ListError> {
        let text = std::fs::read_to_string(path)
            .map_err(|source| ListError::Io { path: path.to_path_buf(), source })?;
        let mut list = Self::default();
        for (index, line) in text.lines().enumerate() {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let malformed = || ListError::Line { path: path.to_path_buf(), line: index + 1 };
            let (place, reason) = line.split_once(' ').unwrap_or((line, ""));
            let (file, n) = place.rsplit_once(':').ok_or_else(malformed)?;
            let n = n.parse().map_err(|_| malformed())?;
            list.0.insert((file.to_owned(), n), reason.to_owned());
        }
        Ok(list)
    }

    /// Returns the failures of a run.
    pub fn of(report: &Report) -> Self {
        let checks = report.files.iter().flat_map(|file| file.checks.iter().map(move |check| (file, check)));
        let failures = checks.filter_map(|(file, check)| {
            let reason = check.failure.as_ref()?;
            let line: String = reason.chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
            let short = line.chars().take(REASON_CHARACTERS_MAX).collect();
            Some(((file.name.clone(), check.n), short))
        });
        Self(failures.collect())
    }

    /// Copies the reasons of the same checks from an earlier list.
    #[must_use]
    pub fn with_reasons_from(mut self, earlier: &Self) -> Self {
        for (check, reason) in &mut self.0 {
            if let Some(known) = earlier.0.get(check) {
                reason.clone_from(known);
            }
        }
        self
    }

    /// Writes the list.
    pub fn save(&self, path: &Path) -> Result<(), ListError> {
        let mut text = HEADER.to_owned();
        for ((file, n), reason) in &self.0 {
            text.push_str(&format!("{file}:{n} {}\n", reason.trim_end()));
        }
        std::fs::write(path, text).map_err(|source| ListError::Io { path: path.to_path_buf(), source })
    }

    /// Number of failures.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether there are no failures.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the file, the line and the reason of each failure.
    pub fn iter(&self) -> impl Iterator<Item = (&str, usize, &str)> {
        self.0.iter().map(|((file, n), reason)| (file.as_str(), *n, reason.as_str()))
    }

    /// Whether the list contains a check.
    pub fn contains(&self, file: &str, n: usize) -> bool {
        self.0.contains_key(&(file.to_owned(), n))
    }
}
