//! The names of backup files.

use std::fmt;

use photondb_base::LogPosition;
use photondb_storage::LogMark;

use crate::header::{BackupKind, FileHeader};
use crate::timeline::Timeline;

const EXTENSION: &str = ".backup";
const IDLE_EXTENSION: &str = ".idle";
pub(crate) const PARTIAL: &str = ".partial";
/// The highest possible number of a file.
pub(crate) const NUMBER_MAX: u32 = 999_999;
/// The number of increments that are sent before their base is complete. If it never arrives, no file is missing.
pub(crate) const NUMBER_BEFORE_BASE: u32 = 0;
/// Number of digits at the start of file names.
const NUMBER_DIGITS: usize = 6;
/// Precedes the timestamp.
const TIMESTAMP_PREFIX: char = 't';

/// What the name of a file says about its place among the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct FileName {
    /// Counts the files of the directory into which it was written.
    pub number: u32,
    /// The time of the backup in milliseconds since 1970, but later than those of all files that its directory had.
    /// Earlier versions wrote none.
    pub timestamp_ms: Option<u64>,
    /// Only the files of continuous backups have one.
    pub timeline: Option<Timeline>,
}

/// The name of a file of a continuous backup. It has both marks, so that a listing shows how the files continue each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TimelineName {
    pub(crate) number: u32,
    pub(crate) timestamp_ms: u64,
    pub(crate) timeline: Timeline,
    /// For a base, the same as `end`.
    pub(crate) start: LogMark,
    pub(crate) end: LogMark,
}

/// The name of an empty file, which says that nothing was written after a mark of a timeline until a time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct IdleNote {
    pub timeline: Timeline,
    pub end: LogMark,
    pub until_ms: u64,
}

impl IdleNote {
    /// `None` unless this is exactly what a continuous backup writes.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.strip_suffix(IDLE_EXTENSION)?.split('-').collect();
        let [position, time, chain, timeline] = parts[..] else { return None };
        let note = Self {
            timeline: timeline.parse().ok()?,
            end: LogMark {
                position: LogPosition(position.parse().ok()?),
                chain: u64::from_str_radix(chain, 16).ok()?,
            },
            until_ms: time.strip_prefix(TIMESTAMP_PREFIX)?.parse().ok()?,
        };
        (note.to_string() == text).then_some(note)
    }
}

impl fmt::Display for IdleNote {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { timeline, end: LogMark { position, chain }, until_ms } = self;
        write!(formatter, "{position}-{TIMESTAMP_PREFIX}{until_ms}-{chain:016x}-{timeline}{IDLE_EXTENSION}")
    }
}

impl FileName {
    /// `None` if this is not the name of a backup.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (digits, rest) = name.split_at_checked(NUMBER_DIGITS)?;
        let parts = rest.strip_prefix('-')?.strip_suffix(EXTENSION)?;
        let number = digits.parse().ok().filter(|_| is_number(digits))?;
        let timestamp_ms =
            parts.split('-').find_map(|part| part.strip_prefix(TIMESTAMP_PREFIX)?.parse().ok());
        Some(Self { number, timestamp_ms, timeline: TimelineName::parse(name).map(|name| name.timeline) })
    }
}

impl TimelineName {
    /// `None` unless this is exactly what a continuous backup writes.
    pub fn parse(text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.strip_suffix(EXTENSION)?.split('-').collect();
        let (number, start, end, timestamp, end_chain, start_chain, timeline) = match parts[..] {
            [number, "base", end, timestamp, chain, timeline] => {
                (number, end, end, timestamp, chain, chain, timeline)
            }
            [number, "increment", start, end, timestamp, end_chain, start_chain, timeline] => {
                (number, start, end, timestamp, end_chain, start_chain, timeline)
            }
            _ => return None,
        };
        let mark = |position: &str, chain| {
            let chain = u64::from_str_radix(chain, 16).ok()?;
            Some(LogMark { position: LogPosition(position.parse().ok()?), chain })
        };
        let name = Self {
            number: number.parse().ok().filter(|_| is_number(number))?,
            timestamp_ms: timestamp.strip_prefix(TIMESTAMP_PREFIX)?.parse().ok()?,
            timeline: timeline.parse().ok()?,
            start: mark(start, start_chain)?,
            end: mark(end, end_chain)?,
        };
        let is_ordered = name.is_base() || name.start.position < name.end.position;
        (is_ordered && name.to_string() == text).then_some(name)
    }

    pub(crate) fn is_base(&self) -> bool {
        self.start == self.end
    }

    /// Whether this increment has got the lowest possible timestamp after another file, as when the clock was set back.
    pub(crate) fn shows_clock_step(&self, previous: &Self) -> bool {
        !self.is_base() && self.timestamp_ms.checked_sub(previous.timestamp_ms) == Some(1)
    }
}

impl fmt::Display for TimelineName {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { number, timestamp_ms, timeline, start, end } = self;
        let (from, to) = (start.position.0, end.position.0);
        let after_positions = format!("{TIMESTAMP_PREFIX}{timestamp_ms}-{:016x}", end.chain);
        if self.is_base() {
            write!(formatter, "{number:06}-base-{to}-{after_positions}")?;
        } else {
            write!(formatter, "{number:06}-increment-{from}-{to}-{after_positions}-{:016x}", start.chain)?;
        }
        write!(formatter, "-{timeline}{EXTENSION}")
    }
}

/// The name of a complete file. The end mark distinguishes it from the backups of other logs.
pub(crate) fn complete_name(number: u32, timestamp_ms: u64, header: &FileHeader) -> String {
    let end = header.end.position.0;
    let content = match header.kind {
        BackupKind::Base => format!("base-{end}"),
        BackupKind::Increment => format!("increment-{}-{end}", header.start.position.0),
    };
    format!("{number:06}-{content}-{TIMESTAMP_PREFIX}{timestamp_ms}-{:016x}{EXTENSION}", header.end.chain)
}

/// The name of a file while it is written.
pub(crate) fn partial_name(number: u32) -> String {
    format!("{number:06}{PARTIAL}")
}

/// Whether a file name belongs to an incomplete backup.
pub(crate) fn is_partial(name: &str) -> bool {
    name.strip_suffix(PARTIAL).is_some_and(is_number)
}

fn is_number(digits: &str) -> bool {
    digits.len() == NUMBER_DIGITS && digits.bytes().all(|digit| digit.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_without_a_timestamp_are_read() {
        let parsed = FileName::parse("000002-increment-30-31.backup");
        assert_eq!(parsed, Some(FileName { number: 2, timestamp_ms: None, timeline: None }));
        for other in ["lock", "000002.partial", "+00002-base-1.backup", "._000002-base-1.backup", "ééé-.b"]
        {
            assert_eq!(FileName::parse(other), None, "{other}");
        }
    }

    proptest! {
        #[test]
        fn names_are_read_as_written(number in 0..1_000_000u32, time_ms: u64, position: u64, chain: u64) {
            let mark = LogMark { position: LogPosition(position), chain };
            for kind in [BackupKind::Base, BackupKind::Increment] {
                let header = FileHeader { kind, start: mark, end: mark, time_ms, items: 0 };
                let parsed = FileName::parse(&complete_name(number, time_ms, &header));
                prop_assert_eq!(parsed, Some(FileName { number, timestamp_ms: Some(time_ms), timeline: None }));
            }
        }

        #[test]
        fn names_of_timelines_are_read_as_written(
            number in 0..1_000_000u32, timestamp_ms: u64, ids: (u32, u32), position: u32, chains: (u64, u64),
        ) {
            let timeline = Timeline::new(ids.0, ids.1);
            let start = LogMark { position: LogPosition(position.into()), chain: chains.0 };
            let later = LogMark { position: LogPosition(u64::from(position) + 1), chain: chains.1 };
            for end in [start, later] {
                let name = TimelineName { number, timestamp_ms, timeline, start, end };
                prop_assert_eq!(TimelineName::parse(&name.to_string()), Some(name));
                let expected = FileName { number, timestamp_ms: Some(timestamp_ms), timeline: Some(timeline) };
                prop_assert_eq!(FileName::parse(&name.to_string()), Some(expected));
            }
            let backwards = TimelineName { number, timestamp_ms, timeline, start: later, end: start };
            prop_assert_eq!(TimelineName::parse(&backwards.to_string()), None);
        }
    }
}
