//! Refusing to restore a time around which the server's clock was wrong.
//!
//! A restore ends before the first record with a later time. If the clock has gone back behind that record afterwards, either
//! the record or its successors have wrong times, and the files cannot tell which.

use photondb_base::LogPosition;

use crate::error::BackupError;
use crate::file::BackupFile;
use crate::reader::BackupItem;
use crate::time_text::time_text;

/// The first record that a restore leaves out.
#[derive(Clone, Copy)]
pub(crate) struct Boundary {
    pub position: LogPosition,
    pub time_ms: u64,
}

struct ClockCheck {
    wanted_ms: u64,
    boundary: Boundary,
    /// Where the restore would end if the clock was right after it had gone back.
    other_end: Option<u64>,
}

/// Fails if a record after the boundary has an earlier time than it.
pub(crate) fn check_clock(
    increments: &[BackupFile],
    wanted_ms: u64,
    boundary: Boundary,
) -> Result<(), BackupError> {
    let mut check = ClockCheck { wanted_ms, boundary, other_end: None };
    for file in increments {
        let has_earlier_time = (1..boundary.time_ms).contains(&file.totals.first_time_ms);
        if has_earlier_time && file.header.end.position > boundary.position {
            check.read_or_replace(file)?;
        }
    }

    let Some(other_end) = check.other_end else { return Ok(()) };
    Err(BackupError::NotCovered(format!(
        "the server's clock was set back, so the state at {} is not certain. Use --to-position {other_end} if the clock \
         was ahead when it showed {}, or --to-position {} if it was right then",
        time_text(wanted_ms),
        time_text(boundary.time_ms),
        boundary.position.0 - 1,
    )))
}

impl ClockCheck {
    fn read_or_replace(&mut self, file: &BackupFile) -> Result<(), BackupError> {
        match self.read(file) {
            Err(error) if error.is_missing_file() => self.read_or_replace(&file.replacement()?.ok_or(error)?),
            // What precedes the damage of a file stays restorable.
            Err(BackupError::Damaged { .. }) if file.header.start.position < self.boundary.position => Ok(()),
            result => result,
        }
    }

    fn read(&mut self, file: &BackupFile) -> Result<(), BackupError> {
        let mut reader = file.read()?;
        while let Some(item) = reader.next_item()? {
            let BackupItem::Record { position, time_ms: Some(time_ms), .. } = item else { continue };
            if position <= self.boundary.position || time_ms >= self.boundary.time_ms {
                continue;
            }

            if time_ms <= self.wanted_ms {
                self.other_end = Some(position.0);
            } else {
                self.other_end.get_or_insert(position.0 - 1);
            }
        }
        Ok(())
    }
}
