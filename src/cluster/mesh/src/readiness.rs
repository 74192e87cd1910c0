//! The files through which a server and the commands on its machine learn of each other's state.
//!
//! A lock ends with its process, and a probe that tests it needs neither the network nor a password.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use photondb_seal::private;

use crate::error::ClusterError;
use crate::files::{MemberFiles, delete};

/// Locked while the server is ready.
const READY: &str = "ready";
/// Locked while the server runs. Its time is that of the last heartbeat, and its text is why the server is not ready.
const HEARTBEAT: &str = "heartbeat";
/// Its time is when the server was last allowed to stop.
const STOPPING: &str = "stopping";
/// A server that still runs after this time was not stopped after all.
const STOP_NOTICE_LIFETIME: Duration = Duration::from_secs(90);

fn path(directory: &Path, name: &str) -> PathBuf {
    MemberFiles::folder(directory).join(name)
}

fn create_locked(path: PathBuf) -> Result<File, ClusterError> {
    // Probes only hold their locks for a moment.
    let locked = private::create_file(&path).and_then(|file| file.lock().map(|()| file));
    locked.map_err(|source| ClusterError::File { path, source })
}

fn is_locked(path: &Path) -> Result<bool, ClusterError> {
    match File::open(path).map_err(TryLockError::Error).and_then(|file| file.try_lock_shared()) {
        Err(TryLockError::WouldBlock) => Ok(true),
        Err(TryLockError::Error(source)) if source.kind() != ErrorKind::NotFound => {
            Err(ClusterError::File { path: path.to_owned(), source })
        }
        _ => Ok(false),
    }
}

fn age(path: &Path) -> io::Result<Duration> {
    Ok(fs::metadata(path)?.modified()?.elapsed().unwrap_or_default())
}

/// The server of a directory counts as ready until this is dropped.
pub struct Readiness {
    _locked: File,
}

impl Readiness {
    /// Marks the server of a directory as ready.
    pub fn announce(directory: &Path) -> Result<Self, ClusterError> {
        Ok(Self { _locked: create_locked(path(directory, READY))? })
    }

    /// Whether the server of a directory has announced that it is ready, and its process still exists.
    pub fn is_announced(directory: &Path) -> Result<bool, ClusterError> {
        is_locked(&path(directory, READY))
    }
}

/// Shows that a server makes progress. A process that hangs keeps its locks and its ports.
pub struct Heartbeat {
    file: File,
    obstacle: &'static str,
}

/// What a probe sees of a [`Heartbeat`].
pub struct LastHeartbeat {
    /// The time since then.
    pub age: Duration,
    /// Why the server was not ready. Empty if it gave no reason.
    pub obstacle: String,
}

impl Heartbeat {
    /// Probes expect heartbeats until the result is dropped.
    pub fn start(directory: &Path) -> Result<Self, ClusterError> {
        Ok(Self { file: create_locked(path(directory, HEARTBEAT))?, obstacle: "" })
    }

    /// Records that the server works, and why it is not ready.
    pub fn beat(&mut self, obstacle: Option<&'static str>) -> io::Result<()> {
        let obstacle = obstacle.unwrap_or_default();
        if obstacle != self.obstacle {
            self.file.set_len(0)?;
            self.file.write_all_at(obstacle.as_bytes(), 0)?;
            self.obstacle = obstacle;
        }
        self.file.set_modified(SystemTime::now())
    }

    /// `None` if the server of a directory does not run, is still starting, or cannot write to its disk.
    pub fn last(directory: &Path) -> Result<Option<LastHeartbeat>, ClusterError> {
        let path = path(directory, HEARTBEAT);
        if !is_locked(&path)? {
            return Ok(None);
        }

        let read = || Ok(Some(LastHeartbeat { age: age(&path)?, obstacle: fs::read_to_string(&path)? }));
        read().map_err(|source| ClusterError::File { path: path.clone(), source })
    }
}

/// The notice that the server of a directory is about to stop, so that no other one counts on it.
pub struct StopNotice(PathBuf);

impl StopNotice {
    /// The notice of a directory, which need not have been given.
    pub fn of(directory: &Path) -> Self {
        Self(path(directory, STOPPING))
    }

    /// Gives it, until the next start or for a limited time.
    pub fn give(&self) -> Result<(), ClusterError> {
        let given = private::create_file(&self.0).and_then(|file| file.set_modified(SystemTime::now()));
        given.map_err(|source| ClusterError::File { path: self.0.clone(), source })
    }

    /// Takes it back.
    pub fn withdraw(&self) -> Result<(), ClusterError> {
        delete(self.0.clone())
    }

    /// Whether it holds now.
    pub fn is_given(&self) -> bool {
        age(&self.0).is_ok_and(|age| age < STOP_NOTICE_LIFETIME)
    }
}
