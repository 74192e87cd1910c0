//! The flags for a continuous backup.

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::Args;
use photondb::{Database, KeyRing};
use photondb_backup::ContinuousOptions;
use photondb_server::backups::back_up_continuously;

use crate::admin::backup::trial_process::{TrialProcess, remove_folder};
use crate::admin::backup_store::{StoreArguments, is_lost_with, is_url, local_folder, looks_remote};
use crate::command_error::CommandError;

const DAY_MS: f64 = 86_400_000.0;
const INTERVAL_SECONDS: u64 = 1;
const FULL_AFTER_DAYS: f64 = 1.0;
const RETENTION_DAYS: f64 = 7.0;
/// The shipped alerts take a lag of five minutes for a missing backup.
const INTERVAL_SECONDS_MAX: u64 = 240;

/// Where the log is sent, and how long it is kept.
#[derive(Debug, Args)]
#[command(next_help_heading = "Continuous backup")]
pub struct ContinuousBackupArguments {
    /// Send all writes to this directory, or to s3://, gs:// or az://BUCKET/PREFIX; the same for all
    /// servers of a cluster
    #[arg(long, value_name = "DIR_OR_URL", env = "PHOTONDB_BACKUP_TO")]
    pub backup_to: Option<PathBuf>,

    /// Seconds between two uploads; a longer time needs fewer requests, and loses more writes with the server;
    /// 1 by default
    #[arg(long, value_name = "SECONDS", env = "PHOTONDB_BACKUP_INTERVAL", value_parser = clap::value_parser!(u64).range(1..=INTERVAL_SECONDS_MAX))]
    backup_interval: Option<u64>,

    /// Days after which the continuous backup takes another full backup; 1 by default
    #[arg(long, value_name = "DAYS", env = "PHOTONDB_BACKUP_FULL_AFTER", value_parser = days)]
    backup_full_after: Option<f64>,

    /// Days for which every moment can be restored; older files are removed; 7 by default
    #[arg(long, value_name = "DAYS", env = "PHOTONDB_BACKUP_RETENTION", value_parser = days)]
    backup_retention: Option<f64>,

    /// Remove a timeline that has ended, for example with a recovery, this many days after its newest file; never by default
    #[arg(long, value_name = "DAYS", env = "PHOTONDB_BACKUP_ENDED_RETENTION", value_parser = days)]
    backup_ended_retention: Option<f64>,

    /// Days after which the server restores this backup into a temporary folder again, and checks it; never by default
    #[arg(long, value_name = "DAYS", env = "PHOTONDB_BACKUP_VERIFY_AFTER", value_parser = days)]
    backup_verify_after: Option<f64>,

    /// Folder for the copy of the data that --backup-verify-after restores; the data directory by default
    #[arg(long, value_name = "DIR", env = "PHOTONDB_BACKUP_VERIFY_DIR", value_parser = local_folder())]
    backup_verify_dir: Option<PathBuf>,

    #[command(flatten)]
    store: StoreArguments,
}

/// The continuous backup of a process, which opens its database again whenever its role in a cluster changes.
pub struct ContinuousBackup {
    options: ContinuousOptions,
    destination: PathBuf,
    store: StoreArguments,
    keys: Option<KeyRing>,
    trial_interval_ms: Option<u64>,
    trial_parent: PathBuf,
    trial_process: OnceLock<Arc<TrialProcess>>,
}

impl ContinuousBackup {
    /// Starts the backup of a database, and its trial restores.
    pub fn start(&self, database: &Database) {
        back_up_continuously(database.sources(), &self.options);

        let process = self.trial_process.get_or_init(|| {
            // The servers of a cluster may share the parent.
            let folder = self.trial_parent.join(format!("trial-restore-{}", database.state().server().id));
            // The last process may have been killed during a trial, even if this one runs none.
            remove_folder(&folder);
            Arc::new(TrialProcess::new(
                self.destination.clone(),
                self.store.clone(),
                self.keys.clone(),
                folder,
            ))
        });
        // A follower has no backups.
        if let (Some(backups), Some(interval_ms)) = (&database.sources().backups, self.trial_interval_ms) {
            backups.start_trials(Arc::clone(process) as _, interval_ms);
        }
    }
}

impl ContinuousBackupArguments {
    /// The backup of a data directory, if there is a destination.
    pub fn backup(
        &self,
        data: &Path,
        keys: Option<&KeyRing>,
    ) -> Result<Option<ContinuousBackup>, CommandError> {
        self.check_all_have_effect()?;
        self.check_destination(data)?;
        let Some(destination) = &self.backup_to else { return Ok(None) };

        let store = if is_url(destination) { self.store.loaded()? } else { self.store.clone() };
        let options = ContinuousOptions {
            store: store.open(destination, keys)?,
            full_after_ms: (self.backup_full_after.unwrap_or(FULL_AFTER_DAYS) * DAY_MS) as u64,
            retention_ms: (self.backup_retention.unwrap_or(RETENTION_DAYS) * DAY_MS) as u64,
            ended_retention_ms: self.backup_ended_retention.map(|days| (days * DAY_MS) as u64),
            interval_ms: self.backup_interval.unwrap_or(INTERVAL_SECONDS) * 1000,
        };
        Ok(Some(ContinuousBackup {
            options,
            destination: destination.clone(),
            store,
            keys: keys.cloned(),
            trial_interval_ms: self.backup_verify_after.map(|days| (days * DAY_MS) as u64),
            trial_parent: self.backup_verify_dir.as_deref().unwrap_or(data).to_owned(),
            trial_process: OnceLock::new(),
        }))
    }

    /// Refuses settings that describe a backup, or trials, which would not run. The parser cannot do that, because it takes
    /// the values of a configuration file for defaults.
    fn check_all_have_effect(&self) -> Result<(), CommandError> {
        let dependent = [
            ("--backup-interval", self.backup_interval.is_some()),
            ("--backup-full-after", self.backup_full_after.is_some()),
            ("--backup-retention", self.backup_retention.is_some()),
            ("--backup-ended-retention", self.backup_ended_retention.is_some()),
            ("--backup-verify-after", self.backup_verify_after.is_some()),
        ];
        let (flag, needed) = match dependent.into_iter().find(|(_, is_set)| *is_set) {
            Some((flag, _)) if self.backup_to.is_none() => (flag, "--backup-to"),
            _ if self.backup_verify_dir.is_some() && self.backup_verify_after.is_none() => {
                ("--backup-verify-dir", "--backup-verify-after")
            }
            _ => return Ok(()),
        };
        Err(CommandError::Usage(format!(
            "{flag} has no effect without {needed}. Add {needed}, or leave out {flag}"
        )))
    }

    /// Refuses a destination that would protect nothing.
    fn check_destination(&self, data: &Path) -> Result<(), CommandError> {
        let problem = match self.backup_to.as_deref() {
            Some(url) if is_url(url) => return Ok(()),
            Some(folder) if looks_remote(folder) => {
                "--backup-to: the URL of a bucket has two slashes, as in s3://BUCKET. If you mean a local folder, begin with `./`"
            }
            Some(folder) if is_lost_with(folder, data) => {
                "--backup-to is inside the data directory, so the backup would be lost together with the data. Move it to another disk, and name it there"
            }
            _ if self.store.has_credentials() => {
                "credentials for backups are set, but no bucket. Name one with --backup-to, as in s3://BUCKET, or leave out --backup-credentials and --backup-credentials-file"
            }
            _ => return Ok(()),
        };
        Err(CommandError::Usage(problem.to_owned()))
    }
}

fn days(text: &str) -> Result<f64, &'static str> {
    let days = text.parse().ok().filter(|days: &f64| days.is_finite() && *days > 0.0);
    days.ok_or("expected a number of days above 0, such as 7 or 0.25")
}
