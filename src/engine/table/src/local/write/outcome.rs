//! Counting the rows that a write does not store.

use photondb_datum::Datum;

use super::{Refusal, Task, Writer};
use crate::error::TableError;
use crate::write::{ChangePair, ReturnChanges};

impl Writer<'_> {
    /// Counts a row as skipped or refused. Fails if the whole write does.
    #[cold]
    pub(super) fn not_written(
        &mut self,
        task: &Task<'_>,
        old: &Datum,
        refusal: Refusal,
    ) -> Result<(), TableError> {
        if !matches!(refusal, Refusal::Skipped) {
            return self.refused(old, refusal.of_row()?);
        }

        self.summary.skipped += 1;
        self.summary.skipped_keys.push(task.key_datum.detached());
        if self.op.return_changes == ReturnChanges::Always {
            // As for a missing row, so that no client takes the stored row for the result of its write.
            self.report_change(ChangePair { old: Datum::Null, new: Datum::Null, error: None })?;
        }
        Ok(())
    }
}
