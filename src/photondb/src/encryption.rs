//! Encrypted databases in programs.

use std::path::Path;
use std::sync::Arc;

use photondb_backup::{BackupError, BackupSet, Moment};
use photondb_seal::{KeyRing, missing_key, needless_key};
use photondb_server::database::{DatabaseOptions, OpenError};
use photondb_storage::{StorageError, encryption_keys};

use crate::database::Database;

impl Database {
    /// Like [`open`](Self::open), with the [`encryption_keys`](DatabaseOptions::encryption_keys) of a file.
    pub fn open_encrypted(options: &DatabaseOptions, key_file: impl AsRef<Path>) -> Result<Self, OpenError> {
        Self::open(&DatabaseOptions {
            encryption_keys: Some(read_keys(key_file.as_ref())?),
            ..options.clone()
        })
    }

    /// Fails unless a key file would open this database, for the packages of other languages.
    #[doc(hidden)]
    pub fn check_key_file(&self, key_file: Option<&Path>) -> Result<(), OpenError> {
        let checked = match (encryption_keys(self.core.engine.snapshot().as_ref()), key_file) {
            (None, None) => Ok(()),
            (None, Some(_)) => Err(needless_key()),
            (Some(_), None) => Err(missing_key()),
            (Some(own), Some(path)) => read_keys(path)?.check_opens(&own),
        };
        Ok(checked.map_err(refused)?)
    }
}

/// Creates the encrypted data directory `data` from the newest backup in `backups`, which may be encrypted or plain.
pub fn restore_encrypted_backup(
    backups: impl AsRef<Path>,
    data: impl AsRef<Path>,
    key_file: impl AsRef<Path>,
) -> Result<(), BackupError> {
    let keys = read_keys(key_file.as_ref())?;
    let mut set = BackupSet::open(backups.as_ref())?.with_keys(Some(&keys));
    photondb_server::backups::check_single_database(&set, Moment::Latest)?;
    set.restore_into(Moment::Latest, data.as_ref(), &mut |_| true)?;
    photondb_server::backups::pause_timers(data.as_ref(), Some(&keys)).map(drop)
}

fn read_keys(path: &Path) -> Result<KeyRing, StorageError> {
    KeyRing::read(path).map_err(refused)
}

fn refused(error: std::io::Error) -> StorageError {
    StorageError::Io { file: "the database".to_owned(), operation: "open", source: Arc::new(error) }
}
