//! Trial restores. Checksums only show that a file has what was written, and not that this was right.

use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args;
use photondb::CacheSize;
use photondb_backup::{BackupError, Moment, RestorePlan, Stretch, restore_with_cache};
use photondb_catalog::CheckReport;
use photondb_seal::KeyRing;
use photondb_storage::{Disk, RealDisk};
use photondb_table::TableProblem;

use super::{BAR_PARTS, described_stretches};
use crate::admin::check::check_meaning;
use crate::command_error::CommandError;
use crate::output::counted;
use crate::printable::printable;
use crate::progress::Progress;

/// The folder has all data of the server, in a place that other users share.
const FOLDER_MODE: u32 = 0o700;

/// How `photondb backup verify` checks documents and indexes.
#[derive(Debug, Args)]
pub struct TrialArguments {
    /// Folder with room for one restored copy of the data; that of the system by default
    #[arg(long, value_name = "DIR")]
    temp_dir: Option<PathBuf>,

    /// Restore nothing, and so check neither documents nor indexes
    #[arg(long, conflicts_with = "temp_dir")]
    checksums_only: bool,
}

impl TrialArguments {
    /// Restores and checks each stretch, and prints its problems. Returns the number of documents in the last one,
    /// or `None` if only checksums were compared.
    pub fn check(
        &self,
        stretches: &[Stretch],
        keys: Option<&KeyRing>,
        is_quiet: bool,
    ) -> Result<Option<u64>, CommandError> {
        if self.checksums_only {
            return Ok(None);
        }

        let parent = self.temp_dir.clone().unwrap_or_else(std::env::temp_dir);
        let mut documents = None;
        let mut wrong = Vec::new();
        let mut uncompared = 0;
        for stretch in stretches {
            let stretch = until_next_base(stretch, stretches);
            let trial = Trial::run(&stretch, &parent, keys, is_quiet).map_err(|error| {
                CommandError::Refused(format!(
                    "the trial restore into {} has failed: {error}\n--temp-dir chooses another folder, and --checksums-only needs none",
                    parent.display()
                ))
            })?;

            uncompared += trial.uncompared;
            documents = Some(trial.documents);
            if trial.problems > 0 {
                let problems = counted(trial.problems, "problem");
                wrong.push(format!("{problems} in {}", described_stretches(&[stretch])));
            }
        }

        if !wrong.is_empty() {
            return Err(CommandError::Refused(format!(
                "the files are intact, but their content is not: {}. Take a full backup, and verify that",
                wrong.join(", ")
            )));
        }
        if uncompared > 0 {
            let text = "the files are intact, but this program cannot compare all indexes; --checksums-only verifies only the files";
            return Err(CommandError::Refused(text.to_owned()));
        }
        Ok(documents)
    }
}

/// Why a backup could not be restored for a trial.
#[derive(Debug, thiserror::Error)]
enum TrialError {
    #[error(transparent)]
    Folder(#[from] io::Error),
    #[error(transparent)]
    Restore(#[from] BackupError),
}

/// What the check of a restored directory has found.
#[derive(Default)]
pub(super) struct Trial {
    /// The last position of the log in it.
    pub position: u64,
    pub documents: u64,
    pub problems: u64,
    /// How often the function of an index could not be evaluated.
    uncompared: u64,
}

impl Trial {
    fn run(
        stretch: &Stretch,
        parent: &Path,
        keys: Option<&KeyRing>,
        is_quiet: bool,
    ) -> Result<Self, TrialError> {
        let folder = tempfile::Builder::new()
            .prefix("photondb-verify-")
            .permissions(Permissions::from_mode(FOLDER_MODE))
            .tempdir_in(parent)?;

        let plan = RestorePlan { files: stretch.files.clone(), moment: Moment::Latest };
        Ok(Self::restore(
            &plan,
            folder.path(),
            keys,
            CacheSize::Automatic.bytes(),
            Progress::start(BAR_PARTS, is_quiet),
        )?)
    }

    /// Restores into an empty folder, encrypted with `keys`, and prints the problems of the result.
    pub fn restore(
        plan: &RestorePlan,
        folder: &Path,
        keys: Option<&KeyRing>,
        cache_bytes: u64,
        progress: Progress,
    ) -> Result<Self, BackupError> {
        let disk: Arc<dyn Disk> = Arc::new(RealDisk::open(folder, keys)?);
        progress.set_message("trial restore");
        let restored = restore_with_cache(plan, &disk, cache_bytes, &mut |now| {
            progress.set_share(now.bytes as f64 / now.bytes_total.max(1) as f64);
            true
        });
        progress.finish();
        disk.close();
        let position = restored?.position.0;

        Ok(Self { position, ..Self::of(folder, keys, cache_bytes) })
    }

    fn of(directory: &Path, keys: Option<&KeyRing>, cache_bytes: u64) -> Self {
        let mut trial = Self::default();
        match check_meaning(directory, keys, cache_bytes) {
            Ok((report, absent)) => {
                trial.add_report(&report);
                for (name, count) in absent {
                    trial.add_problem(&format!("{name}: {} missing", counted(count, "document")));
                }
            }
            Err(error) => trial.add_problem(&format!("the tables cannot be read: {error}")),
        }
        trial
    }

    fn add_report(&mut self, report: &CheckReport) {
        for (name, table) in &report.tables {
            self.documents += table.documents;

            // The report lists only the first problems.
            let listed =
                table.problems.iter().filter(|problem| !matches!(problem, TableProblem::Orphan { .. }));
            self.problems += table.problem_count - table.orphan_count - listed.count() as u64;

            for problem in &table.problems {
                let text = format!("{name}: {problem}");
                match problem {
                    // The index may need an extension of the program that has embedded the database.
                    TableProblem::Function { .. } => {
                        self.uncompared += 1;
                        eprintln!("photondb: not compared: {}", printable(&text));
                    }
                    // The server has the same row, so another backup would be no better.
                    TableProblem::Orphan { .. } => eprintln!("warning: {}", printable(&text)),
                    _ => self.add_problem(&text),
                }
            }
        }

        for name in &report.tables_in_partitions {
            self.add_problem(&format!("{name}: the rows of its partitions are missing"));
        }
        if report.is_directory_wrong {
            self.add_problem("the table directory does not agree with the tables");
        }
    }

    fn add_problem(&mut self, text: &str) {
        self.problems += 1;
        eprintln!("photondb: {}", printable(text));
    }
}

/// A stretch without the increments that also follow a later base, so that each file is restored once.
fn until_next_base(stretch: &Stretch, all: &[Stretch]) -> Stretch {
    let (first, _) = stretch.positions();
    let alike = all.iter().filter(|other| other.end() == stretch.end());
    let next_base = alike.map(|other| other.positions().0).filter(|position| *position > first).min();

    let mut files = stretch.files.clone();
    files.retain(|file| next_base.is_none_or(|position| file.header.start.position.0 < position));
    Stretch { files }
}
