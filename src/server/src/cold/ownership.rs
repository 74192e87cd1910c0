//! Whether a data directory may delete the cold files that it knows.
//!
//! A copy of a directory knows the same files as its original. It is recognized by a file that contains its own inode number
//! and time of creation: renaming keeps both, and copying does not. A move to another file system looks like a copy, so only
//! the operator can say that the original is gone, by deleting the marker of the copy.

use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf, absolute};
use std::time::UNIX_EPOCH;

use photondb_catalog::State;
use photondb_storage::{Snapshot, StorageError};
use photondb_table::cold::{Ledger, Storages, StoreLocation};

use super::setup::ROOT_FILE;
use crate::database::Place;
use crate::durable_file::write_durably;

const OWNER_FILE: &str = "storage-owner";
const COPY_MARKER: &str = "storage-copy";
const COPY_TEXT: &str = "This data directory is a copy, and shares cold files with its original. While this file exists, it deletes none of them.\n";

/// The right of a data directory to delete files.
#[derive(Default)]
pub(super) struct Ownership {
    /// The file that exists while the directory counts as a copy.
    marker: Option<PathBuf>,
    /// Whether it is a copy whose marker could not be written.
    is_unmarked_copy: bool,
}

/// The content of [`OWNER_FILE`].
#[derive(PartialEq, Eq)]
struct OwnerRecord {
    /// The identity of that file when it was written.
    identity: String,
    directory: PathBuf,
    root: PathBuf,
}

impl Ownership {
    /// Marks a directory that has been copied since it was last opened, and records its identity.
    pub(super) fn determine(place: &Place, snapshot: &dyn Snapshot, state: &State) -> Self {
        let (Place::Directory(directory), Ok(storages)) = (place, Storages::of(snapshot)) else {
            return Self::default();
        };
        let Some(root) = storages.root() else { return Self::default() };
        let directory = resolved(directory);
        let record = OwnerRecord::read(&directory);
        let was_copied = record
            .as_ref()
            .map_or_else(|| has_copied_root_file(&directory), |record| record.was_copied_to(&directory));
        let original_root = record.as_ref().map_or(root, |record| &record.root);
        let is_copy =
            was_copied && shares_files(snapshot, state, &storages, &directory, original_root).unwrap_or(true);
        let mut ownership = Self { marker: Some(directory.join(COPY_MARKER)), is_unmarked_copy: false };
        if is_copy && let Err(error) = write_durably(&directory, COPY_MARKER, |_| COPY_TEXT.to_owned()) {
            // The record stays as it is, so the next start recognizes the copy again.
            tracing::warn!(%error, "could not mark the data directory as a copy");
            ownership.is_unmarked_copy = true;
        } else if was_copied
            || record.is_none_or(|record| record.directory != directory || record.root != root)
        {
            let content = |file: &Metadata| {
                format!("{}\n{}\n{}\n", identity(file), directory.display(), root.display())
            };
            if let Err(error) = write_durably(&directory, OWNER_FILE, content) {
                tracing::warn!(%error, "could not record the identity of the data directory");
            }
        }
        if let Some(reason) = ownership.refusal() {
            tracing::warn!(reason, "no cold files are deleted");
        }
        ownership
    }

    /// Why no file may be deleted, in full sentences.
    pub(super) fn refusal(&self) -> Option<String> {
        let marker = self.marker.as_ref()?;
        (self.is_unmarked_copy || marker.try_exists().unwrap_or(true)).then(|| {
            format!(
                "The data directory is a copy, and shares cold files with its original. If the original is gone for good, or this server has got its own copy of the files, delete `{}`.",
                marker.display()
            )
        })
    }
}

impl OwnerRecord {
    fn read(directory: &Path) -> Option<Self> {
        let text = fs::read_to_string(directory.join(OWNER_FILE)).ok()?;
        let mut lines = text.lines();
        Some(Self {
            identity: lines.next()?.to_owned(),
            directory: lines.next()?.into(),
            root: lines.next()?.into(),
        })
    }

    /// Whether the directory from which it was read is not the one that wrote it.
    fn was_copied_to(&self, directory: &Path) -> bool {
        let Ok(own) = fs::metadata(directory.join(OWNER_FILE)) else { return true };
        // The clone of a file system keeps the identity, but its original may still be in place.
        let is_clone = fs::metadata(self.directory.join(OWNER_FILE))
            .is_ok_and(|other| other.dev() != own.dev())
            && Self::read(&self.directory).as_ref() == Some(self);
        identity(&own) != self.identity || is_clone
    }
}

/// Leaves out the device, whose number can change with each mount.
fn identity(file: &Metadata) -> String {
    let created = file.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    format!("{} {}", file.ino(), created.unwrap_or_default().as_nanos())
}

/// Earlier versions wrote no record. A copy that has kept the times of its files shows itself by one that was changed before
/// it was created.
fn has_copied_root_file(directory: &Path) -> bool {
    let is_copied = |file: Metadata| Ok(file.modified()? < file.created()?);
    fs::metadata(directory.join(ROOT_FILE)).and_then(is_copied).unwrap_or(false)
}

/// Whether a copy knows files that are neither within it nor below a storage root of its own.
fn shares_files(
    snapshot: &dyn Snapshot,
    state: &State,
    storages: &Storages,
    directory: &Path,
    original_root: &Path,
) -> Result<bool, StorageError> {
    let original_root = resolved(original_root);
    let own_root = storages.root().map(resolved).filter(|root| *root != original_root);
    let is_own = |path: PathBuf| {
        path.starts_with(directory)
            || own_root
                .as_ref()
                .is_some_and(|root| path.starts_with(root) && !path.starts_with(&original_root))
    };
    for ledger in Ledger::all(snapshot)? {
        for storage in state.storages() {
            if ledger.has_files_in(snapshot, &storage.name)?
                && !matches!(storages.open(storage)?.location(), StoreLocation::Directory(path) if is_own(resolved(path)))
            {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// An absolute path, without symbolic links if it exists.
fn resolved(path: &Path) -> PathBuf {
    fs::canonicalize(path).or_else(|_| absolute(path)).unwrap_or_else(|_| path.to_owned())
}
