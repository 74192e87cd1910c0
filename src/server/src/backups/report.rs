//! Descriptions of backup sets.

use std::path::PathBuf;

use photondb_backup::{BackupSet, Moment};
use serde::{Deserialize, Serialize};

use super::Verification;

/// A backup set: a base backup and its increments.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct SetReport {
    /// The set's name, made from the time when it was created.
    pub name: String,
    /// The directory.
    pub directory: PathBuf,
    /// The files, the oldest first.
    pub files: Vec<FileReport>,
    /// Total size of the files in bytes.
    pub bytes: u64,
    /// The first and the last log position that can be restored.
    pub positions: (u64, u64),
    /// The first and the last time that can be restored, in milliseconds since 1970.
    pub times_ms: (u64, u64),
    /// Problems found at the ends of the files. Empty does not mean that the rest is intact.
    pub problems: Vec<String>,
    /// The last verification.
    pub verification: Option<Verification>,
}

/// A file of a set.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct FileReport {
    /// The file name.
    pub name: String,
    /// The path.
    pub path: PathBuf,
    /// `base` or `increment`.
    pub kind: String,
    /// Size in bytes.
    pub bytes: u64,
    /// Number of tree entries in a base backup, or of log records in an increment.
    pub items: u64,
    /// The first and the last log position.
    pub positions: (u64, u64),
    /// When the backup was taken, in milliseconds since 1970.
    pub time_ms: u64,
}

impl SetReport {
    pub(super) fn new(name: &str, set: &BackupSet, verification: Option<Verification>) -> Self {
        let stretches = set.stretches();
        let newest = stretches.last();
        let files = set.files().iter().map(|file| FileReport {
            name: file.name(),
            path: file.path.clone(),
            kind: file.header.kind.name().to_owned(),
            bytes: file.bytes,
            items: file.header.items,
            positions: (file.header.start.position.0, file.header.end.position.0),
            time_ms: file.header.time_ms,
        });
        Self {
            name: name.to_owned(),
            directory: set.directory().to_owned(),
            files: files.collect(),
            bytes: set.bytes(),
            positions: newest.map_or((0, 0), |stretch| stretch.positions()),
            times_ms: newest.map_or((0, 0), |stretch| stretch.times_ms()),
            problems: problems(set),
            verification,
        }
    }
}

/// Returns the damages and gaps that the ends of the files show.
pub(super) fn problems(set: &BackupSet) -> Vec<String> {
    let unreadable = set.unreadable().iter().map(|file| file.error.to_string());
    let mut problems: Vec<String> = unreadable.collect();
    if problems.is_empty() {
        problems.extend(set.plan(Moment::Latest).err().map(|error| error.to_string()));
    }
    problems
}
