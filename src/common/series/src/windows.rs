//! Dividing time into windows.

use thiserror::Error;

use crate::calendar::{Calendar, UNITS_MAX};
use crate::step::{start_of_step, step_of};

/// The time from which [`Windows::consist_of`] compares windows: the start of 2026.
const COMPARED_FROM: f64 = 1_767_225_600.0;
/// The number of windows that it compares. Even days cover all seasons.
const COMPARED_WINDOWS: u32 = 400;

/// Consecutive spans of time. They are numbered, and window 0 contains the start of 1970.
#[derive(Clone, Debug, PartialEq)]
pub enum Windows {
    /// All have the same positive number of seconds.
    Fixed(f64),
    /// They follow a calendar.
    Calendar(Calendar),
}

/// Why windows cannot be made.
#[derive(Clone, Debug, PartialEq, Error)]
pub enum WindowError {
    /// The length is zero or negative.
    #[error("The number of seconds must be positive, not {0}.")]
    Seconds(f64),
    /// The number of calendar units is not whole, or out of range.
    #[error("With `unit`, the length of a window must be a whole number from 1 to {UNITS_MAX}, not {0}.")]
    Count(f64),
    /// The calendar has no such unit.
    #[error(
        "Unknown `unit` `{0}`: it can be `day`, `week`, `month`, `quarter`, `year`. Without it, the length is in seconds."
    )]
    UnknownUnit(String),
    /// The database has no such zone.
    #[error(
        "Unknown `timezone` `{0}`: it must be a name of the IANA database, such as `Europe/Berlin` or `UTC`."
    )]
    UnknownZone(String),
    /// A zone for windows of a fixed length.
    #[error(
        "`timezone` needs a `unit`, such as `day`. Windows with a length in seconds are the same in all zones."
    )]
    ZoneWithoutUnit,
    /// The rules of a zone cannot be read.
    #[error("The rules of the time zone are damaged.")]
    DamagedZone,
}

impl Windows {
    /// Windows of `length` seconds, or of so many units of the calendar in a zone, by default UTC.
    pub fn new(length: f64, unit: Option<&str>, zone: Option<&str>) -> Result<Self, WindowError> {
        match (unit, zone) {
            (Some(unit), zone) => Calendar::new(length, unit, zone.unwrap_or("UTC")).map(Self::Calendar),
            (None, Some(_)) => Err(WindowError::ZoneWithoutUnit),
            (None, None) if length > 0.0 => Ok(Self::Fixed(length)),
            (None, None) => Err(WindowError::Seconds(length)),
        }
    }

    /// The number of the window that contains a time. `None` outside of the calendar.
    pub fn number(&self, time: f64) -> Option<f64> {
        match self {
            Self::Fixed(seconds) => Some(step_of(time, *seconds)),
            Self::Calendar(calendar) => calendar.number(time).map(|number| number as f64),
        }
    }

    /// The time at which a window begins. `None` outside of the calendar.
    pub fn start(&self, number: f64) -> Option<f64> {
        match self {
            Self::Fixed(seconds) => Some(start_of_step(number, *seconds)),
            Self::Calendar(calendar) => calendar.start(number as i64).map(|start| start as f64),
        }
    }

    /// The start of the window that contains a time.
    pub fn start_at(&self, time: f64) -> Option<f64> {
        self.start(self.number(time)?)
    }

    /// The end of the window that contains a time, which is the start of the next one.
    pub fn end_at(&self, time: f64) -> Option<f64> {
        self.start(self.number(time)? + 1.0)
    }

    /// The calendar's offset from UTC at a time, as in `+05:30`. `None` without a calendar.
    pub fn offset_at(&self, time: f64) -> Option<String> {
        match self {
            Self::Fixed(_) => None,
            Self::Calendar(calendar) => calendar.offset(time),
        }
    }

    /// Whether each window consists of whole windows of `parts`. Zones may have had other offsets in the past.
    pub fn consist_of(&self, parts: &Self) -> bool {
        let Some(first) = self.number(COMPARED_FROM) else { return false };
        let mut starts = (1..=COMPARED_WINDOWS).map_while(|later| self.start(first + f64::from(later)));
        starts.all(|start| parts.start_at(start).is_none_or(|found| found == start))
    }
}
