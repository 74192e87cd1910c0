//! The names of backup files.

use crate::header::{BackupKind, FileHeader};

const EXTENSION: &str = ".backup";
const PARTIAL: &str = ".partial";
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
}

impl FileName {
    /// `None` if this is not the name of a backup.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        let (digits, rest) = name.split_at_checked(NUMBER_DIGITS)?;
        let parts = rest.strip_prefix('-')?.strip_suffix(EXTENSION)?;
        let number = digits.parse().ok().filter(|_| is_number(digits))?;
        let timestamp_ms =
            parts.split('-').find_map(|part| part.strip_prefix(TIMESTAMP_PREFIX)?.parse().ok());
        Some(Self { number, timestamp_ms })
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
    use photondb_base::LogPosition;
    use photondb_storage::LogMark;
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_without_a_timestamp_are_read() {
        let parsed = FileName::parse("000002-increment-30-31.backup");
        assert_eq!(parsed, Some(FileName { number: 2, timestamp_ms: None }));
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
                prop_assert_eq!(parsed, Some(FileName { number, timestamp_ms: Some(time_ms) }));
            }
        }
    }
}
