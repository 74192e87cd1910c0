//! The files of a backup, below the server's backup directory.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Component, Path, PathBuf};

use photondb_archive::{Archive, ArchiveError};
use photondb_base::Cancel;
use photondb_seal::{KeyRing, SealedWriter, open_file, private};
use photondb_server::backups::Backups;
use photondb_sql_value::{Error, Result, SqlState};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use crate::errors::cancelled;

pub(super) const DUMP: &str = "dump.tar.gz";
const MANIFEST: &str = "manifest.json";
const FORMAT: u32 = 1;
const MANIFEST_BYTES_MAX: u64 = 64 << 20;
const BUFFER_BYTES: usize = 256 << 10;

/// What a backup contains.
#[derive(Default, Deserialize, Serialize)]
pub(super) struct Manifest {
    pub(super) format: u32,
    pub(super) database: String,
    pub(super) created_at_ms: u64,
    /// The number of documents in each table.
    pub(super) rows: BTreeMap<String, u64>,
    /// How many of these tables hold the deleted rows of others.
    pub(super) hidden_tables: usize,
    /// The size of the dump.
    pub(super) bytes: u64,
    /// The checksum of the dump.
    pub(super) sha256: String,
}

/// The place of one backup.
pub(super) struct BackupDirectory {
    /// The path as the statement has it.
    pub(super) name: String,
    /// Seal the dump and the manifest on an encrypted server.
    pub(super) keys: Option<KeyRing>,
    root: PathBuf,
    path: PathBuf,
}

impl BackupDirectory {
    /// Fails unless the path is below the backup directory, and outside of other backups.
    pub(super) fn resolve(backups: &Backups, name: &str) -> Result<Self> {
        let root = std::path::absolute(backups.directory()).map_err(io_error)?;
        let refused = || {
            Error::invalid_parameter(format!("\"{name}\" is not a path for a backup below {}", root.display())).with_hint(
                "Use a relative path outside of other backups, without links and without names that begin with a dot.",
            )
        };
        let mut path = root.clone();
        for part in Path::new(name).strip_prefix(&root).unwrap_or(Path::new(name)).components() {
            let part = match part {
                Component::CurDir => continue,
                Component::Normal(part) => part.to_string_lossy(),
                _ => return Err(refused()),
            };
            let is_nested = if path == root {
                backups.set(&part).is_ok_and(|set| !set.files.is_empty())
            } else {
                path.join(MANIFEST).exists()
            };
            path.push(&*part);
            if is_nested || part.starts_with('.') || part.contains(char::is_control) || path.is_symlink() {
                return Err(refused());
            }
        }
        if path == root {
            Err(refused())
        } else {
            Ok(Self { name: name.to_owned(), root, keys: backups.keys(), path })
        }
    }

    /// Finds the backups below the backup directory, without following links.
    pub(super) fn all(backups: &Backups, cancel: &Cancel) -> Result<Vec<Self>> {
        let root = std::path::absolute(backups.directory()).map_err(io_error)?;
        let mut found = Vec::new();
        let mut pending = vec![PathBuf::new()];
        while let Some(name) = pending.pop() {
            if cancel.is_cancelled() {
                return Err(cancelled());
            }
            let path = root.join(&name);
            if path != root && path.join(MANIFEST).exists() {
                found.push(Self {
                    name: name.display().to_string(),
                    root: root.clone(),
                    keys: backups.keys(),
                    path,
                });
                continue;
            }
            let entries = match fs::read_dir(&path) {
                // The directory is created with the first backup, and a volume may have a `lost+found`.
                Err(error) if error.kind() == io::ErrorKind::NotFound || name.ends_with("lost+found") => {
                    continue;
                }
                entries => entries.map_err(io_error)?,
            };
            for entry in entries {
                let entry = entry.map_err(io_error)?;
                if entry.file_type().map_err(io_error)?.is_dir()
                    && !entry.file_name().to_string_lossy().starts_with('.')
                {
                    pending.push(name.join(entry.file_name()));
                }
            }
        }
        Ok(found)
    }

    pub(super) fn archive(&self) -> Result<Archive, ArchiveError> {
        let path = self.dump();
        let keys = self.keys.clone();
        Archive::read(path.display().to_string(), move || open_file(&path, keys.as_ref()))
    }

    fn dump(&self) -> PathBuf {
        self.path.join(DUMP)
    }

    /// Creates the directory in which the dump is written. It is removed unless it is published.
    pub(super) fn stage(&self) -> Result<TempDir> {
        if self.path.exists() {
            return Err(Error::new(
                SqlState::DUPLICATE_OBJECT,
                format!("backup \"{}\" already exists", self.name),
            ));
        }
        let parent = self.path.parent().unwrap_or(&self.root);
        private::create_directories(parent).map_err(io_error)?;
        let staged = TempDir::with_prefix_in(".unfinished-", parent).map_err(io_error)?;
        private::restrict(&File::open(staged.path()).map_err(io_error)?, parent);
        Ok(staged)
    }

    /// Completes the manifest, and gives the staged directory its name. A rename never replaces a directory with files.
    pub(super) fn publish(
        &self,
        mut staged: TempDir,
        manifest: Manifest,
        cancel: &Cancel,
    ) -> Result<Manifest> {
        let (bytes, sha256) = checksum(&staged.path().join(DUMP), cancel)?;
        let manifest = Manifest { format: FORMAT, bytes, sha256, ..manifest };
        let mut store = || {
            let mut file =
                SealedWriter::new(private::create_file(&staged.path().join(MANIFEST))?, self.keys.as_ref())?;
            file.write_all(&serde_json::to_vec_pretty(&manifest)?)?;
            file.finish()?.sync_all()?;
            sync_directory(staged.path())?;
            fs::rename(staged.path(), &self.path)?;
            staged.disable_cleanup(true);
            self.path
                .ancestors()
                .skip(1)
                .take_while(|path| path.starts_with(&self.root))
                .try_for_each(sync_directory)
        };
        store().map_err(io_error)?;
        Ok(manifest)
    }

    /// Reads the manifest, and compares the dump with it.
    pub(super) fn verify(&self, cancel: &Cancel) -> Result<Manifest> {
        let manifest = self.manifest()?;
        let (bytes, sha256) = checksum(&self.dump(), cancel)?;
        if bytes != manifest.bytes || sha256 != manifest.sha256 {
            return Err(self.damaged(format!("{DUMP} has another checksum")));
        }
        Ok(manifest)
    }

    pub(super) fn manifest(&self) -> Result<Manifest> {
        if !self.path.is_dir() {
            return Err(Error::new(
                SqlState::UNDEFINED_OBJECT,
                format!("backup \"{}\" does not exist", self.name),
            )
            .with_hint("In a cluster, it must be in the backup directory of the leader."));
        }
        if let Some(name) = [MANIFEST, DUMP].into_iter().find(|name| !self.path.join(name).is_file()) {
            return Err(self.damaged(format!("{name} is missing")));
        }
        let file = open_file(&self.path.join(MANIFEST), self.keys.as_ref()).map_err(io_error)?;
        let manifest: Manifest = serde_json::from_reader(BufReader::new(file.take(MANIFEST_BYTES_MAX)))
            .map_err(|error| self.damaged(format!("{MANIFEST}: {error}")))?;
        if manifest.format != FORMAT {
            return Err(Error::unsupported(format!("format {} of backups", manifest.format)));
        }
        Ok(manifest)
    }

    pub(super) fn damaged(&self, reason: impl std::fmt::Display) -> Error {
        Error::new(SqlState::DATA_CORRUPTED, format!("backup \"{}\" is damaged: {reason}", self.name))
    }
}

/// The size of a file, and its SHA-256 in hexadecimal digits.
fn checksum(path: &Path, cancel: &Cancel) -> Result<(u64, String)> {
    let mut reader = BufReader::with_capacity(BUFFER_BYTES, File::open(path).map_err(io_error)?);
    let mut hash = Sha256::new();
    let mut bytes = 0;
    while !cancel.is_cancelled() {
        let part = reader.fill_buf().map_err(io_error)?;
        let length = part.len();
        if length == 0 {
            return Ok((bytes, hex::encode(hash.finalize())));
        }
        hash.update(part);
        reader.consume(length);
        bytes += length as u64;
    }
    Err(cancelled())
}

fn sync_directory(path: &Path) -> io::Result<()> {
    // Windows cannot open a directory as a file.
    if cfg!(unix) { File::open(path)?.sync_all() } else { Ok(()) }
}

pub(super) fn io_error(error: io::Error) -> Error {
    let state =
        if error.kind() == io::ErrorKind::StorageFull { SqlState::DISK_FULL } else { SqlState::IO_ERROR };
    Error::new(state, format!("cannot use the backup directory: {error}"))
}
