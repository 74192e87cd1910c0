//! A restored directory does not run its timers by itself: the original may still run, or it is only a test.

use std::path::Path;
use std::sync::Arc;

use photondb_backup::BackupError;
use photondb_datum::Text;
use photondb_seal::KeyRing;
use photondb_storage::{DiskEngine, OpenOptions, RealDisk};

/// Pauses the timers in a directory that has just been restored. Returns the database and the name of their tables.
pub fn pause_timers(directory: &Path, keys: Option<&KeyRing>) -> Result<Vec<(Text, Text)>, BackupError> {
    let disk = Arc::new(RealDisk::open(directory, keys)?);
    // Incremental backups may need the whole log.
    let engine = DiskEngine::open(OpenOptions { log_keep_bytes: u64::MAX, ..OpenOptions::new(disk) })?;
    let paused = photondb_catalog::pause_timers(&engine);
    engine.close()?;
    paused.map_err(|error| BackupError::Source(format!("the restored timers could not be paused: {error}")))
}
