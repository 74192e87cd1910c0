//! The backup sets of the other members of a cluster. A set stays on the server that was the leader when it was taken.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_backup::BackupSet;
use photondb_catalog::ServerId;
use photondb_datum::Datum;
use serde::{Deserialize, Serialize};

use super::{BackupsError, SetReport, Verification, set_names};
use crate::process::ProcessState;
use crate::system::Sources;

const REPORT: &str = "backup_sets";

/// The sets of one member.
#[derive(Debug)]
pub struct MemberSets {
    /// Its name.
    pub server: String,
    /// Its directory of sets.
    pub directory: PathBuf,
    /// The newest first.
    pub sets: Vec<SetReport>,
}

/// What the other members have answered.
#[derive(Debug, Default)]
pub struct SetsElsewhere {
    /// Those with sets that this server lacks.
    pub members: Vec<MemberSets>,
    /// The names of those that have not answered, and may have sets.
    pub unanswered: Vec<String>,
}

#[derive(Deserialize, Serialize)]
struct Answer {
    server_id: String,
    directory: PathBuf,
    sets: Vec<SetReport>,
}

/// Registers the report with which a member lists the sets in its directory for the leader.
pub(crate) fn answer_leader(process: &ProcessState, server: ServerId, directory: PathBuf) {
    let answer = move || {
        let sets = sets_in(&directory).ok()?;
        let answer = Answer { server_id: server.to_string(), directory: directory.clone(), sets };
        serde_json::to_string(&answer).ok()
    };
    process.reports.register(REPORT, Arc::new(move |_: &Datum| Vec::from_iter(answer().map(Datum::string))));
}

fn sets_in(directory: &Path) -> Result<Vec<SetReport>, BackupsError> {
    let describe = |name: &String| {
        let path = directory.join(name);
        Ok(SetReport::new(name, &BackupSet::open(&path)?, Verification::read(&path)))
    };
    set_names(directory)?.iter().rev().map(describe).collect()
}

/// Asks the other members for their sets. Leaves out the `own` ones, which a shared directory shows to all. Blocks.
pub fn sets_elsewhere(sources: &Sources, own: &[SetReport]) -> SetsElsewhere {
    let mut found = SetsElsewhere::default();
    let Some(peers) = sources.process.peers() else { return found };
    let rows = peers.reports(REPORT, &Datum::Null);
    let mut answers: Vec<Answer> =
        rows.iter().filter_map(|row| serde_json::from_str(row.as_str()?).ok()).collect();

    let state = sources.catalog.state();
    for member in state.servers().filter(|member| member.id != state.server().id) {
        let server = member.name.to_string();
        let Some(position) = answers.iter().position(|answer| answer.server_id == member.id.to_string())
        else {
            found.unanswered.push(server);
            continue;
        };

        let Answer { directory, mut sets, .. } = answers.swap_remove(position);
        sets.retain(|set| {
            own.iter().all(|known| (&known.name, known.times_ms.0) != (&set.name, set.times_ms.0))
        });
        if !sets.is_empty() {
            found.members.push(MemberSets { server, directory, sets });
        }
    }
    found
}
