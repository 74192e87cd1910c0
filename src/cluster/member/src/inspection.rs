//! The files that a stopped member needs for its next start, besides its data.

use std::io;
use std::path::{Path, PathBuf};

use photondb_base::GroupId;
use photondb_groups::{StoredGroups, open_to_check};
use photondb_mesh::MemberFiles;
use photondb_replica::{LogTrees, ReplicaError, check_log, upgrade_log};
use photondb_seal::KeyRing;

use crate::error::MemberError;
use crate::partitions::GROUPS_FOLDER;

/// The folder of the root's Raft log.
pub(crate) fn log_folder(directory: &Path) -> PathBuf {
    MemberFiles::folder(directory).join("log")
}

/// The folders with a storage engine below a data directory: the Raft logs, and the replicas of groups.
pub fn member_engines(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let mut engines = StoredGroups::new(directory.join(GROUPS_FOLDER)).engines()?;
    let log = log_folder(directory);
    if log.try_exists()? {
        engines.insert(0, log);
    }
    Ok(engines)
}

/// The folder with the trees of a group, if a data directory has a replica of it.
pub fn group_engine(directory: &Path, group: GroupId) -> Option<PathBuf> {
    StoredGroups::new(directory.join(GROUPS_FOLDER)).data(group)
}

/// Describes each replica in a data directory whose Raft log is missing, or does not fit its data.
pub fn lost_logs(directory: &Path, keys: Option<&KeyRing>) -> Result<Vec<String>, MemberError> {
    let mut problems = Vec::new();
    if MemberFiles::is_member(directory)
        && let Err(error) = check_root_log(directory, keys)
    {
        problems.push(error.to_string());
    }

    for group in StoredGroups::new(directory.join(GROUPS_FOLDER)).without_log(keys)? {
        problems.push(format!(
            "group {group}: its Raft log is missing or does not fit its data, so this replica may lack acknowledged writes"
        ));
    }
    Ok(problems)
}

fn check_root_log(directory: &Path, keys: Option<&KeyRing>) -> Result<(), ReplicaError> {
    let folder = log_folder(directory);
    if !folder.exists() {
        return Err(ReplicaError::LogLost);
    }

    let log = open_to_check(&folder, keys)?;
    upgrade_log(log.as_ref())?;
    check_log(open_to_check(directory, keys)?.as_ref(), log.as_ref(), LogTrees::ALONE)
}
