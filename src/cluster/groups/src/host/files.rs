//! The folder of one replica: `data`, its Raft log, and `copy` while that is being filled.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use photondb_storage::StorageError;

use crate::Result;

const DATA: &str = "data";
const COPY: &str = "copy";
const REMOVED: &str = "removed";

pub(crate) struct GroupFiles(PathBuf);

impl GroupFiles {
    pub(crate) fn new(folder: &Path, group: u64) -> Self {
        Self(folder.join(group.to_string()))
    }

    /// The groups that have a folder.
    pub(crate) fn list(folder: &Path) -> Vec<u64> {
        std::fs::read_dir(folder)
            .into_iter()
            .flatten()
            .filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok())
            .collect()
    }

    /// The engine with the trees, if it is complete.
    pub(crate) fn data(&self) -> Option<PathBuf> {
        Some(self.0.join(DATA)).filter(|path| path.exists())
    }

    /// The log of a member. Those that this server has had under other numbers are removed.
    pub(super) fn log(&self, epoch: u64, number: u64) -> Result<PathBuf> {
        let path = self.0.join(format!("log-{epoch}-{number}"));
        self.remove_logs(Some(&path))?;
        self.create(path)
    }

    pub(super) fn remove_logs(&self, kept: Option<&Path>) -> Result<()> {
        let logs = std::fs::read_dir(&self.0)
            .into_iter()
            .flatten()
            .flatten()
            .filter(|entry| entry.file_name().to_string_lossy().starts_with("log-"));
        logs.map(|entry| entry.path())
            .filter(|path| Some(path.as_path()) != kept)
            .try_for_each(|path| self.remove(&path))
    }

    /// An empty folder for new trees.
    pub(super) fn new_copy(&self) -> Result<PathBuf> {
        self.remove(&self.0.join(COPY))?;
        self.create(self.0.join(COPY))
    }

    /// Replaces the data by the copy. Both must be closed.
    pub(super) fn use_copy(&self) -> Result<()> {
        self.remove(&self.0.join(DATA))?;
        self.checked(std::fs::rename(self.0.join(COPY), self.0.join(DATA)))?;
        self.sync()
    }

    pub(super) fn remove_all(&self) -> Result<()> {
        self.remove(&self.0.join(DATA))?;
        if self.0.exists() { self.checked(std::fs::remove_dir_all(&self.0)) } else { Ok(()) }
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
