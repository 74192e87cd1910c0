//! Backups of an embedded database.

use std::path::Path;
use std::sync::Arc;

use photondb_backup::{BackupError, BackupMode, BackupSet, EngineSource, Moment, take};
use photondb_server::backups::{GuardedSource, check_single_database, pause_timers};

use crate::database::Database;

impl Database {
    /// Adds a backup to the directory `backups`, which is created if it does not exist. The first
    /// backup contains everything, later ones what was written since the previous one. Readers and
    /// writers are not blocked. Fails if the directory has the backups of another database.
    pub fn back_up(&self, backups: impl AsRef<Path>) -> Result<(), BackupError> {
        photondb_server::backups::check_has_all_rows(self.core.engine.as_ref())?;
        let mut source = EngineSource::new(Arc::clone(&self.core.engine), Arc::clone(&self.core.clock));
        let mut source = GuardedSource::new(&mut source, backups.as_ref());
        take(backups.as_ref(), &mut source, BackupMode::Automatic, &mut |_| true).map(drop)
    }
}

/// Creates the data directory `data` from the newest backup in `backups`. Fails if these are the backups of several databases.
/// The timers of its tables are paused.
pub fn restore_backup(backups: impl AsRef<Path>, data: impl AsRef<Path>) -> Result<(), BackupError> {
    let mut set = BackupSet::open(backups.as_ref())?;
    check_single_database(&set, Moment::Latest)?;
    set.restore_into(Moment::Latest, data.as_ref(), &mut |_| true)?;
    pause_timers(data.as_ref(), None).map(drop)
}
