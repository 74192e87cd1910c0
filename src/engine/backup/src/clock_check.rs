//! Refusing to restore a time around which the server's clock was wrong.
//!
//! A restore ends before the first record with a later time. If the clock has gone back behind that record afterwards, either
//! the record or its successors have wrong times, and the files cannot tell which. The same holds if it had gone back
//! shortly before: then the restored records may be later than they say.

use photondb_base::LogPosition;

use crate::error::BackupError;
use crate::file::BackupFile;
use crate::reader::BackupItem;
use crate::time_text::time_text;

/// The time of a file and those of the records around its end are read from the clock at different moments. A smaller
/// difference between them is not taken for a step of the clock.
const FILE_TIME_TOLERANCE_MS: u64 = 10_000;

/// The first record that a restore leaves out.
#[derive(Clone, Copy)]
pub(crate) struct Boundary {
    pub position: LogPosition,
    pub time_ms: u64,
}

impl Boundary {
    /// For a restore that ends before a commit of a partition. Its time comes from another server's clock, so only records
    /// that are much earlier than the wanted time show a step.
    pub(crate) fn of_rows(position: LogPosition, wanted_ms: u64) -> Self {
        Self { position, time_ms: wanted_ms.saturating_sub(FILE_TIME_TOLERANCE_MS) }
    }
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

    // If nothing was written after the step, only the time of a file shows it.
    let shows_step = |file: &&BackupFile| {
        file.header.end.position >= boundary.position
            && file.header.time_ms.saturating_add(FILE_TIME_TOLERANCE_MS) < boundary.time_ms
    };
    let end_before_step = increments.iter().find(shows_step).map(|file| file.header.end.position.0);

    let Some(other_end) = check.other_end.or(end_before_step) else { return Ok(()) };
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

/// How far the clock has gone back among the restored records, since the latest time that they have.
pub(crate) struct Setback {
    latest_ms: u64,
    latest_position: LogPosition,
    step_ms: u64,
    last_ms: u64,
}

impl Setback {
    pub(crate) fn after(base: &BackupFile) -> Self {
        Self::none(base.header.end.position, base.header.time_ms.saturating_sub(FILE_TIME_TOLERANCE_MS))
    }

    fn none(position: LogPosition, time_ms: u64) -> Self {
        Self { latest_ms: time_ms, latest_position: position, step_ms: 0, last_ms: time_ms }
    }

    pub(crate) fn note(&mut self, position: LogPosition, time_ms: u64) {
        if time_ms >= self.latest_ms {
            *self = Self::none(position, time_ms);
        } else {
            self.step_ms = self.step_ms.max(self.latest_ms - time_ms);
            self.last_ms = time_ms;
        }
    }

    /// Fails if the last restored record, at `end`, may have been written after the wanted time.
    pub(crate) fn check(&self, wanted_ms: u64, end: LogPosition) -> Result<(), BackupError> {
        // The real step is longer by the pause between the records around it, for which this allows as much again. Without
        // a limit, a millisecond between the clocks of two leaders would spoil all moments until the next write.
        if wanted_ms >= self.last_ms.saturating_add(self.step_ms.saturating_mul(2)) {
            return Ok(());
        }

        Err(BackupError::NotCovered(format!(
            "the server's clock was set back, so the state at {} is not certain. Use --to-position {end} if the clock was \
             ahead when it showed {}. If it was right then, the state is between that position and --to-position {}",
            time_text(wanted_ms),
            time_text(self.latest_ms),
            self.latest_position,
        )))
    }
}
