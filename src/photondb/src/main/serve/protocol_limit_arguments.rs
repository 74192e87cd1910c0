//! The server's options for the limits of scripts and trees.

use std::time::Duration;

use clap::{Args, value_parser};
use photondb::{MemorySize, ProtocolLimits};

/// An array in a document has at most so many elements.
const SPREAD_MEMBERS_MAX: usize = 100_000;

/// The limits of Redis's scripts, and of those clients of trees that are no administrators.
#[derive(Debug, Args)]
#[command(next_help_heading = "Limits of Redis's scripts and collections, and of the users of trees")]
pub struct ProtocolLimitArguments {
    /// Milliseconds of CPU time after which a Redis script is stopped and undone
    #[arg(long, value_name = "MILLISECONDS", default_value_t = ProtocolLimits::default().script_duration_max.as_millis() as u32, env = "PHOTONDB_RESP_SCRIPT_TIME_MS", value_parser = value_parser!(u32).range(1..))]
    resp_script_time_ms: u32,

    /// Members above which a collection has a row for each, and no `value` in ReQL; so does one above 16 KiB, or above
    /// 128 bytes for each of these members
    #[arg(long, value_name = "MEMBERS", num_args = 0..=1, default_value_t = ProtocolLimits::RESP_SPREAD_MEMBERS_DEFAULT, default_missing_value = "true", env = "PHOTONDB_RESP_SPREAD", value_parser = spread_members)]
    resp_spread: usize,

    /// Size of a request: megabytes, or a size such as 256kB; `auto` is 16 MB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_TREE_REQUEST_SIZE")]
    tree_request_size: MemorySize,

    /// Size of the result of a read; `auto` is 32 MB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_TREE_READ_SIZE")]
    tree_read_size: MemorySize,

    /// Values that a write may add, change or delete; 200000 by default
    #[arg(long, value_name = "COUNT", env = "PHOTONDB_TREE_VALUES_WRITTEN", value_parser = value_parser!(u64).range(..=500_000))]
    tree_values_written: Option<u64>,

    /// Requests of a user per second; 10000 by default
    #[arg(long, value_name = "COUNT", env = "PHOTONDB_TREE_RATE", value_parser = value_parser!(u32).range(1..))]
    tree_rate: Option<u32>,

    /// Listeners of a user; 20000 by default
    #[arg(long, value_name = "COUNT", env = "PHOTONDB_TREE_LISTENERS")]
    tree_listeners: Option<usize>,

    /// Memory for the listeners of a user, and as much again for its requests and answers; `auto` is 128 MB
    #[arg(long, value_name = "SIZE", default_value = "auto", env = "PHOTONDB_TREE_MEMORY")]
    tree_memory: MemorySize,
}

/// Reads a threshold, or a switch: on is the default, and off the highest one.
fn spread_members(text: &str) -> Result<usize, String> {
    match (text.to_ascii_lowercase().as_str(), text.parse()) {
        ("" | "1" | "true" | "yes" | "on", _) => Ok(ProtocolLimits::RESP_SPREAD_MEMBERS_DEFAULT),
        ("0" | "false" | "no" | "off", _) => Ok(SPREAD_MEMBERS_MAX),
        (_, Ok(members @ ..=SPREAD_MEMBERS_MAX)) => Ok(members),
        _ => Err(format!("expected a number of members from 2 to {SPREAD_MEMBERS_MAX}")),
    }
}

impl ProtocolLimitArguments {
    /// Returns the limits.
    pub fn limits(&self) -> ProtocolLimits {
        let bytes = |size| if let MemorySize::Bytes(bytes) = size { Some(bytes) } else { None };
        let mut limits = ProtocolLimits::default();
        limits.script_duration_max = Duration::from_millis(self.resp_script_time_ms.into());
        limits.resp_spread_members = self.resp_spread;
        limits.tree_request_bytes_max = bytes(self.tree_request_size);
        limits.tree_read_bytes_max = bytes(self.tree_read_size);
        limits.tree_values_written_max = self.tree_values_written;
        limits.tree_requests_per_second_max = self.tree_rate;
        limits.tree_listeners_max = self.tree_listeners;
        limits.tree_memory_bytes_max = bytes(self.tree_memory);
        limits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_threshold_is_a_number_or_a_switch() {
        for (text, members) in
            [("true", 128), ("1", 128), ("2", 2), ("5000", 5000), ("0", 100_000), ("Off", 100_000)]
        {
            assert_eq!(spread_members(text), Ok(members), "{text}");
        }
        assert!(["100001", "-1", "many"].iter().all(|text| spread_members(text).is_err()));
    }
}
