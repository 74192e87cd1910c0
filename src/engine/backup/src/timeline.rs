//! The ids that keep the continuous backups of different servers apart.

use std::fmt;
use std::str::FromStr;

use crate::error::BackupError;

/// The files that one server, or one cluster, has sent to a store. No other server changes them. A restored copy begins a
/// timeline of its own.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Timeline(u64);

impl Timeline {
    pub(crate) fn new(database: u32, random: u32) -> Self {
        Self(u64::from(database) << 32 | u64::from(random))
    }

    /// The id that a database shares with its copies.
    pub(crate) fn database(self) -> u32 {
        (self.0 >> 32) as u32
    }
}

/// 16 hexadecimal digits.
impl fmt::Display for Timeline {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:016x}", self.0)
    }
}

impl FromStr for Timeline {
    type Err = BackupError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let timeline = u64::from_str_radix(text, 16).ok().map(Self);
        timeline
            .filter(|timeline| timeline.to_string() == text)
            .ok_or_else(|| BackupError::NotCovered("a timeline has 16 hexadecimal digits".to_owned()))
    }
}
