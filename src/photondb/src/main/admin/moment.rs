//! Names of files that contain the current time.

use std::time::{SystemTime, UNIX_EPOCH};

use photondb_backup::time_name;

/// Returns the current time in milliseconds since 1970.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

/// Returns a name with a prefix and a time in UTC.
pub fn moment_name(word: &str, time_ms: u64) -> String {
    format!("{word}_{}", time_name(time_ms))
}
