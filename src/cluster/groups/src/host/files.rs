//! The folder of one replica: `data`, `copy` while that is being filled, and its Raft log unless that is in the folder `shared`.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_base::{BrokenInvariant, GroupId, invariant};
use photondb_storage::StorageError;

use crate::Result;

const DATA: &str = "data";
const COPY: &str = "copy";
const REMOVED: &str = "removed";
const SHARED: &str = "shared";
/// The name of each log begins with this.
const LOG_PREFIX: &str = "log";
/// An empty folder in the place of a log, whose entries are lost.
const LOST_LOG: &str = "log-lost";
/// With an epoch, an empty folder beside data that has committed other entries than the leader of that epoch.
const DIVERGED_PREFIX: &str = "diverged-";

pub(crate) struct GroupFiles(PathBuf);

impl GroupFiles {
    pub(crate) fn new(folder: &Path, group: GroupId) -> Self {
        Self(folder.join(group.to_string()))
    }

    /// The folder of the log that all groups share.
    pub(super) fn shared(folder: &Path) -> Self {
        Self(folder.join(SHARED))
    }

    pub(super) fn exists(&self) -> bool {
        self.0.exists()
    }

    /// The groups that have a folder.
    pub(crate) fn list(folder: &Path) -> Vec<GroupId> {
        std::fs::read_dir(folder)
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok().map(GroupId))
            .collect()
    }

    /// The engine with the trees, if it is complete.
    pub(crate) fn data(&self) -> Option<PathBuf> {
        Some(self.0.join(DATA)).filter(|path| path.exists())
    }

    /// The log of a member. Those that this server has had under other numbers are removed.
    pub(super) fn log(&self, epoch: u64, number: u64) -> Result<PathBuf> {
        let path = self.log_path(epoch, number);
        self.remove_logs(Some(&path))?;
        self.create(path)
    }

    pub(super) fn has_log(&self, epoch: u64, number: u64) -> bool {
        self.log_path(epoch, number).exists()
    }

    fn log_path(&self, epoch: u64, number: u64) -> PathBuf {
        self.0.join(format!("{LOG_PREFIX}-{epoch}-{number}"))
    }

    pub(super) fn shared_log(&self) -> Result<PathBuf> {
        self.create(self.0.join(LOG_PREFIX))
    }

    /// Records that the shared log was given up, until [`GroupFiles::remove_logs`].
    pub(super) fn note_lost_log(&self) -> Result<()> {
        if self.data().is_some() {
            self.create(self.0.join(LOST_LOG))?;
        }
        Ok(())
    }

    pub(super) fn has_lost_log(&self) -> bool {
        self.0.join(LOST_LOG).exists()
    }

    /// Records that the data has diverged, until it is set aside or [`GroupFiles::forget_divergence`].
    pub(super) fn note_divergence(&self, epoch: u64) -> Result<()> {
        self.create(self.divergence_path(epoch)).map(drop)
    }

    /// The epoch in which the data has diverged.
    pub(super) fn divergence(&self) -> Option<u64> {
        let mut entries = std::fs::read_dir(&self.0).ok()?.flatten();
        entries.find_map(|entry| entry.file_name().to_str()?.strip_prefix(DIVERGED_PREFIX)?.parse().ok())
    }

    pub(super) fn forget_divergence(&self) -> Result<()> {
        self.divergence().map_or(Ok(()), |epoch| self.remove(&self.divergence_path(epoch)))
    }

    fn divergence_path(&self, epoch: u64) -> PathBuf {
        self.0.join(format!("{DIVERGED_PREFIX}{epoch}"))
    }

    fn logs(&self) -> impl Iterator<Item = PathBuf> {
        let entries = std::fs::read_dir(&self.0).into_iter().flatten().flatten();
        entries
            .filter(|entry| entry.file_name().to_string_lossy().starts_with(LOG_PREFIX))
            .map(|entry| entry.path())
    }

    /// The engines with logs in this folder.
    pub(super) fn log_engines(&self) -> Vec<PathBuf> {
        self.logs().filter(|path| !path.ends_with(LOST_LOG)).collect()
    }

    pub(super) fn remove_logs(&self, kept: Option<&Path>) -> Result<()> {
        self.logs().filter(|path| Some(path.as_path()) != kept).try_for_each(|path| self.remove(&path))
    }

    /// Moves the data and the logs to where only people remove them. They must be closed.
    pub(super) fn set_aside(&self) -> Result<()> {
        let paths: Vec<_> = self.data().into_iter().chain(self.log_engines()).collect();
        let parent = self.0.parent().unwrap_or(&self.0);
        let label = self.0.file_name().unwrap_or_default().to_string_lossy();
        self.checked(photondb_storage::set_aside(&paths, parent, &label))?;
        self.forget_divergence()
    }

    /// An empty folder for new trees.
    pub(super) fn new_copy(&self) -> Result<PathBuf> {
        self.remove(&self.0.join(COPY))?;
        self.create(self.0.join(COPY))
    }

    /// Replaces the data by the copy. Both must be closed.
    pub(super) fn use_copy(&self) -> Result<()> {
        self.remove_data()?;
        self.checked(std::fs::rename(self.0.join(COPY), self.0.join(DATA)))?;
        self.sync()
    }

    pub(super) fn remove_all(&self) -> Result<()> {
        self.remove_data()?;
        self.remove_logs(None)?;
        if self.0.exists() { self.checked(std::fs::remove_dir_all(&self.0)) } else { Ok(()) }
    }

    fn remove_data(&self) -> Result<()> {
        // No engine is open that could be stopped, and the keeper logs the error.
        self.checked(self.check_dispensable().map_err(std::io::Error::other))?;
        self.remove(&self.0.join(DATA))
    }

    fn check_dispensable(&self) -> Result<(), BrokenInvariant> {
        invariant!(self.divergence().is_none(), "data that has diverged is set aside, and never deleted");
        Ok(())
    }

    fn create(&self, path: PathBuf) -> Result<PathBuf> {
        self.checked(photondb_storage::create_directory(&path))?;
        self.sync().map(|()| path)
    }

    /// Removes an engine so that a crash leaves no part of it under its name.
    fn remove(&self, path: &Path) -> Result<()> {
        let removed = self.0.join(REMOVED);
        drop(std::fs::remove_dir_all(&removed));
        if path.exists() {
            self.checked(std::fs::rename(path, &removed))?;
            self.sync()?;
            self.checked(std::fs::remove_dir_all(&removed))?;
        }
        Ok(())
    }

    /// Makes the names durable, up to the data directory.
    fn sync(&self) -> Result<()> {
        self.checked(
            self.0.ancestors().take(3).try_for_each(|folder| std::fs::File::open(folder)?.sync_all()),
        )
    }

    fn checked(&self, result: std::io::Result<()>) -> Result<()> {
        result.map_err(|source| {
            StorageError::Io {
                file: self.0.display().to_string(),
                operation: "change",
                source: Arc::new(source),
            }
            .into()
        })
    }
}
