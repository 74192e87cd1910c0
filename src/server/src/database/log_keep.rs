//! How much of the log is kept on disk.

use std::str::FromStr;

use thiserror::Error;

use super::cache_size::parse_bytes;

const LOG_KEEP_BYTES_DEFAULT: u64 = 256 * 1024 * 1024;

/// How much of the log before the last checkpoint is kept once a backup was taken, in bytes.
/// Incremental backups read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogKeep(pub u64);

impl Default for LogKeep {
    fn default() -> Self {
        Self(LOG_KEEP_BYTES_DEFAULT)
    }
}

/// The text is not a size.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("`{0}` is not a size; use megabytes (512) or a unit (512MB, 2GB)")]
pub struct LogKeepError(String);

impl FromStr for LogKeep {
    type Err = LogKeepError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        parse_bytes(text.trim()).map(Self).ok_or_else(|| LogKeepError(text.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_parsed_with_units() {
        assert_eq!("256".parse(), Ok(LogKeep::default()));
        assert_eq!("2GB".parse(), Ok(LogKeep(2 << 30)));
        assert_eq!("0".parse(), Ok(LogKeep(0)));
        assert_eq!("a lot".parse::<LogKeep>(), Err(LogKeepError("a lot".to_owned())));
    }
}
