//! The server's options for the limits of scripts and trees.

use std::time::Duration;

use clap::builder::FalseyValueParser;
use clap::{Args, value_parser};
use photondb::{MemorySize, ProtocolLimits};

/// Up to this size, Redis keeps the order of the fields of a hash.
const SPREAD_MEMBERS: usize = 128;

/// The limits of Redis's scripts, and of those clients of trees that are no administrators.
#[derive(Debug, Args)]
#[command(next_help_heading = "Limits of Redis's scripts and collections, and of the users of trees")]
pub struct ProtocolLimitArguments {
    /// Milliseconds of CPU time after which a Redis script is stopped and undone
    #[arg(long, value_name = "MILLISECONDS", default_value_t = ProtocolLimits::default().script_duration_max.as_millis() as u32, env = "PHOTONDB_RESP_SCRIPT_TIME_MS", value_parser = value_parser!(u32).range(1..))]
    resp_script_time_ms: u32,

    /// Store collections above 128 members or 16 KiB with a row for each member, as job queues need. ReQL then sees no
    /// `value` in their documents
    #[arg(long, env = "PHOTONDB_RESP_SPREAD", value_parser = FalseyValueParser::new())]
    resp_spread: bool,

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

impl ProtocolLimitArguments {
    /// Returns the limits.
    pub fn limits(&self) -> ProtocolLimits {
        let bytes = |size| if let MemorySize::Bytes(bytes) = size { Some(bytes) } else { None };
        let mut limits = ProtocolLimits::default();
        limits.script_duration_max = Duration::from_millis(self.resp_script_time_ms.into());
        limits.resp_spread_members = self.resp_spread.then_some(SPREAD_MEMBERS);
        limits.tree_request_bytes_max = bytes(self.tree_request_size);
        limits.tree_read_bytes_max = bytes(self.tree_read_size);
        limits.tree_values_written_max = self.tree_values_written;
        limits.tree_requests_per_second_max = self.tree_rate;
        limits.tree_listeners_max = self.tree_listeners;
        limits.tree_memory_bytes_max = bytes(self.tree_memory);
        limits
    }
}
