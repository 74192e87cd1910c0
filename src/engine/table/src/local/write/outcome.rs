//! Counting the rows that a write does not store, and reporting changes.

use photondb_datum::Datum;

use super::{Refusal, Task, Writer};
use crate::error::TableError;
use crate::limits::RETURN_CHANGES_ROWS_MAX;
use crate::violation::RefusedRow;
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

    /// Counts a document that can never be inserted.
    pub(super) fn invalid(&mut self, error: RefusedRow) -> Result<(), TableError> {
        self.summary.errors += 1;
        if self.op.return_changes == ReturnChanges::No {
            return Ok(());
        }
        self.report_change(ChangePair { old: Datum::Null, new: Datum::Null, error: Some(error.message) })
    }

    pub(super) fn refused(&mut self, old: &Datum, mut error: RefusedRow) -> Result<(), TableError> {
        // Messages quote rows from their second line on.
        if let Some(end) = error.message.find('\n').filter(|_| self.hides_fields()) {
            error.message.truncate(end);
        }
        self.summary.errors += 1;
        self.summary.note_refusal(&error);
        if self.op.return_changes == ReturnChanges::Always {
            self.report_change(ChangePair {
                old: old.clone(),
                new: old.clone(),
                error: Some(error.message),
            })?;
        }
        Ok(())
    }

    pub(super) fn report_change(&mut self, pair: ChangePair) -> Result<(), TableError> {
        if self.summary.changes.len() < RETURN_CHANGES_ROWS_MAX {
            self.summary.changes.push(ChangePair {
                old: self.readable(pair.old),
                new: self.readable(pair.new),
                ..pair
            });
            return Ok(());
        }
        let warning = format!("Too many changes, array truncated to {RETURN_CHANGES_ROWS_MAX}.");
        if !self.summary.warnings.contains(&warning) {
            self.summary.warnings.push(warning);
        }
        Ok(())
    }
}
