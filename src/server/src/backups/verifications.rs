//! What the verifications of backup sets have found.
//!
//! A result is a file in its set, so it outlives the server, and ends with the set.

use std::fs;
use std::io;
use std::path::Path;

use photondb_datum::Datum;
use serde::{Deserialize, Serialize};

use super::task::{Outcome, TaskKind};
use super::{Backups, Finished};
use crate::durable_file::write_durably;
use crate::issues::Issue;

const FILE: &str = "verification.json";

/// The result of reading every byte of a set.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct Verification {
    /// When the set was verified, in milliseconds since 1970.
    pub at_ms: u64,
    /// The problems found; empty if there are none.
    pub problems: Vec<String>,
    /// The name of the newest set at that time.
    pub(super) newest_set: String,
}

impl Verification {
    /// The last result for the set in a directory.
    pub(super) fn read(set: &Path) -> Option<Self> {
        serde_json::from_slice(&fs::read(set.join(FILE)).ok()?).ok()
    }

    pub(super) fn write(&self, set: &Path) -> io::Result<()> {
        let text = serde_json::to_string(self)?;
        write_durably(set, FILE, |_| text)
    }

    pub(super) fn is_damaged(&self) -> bool {
        !self.problems.is_empty()
    }
}

impl Backups {
    /// A backup or a verification that has failed, and damage after which no full backup was taken.
    pub(crate) fn issues(&self) -> Vec<Issue> {
        let state = self.state.lock();
        let failure = state.failure.clone();
        let mut damaged = state.verified.clone();
        drop(state);

        damaged.retain(|name, found| found.is_damaged() && self.find(name).is_ok());
        let damage = damaged.into_iter().max_by_key(|(_, found)| found.at_ms);
        let is_replaced = |found: &Verification| {
            self.newest().is_ok_and(|newest| newest.is_some_and(|newest| newest > found.newest_set))
        };

        let mut issues = Vec::new();
        if let Some(Finished { set, message, .. }) = failure {
            let reason = message.unwrap_or_default();
            let description = format!("The last backup or its verification failed: {reason}.");
            issues.push(issue("failed_backup", description, &set.unwrap_or_default(), reason));
        }
        if let Some((set, found)) = damage.filter(|(_, found)| !is_replaced(found)) {
            let reason = found.problems.join("; ");
            let description = format!(
                "Backup {set} is damaged: {reason}. Take a full backup, and check the disk of the damaged one."
            );
            issues.push(issue("damaged_backup", description, &set, reason));
        }
        issues
    }
}

/// The failure that stands after another task. A restore says nothing about the backups: its table may just be mistyped.
pub(super) fn standing_failure(earlier: Option<Finished>, finished: &Finished) -> Option<Finished> {
    match (&finished.kind, finished.outcome) {
        (TaskKind::Restore(_), _) | (_, Outcome::Cancelled) => earlier,
        (_, Outcome::Failed) => Some(finished.clone()),
        (TaskKind::Backup(_), _) => None,
        (TaskKind::Verify(_), _) => earlier.filter(|failure| matches!(failure.kind, TaskKind::Backup(_))),
    }
}

fn issue(kind: &'static str, description: String, set: &str, reason: String) -> Issue {
    let info = vec![("reason", Datum::string(reason)), ("set", Datum::from(set))];
    Issue { kind, is_critical: false, description, info }
}
