//! The folder of groups of a server that does not run.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_base::GroupId;
use photondb_replica::{LogTrees, ReplicaError, check_log};
use photondb_storage::{DiskEngine, Engine, KeyRing, OpenOptions, RealDisk, StorageError};

use crate::host::files::GroupFiles;

/// The replicas in a folder that no server uses.
pub struct StoredGroups {
    folder: PathBuf,
}

impl StoredGroups {
    /// Those in a folder, which need not exist.
    pub fn new(folder: PathBuf) -> Self {
        Self { folder }
    }

    /// The folders with the trees of a replica, or with Raft logs. A replica that is still being copied has none.
    pub fn engines(&self) -> io::Result<Vec<PathBuf>> {
        // Unlike a server, a check must not take a folder that it cannot read for an empty one.
        if self.folder.try_exists()? {
            drop(std::fs::read_dir(&self.folder)?);
        }

        let mut engines = GroupFiles::shared(&self.folder).log_engines();
        for group in GroupFiles::list(&self.folder) {
            let files = GroupFiles::new(&self.folder, group);
            engines.extend(files.data());
            engines.extend(files.log_engines());
        }
        engines.sort();
        Ok(engines)
    }

    /// The folder with the trees of a group, if there is a replica of it.
    pub fn data(&self, group: GroupId) -> Option<PathBuf> {
        GroupFiles::new(&self.folder, group).data()
    }

    /// The groups whose replica has no Raft log, or one that does not fit its data.
    pub fn without_log(&self, keys: Option<&KeyRing>) -> Result<Vec<GroupId>, ReplicaError> {
        let shared = GroupFiles::shared(&self.folder).log_engines().pop();
        let shared = shared.as_deref().map(|log| open_to_check(log, keys)).transpose()?;

        let mut groups = Vec::new();
        for group in GroupFiles::list(&self.folder) {
            let files = GroupFiles::new(&self.folder, group);
            let Some(data) = files.data() else { continue };
            let (log, trees) = match (files.log_engines().pop(), &shared) {
                (Some(own), _) => (open_to_check(&own, keys)?, LogTrees::ALONE),
                (None, Some(shared)) if !files.has_lost_log() => {
                    (Arc::clone(shared), LogTrees::numbered(group.0))
                }
                (None, _) => {
                    groups.push(group);
                    continue;
                }
            };

            match check_log(open_to_check(&data, keys)?.as_ref(), log.as_ref(), trees) {
                Err(ReplicaError::LogLost | ReplicaError::DataOlderThanLog) => groups.push(group),
                result => result?,
            }
        }
        groups.sort_unstable();
        Ok(groups)
    }
}

/// Opens an engine of a stopped server. It keeps its whole log, which incremental backups may need.
pub fn open_to_check(folder: &Path, keys: Option<&KeyRing>) -> Result<Arc<dyn Engine>, StorageError> {
    let options =
        OpenOptions { log_keep_bytes: u64::MAX, ..OpenOptions::new(RealDisk::open_to_check(folder, keys)?) };
    Ok(Arc::new(DiskEngine::open(options)?))
}
