//! The flags for a continuous backup.

use std::path::PathBuf;

use clap::Args;
use photondb_backup::ContinuousOptions;

use crate::admin::backup_store::StoreArguments;
use crate::command_error::CommandError;

const DAY_MS: f64 = 86_400_000.0;

/// Where the log is sent, and how long it is kept.
#[derive(Debug, Args)]
#[command(next_help_heading = "Continuous backup")]
pub struct ContinuousBackupArguments {
    /// Send all writes every second to this directory, or to s3://, gs:// or az://BUCKET/PREFIX; the same for all
    /// servers of a cluster
    #[arg(long, value_name = "DIR_OR_URL", env = "PHOTONDB_BACKUP_TO")]
    pub backup_to: Option<PathBuf>,

    /// Days after which it takes another full backup
    #[arg(long, value_name = "DAYS", default_value = "1", env = "PHOTONDB_BACKUP_FULL_AFTER", value_parser = days)]
    backup_full_after: f64,

    /// Days for which every moment can be restored; older files are removed
    #[arg(long, value_name = "DAYS", default_value = "7", env = "PHOTONDB_BACKUP_RETENTION", value_parser = days)]
    backup_retention: f64,

    #[command(flatten)]
    store: StoreArguments,
}

impl ContinuousBackupArguments {
    /// The options, if there is a destination.
    pub fn options(&self) -> Result<Option<ContinuousOptions>, CommandError> {
        let Some(destination) = &self.backup_to else { return Ok(None) };
        Ok(Some(ContinuousOptions {
            store: self.store.open(destination)?,
            full_after_ms: (self.backup_full_after * DAY_MS) as u64,
            retention_ms: (self.backup_retention * DAY_MS) as u64,
        }))
    }
}

fn days(text: &str) -> Result<f64, &'static str> {
    let days = text.parse().ok().filter(|days: &f64| days.is_finite() && *days > 0.0);
    days.ok_or("expected a number of days above 0, such as 7 or 0.25")
}
