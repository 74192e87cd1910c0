//! Whether the server of a directory runs and has caught up since its start.
//!
//! The server says so by locking a file. The lock ends with its process, and a probe needs no network.

use std::fs::{File, TryLockError};
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use photondb_seal::private;

use crate::error::ClusterError;
use crate::files::MemberFiles;

fn path(directory: &Path) -> PathBuf {
    MemberFiles::folder(directory).join("ready")
}

/// The server of a directory counts as ready until this is dropped.
pub struct Readiness {
    _locked: File,
}

impl Readiness {
    /// Marks the server of a directory as ready.
    pub fn announce(directory: &Path) -> Result<Self, ClusterError> {
        let path = path(directory);
        // Probes only hold their locks for a moment.
        let locked = private::create_file(&path).and_then(|file| file.lock().map(|()| file));
        Ok(Self { _locked: locked.map_err(|source| ClusterError::File { path, source })? })
    }

    /// Whether the server of a directory has announced that it is ready, and still runs.
    pub fn is_announced(directory: &Path) -> Result<bool, ClusterError> {
        let path = path(directory);
        match File::open(&path).map_err(TryLockError::Error).and_then(|file| file.try_lock_shared()) {
            Err(TryLockError::WouldBlock) => Ok(true),
            Err(TryLockError::Error(source)) if source.kind() != ErrorKind::NotFound => {
                Err(ClusterError::File { path, source })
            }
            _ => Ok(false),
        }
    }
}
