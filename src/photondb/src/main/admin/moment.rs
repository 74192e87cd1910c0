//! Times on the command line and in the names of files.

use std::time::{SystemTime, UNIX_EPOCH};

use photondb_backup::time_name;
use photondb_datum::Datum;
use photondb_datum::pseudo::{epoch_time, parse_iso8601};

/// Returns the current time in milliseconds since 1970.
pub fn now_ms() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis() as u64
}

/// Returns a name with a prefix and a time in UTC.
pub fn moment_name(word: &str, time_ms: u64) -> String {
    format!("{word}_{}", time_name(time_ms))
}

/// Parses a time and returns it in milliseconds since 1970, rounded down.
pub fn parse_time_ms(text: &str) -> Result<u64, String> {
    let example = "such as 2026-01-31T12:00:00Z";
    // SQL prints a space before the time of day.
    let time = parse_iso8601(&without_microseconds(text).replacen(' ', "T", 1), None)
        .map_err(|error| format!("{error} Write it {example}"))?;
    let Datum::Object(time) = time else { return Err(format!("this is not a time {example}")) };
    Ok((epoch_time(&time) * 1000.0).round().max(0.0) as u64)
}

/// ReQL would round to the nearest millisecond, which may be after the write that a restore should leave out.
fn without_microseconds(text: &str) -> String {
    let Some((seconds, rest)) = text.split_once('.') else { return text.to_owned() };
    let (digits, zone) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
    format!("{seconds}.{digits:.3}{zone}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_with_their_zone() {
        assert_eq!(parse_time_ms("1970-01-01T00:00:01.5Z"), Ok(1500));
        assert_eq!(parse_time_ms("1970-01-01T01:00:01+01:00"), Ok(1000));
        assert_eq!(parse_time_ms("1970-01-01 01:00:01.5+01"), Ok(1500));
        assert!(parse_time_ms("1970-01-01T00:00:01").is_err());
        assert_eq!(parse_time_ms("1970-01-01 00:00:01.001999+00"), Ok(1001));
        assert!(parse_time_ms("yesterday").is_err());
    }
}
