//! Finding the files that are missing or damaged.

use photondb_base::{Cancel, TreeId};
use photondb_catalog::Table;
use photondb_storage::{Snapshot, StorageError};
use photondb_table::TableError;
use photondb_table::cold::{ColdError, Depth, FileRecord, Ledger, Loss, Losses, StoreLocation};

use super::{ColdTier, TierError};

/// Number of files of a table that a round of the background thread looks at.
const SURVEYED_FILES: usize = 256;

/// The progress of the look at each file in a directory that follows a start or an election. Object stores are left out,
/// because their requests cost money.
#[derive(Default)]
pub(super) struct Survey {
    next_file: u32,
    is_done: bool,
}

impl ColdTier {
    /// Verifies a file, and remembers whether it is lost.
    fn inspect(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        record: &FileRecord,
        depth: Depth,
    ) -> Result<Option<Loss>, TierError> {
        let loss = self.storages()?.named(snapshot, &record.storage)?.verify(&record.file, depth)?;
        if let Some(loss) = &loss {
            self.lost.lock().insert((tree, record.number), loss.reason.clone());
        } else if depth == Depth::Content {
            self.lost.lock().remove(&(tree, record.number));
        }
        Ok(loss)
    }

    /// Reads the files of a tree, or only those in one storage. Fails if a storage cannot be reached.
    pub(super) fn losses(
        &self,
        tree: TreeId,
        storage: Option<&str>,
        cancel: &Cancel,
    ) -> Result<Losses, TierError> {
        // It keeps its files from being deleted.
        let snapshot = self.engine.snapshot();
        let mut losses = Losses::new();
        for record in Ledger(tree).live_files(snapshot.as_ref(), 0) {
            let record = record?;
            check_cancelled(cancel)?;
            if storage.is_none_or(|storage| storage == record.storage.as_str()) {
                let loss = self.inspect(snapshot.as_ref(), tree, &record, Depth::Content)?;
                losses.extend(loss.map(|loss| (record.number, loss)));
            }
        }
        Ok(losses)
    }

    /// Whether a file of a table is missing or damaged. Reads all of them.
    pub fn has_lost_files(&self, table: &Table, cancel: &Cancel) -> Result<bool, TierError> {
        Ok(table.is_tiered && !self.losses(table.tree, None, cancel)?.is_empty())
    }

    /// The files of a tree that were found to be lost, each with the reason.
    pub(super) fn known_losses(&self, tree: TreeId) -> Vec<(u32, ColdError)> {
        let lost = self.lost.lock();
        lost.range((tree, 0)..=(tree, u32::MAX)).map(|((_, file), reason)| (*file, reason.clone())).collect()
    }

    pub(super) fn is_in_directory(
        &self,
        snapshot: &dyn Snapshot,
        record: &FileRecord,
    ) -> Result<bool, StorageError> {
        Ok(matches!(
            self.storages()?.named(snapshot, &record.storage)?.location(),
            StoreLocation::Directory(_)
        ))
    }

    /// Notices files that are lost, and those that have been put back. Fails while one cannot be read.
    pub(super) fn watch_files(&self, tree: TreeId, survey: &mut Survey) -> Result<(), TierError> {
        let snapshot = self.engine.snapshot();
        let snapshot = snapshot.as_ref();
        let storages = self.storages()?;
        let surveyed = self.continue_survey(snapshot, tree, survey);
        let repeated = storages.repeat_failed_read(snapshot, tree);
        let failed = storages.failed_file(tree).filter(|_| repeated.is_err());
        for number in self.known_losses(tree).into_iter().map(|(number, _)| number).chain(failed) {
            let Some(record) = Ledger(tree).live_file(snapshot, number)? else {
                self.lost.lock().remove(&(tree, number));
                continue;
            };
            if let Some(loss) = self.inspect(snapshot, tree, &record, Depth::Content)? {
                return Err(loss.reason.into());
            }
        }
        surveyed.and(repeated.map_err(Into::into))
    }

    fn continue_survey(
        &self,
        snapshot: &dyn Snapshot,
        tree: TreeId,
        survey: &mut Survey,
    ) -> Result<(), TierError> {
        if survey.is_done {
            return Ok(());
        }
        let mut records = Ledger(tree).live_files(snapshot, survey.next_file);
        for record in records.by_ref().take(SURVEYED_FILES) {
            let record = record?;
            if self.is_in_directory(snapshot, &record)? {
                self.inspect(snapshot, tree, &record, Depth::Footer)?;
            }
            survey.next_file = record.number + 1;
        }
        survey.is_done = records.next().is_none();
        Ok(())
    }
}

pub(super) fn check_cancelled(cancel: &Cancel) -> Result<(), TableError> {
    if cancel.is_cancelled() { Err(TableError::Cancelled) } else { Ok(()) }
}

/// Describes some lost files by the first one, and their number.
pub(super) fn summary(first: &ColdError, count: usize) -> String {
    match count {
        0 | 1 => first.to_string(),
        _ => format!("{first} In all, {count} files are missing or damaged."),
    }
}
