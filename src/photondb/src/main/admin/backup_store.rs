//! The directory or object store with backups that a command names.

use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use clap::builder::{PathBufValueParser, TypedValueParser};
use photondb_backup::{BackupError, BackupSet, BackupStore, DirectoryStore};
use photondb_seal::KeyRing;
use photondb_storage::check_key_file;
use serde::{Deserialize, Serialize};

use crate::command_error::CommandError;

/// The credentials of an object store.
#[derive(Clone, Debug, Args, Deserialize, Serialize)]
pub struct StoreArguments {
    /// Keys and endpoint of the object store with the backups, as a JSON object; or `instance` for those of this
    /// machine and its environment
    #[arg(long, value_name = "JSON", env = "PHOTONDB_BACKUP_CREDENTIALS", hide_env_values = true)]
    backup_credentials: Option<String>,

    /// File with the value of --backup-credentials
    #[arg(
        long,
        value_name = "FILE",
        env = "PHOTONDB_BACKUP_CREDENTIALS_FILE",
        conflicts_with = "backup_credentials"
    )]
    backup_credentials_file: Option<PathBuf>,
}

/// Whether an argument is a URL and no path.
pub fn is_url(argument: &Path) -> bool {
    argument.to_string_lossy().contains("://")
}

/// Whether a path begins like a URL or the place on another machine, as in `s3:/bucket` and `host:/backups`.
pub fn looks_remote(path: &Path) -> bool {
    let text = path.to_string_lossy();
    let first_part = text.split('/').next().unwrap_or_default();
    let Some((scheme, _)) = first_part.split_once(':') else { return false };
    let is_word = scheme.starts_with(char::is_alphabetic) && scheme.chars().all(char::is_alphanumeric);
    is_word || first_part.ends_with(':')
}

/// Parses a flag that only takes a folder of this machine.
pub fn local_folder() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| {
        if looks_remote(&path) {
            return Err("expected a folder of this machine; if it really has this name, begin with `./`");
        }
        Ok(path)
    })
}

/// Whether a folder would be lost together with a data directory. Another disk that is mounted in there would not.
pub fn is_lost_with(folder: &Path, data: &Path) -> bool {
    let folder = resolved(folder);
    let data = resolved(data);
    let device = |path: &Path| path.ancestors().find_map(|start| Some(start.metadata().ok()?.dev()));
    folder.starts_with(&data) && device(&folder) == device(&data)
}

/// The data directory with which a folder would be lost.
pub fn enclosing_data_directory(folder: &Path) -> Option<PathBuf> {
    let is_data_directory = |path: &&Path| path.join("data").is_file() && path.join("lock").is_file();
    let folder = resolved(folder);
    folder.ancestors().filter(is_data_directory).find(|data| is_lost_with(&folder, data)).map(Path::to_owned)
}

/// An absolute path without links. Its parts need not exist.
fn resolved(path: &Path) -> PathBuf {
    let mut resolved = PathBuf::new();
    for part in std::path::absolute(path).unwrap_or_else(|_| path.to_owned()).components() {
        if part == Component::ParentDir {
            resolved.pop();
        } else {
            resolved.push(part);
            resolved = resolved.canonicalize().unwrap_or(resolved);
        }
    }
    resolved
}

impl StoreArguments {
    /// Whether credentials were given.
    pub fn has_credentials(&self) -> bool {
        self.backup_credentials.is_some() || self.backup_credentials_file.is_some()
    }

    /// Checks a destination and its credentials, without using it.
    pub fn open(
        &self,
        destination: &Path,
        keys: Option<&KeyRing>,
    ) -> Result<Arc<dyn BackupStore>, CommandError> {
        if is_url(destination) {
            return self.open_bucket(&destination.to_string_lossy());
        }
        let directory =
            std::path::absolute(destination).map_err(|error| CommandError::Usage(error.to_string()))?;
        check_key_file(keys, &directory).map_err(BackupError::from)?;
        Ok(Arc::new(DirectoryStore::new(directory)))
    }

    /// Opens the backups in a directory, a tar file or an object store.
    pub fn open_set(&self, source: &Path, keys: Option<&KeyRing>) -> Result<BackupSet, CommandError> {
        if is_url(source) {
            return Ok(BackupSet::open_remote(&(self.open(source, keys)? as _))?.with_keys(keys));
        }
        Ok(BackupSet::open(source)?.with_keys(keys))
    }

    /// The same credentials without their file, which may be a pipe that can be read only once.
    pub fn loaded(&self) -> Result<Self, CommandError> {
        let (None, Some(path)) = (&self.backup_credentials, &self.backup_credentials_file) else {
            return Ok(self.clone());
        };

        // The error leaves out the path, which may be misplaced credentials.
        let text = std::fs::read_to_string(path).map_err(|error| {
            CommandError::Usage(format!("cannot read the file of --backup-credentials-file: {error}"))
        })?;
        Ok(Self { backup_credentials: Some(text), backup_credentials_file: None })
    }

    #[cfg(feature = "sql")]
    fn open_bucket(&self, url: &str) -> Result<Arc<dyn BackupStore>, CommandError> {
        let Some(credentials) = self.loaded()?.backup_credentials else {
            let text = "an object store needs --backup-credentials or --backup-credentials-file";
            return Err(CommandError::Usage(text.to_owned()));
        };
        let bucket = photondb_cold::BackupBucket::new(url, credentials.trim());
        Ok(Arc::new(bucket.map_err(|error| CommandError::Usage(error.0))?))
    }

    #[cfg(not(feature = "sql"))]
    fn open_bucket(&self, _url: &str) -> Result<Arc<dyn BackupStore>, CommandError> {
        let text = "object stores need a program with SQL: cargo build --release -p photondb --features sql";
        Err(CommandError::Usage(text.to_owned()))
    }
}
