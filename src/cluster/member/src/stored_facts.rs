//! Keeps the files of a running member current, which commands and the next start read.

use std::path::{Path, PathBuf};

use photondb_mesh::{ClusterError, MemberFiles, Mesh};
use photondb_replica::Role;
use uuid::Uuid;

/// A server stays if it has had a leader at so many checks after the command to leave has ended. A removed one loses its
/// leader much sooner.
const STAYING_CHECKS: u32 = 15;

/// What the files of a member contain.
pub(crate) struct StoredFacts {
    directory: PathBuf,
    peers: Vec<String>,
    cluster: Option<Uuid>,
    /// The number of checks since a command to leave was abandoned.
    staying_checks: u32,
}

impl StoredFacts {
    pub(crate) fn new(directory: &Path, files: &MemberFiles) -> Self {
        Self {
            directory: directory.to_owned(),
            peers: files.others.clone(),
            cluster: files.cluster,
            staying_checks: 0,
        }
    }

    /// Stores what has changed. Must be called every second.
    pub(crate) fn update(&mut self, mesh: &Mesh) {
        if let Err(error) = self.store(mesh) {
            tracing::warn!(%error, "the files of the member cannot be updated");
        }
    }

    fn store(&mut self, mesh: &Mesh) -> Result<(), ClusterError> {
        let peers = mesh.peer_addresses();
        if peers != self.peers {
            self.peers = peers;
            MemberFiles::note_others(&self.directory, &self.peers)?;
        }
        if let Some(id) = mesh.cluster_id().filter(|id| self.cluster != Some(*id)) {
            self.cluster = Some(id);
            MemberFiles::note_cluster(&self.directory, id)?;
        }
        let is_staying =
            MemberFiles::is_leaving_abandoned(&self.directory) && *mesh.roles().borrow() != Role::Unknown;
        self.staying_checks = if is_staying { self.staying_checks + 1 } else { 0 };
        if self.staying_checks >= STAYING_CHECKS {
            MemberFiles::cancel_leaving(&self.directory)?;
        }
        Ok(())
    }
}
